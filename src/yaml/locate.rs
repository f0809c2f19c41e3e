//! Finds the source span of a field of an object. The document is parsed again on demand, and one pass finds all
//! requested fields, so that no spans are stored for valid input.

use std::collections::BTreeMap;

use serde_saphyr::granit_parser::{Event, ScalarStyle};

use super::events::{EventReader, SpannedEvent, marker_to_position};
use super::part::DocumentRange;
use super::path::{Path, Segment};
use super::span::{Position, Span};
use super::text::find_source_position_after_value_prefix;

/// A request for the source span of one field.
#[derive(Debug, Clone)]
pub(crate) struct SpanQuery {
    /// The keys and indices from the root of the document.
    pub(crate) keys: Vec<String>,
    /// The part of the field's value to locate.
    pub(crate) inside: ScalarPart,
}

/// The part of a scalar whose span is requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ScalarPart {
    /// The span of the field's whole value is requested.
    Whole,
    /// A line and optionally a column within a string, both from 1. They can be located only in a literal block (`|`),
    /// which keeps its lines.
    Line(usize, Option<usize>),
    /// The position this many characters after the start of the string.
    Character(usize),
    /// The value itself, if it is written on one line and so can be replaced in place. The span is empty for an alias,
    /// a merged key, a block, or a value that is shared through an anchor.
    Value,
}

impl SpanQuery {
    /// Creates a query for the field at `path` in the object that is at `object_path` in its document.
    pub(crate) fn new(object_path: &Path, path: &Path) -> Self {
        let mut keys = object_path.to_key_strings();
        keys.extend(path.to_key_strings());
        let inside = match path.segments().last() {
            Some(Segment::Character(characters)) => ScalarPart::Character(*characters),
            _ => ScalarPart::Whole,
        };
        Self { keys, inside }
    }
}

/// Returns the span of each query in one document of a file, in the order of `queries`. A field that is not in the text
/// gets the span of its nearest ancestor.
pub(crate) fn find_spans(file_bytes: &[u8], document_range: DocumentRange, queries: &[SpanQuery]) -> Vec<Span> {
    let text = std::str::from_utf8(document_range.slice_of_file(file_bytes)).unwrap_or_default();
    let mut root = QueriedKeyTree::default();
    for query in queries {
        let mut node = &mut root;
        for key in &query.keys {
            node = node.children.entry(key.clone()).or_default();
        }
        node.keeps_text |= matches!(query.inside, ScalarPart::Character(_));
    }
    record_locations_of_queried_keys(text, &mut root);
    queries
        .iter()
        .map(|query| {
            root.find_span_or_nearest_ancestor_span(text, query).excerpt_to_file_span(document_range.start_position())
        })
        .collect()
}

/// A node in the tree of the keys whose spans are requested.
#[derive(Default)]
struct QueriedKeyTree {
    location: Option<NodeLocation>,
    /// True if the scalar's text must be kept, because a query asks for a character in it.
    keeps_text: bool,
    children: BTreeMap<String, QueriedKeyTree>,
}

/// The location of a YAML node in the source text.
struct NodeLocation {
    /// The position to show to the user: the value itself for a scalar, and the key for any other node.
    start: Position,
    /// The byte offset at which the node ends.
    end: usize,
    /// The start and the style of a scalar's text; `None` for other nodes.
    scalar: Option<(Position, ScalarStyle)>,
    /// The text of a scalar if a query asks for a character in it, and otherwise `None`.
    text: Option<String>,
    /// True if the node has an anchor, so that its value may also appear elsewhere.
    is_anchored: bool,
}

impl QueriedKeyTree {
    fn clear_child_locations(&mut self) {
        for child in self.children.values_mut() {
            if child.location.take().is_some() {
                child.clear_child_locations();
            }
        }
    }

    fn find_span_or_nearest_ancestor_span(&self, text: &str, query: &SpanQuery) -> Span {
        if query.inside == ScalarPart::Value {
            return self
                .find_span_of_unanchored_one_line_scalar(text, &query.keys)
                .unwrap_or(Span::empty_at(Position::START));
        }
        let Some(mut nearest) = self.location.as_ref() else { return Span::empty_at(Position::START) };
        let mut node = self;
        for key in &query.keys {
            let child = node.children.get(key).and_then(|child| Some((child, child.location.as_ref()?)));
            // The field is missing, so use the whole span of its ancestor: a position inside a scalar does not apply
            // there.
            let Some((child, found)) = child else { return nearest.whole_span(text) };
            (node, nearest) = (child, found);
        }
        nearest.span_within_scalar(text, query.inside).unwrap_or_else(|| nearest.whole_span(text))
    }

    fn find_span_of_unanchored_one_line_scalar(&self, text: &str, keys: &[String]) -> Option<Span> {
        let mut node = self;
        for key in keys {
            node = node.children.get(key)?;
            node.location.as_ref().filter(|found| !found.is_anchored)?;
        }
        let found = node.location.as_ref()?;
        let (start, style) = found.scalar?;
        let written = text.get(start.byte..found.end)?.trim_end();
        let is_on_one_line = !matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) && !written.contains('\n');
        is_on_one_line.then(|| Span { start, end: start.advanced_past(written) })
    }
}

impl NodeLocation {
    fn whole_span(&self, text: &str) -> Span {
        let written = text.get(self.start.byte..self.end).unwrap_or_default().trim_end();
        Span { start: self.start, end: self.start.advanced_past(written) }
    }

