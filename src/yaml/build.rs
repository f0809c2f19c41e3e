//! Trees from the events of the parser, with the meaning that kubectl gives them.
//!
//! Of two equal keys the last counts. That holds for merged keys too: unlike the YAML specification, `<<` overrides the keys
//! before it.

use std::collections::HashMap;

use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{ErrorKind, Event, Marker, Options, Parser, ScalarStyle, ScanError, StrInput};

use super::events::{Placed, position};
use super::scalar::read_scalar;
use super::span::Position;
use super::tree::MAX_DEPTH;

/// The bytes that anchors and aliases may copy, besides `COPIES_PER_BYTE` for each byte of the text.
const MAX_COPIED: usize = 16 << 20;
const COPIES_PER_BYTE: usize = 16;
/// The anchor id of a node without one.
const NO_ANCHOR: usize = 0;

/// The trees of a text.
#[derive(Debug, Default)]
pub(super) struct Built {
    /// One for each document.
    pub(super) values: Vec<Value>,
    /// True if a key replaced another, by a merge or as a duplicate.
    pub(super) has_replaced_keys: bool,
    /// Each `<<` that changes the value of a key before it, with that key.
    pub(super) overrides: Vec<(Position, String)>,
}

/// Why a text is not YAML that kubectl reads.
#[derive(Debug)]
pub(super) struct BuildError {
    pub(super) at: Position,
    pub(super) message: String,
}

/// Builds the trees of a text.
pub(super) fn build(text: &str) -> Result<Built, BuildError> {
    let mut options = Options::default();
    options.emit_comments = false;
    let mut builder = Builder {
        parser: Parser::new_from_str_with_options(text, options),
        fields: Vec::with_capacity(32),
        anchors: HashMap::new(),
        copied: 0,
        max_copied: text.len().saturating_mul(COPIES_PER_BYTE).saturating_add(MAX_COPIED),
        built: Built::default(),
    };
    loop {
        match builder.next()? {
            (Event::StreamEnd, _) => return Ok(builder.built),
            (Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd, _) => {}
            placed => {
                let value = builder.node(placed, 0)?;
                builder.built.values.push(value);
            }
        }
    }
}

struct Builder<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// The fields of all open mappings, so that each map is allocated once, at its final size.
    fields: Vec<(String, Value)>,
    anchors: HashMap<usize, (Value, Size)>,
    copied: usize,
    max_copied: usize,
    built: Built,
}

/// The cost of copying a tree.
#[derive(Clone, Copy)]
struct Size {
    bytes: usize,
    depth: usize,
}

