//! From a place in an object to the span in its file. The text is read again, and only where somebody asks: one pass over
//! a document finds all places that are wanted in it, so that no span is kept for what is right.

use std::collections::BTreeMap;

use serde_saphyr::granit_parser::{Event, ScalarStyle};

use super::events::{Events, Placed, position};
use super::part::Part;
use super::path::{Path, Segment};
use super::span::{Position, Span};
use super::text::position_in_text;

/// A place whose span is wanted.
#[derive(Debug, Clone)]
pub(crate) struct Wanted {
    /// The keys and indices from the root of the document.
    pub(crate) keys: Vec<String>,
    /// The position in the text at that place.
    pub(crate) inside: Inside,
}

/// A place inside a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Inside {
    /// The whole of it.
    Whole,
    /// A line of it, from 1, and maybe a column, from 1: found in a literal block (`|`), which keeps its lines.
    Line(usize, Option<usize>),
    /// So many characters from its start.
    Character(usize),
    /// A value that is written there on one line, so that another may be written in its place. Where none is (an alias, a
    /// merged key, a block), or others share it by its anchor, the span has no length.
    Value,
}

impl Wanted {
    /// A place in an object at `above` in its document.
    pub(crate) fn new(above: &Path, path: &Path) -> Self {
        let mut keys = above.keys();
        keys.extend(path.keys());
        let inside = match path.segments().last() {
            Some(Segment::Character(characters)) => Inside::Character(*characters),
            _ => Inside::Whole,
        };
        Self { keys, inside }
    }
}

/// The spans of places in one document of a file, in the order of the question. A place that is not written has the span of
/// the nearest thing around it.
pub(crate) fn find_spans(bytes: &[u8], part: Part, wanted: &[Wanted]) -> Vec<Span> {
    let text = std::str::from_utf8(part.slice(bytes)).unwrap_or_default();
    let mut root = Node::default();
    for place in wanted {
        let mut node = &mut root;
        for key in &place.keys {
            node = node.below.entry(key.clone()).or_default();
        }
        node.keeps_text |= matches!(place.inside, Inside::Character(_));
    }
    search(text, &mut root);
    wanted.iter().map(|place| root.span_of(text, place).moved_to(part.position())).collect()
}

/// The places that are wanted, as a tree of keys.
#[derive(Default)]
struct Node {
    found: Option<Found>,
    /// Whether `Found` has to keep the text.
    keeps_text: bool,
    below: BTreeMap<String, Node>,
}

/// Where something is written.
struct Found {
    /// Where it is shown: a scalar itself, all else with its key.
    start: Position,
    /// In bytes.
    end: usize,
    /// Of a scalar: where its text starts, and how it is written.
    scalar: Option<(Position, ScalarStyle)>,
    /// The text of a scalar, where a place in it is wanted.
    text: Option<String>,
    /// Whether it has an anchor, so that it may appear elsewhere as well.
    is_anchored: bool,
}

impl Node {
    fn forget_below(&mut self) {
        for below in self.below.values_mut() {
            if below.found.take().is_some() {
                below.forget_below();
            }
        }
    }