    fn span_within_scalar(&self, text: &str, part: ScalarPart) -> Option<Span> {
        let (start, style) = self.scalar?;
        match part {
            ScalarPart::Whole | ScalarPart::Value => None,
            ScalarPart::Line(line, column) => {
                let is_block = style == ScalarStyle::Literal && start.byte < self.end;
                let (first, indent) =
                    if is_block { find_literal_block_start_and_indent(text, start)? } else { return None };
                Some(
                    Span::from_column_to_line_end(text.get(first.byte..)?, line, indent + column.unwrap_or(1))
                        .excerpt_to_file_span(first),
                )
            }
            ScalarPart::Character(characters) => {
                let before: String = self.text.as_ref()?.chars().take(characters).collect();
                let at = find_source_position_after_value_prefix(text, start, style, &before)?;
                Some(Span::from_column_to_line_end(text, at.line, at.column))
            }
        }
    }
}

/// Returns the start of the first line of a literal block (`|`), and the block's indentation. The parser reports the
/// first line that is not blank, but the blank lines between the `|` and that line are part of the block too.
fn find_literal_block_start_and_indent(text: &str, first_non_blank: Position) -> Option<(Position, usize)> {
    let byte = text.get(..first_non_blank.byte)?.rfind('\n').map_or(0, |end| end + 1);
    let indent = text.get(byte..)?.bytes().take_while(|byte| *byte == b' ').count();
    let mut first = Position { line: first_non_blank.line, column: 1, byte };
    for blank in text.get(..byte)?.split_inclusive('\n').rev().take_while(|line| line.trim().is_empty()) {
        first = Position { line: first.line - 1, column: 1, byte: first.byte - blank.len() };
    }
    Some((first, indent))
}

/// Records the location of each node of the query tree `root`. A syntax error ends the search, and the locations found
/// before it are kept.
fn record_locations_of_queried_keys(text: &str, root: &mut QueriedKeyTree) {
    let mut events = EventReader::new(text);
    if let Some(first) = events.read_first_node_event() {
        let start = marker_to_position(first.1.start);
        let _ = read_node_and_record_location(&mut events, &first, start, Some(root));
    }
}

/// Reads the node that starts with `event`, and records its location in `query`. Returns `None` at a syntax error.
fn read_node_and_record_location(
    events: &mut EventReader,
    (event, span): &SpannedEvent,
    start: Position,
    query: Option<&mut QueriedKeyTree>,
) -> Option<()> {
    let is_collection = matches!(event, Event::MappingStart(..) | Event::SequenceStart(..));
    let Some(query) = query else { return if is_collection { events.skip_rest_of_collection() } else { Some(()) } };
    let is_anchored = match event {
        Event::Scalar(_, _, anchor, _) | Event::MappingStart(_, anchor, _) | Event::SequenceStart(_, anchor, _) => {
            *anchor > 0
        }
        _ => false,
    };
    let mut found = NodeLocation {
        start,
        end: events.byte_offset_read_so_far().max(start.byte),
        scalar: None,
        text: None,
        is_anchored,
    };
    if let Event::Scalar(text, style, ..) = event {
        // An empty block scalar has no line in which a position could be located.
        found.scalar = (!text.is_empty()).then(|| (marker_to_position(span.start), *style));
        found.text = query.keeps_text.then(|| text.clone().into_owned());
    }
    if query.location.replace(found).is_some() {
        query.clear_child_locations(); // A duplicate key replaces the whole value.
    }
    match event {
        Event::MappingStart(..) if !query.children.is_empty() => record_queried_locations_in_mapping(events, query)?,
        Event::SequenceStart(..) if !query.children.is_empty() => record_queried_locations_in_sequence(events, query)?,
        _ if is_collection => events.skip_rest_of_collection()?,
        _ => {}
    }
    if let Some(found) = &mut query.location {
        found.end = events.byte_offset_read_so_far();
    }
    Some(())
}

fn record_queried_locations_in_mapping(events: &mut EventReader, query: &mut QueriedKeyTree) -> Option<()> {
    loop {
        let (key, key_span) = events.next_event()?;
        let child = match &key {
            Event::MappingEnd => return Some(()),
            Event::Scalar(key, ScalarStyle::Plain, ..) if key == "<<" => {
                // A `<<` merge may override the earlier keys, so an edit of their values might have no effect.
                for found in query.children.values_mut().filter_map(|child| child.location.as_mut()) {
                    found.is_anchored = true;
                }
                None
            }
            Event::Scalar(key, ..) => query.children.get_mut(key.as_ref()),
            Event::MappingStart(..) | Event::SequenceStart(..) => {
                events.skip_rest_of_collection()?;
                None
            }
            _ => None,
        };
        let value = events.next_event()?;
        // A scalar on the line of its key is located at the value; any other node is located at its key.
        let is_block = matches!(&value.0, Event::Scalar(_, ScalarStyle::Literal, ..));
        let on_one_line = matches!(value.0, Event::Scalar(..)) && value.1.start.line() == key_span.start.line();
        let start = marker_to_position(if on_one_line && !is_block { value.1.start } else { key_span.start });
        read_node_and_record_location(events, &value, start, child)?;
    }
}

fn record_queried_locations_in_sequence(events: &mut EventReader, query: &mut QueriedKeyTree) -> Option<()> {
    for index in 0_usize.. {
        let item = events.next_event()?;
        if matches!(item.0, Event::SequenceEnd) {
            return Some(());
        }
        let start = marker_to_position(item.1.start);
        read_node_and_record_location(events, &item, start, query.children.get_mut(&index.to_string()))?;
    }
    Some(())
}
