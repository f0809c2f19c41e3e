//! Finds YAML that is parsed differently than its author intended: duplicate keys, and unquoted text that starts with
//! `!`, which YAML parses as a tag.

use std::collections::HashMap;
use std::sync::Arc;

use serde_saphyr::granit_parser::{Event, Span as Place, StructureStyle};

use super::diagnostic::Diagnostic;
use super::events::{EventReader, SpannedEvent, marker_to_position};
use super::part::DocumentRange;
use super::path::Path;
use super::span::Span;
use super::syntax_error::{format_quoting_help, truncate_for_message};
use super::tree::{DUPLICATE_KEY_MESSAGE, MAX_DEPTH};

/// A duplicate key, or a value that YAML parses as a tag. The span is relative to the start of the document.
#[derive(Debug)]
pub(crate) struct YamlPitfall {
    pub(crate) path: Path,
    span: Span,
    message: String,
    help: Option<String>,
    /// The line, from 1, of a duplicate key's first occurrence; `None` for a value that is parsed as a tag.
    first_occurrence_line: Option<usize>,
    /// The text that the author intended, if YAML drops that text as a tag; `None` for a duplicate key.
    pub(crate) intended_text: Option<String>,
}

impl YamlPitfall {
    /// Converts the pitfall to a diagnostic whose span is relative to the file.
    pub(crate) fn into_diagnostic(self, file: &Arc<str>, document_range: DocumentRange) -> Diagnostic {
        let mut message = self.message;
        if let Some(first) = self.first_occurrence_line {
            message = format!("{message}; first on line {}", document_range.line - 1 + first);
        }
        let mut diagnostic = Diagnostic::new(self.path, message);
        diagnostic.help = self.help;
        diagnostic.with_location(file, self.span.excerpt_to_file_span(document_range.start_position()))
    }
}

/// Finds a document's duplicate keys, each at its repeated occurrence.
pub(crate) fn find_duplicate_keys(text: &str) -> Vec<YamlPitfall> {
    find_duplicate_keys_and_accidental_tags(text)
        .into_iter()
        .filter(|pitfall| pitfall.intended_text.is_none())
        .collect()
}

/// Finds the values that start with `!`, which YAML parses as tags.
pub(crate) fn find_values_parsed_as_tags(text: &str) -> Vec<YamlPitfall> {
    find_duplicate_keys_and_accidental_tags(text)
        .into_iter()
        .filter(|pitfall| pitfall.intended_text.is_some())
        .collect()
}

fn find_duplicate_keys_and_accidental_tags(text: &str) -> Vec<YamlPitfall> {
    let mut search = PitfallFinder { text, events: EventReader::new(text), pitfalls: Vec::new() };
    if let Some((event, _)) = search.events.read_first_node_event() {
        let _ = search.collect_pitfalls_in_node(&event, &Path::default(), 0);
    }
    search.pitfalls
}

struct PitfallFinder<'a> {
    text: &'a str,
    events: EventReader<'a>,
    pitfalls: Vec<YamlPitfall>,
}

impl PitfallFinder<'_> {
    /// Checks the rest of the node that starts with `event`. Returns `None` at a syntax error.
    fn collect_pitfalls_in_node(&mut self, event: &Event, path: &Path, depth: usize) -> Option<()> {
        match event {
            Event::MappingStart(..) | Event::SequenceStart(..) if depth == MAX_DEPTH => {
                self.events.skip_rest_of_collection()
            }
            Event::MappingStart(style, ..) => self.collect_pitfalls_in_mapping(*style, path, depth + 1),
            Event::SequenceStart(..) => self.collect_pitfalls_in_sequence(path, depth + 1),
            _ => Some(()),
        }
    }

    fn collect_pitfalls_in_mapping(&mut self, style: StructureStyle, path: &Path, depth: usize) -> Option<()> {
        let mut first_line_by_key: HashMap<String, usize> = HashMap::new();
        loop {
            let (key, key_span) = self.events.next_event()?;
            let path = match key {
                Event::MappingEnd => return Some(()),
                Event::Scalar(key, ..) => {
                    let path = path.key(&key);
                    self.record_pitfall_if_key_is_duplicate(&key, &path, &key_span, &mut first_line_by_key);
                    path
                }
                Event::MappingStart(..) | Event::SequenceStart(..) => {
                    self.events.skip_rest_of_collection()?;
                    path.clone()
                }
                _ => path.clone(),
            };
            let value = self.events.next_event()?;
            self.record_pitfall_if_value_is_read_as_tag(&value, style, &path, &key_span);
            self.collect_pitfalls_in_node(&value.0, &path, depth)?;
        }
    }

    fn collect_pitfalls_in_sequence(&mut self, path: &Path, depth: usize) -> Option<()> {
        for index in 0_usize.. {
            let (item, _) = self.events.next_event()?;
            if matches!(item, Event::SequenceEnd) {
                return Some(());
            }
            self.collect_pitfalls_in_node(&item, &path.index(index), depth)?;
        }
        Some(())
    }

    fn record_pitfall_if_key_is_duplicate(
        &mut self,
        key: &str,
        path: &Path,
        key_span: &Place,
        first_line_by_key: &mut HashMap<String, usize>,
    ) {
        let start = marker_to_position(key_span.start);
        let Some(first) = first_line_by_key.insert(key.to_owned(), start.line) else { return };
        first_line_by_key.insert(key.to_owned(), first);
        // A mapping may have several merge keys.
        if key == "<<" {
            return;
        }
        let written = self.text.get(start.byte..self.events.byte_offset_read_so_far()).unwrap_or_default();
        self.pitfalls.push(YamlPitfall {
            path: path.parent().key(&truncate_for_message(key.to_owned())),
            span: Span { start, end: start.advanced_past(written) },
            message: format!("key `{}` {DUPLICATE_KEY_MESSAGE}", truncate_for_message(key.to_owned())),
            help: Some("the last one counts, as in kubectl".to_owned()),
            first_occurrence_line: Some(first),
            intended_text: None,
        });
    }

    fn record_pitfall_if_value_is_read_as_tag(
        &mut self,
        (_, value): &SpannedEvent,
        style: StructureStyle,
        path: &Path,
        key_span: &Place,
    ) {
        let Some(start) = value.tag_start.map(marker_to_position) else { return };
        let written = self.text.get(start.byte..).and_then(|rest| rest.lines().next()).unwrap_or_default();
        if !written.starts_with('!') || written.starts_with("!!") {
            return;
        }
        let is_flow = style == StructureStyle::Flow;
        let meant = if is_flow { written.split([',', '}']).next().unwrap_or_default() } else { written };
        let meant = meant.split(" #").next().unwrap_or_default().trim();
        let key = key_span.slice(self.text).unwrap_or_default();
        self.pitfalls.push(YamlPitfall {
            path: path.clone(),
            span: Span { start, end: start.advanced_past(meant) },
            message: "YAML reads what starts with `!` as a tag and leaves it out".to_owned(),
            help: Some(format_quoting_help(key)),
            first_occurrence_line: None,
            intended_text: Some(meant.to_owned()),
        });
    }
}