    fn span_of(&self, text: &str, wanted: &Wanted) -> Span {
        if wanted.inside == Inside::Value {
            return self.value_span(text, &wanted.keys).unwrap_or(Span::at(Position::START));
        }
        let Some(mut nearest) = self.found.as_ref() else { return Span::at(Position::START) };
        let mut node = self;
        for key in &wanted.keys {
            let below = node.below.get(key).and_then(|below| Some((below, below.found.as_ref()?)));
            // A node around a place is not a text that could contain it.
            let Some((below, found)) = below else { return nearest.span(text) };
            (node, nearest) = (below, found);
        }
        nearest.span_inside(text, wanted.inside).unwrap_or_else(|| nearest.span(text))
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

/// The first line of a literal block and its indentation. The parser names its first line that is not blank: above it
/// come blank ones, which count, and the line with the `|`.
fn block_start(text: &str, block: Position) -> Option<(Position, usize)> {
    let byte = text.get(..block.byte)?.rfind('\n').map_or(0, |end| end + 1);
    let indent = text.get(byte..)?.bytes().take_while(|byte| *byte == b' ').count();
    let mut first = Position { line: block.line, column: 1, byte };
    for blank in text.get(..byte)?.split_inclusive('\n').rev().take_while(|line| line.trim().is_empty()) {
        first = Position { line: first.line - 1, column: 1, byte: first.byte - blank.len() };
    }
    Some((first, indent))
}

/// Finds what is wanted in a text. Whatever can't be read ends the search; what was found by then stays.
fn search(text: &str, root: &mut Node) {
    let mut events = Events::of(text);
    if let Some(first) = events.first() {
        let start = position(first.1.start);
        let _ = read_node(&mut events, &first, start, Some(root));
    }
}

/// Reads the node that starts with an event; `None` at the end of what can be read.
fn read_node(events: &mut Events, (event, place): &Placed, start: Position, wanted: Option<&mut Node>) -> Option<()> {
    let is_collection = matches!(event, Event::MappingStart(..) | Event::SequenceStart(..));
    let Some(wanted) = wanted else { return if is_collection { events.skip() } else { Some(()) } };
    let is_anchored = match event {
        Event::Scalar(_, _, anchor, _) | Event::MappingStart(_, anchor, _) | Event::SequenceStart(_, anchor, _) => {
            *anchor > 0
        }
        _ => false,
    };
    let mut found = Found { start, end: events.end().max(start.byte), scalar: None, text: None, is_anchored };
    if let Event::Scalar(text, style, ..) = event {
        // An empty block has no line to be found in.
        found.scalar = (!text.is_empty()).then(|| (position(place.start), *style));
        found.text = wanted.keeps_text.then(|| text.clone().into_owned());
    }
    if wanted.found.replace(found).is_some() {
        wanted.forget_below(); // A duplicate key replaces the whole value.
    }
    match event {
        Event::MappingStart(..) if !wanted.below.is_empty() => read_mapping(events, wanted)?,
        Event::SequenceStart(..) if !wanted.below.is_empty() => read_sequence(events, wanted)?,
        _ if is_collection => events.skip()?,
        _ => {}
    }
    if let Some(found) = &mut wanted.found {
        found.end = events.end();
    }
    Some(())
}

fn read_mapping(events: &mut Events, wanted: &mut Node) -> Option<()> {
    loop {
        let (key, key_place) = events.read()?;
        let below = match &key {
            Event::MappingEnd => return Some(()),
            Event::Scalar(key, ScalarStyle::Plain, ..) if key == "<<" => {
                // The merge may override the keys before it: then an edit of them would change nothing.
                for found in wanted.below.values_mut().filter_map(|below| below.found.as_mut()) {
                    found.is_anchored = true;
                }
                None
            }
            Event::Scalar(key, ..) => wanted.below.get_mut(key.as_ref()),
            Event::MappingStart(..) | Event::SequenceStart(..) => {
                events.skip()?;
                None
            }
            _ => None,
        };
        let value = events.read()?;
        // A scalar is best shown itself; all else begins with its key.
        let is_block = matches!(&value.0, Event::Scalar(_, ScalarStyle::Literal, ..));
        let on_one_line = matches!(value.0, Event::Scalar(..)) && value.1.start.line() == key_place.start.line();
        let start = position(if on_one_line && !is_block { value.1.start } else { key_place.start });
        read_node(events, &value, start, below)?;
    }
}

fn read_sequence(events: &mut Events, wanted: &mut Node) -> Option<()> {
    for index in 0_usize.. {
        let item = events.read()?;
        if matches!(item.0, Event::SequenceEnd) {
            return Some(());
        }
        let start = position(item.1.start);
        read_node(events, &item, start, wanted.below.get_mut(&index.to_string()))?;
    }
    Some(())
}