impl<'a> Builder<'a> {
    fn next(&mut self) -> Result<Placed<'a>, BuildError> {
        match self.parser.next() {
            Some(Ok(placed)) => Ok(placed),
            Some(Err(error)) => Err(BuildError::of_parser(&error)),
            None => Err(BuildError { at: Position::START, message: "the document ends early".to_owned() }),
        }
    }

    fn node(&mut self, (event, place): Placed<'a>, depth: usize) -> Result<Value, BuildError> {
        let at = place.start;
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                (read_scalar(text, style, tag.as_deref()).map_err(|message| BuildError::new(at, message))?, anchor)
            }
            Event::MappingStart(..) | Event::SequenceStart(..) if depth >= MAX_DEPTH => return Err(too_deep(at)),
            Event::MappingStart(_, anchor, _) => (self.mapping(depth + 1)?, anchor),
            Event::SequenceStart(_, anchor, _) => (self.sequence(depth + 1)?, anchor),
            Event::Alias(anchor) => return self.alias(anchor, at, depth),
            _ => return Err(BuildError::new(at, "a value is missing")),
        };
        if anchor != NO_ANCHOR {
            let size = measure(&value);
            self.charge(size, at)?;
            self.anchors.insert(anchor, (value.clone(), size));
        }
        Ok(value)
    }

    fn alias(&mut self, anchor: usize, at: Marker, depth: usize) -> Result<Value, BuildError> {
        let Some((value, size)) = self.anchors.get(&anchor).cloned() else {
            return Err(BuildError::new(at, "an alias to the value that contains it"));
        };
        if depth + size.depth > MAX_DEPTH {
            return Err(too_deep(at));
        }
        self.charge(size, at)?;
        Ok(value)
    }

    fn charge(&mut self, size: Size, at: Marker) -> Result<(), BuildError> {
        self.copied += size.bytes;
        if self.copied > self.max_copied {
            return Err(BuildError::new(at, &format!("its aliases expand to more than {} MiB", self.max_copied >> 20)));
        }
        Ok(())
    }

    fn sequence(&mut self, depth: usize) -> Result<Value, BuildError> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                (Event::SequenceEnd, _) => break,
                placed => items.push(self.node(placed, depth)?),
            }
        }
        items.shrink_to_fit();
        Ok(Value::Array(items))
    }

    fn mapping(&mut self, depth: usize) -> Result<Value, BuildError> {
        let start = self.fields.len();
        let mut has_merged = false;
        loop {
            let key = self.next()?;
            let at = key.1.start;
            match &key.0 {
                Event::MappingEnd => break,
                Event::Scalar(text, ScalarStyle::Plain, _, None) if text == "<<" => {
                    let merged = self.merged_fields(at, depth)?;
                    if !has_merged {
                        self.note_override(start, &merged, at);
                    }
                    has_merged = true;
                    self.fields.extend(merged);
                }
                _ => {
                    let key = self.key(key, depth)?;
                    let value = self.next()?;
                    let value = self.node(value, depth)?;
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

    fn key(&mut self, placed: Placed<'a>, depth: usize) -> Result<String, BuildError> {
        let at = placed.1.start;
        match self.node(placed, depth)? {
            Value::String(key) => Ok(key),
            key @ (Value::Bool(_) | Value::Number(_)) => Ok(key.to_string()),
            Value::Null => Err(BuildError::new(at, "a key is missing or null")),
            Value::Array(_) | Value::Object(_) => Err(BuildError::new(at, "a list or mapping can't be a key")),
        }
    }

    /// Reads the value of `<<`. In a list of mappings the first wins.
    fn merged_fields(&mut self, at: Marker, depth: usize) -> Result<Map<String, Value>, BuildError> {
        let value = self.next()?;
        let sources = match self.node(value, depth)? {
            Value::Array(sources) => sources,
            source => vec![source],
        };
        let mut merged = Map::new();
        for source in sources {
            let Value::Object(source) = source else {
                return Err(BuildError::new(at, "`<<` takes a mapping or a list of mappings"));
            };
            for (key, value) in source {
                merged.entry(key).or_insert(value);
            }
        }
        Ok(merged)
    }

    fn note_override(&mut self, start: usize, merged: &Map<String, Value>, at: Marker) {
        let mut before = self.fields.iter().skip(start);
        if let Some((key, _)) = before.find(|(key, value)| merged.get(key).is_some_and(|other| other != value)) {
            self.built.overrides.push((position(at), key.clone()));
        }
    }
}

impl BuildError {
    fn new(at: Marker, message: &str) -> Self {
        Self { at: position(at), message: message.to_owned() }
    }

    fn of_parser(error: &ScanError) -> Self {
        match error.kind() {
            ErrorKind::RecursionLimitExceeded => too_deep(*error.marker()),
            ErrorKind::UnknownAnchor => Self::new(*error.marker(), "alias references unknown anchor"),
            _ => Self::new(*error.marker(), &error.info()),
        }
    }
}

fn too_deep(at: Marker) -> BuildError {
    BuildError::new(at, &format!("it is nested more than {MAX_DEPTH} levels deep"))
}

fn measure(value: &Value) -> Size {
    let mut size = Size { bytes: size_of::<Value>() + value.as_str().map_or(0, str::len), depth: 0 };
    let items = value.as_array().into_iter().flatten().map(|item| (0, item));
    let fields = value.as_object().into_iter().flatten().map(|(key, value)| (size_of::<String>() + key.len(), value));
    for (key_bytes, below) in items.chain(fields) {
        let below = measure(below);
        size.bytes += key_bytes + below.bytes;
        size.depth = size.depth.max(below.depth + 1);
    }
    size
}
