//! Builds JSON values from the events of the YAML parser, with the same semantics as kubectl.
//!
//! If a key occurs twice, the last value wins. That also applies to merged keys: unlike in the YAML specification, `<<`
//! overrides the keys before it.

use std::collections::HashMap;

use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{ErrorKind, Event, Marker, Options, Parser, ScalarStyle, ScanError, StrInput};

use super::events::{SpannedEvent, marker_to_position};
use super::scalar::resolve_scalar;
use super::span::Position;
use super::tree::MAX_DEPTH;

/// The bytes that anchors and aliases may copy, in addition to `COPIES_PER_BYTE` for each byte of the text.
const MAX_COPIED_BYTES: usize = 16 << 20;
const COPIES_PER_BYTE: usize = 16;
/// The anchor ID that the parser gives to a node without an anchor.
const NO_ANCHOR: usize = 0;

/// The JSON values that were parsed from a YAML or JSON text.
#[derive(Debug, Default)]
pub(super) struct ParsedValues {
    /// The root value of each document.
    pub(super) values: Vec<Value>,
    /// True if a mapping had a key twice, as a duplicate or through a `<<` merge, so that the earlier value was
    /// dropped.
    pub(super) has_replaced_keys: bool,
    /// The position of each merge key (`<<`) that changes the value of an earlier key, with the name of that key.
    pub(super) overrides: Vec<(Position, String)>,
}

/// The reason why a text is not YAML that kubectl accepts.
#[derive(Debug)]
pub(super) struct YamlParseError {
    pub(super) at: Position,
    pub(super) message: String,
}

/// Parses a YAML text into one JSON value for each document.
pub(super) fn parse_yaml(text: &str) -> Result<ParsedValues, YamlParseError> {
    parse_standard_yaml(text).or_else(|error| parse_with_unindented_block_scalars(text, error.at.line).ok_or(error))
}

/// Parses a text in which a `|` or `>` stands directly below its key, as Helm and kubectl allow. Only a line with an
/// error is indented, since any other may be part of a string.
fn parse_with_unindented_block_scalars(text: &str, mut error_line: usize) -> Option<ParsedValues> {
    const MAX_REPAIRS: usize = 32;
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    for _ in 0..MAX_REPAIRS {
        let line = lines.get_mut(error_line.checked_sub(1)?)?;
        if !["|", "|-", "|+", ">", ">-", ">+"].contains(&line.trim()) {
            return None;
        }
        line.insert(0, ' ');
        match parse_standard_yaml(&lines.concat()) {
            Ok(parsed) => return Some(parsed),
            Err(error) if error.at.line > error_line => error_line = error.at.line,
            Err(_) => return None,
        }
    }
    None
}

fn parse_standard_yaml(text: &str) -> Result<ParsedValues, YamlParseError> {
    let mut options = Options::default();
    options.emit_comments = false;
    let mut builder = ValueBuilder {
        parser: Parser::new_from_str_with_options(text, options),
        fields: Vec::with_capacity(32),
        anchors: HashMap::new(),
        copied: 0,
        max_copied: text.len().saturating_mul(COPIES_PER_BYTE).saturating_add(MAX_COPIED_BYTES),
        built: ParsedValues::default(),
    };
    loop {
        match builder.next_event()? {
            (Event::StreamEnd, _) => return Ok(builder.built),
            (Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd, _) => {}
            event => {
                let value = builder.parse_node(event, 0)?;
                builder.built.values.push(value);
            }
        }
    }
}

struct ValueBuilder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// A stack of the entries of all mappings that are still being parsed, so that each map is allocated once, at its
    /// final size.
    fields: Vec<(String, Value)>,
    anchors: HashMap<usize, (Value, ValueSizeAndDepth)>,
    copied: usize,
    max_copied: usize,
    built: ParsedValues,
}

/// The estimated memory and the nesting depth of a value. Both count against limits each time an alias copies the
/// value.
#[derive(Clone, Copy)]
struct ValueSizeAndDepth {
    bytes: usize,
    depth: usize,
}

