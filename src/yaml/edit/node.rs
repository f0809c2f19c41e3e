//! A document as a tree of byte ranges.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use serde_saphyr::granit_parser::{Event, ScalarStyle, StructureStyle};

use super::lines::{after, line_end};
use crate::yaml::events::{Events, Placed};
use crate::yaml::tree::MAX_DEPTH;

/// A value as it is written.
pub(super) struct Node<'a> {
    /// Its bytes, without anchor and tag. A block scalar begins with its first letter, not with its header.
    pub(super) range: Range<usize>,
    /// The parser's number for its anchor; 0 if it has none.
    pub(super) anchor: usize,
    pub(super) shape: Shape<'a>,
}

pub(super) enum Shape<'a> {
    Scalar(Scalar<'a>),
    Alias(usize),
    /// Keys with their values.
    Mapping(Vec<(Node<'a>, Node<'a>)>, StructureStyle),
    Sequence(Vec<Node<'a>>, StructureStyle),
}

pub(super) struct Scalar<'a> {
    pub(super) text: Cow<'a, str>,
    pub(super) style: ScalarStyle,
    /// The `|-` or `>` of a block scalar.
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

/// The nodes of one document.
pub(super) struct Outline<'a> {
    pub(super) root: Node<'a>,
    /// The anchors that an alias refers to.
    pub(super) aliased: BTreeSet<usize>,
}

impl<'a> Outline<'a> {
    /// Returns `None` unless the text is exactly one document.
    pub(super) fn read(text: &'a str) -> Option<Self> {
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
    /// The end of what was read last.
    end: usize,
}

impl<'a> Reader<'a> {
    fn read_node(&mut self, (event, span): Placed<'a>, depth: usize) -> Option<Node<'a>> {
        let range = span.byte_range().filter(|_| depth <= MAX_DEPTH)?;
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
            let placed = self.events.read()?;
            if !matches!(placed.0, Event::MappingEnd | Event::SequenceEnd) {
                children.push(self.read_node(placed, depth + 1)?);
                continue;
            }
            // Only a bracket has a length. A block ends with its last child.
            if let Some(bracket) = placed.1.byte_range().filter(|range| !range.is_empty()) {
                self.end = bracket.end;
            }
            return Some(children);
        }
    }

    /// Finds the header of a block scalar, and returns its range without the blank lines that are no part of its value.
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

    /// Finds the next `|` or `>` outside comments, with its indicators.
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
