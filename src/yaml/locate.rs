//! Finds the source span of a field of an object. The document is parsed again on demand, and one pass finds all
//! requested fields, so that no spans are stored for valid input.

use std::collections::BTreeMap;

use serde_saphyr::granit_parser::{Event, ScalarStyle};

use super::events::{Events, Placed, position};
use super::part::Part;
use super::path::{Path, Segment};
use super::span::{Position, Span};
use super::text::position_in_text;

/// A request for the source span of one field.
#[derive(Debug, Clone)]
pub(crate) struct Wanted {
    /// The keys and indices from the root of the document.
    pub(crate) keys: Vec<String>,
    /// The part of the field's value to locate.
    pub(crate) inside: Inside,
}

/// The part of a scalar whose span is requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Inside {
    /// The whole value.
    Whole,
    /// A line and optionally a column, both from 1. They are located only in a literal block (`|`), which keeps its
    /// lines.
    Line(usize, Option<usize>),
    /// The position this many characters after the start of the string.
    Character(usize),
    /// The value itself, if it is written on one line and so can be replaced in place. The span is empty for an alias,
    /// a merged key, a block, or a value that is shared through an anchor.
    Value,
}

impl Wanted {
    /// Creates a query for the field at `path` in the object that is at `object_path` in its document.
    pub(crate) fn new(object_path: &Path, path: &Path) -> Self {
        let mut keys = object_path.keys();
        keys.extend(path.keys());
        let inside = match path.segments().last() {
            Some(Segment::Character(characters)) => Inside::Character(*characters),
            _ => Inside::Whole,
        };
        Self { keys, inside }
    }
}

/// Returns the span of each query in one document of a file, in the order of `queries`. A field that is not in the text
/// gets the span of its nearest ancestor.
pub(crate) fn find_spans(file_bytes: &[u8], part: Part, queries: &[Wanted]) -> Vec<Span> {
    let text = std::str::from_utf8(part.slice(file_bytes)).unwrap_or_default();
    let mut root = Node::default();
    for query in queries {
        let mut node = &mut root;
        for key in &query.keys {
            node = node.below.entry(key.clone()).or_default();
        }
        node.keeps_text |= matches!(query.inside, Inside::Character(_));
    }
    search(text, &mut root);
    queries.iter().map(|query| root.span_of(text, query).moved_to(part.position())).collect()
}

/// A node in the tree of the keys whose spans are requested.
#[derive(Default)]
struct Node {
    found: Option<Found>,
    /// True if the scalar's text must be kept, because a query asks for a character in it.
    keeps_text: bool,
    below: BTreeMap<String, Node>,
}

/// The location of a YAML node in the source text.
struct Found {
    /// The position to show to the user: the value itself for a scalar, and the key for any other node.
    start: Position,
    /// The byte offset at which the node ends.
    end: usize,
    /// The start and the style of a scalar's text; `None` for other nodes.
    scalar: Option<(Position, ScalarStyle)>,
    /// The text of a scalar, if a query asks for a character in it.
    text: Option<String>,
    /// True if the node has an anchor, so that its value may also appear elsewhere.
    is_anchored: bool,
}

impl Node {
    fn forget_below(&mut self) {
        for child in self.below.values_mut() {
            if child.found.take().is_some() {
                child.forget_below();
            }
        }
    }

    fn span_of(&self, text: &str, query: &Wanted) -> Span {
        if query.inside == Inside::Value {
            return self.value_span(text, &query.keys).unwrap_or(Span::at(Position::START));
        }
        let Some(mut nearest) = self.found.as_ref() else { return Span::at(Position::START) };
        let mut node = self;
        for key in &query.keys {
            let child = node.below.get(key).and_then(|child| Some((child, child.found.as_ref()?)));
            // The field is missing, so use the whole span of its ancestor: a position inside a scalar does not apply
            // there.
            let Some((child, found)) = child else { return nearest.span(text) };
            (node, nearest) = (child, found);
        }
        nearest.span_inside(text, query.inside).unwrap_or_else(|| nearest.span(text))
    }

    fn value_span(&self, text: &str, keys: &[String]) -> Option<Span> {
        let mut node = self;
        for key in keys {
            node = node.below.get(key)?;
            node.found.as_ref().filter(|found| !found.is_anchored)?;
        }
        let found = node.found.as_ref()?;
        let (start, style) = found.scalar?;
        let written = text.get(start.byte..found.end)?.trim_end();
        let is_on_one_line = !matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) && !written.contains('\n');
        is_on_one_line.then(|| Span { start, end: start.after(written) })
    }
}

impl Found {
    fn span(&self, text: &str) -> Span {
        let written = text.get(self.start.byte..self.end).unwrap_or_default().trim_end();
        Span { start: self.start, end: self.start.after(written) }
    }