impl<'a> ValueBuilder<'a> {
    fn next_event(&mut self) -> Result<SpannedEvent<'a>, YamlParseError> {
        match self.parser.next() {
            Some(Ok(event)) => Ok(event),
            Some(Err(error)) => Err(YamlParseError::from_scan_error(&error)),
            None => Err(YamlParseError { at: Position::START, message: "the document ends early".to_owned() }),
        }
    }

    fn parse_node(&mut self, (event, span): SpannedEvent<'a>, depth: usize) -> Result<Value, YamlParseError> {
        let at = span.start;
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => (
                resolve_scalar(text, style, tag.as_deref()).map_err(|message| YamlParseError::new(at, message))?,
                anchor,
            ),
            Event::MappingStart(..) | Event::SequenceStart(..) if depth >= MAX_DEPTH => {
                return Err(nesting_too_deep_error(at));
            }
            Event::MappingStart(_, anchor, _) => (self.parse_mapping(depth + 1)?, anchor),
            Event::SequenceStart(_, anchor, _) => (self.parse_sequence(depth + 1)?, anchor),
            Event::Alias(anchor) => return self.expand_alias(anchor, at, depth),
            _ => return Err(YamlParseError::new(at, "a value is missing")),
        };
        if anchor != NO_ANCHOR {
            let size = measure_size_and_depth(&value);
            self.charge_copy_to_alias_expansion_limit(size, at)?;
            self.anchors.insert(anchor, (value.clone(), size));
        }
        Ok(value)
    }

    fn expand_alias(&mut self, anchor_id: usize, at: Marker, depth: usize) -> Result<Value, YamlParseError> {
        let Some((value, size)) = self.anchors.get(&anchor_id).cloned() else {
            return Err(YamlParseError::new(at, "an alias to the value that contains it"));
        };
        if depth + size.depth > MAX_DEPTH {
            return Err(nesting_too_deep_error(at));
        }
        self.charge_copy_to_alias_expansion_limit(size, at)?;
        Ok(value)
    }

    fn charge_copy_to_alias_expansion_limit(
        &mut self,
        size: ValueSizeAndDepth,
        at: Marker,
    ) -> Result<(), YamlParseError> {
        self.copied += size.bytes;
        if self.copied > self.max_copied {
            return Err(YamlParseError::new(
                at,
                &format!("its aliases expand to more than {} MiB", self.max_copied >> 20),
            ));
        }
        Ok(())
    }

    fn parse_sequence(&mut self, depth: usize) -> Result<Value, YamlParseError> {
        let mut items = Vec::new();
        loop {
            match self.next_event()? {
                (Event::SequenceEnd, _) => break,
                event => items.push(self.parse_node(event, depth)?),
            }
        }
        items.shrink_to_fit();
        Ok(Value::Array(items))
    }

    fn parse_mapping(&mut self, depth: usize) -> Result<Value, YamlParseError> {
        let start = self.fields.len();
        let mut has_merged = false;
        loop {
            let key = self.next_event()?;
            let at = key.1.start;
            match &key.0 {
                Event::MappingEnd => break,
                Event::Scalar(text, ScalarStyle::Plain, _, None) if text == "<<" => {
                    let merged = self.parse_merge_key_value(at, depth)?;
                    if !has_merged {
                        self.record_key_overridden_by_merge(start, &merged, at);
                    }
                    has_merged = true;
                    self.fields.extend(merged);
                }
                _ => {
                    let key = self.parse_key(key, depth)?;
                    let value = self.next_event()?;
                    let value = self.parse_node(value, depth)?;
                    self.fields.push((key, value));
                }
            }
        }
        let mut map = Map::with_capacity(self.fields.len() - start);
        for (key, value) in self.fields.drain(start..) {
            self.built.has_replaced_keys |= map.insert(key, value).is_some();
        }
        Ok(Value::Object(map))
    }

    fn parse_key(&mut self, event: SpannedEvent<'a>, depth: usize) -> Result<String, YamlParseError> {
        let at = event.1.start;
        match self.parse_node(event, depth)? {
            Value::String(key) => Ok(key),
            key @ (Value::Bool(_) | Value::Number(_)) => Ok(key.to_string()),
            Value::Null => Err(YamlParseError::new(at, "a key is missing or null")),
            Value::Array(_) | Value::Object(_) => Err(YamlParseError::new(at, "a list or mapping can't be a key")),
        }
    }

    /// Parses the value of a merge key (`<<`). If the value is a list of mappings, the first mapping with a key wins.
    fn parse_merge_key_value(&mut self, at: Marker, depth: usize) -> Result<Map<String, Value>, YamlParseError> {
        let value = self.next_event()?;
        let sources = match self.parse_node(value, depth)? {
            Value::Array(sources) => sources,
            source => vec![source],
        };
        let mut merged = Map::new();
        for source in sources {
            let Value::Object(source) = source else {
                return Err(YamlParseError::new(at, "`<<` takes a mapping or a list of mappings"));
            };
            for (key, value) in source {
                merged.entry(key).or_insert(value);
            }
        }
        Ok(merged)
    }

    fn record_key_overridden_by_merge(&mut self, first_field_index: usize, merged: &Map<String, Value>, at: Marker) {
        let mut earlier_fields = self.fields.iter().skip(first_field_index);
        if let Some((key, _)) = earlier_fields.find(|(key, value)| merged.get(key).is_some_and(|other| other != value))
        {
            self.built.overrides.push((marker_to_position(at), key.clone()));
        }
    }
}

impl YamlParseError {
    fn new(at: Marker, message: &str) -> Self {
        Self { at: marker_to_position(at), message: message.to_owned() }
    }

    fn from_scan_error(error: &ScanError) -> Self {
        match error.kind() {
            ErrorKind::RecursionLimitExceeded => nesting_too_deep_error(*error.marker()),
            ErrorKind::UnknownAnchor => Self::new(*error.marker(), "alias references unknown anchor"),
            _ => Self::new(*error.marker(), &error.info()),
        }
    }
}

fn nesting_too_deep_error(at: Marker) -> YamlParseError {
    YamlParseError::new(at, &format!("it is nested more than {MAX_DEPTH} levels deep"))
}

fn measure_size_and_depth(value: &Value) -> ValueSizeAndDepth {
    let mut size = ValueSizeAndDepth { bytes: size_of::<Value>() + value.as_str().map_or(0, str::len), depth: 0 };
    let items = value.as_array().into_iter().flatten().map(|item| (0, item));
    let fields = value.as_object().into_iter().flatten().map(|(key, value)| (size_of::<String>() + key.len(), value));
    for (key_bytes, child) in items.chain(fields) {
        let child = measure_size_and_depth(child);
        size.bytes += key_bytes + child.bytes;
        size.depth = size.depth.max(child.depth + 1);
    }
    size
}
