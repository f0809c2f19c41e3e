//! Parses a YAML document into a tree whose nodes have their byte ranges in the source text.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use serde_saphyr::granit_parser::{Event, ScalarStyle, StructureStyle};

use super::lines::{after, line_end};
use crate::yaml::events::{Events, Placed};
use crate::yaml::tree::MAX_DEPTH;

/// A YAML node with its byte range in the source text.
pub(super) struct Node<'a> {
    /// The node's bytes, without anchor and tag. The range of a block scalar begins at its content, not at its header.
    pub(super) range: Range<usize>,
    /// The parser's ID for the node's anchor; 0 if the node has no anchor.
    pub(super) anchor: usize,
    pub(super) shape: Shape<'a>,
}

pub(super) enum Shape<'a> {
    Scalar(Scalar<'a>),
    Alias(usize),
    /// A mapping, as pairs of a key and a value.
    Mapping(Vec<(Node<'a>, Node<'a>)>, StructureStyle),
    Sequence(Vec<Node<'a>>, StructureStyle),
}

pub(super) struct Scalar<'a> {
    pub(super) text: Cow<'a, str>,
    pub(super) style: ScalarStyle,
    /// The byte range of a block scalar's header, such as `|-` or `>`; `None` for other scalars.
    pub(super) header: Option<Range<usize>>,
}

impl<'a> Node<'a> {
    pub(super) fn scalar(&self) -> Option<&Scalar<'a>> {
        if let Shape::Scalar(scalar) = &self.shape { Some(scalar) } else { None }
    }

    /// Returns the text of a scalar; empty for any other node.
    pub(super) fn text(&self) -> &str {
        self.scalar().map_or("", |scalar| &scalar.text)
    }
}

/// The tree of nodes of one YAML document.
pub(super) struct Outline<'a> {
    pub(super) root: Node<'a>,
    /// The IDs of the anchors that an alias refers to.
    pub(super) aliased: BTreeSet<usize>,
}

impl<'a> Outline<'a> {
    /// Parses `text`; `None` unless the text is exactly one valid document.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let mut reader = Reader { text, events: Events::of(text), aliased: BTreeSet::new(), end: 0 };
        let first = reader.events.first()?;
        let root = reader.read_node(first, 0)?;
        let is_whole = matches!(reader.events.read()?.0, Event::DocumentEnd)
            && matches!(reader.events.read()?.0, Event::StreamEnd);
        is_whole.then_some(Self { root, aliased: reader.aliased })
    }
}

struct Reader<'a> {
    text: &'a str,
    events: Events<'a>,
    aliased: BTreeSet<usize>,
    /// The byte offset at which the last parsed node ends.
    end: usize,
}

impl<'a> Reader<'a> {
    fn read_node(&mut self, (event, span): Placed<'a>, depth: usize) -> Option<Node<'a>> {
        if depth > MAX_DEPTH {
            return None;
        }
        let range = span.byte_range()?;
        let node = match event {
            Event::Scalar(text, style, anchor, _) => {
                let mut scalar = Scalar { text, style, header: None };
                let is_block = matches!(style, ScalarStyle::Literal | ScalarStyle::Folded);
                let range = if is_block { self.measure_block(&mut scalar, range)? } else { range };
                Node { range, anchor, shape: Shape::Scalar(scalar) }
            }
            Event::Alias(anchor) => {
                self.aliased.insert(anchor);
                Node { range, anchor: 0, shape: Shape::Alias(anchor) }
            }
            Event::SequenceStart(style, anchor, _) => {
                let items = self.read_children(depth)?;
                Node { range: range.start..self.end, anchor, shape: Shape::Sequence(items, style) }
            }
            Event::MappingStart(style, anchor, _) => {
                let mut children = self.read_children(depth)?.into_iter();
                let entries = std::iter::from_fn(|| children.next().zip(children.next())).collect();
                Node { range: range.start..self.end, anchor, shape: Shape::Mapping(entries, style) }
            }
            _ => return None,
        };
        self.end = node.range.end;
        Some(node)
    }

    fn read_children(&mut self, depth: usize) -> Option<Vec<Node<'a>>> {
        let mut children = Vec::new();
        loop {
            let event = self.events.read()?;
            if !matches!(event.0, Event::MappingEnd | Event::SequenceEnd) {
                children.push(self.read_node(event, depth + 1)?);
                continue;
            }
            // The end event has a length only for a closing bracket. A block collection ends with its last child.
            if let Some(bracket) = event.1.byte_range().filter(|range| !range.is_empty()) {
                self.end = bracket.end;
            }
            return Some(children);
        }
    }

    /// Sets `scalar.header`, and returns the range of the block scalar without trailing blank lines that are not part
    /// of its value.
    fn measure_block(&self, scalar: &mut Scalar, range: Range<usize>) -> Option<Range<usize>> {
        let header = self.find_header()?;
        let written = self.text.get(range.clone())?.trim_end_matches([' ', '\t', '\r', '\n']);
        let start = if written.is_empty() { header.end } else { range.start };
        let mut end = start + written.len();
        let final_blanks = after(&scalar.text, scalar.text.trim_end_matches([' ', '\t', '\n']).len());
        for _ in 1..final_blanks.matches('\n').count() {
            end = after(self.text, end).find('\n').map_or(end, |length| line_end(self.text, end + length + 1));
        }
        scalar.header = Some(header);
        Some(start..end)
    }

    /// Returns the range of the next `|` or `>` outside comments, including indicators such as `-` or `2`.
    fn find_header(&self) -> Option<Range<usize>> {
        let mut at = self.end;
        loop {
            at += after(self.text, at).find(['|', '>', '#'])?;
            if !after(self.text, at).starts_with('#') {
                let indicators = after(self.text, at + 1).bytes().take_while(|byte| b"+-123456789".contains(byte));
                return Some(at..at + 1 + indicators.count());
            }
            at = line_end(self.text, at);
        }
    }
}