    fn span_inside(&self, text: &str, inside: Inside) -> Option<Span> {
        let (start, style) = self.scalar?;
        match inside {
            Inside::Whole | Inside::Value => None,
            Inside::Line(line, column) => {
                let is_block = style == ScalarStyle::Literal && start.byte < self.end;
                let (first, indent) = if is_block { block_start(text, start)? } else { return None };
                Some(Span::of_line(text.get(first.byte..)?, line, indent + column.unwrap_or(1)).moved_to(first))
            }
            Inside::Character(characters) => {
                let before: String = self.text.as_ref()?.chars().take(characters).collect();
                let at = position_in_text(text, start, style, &before)?;
                Some(Span::of_line(text, at.line, at.column))
            }
        }
    }
}

/// Returns the start of the first line of a literal block (`|`), and the block's indentation. The parser reports the
/// first line that is not blank, but the blank lines between the `|` and that line are part of the block too.
fn block_start(text: &str, block: Position) -> Option<(Position, usize)> {
    let byte = text.get(..block.byte)?.rfind('\n').map_or(0, |end| end + 1);
    let indent = text.get(byte..)?.bytes().take_while(|byte| *byte == b' ').count();
    let mut first = Position { line: block.line, column: 1, byte };
    for blank in text.get(..byte)?.split_inclusive('\n').rev().take_while(|line| line.trim().is_empty()) {
        first = Position { line: first.line - 1, column: 1, byte: first.byte - blank.len() };
    }
    Some((first, indent))
}

/// Records the location of each node of the query tree `root`. A syntax error ends the search, and the locations found
/// before it are kept.
fn search(text: &str, root: &mut Node) {
    let mut events = Events::of(text);
    if let Some(first) = events.first() {
        let start = position(first.1.start);
        let _ = read_node(&mut events, &first, start, Some(root));
    }
}

/// Reads the node that starts with `event`, and records its location in `query`. Returns `None` at a syntax error.
fn read_node(events: &mut Events, (event, span): &Placed, start: Position, query: Option<&mut Node>) -> Option<()> {
    let is_collection = matches!(event, Event::MappingStart(..) | Event::SequenceStart(..));
    let Some(query) = query else { return if is_collection { events.skip() } else { Some(()) } };
    let is_anchored = match event {
        Event::Scalar(_, _, anchor, _) | Event::MappingStart(_, anchor, _) | Event::SequenceStart(_, anchor, _) => {
            *anchor > 0
        }
        _ => false,
    };
    let mut found = Found { start, end: events.end().max(start.byte), scalar: None, text: None, is_anchored };
    if let Event::Scalar(text, style, ..) = event {
        // An empty block scalar has no line in which a position could be located.
        found.scalar = (!text.is_empty()).then(|| (position(span.start), *style));
        found.text = query.keeps_text.then(|| text.clone().into_owned());
    }
    if query.found.replace(found).is_some() {
        query.forget_below(); // A duplicate key replaces the whole value.
    }
    match event {
        Event::MappingStart(..) if !query.below.is_empty() => read_mapping(events, query)?,
        Event::SequenceStart(..) if !query.below.is_empty() => read_sequence(events, query)?,
        _ if is_collection => events.skip()?,
        _ => {}
    }
    if let Some(found) = &mut query.found {
        found.end = events.end();
    }
    Some(())
}

fn read_mapping(events: &mut Events, query: &mut Node) -> Option<()> {
    loop {
        let (key, key_span) = events.read()?;
        let child = match &key {
            Event::MappingEnd => return Some(()),
            Event::Scalar(key, ScalarStyle::Plain, ..) if key == "<<" => {
                // A `<<` merge may override the earlier keys, so an edit of their values might have no effect.
                for found in query.below.values_mut().filter_map(|child| child.found.as_mut()) {
                    found.is_anchored = true;
                }
                None
            }
            Event::Scalar(key, ..) => query.below.get_mut(key.as_ref()),
            Event::MappingStart(..) | Event::SequenceStart(..) => {
                events.skip()?;
                None
            }
            _ => None,
        };
        let value = events.read()?;
        // A scalar on the line of its key is located at the value; any other node is located at its key.
        let is_block = matches!(&value.0, Event::Scalar(_, ScalarStyle::Literal, ..));
        let on_one_line = matches!(value.0, Event::Scalar(..)) && value.1.start.line() == key_span.start.line();
        let start = position(if on_one_line && !is_block { value.1.start } else { key_span.start });
        read_node(events, &value, start, child)?;
    }
}

fn read_sequence(events: &mut Events, query: &mut Node) -> Option<()> {
    for index in 0_usize.. {
        let item = events.read()?;
        if matches!(item.0, Event::SequenceEnd) {
            return Some(());
        }
        let start = position(item.1.start);
        read_node(events, &item, start, query.below.get_mut(&index.to_string()))?;
    }
    Some(())
}
