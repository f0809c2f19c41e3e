//! Parses a YAML document into a tree whose nodes have their byte ranges in the source text.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use serde_saphyr::granit_parser::{Event, ScalarStyle, StructureStyle};

use super::lines::{find_line_end, text_after};
use crate::yaml::events::{EventReader, SpannedEvent};
use crate::yaml::tree::MAX_DEPTH;

/// A YAML node with its byte range in the source text.
pub(super) struct SourceNode<'a> {
    /// The node's bytes, without anchor and tag. The range of a block scalar begins at its content, not at its header.
    pub(super) range: Range<usize>,
    /// The parser's ID for the node's anchor; 0 if the node has no anchor.
    pub(super) anchor: usize,
    pub(super) kind: SourceNodeKind<'a>,
}

pub(super) enum SourceNodeKind<'a> {
    Scalar(Scalar<'a>),
    Alias(usize),
    /// A mapping, as pairs of a key and a value.
    Mapping(Vec<(SourceNode<'a>, SourceNode<'a>)>, StructureStyle),
    Sequence(Vec<SourceNode<'a>>, StructureStyle),
}

pub(super) struct Scalar<'a> {
    pub(super) text: Cow<'a, str>,
    pub(super) style: ScalarStyle,
    /// The byte range of a block scalar's header, such as `|-` or `>`; `None` for other scalars.
    pub(super) header: Option<Range<usize>>,
}

impl<'a> SourceNode<'a> {
    pub(super) fn as_scalar(&self) -> Option<&Scalar<'a>> {
        if let SourceNodeKind::Scalar(scalar) = &self.kind { Some(scalar) } else { None }
    }

    /// Returns the text of a scalar; empty for any other node.
    pub(super) fn scalar_text(&self) -> &str {
        self.as_scalar().map_or("", |scalar| &scalar.text)
    }
}

/// The tree of nodes of one YAML document.
pub(super) struct SourceTree<'a> {
    pub(super) root: SourceNode<'a>,
    /// The IDs of the anchors that an alias refers to.
    pub(super) aliased_anchors: BTreeSet<usize>,
}

impl<'a> SourceTree<'a> {
    /// Parses `text`; `None` unless the text is exactly one valid document.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let mut reader = SourceTreeParser { text, events: EventReader::new(text), aliased: BTreeSet::new(), end: 0 };
        let first = reader.events.read_first_node_event()?;
        let root = reader.read_node(first, 0)?;
        let is_whole = matches!(reader.events.next_event()?.0, Event::DocumentEnd)
            && matches!(reader.events.next_event()?.0, Event::StreamEnd);
        is_whole.then_some(Self { root, aliased_anchors: reader.aliased })
    }
}

struct SourceTreeParser<'a> {
    text: &'a str,
    events: EventReader<'a>,
    aliased: BTreeSet<usize>,
    /// The byte offset at which the last parsed node ends.
    end: usize,
}

impl<'a> SourceTreeParser<'a> {
    fn read_node(&mut self, (event, span): SpannedEvent<'a>, depth: usize) -> Option<SourceNode<'a>> {
        if depth > MAX_DEPTH {
            return None;
        }
        let range = span.byte_range()?;
        let node = match event {
            Event::Scalar(text, style, anchor, _) => {
                let mut scalar = Scalar { text, style, header: None };
                let is_block = matches!(style, ScalarStyle::Literal | ScalarStyle::Folded);
                let range =
                    if is_block { self.set_block_scalar_header_and_trim_range(&mut scalar, range)? } else { range };
                SourceNode { range, anchor, kind: SourceNodeKind::Scalar(scalar) }
            }
            Event::Alias(anchor) => {
                self.aliased.insert(anchor);
                SourceNode { range, anchor: 0, kind: SourceNodeKind::Alias(anchor) }
            }
            Event::SequenceStart(style, anchor, _) => {
                let items = self.read_children(depth)?;
                SourceNode { range: range.start..self.end, anchor, kind: SourceNodeKind::Sequence(items, style) }
            }
            Event::MappingStart(style, anchor, _) => {
                let mut children = self.read_children(depth)?.into_iter();
                let entries = std::iter::from_fn(|| children.next().zip(children.next())).collect();
                SourceNode { range: range.start..self.end, anchor, kind: SourceNodeKind::Mapping(entries, style) }
            }
            _ => return None,
        };
        self.end = node.range.end;
        Some(node)
    }

    fn read_children(&mut self, depth: usize) -> Option<Vec<SourceNode<'a>>> {
        let mut children = Vec::new();
        loop {
            let event = self.events.next_event()?;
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
    fn set_block_scalar_header_and_trim_range(&self, scalar: &mut Scalar, range: Range<usize>) -> Option<Range<usize>> {
        let header = self.find_block_scalar_header()?;
        let written = self.text.get(range.clone())?.trim_end_matches([' ', '\t', '\r', '\n']);
        let start = if written.is_empty() { header.end } else { range.start };
        let mut end = start + written.len();
        let final_blanks = text_after(&scalar.text, scalar.text.trim_end_matches([' ', '\t', '\n']).len());
        for _ in 1..final_blanks.matches('\n').count() {
            end =
                text_after(self.text, end).find('\n').map_or(end, |length| find_line_end(self.text, end + length + 1));
        }
        scalar.header = Some(header);
        Some(start..end)
    }

    /// Returns the range of the next `|` or `>` outside comments, including indicators such as `-` or `2`.
    fn find_block_scalar_header(&self) -> Option<Range<usize>> {
        let mut at = self.end;
        loop {
            at += text_after(self.text, at).find(['|', '>', '#'])?;
            if !text_after(self.text, at).starts_with('#') {
                let indicators = text_after(self.text, at + 1).bytes().take_while(|byte| b"+-123456789".contains(byte));
                return Some(at..at + 1 + indicators.count());
            }
            at = find_line_end(self.text, at);
        }
    }
}
