//! Converts the difference between an old and a new JSON value into text replacements in the YAML source.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{ScalarStyle, StructureStyle};

use super::error::EditError;
use super::layout::{Layout, Lines, fits_literal, has_members, print_scalar};
use super::lines::{Splice, after, apply_splices, before, indentation, line_before, line_end, newline_at, starts_line};
use super::node::{Node, Outline, Shape};
use super::string::{splice_lines, splice_string};

/// The old and the new value of one object in a document.
pub(crate) struct Change<'a> {
    /// The keys and indices from the root of the document to the object.
    pub(crate) keys: Vec<String>,
    pub(crate) old: &'a Value,
    pub(crate) new: &'a Value,
}

/// Returns the text of a document with the changes applied. Fails if a changed value is shared through an anchor.
pub(crate) fn edit_document(text: &str, changes: &[Change]) -> Result<String, EditError> {
    let Outline { root, aliased_anchors: aliased } = Outline::parse(text).ok_or(EditError::Layout)?;
    edit_tree(text, &root, Some(aliased), changes)
}

/// Works like [`edit_document`], but also edits a value that has an anchor, so that its aliases change too. An alias
/// that is itself edited is replaced by the full value.
pub(crate) fn edit_with_aliases(text: &str, changes: &[Change]) -> Result<String, EditError> {
    let root = Outline::parse(text).ok_or(EditError::Layout)?.root;
    edit_tree(text, &root, None, changes)
}

fn edit_tree(
    text: &str,
    root: &Node,
    aliased_anchors: Option<BTreeSet<usize>>,
    changes: &[Change],
) -> Result<String, EditError> {
    let mut editor = Editor { text, layout: Layout::of(text, root), aliased_anchors, splices: Vec::new() };
    for change in changes {
        let mut slot = Slot { key: None, node: root, is_in_flow: false };
        for key in &change.keys {
            editor.refuse_shared(slot)?;
            slot = slot.child(key)?;
        }
        editor.edit(slot, change.old, change.new)?;
    }
    apply_splices(text, editor.splices).ok_or(EditError::Layout)
}

/// A YAML node, with its key and the style of the collection that contains it.
#[derive(Clone, Copy)]
struct Slot<'a> {
    /// The node's key; `None` for the root and for an item of a sequence.
    key: Option<&'a Node<'a>>,
    node: &'a Node<'a>,
    is_in_flow: bool,
}

impl Slot<'_> {
    fn child(self, key_or_index: &str) -> Result<Self, EditError> {
        match &self.node.shape {
            Shape::Mapping(entries, style) => {
                // If a key occurs twice, the last one wins. A key that is not written in this mapping comes from a `<<`
                // merge.
                let (key, node) = entries
                    .iter()
                    .rfind(|(key, _)| key.text() == key_or_index)
                    .ok_or_else(|| self.shared(key_or_index))?;
                Ok(Self { key: Some(key), node, is_in_flow: *style == StructureStyle::Flow })
            }
            Shape::Sequence(items, style) => {
                let node =
                    key_or_index.parse().ok().and_then(|index: usize| items.get(index)).ok_or(EditError::Layout)?;
                Ok(Self { key: None, node, is_in_flow: *style == StructureStyle::Flow })
            }
            Shape::Alias(_) | Shape::Scalar(_) => Err(EditError::Layout),
        }
    }

    fn shared(self, key: &str) -> EditError {
        EditError::Shared { key: key.to_owned(), byte: self.key.unwrap_or(self.node).range.start }
    }
}

struct Editor<'a> {
    text: &'a str,
    layout: Layout,
    /// The IDs of the anchors that an alias refers to; `None` if shared values may be edited.
    aliased: Option<BTreeSet<usize>>,
    splices: Vec<Splice>,
}

impl<'a> Editor<'a> {
    fn refuse_shared(&self, slot: Slot) -> Result<(), EditError> {
        let Some(aliased) = &self.aliased else { return Ok(()) };
        if matches!(slot.node.shape, Shape::Alias(_)) || aliased.contains(&slot.node.anchor) {
            return Err(slot.shared(slot.key.map_or("-", Node::text)));
        }
        Ok(())
    }

    fn edit(&mut self, slot: Slot, old: &Value, new: &Value) -> Result<(), EditError> {
        if old == new {
            return Ok(());
        }
        self.refuse_shared(slot)?;
        match (&slot.node.shape, old, new) {
            (Shape::Mapping(entries, style), Value::Object(old), Value::Object(new)) if !entries.is_empty() => {
                self.edit_mapping(slot, (entries, *style), old, new)
            }
            (Shape::Sequence(items, style), Value::Array(old), Value::Array(new)) if old.len() == new.len() + 1 => {
                let index = old.iter().zip(new).take_while(|(old, new)| old == new).count();
                let members: Vec<Range<usize>> = items.iter().map(|item| item.range.clone()).collect();
                if old.get(index + 1..) == new.get(index..) {
                    self.remove_member(&members, index, *style)
                } else {
                    Err(EditError::Layout)
                }
            }
            (Shape::Sequence(items, style), Value::Array(old), Value::Array(new)) if !items.is_empty() => {
                for (index, (old, new)) in old.iter().zip(new).enumerate() {
                    self.edit(slot.child(&index.to_string())?, old, new)?;
                }
                self.add_items(slot.node, (items, *style), new.get(old.len()..).ok_or(EditError::Layout)?);
                Ok(())
            }
            (Shape::Scalar(scalar), Value::String(old), Value::String(text))
                if scalar.header.is_none() && !old.contains('\n') && self.takes_block(slot, text) =>
            {
                self.replace(slot, new)
            }
            (Shape::Scalar(scalar), Value::String(_), Value::String(text)) => {
                match splice_lines(self.text, scalar, text)
                    .or_else(|| splice_string(self.text, slot.node, scalar, text))
                {
                    Some(splices) => self.splices.extend(splices),
                    None => self.replace(slot, new)?,
                }
                Ok(())
            }
            (Shape::Alias(_), ..) => self.replace(slot, new),
            _ if has_members(old) => Err(EditError::Layout),
            _ => self.replace(slot, new),
        }
    }

    fn edit_mapping(
        &mut self,
        slot: Slot,
        (entries, style): (&[(Node, Node)], StructureStyle),
        old: &Map<String, Value>,
        new: &Map<String, Value>,
    ) -> Result<(), EditError> {
        let mut added = Vec::new();
        for (key, value) in new {
            match old.get(key) {
                Some(old) if old == value => {}
                Some(old) => self.edit(slot.child(key)?, old, value)?,
                None => added.push((key, value)),
            }
        }
        let members: Vec<Range<usize>> =
            entries.iter().map(|(key, value)| key.range.start..self.end_of(value)).collect();
        for removed_key in old.keys().filter(|key| !new.contains_key(*key)) {
            self.refuse_shared(slot.child(removed_key)?)?;
            let index = entries.iter().position(|(key, _)| key.text() == removed_key).ok_or(EditError::Layout)?;
            match (members.as_slice(), added.first().copied()) {
                ([only], Some(member)) => {
                    self.splices.push((only.clone(), self.print_entry(only, member, style)));
                    added.remove(0);
                }
                _ => self.remove_member(&members, index, style)?,
            }
        }
        if added.is_empty() {
            return Ok(());
        }
        let Some((last, _)) = entries.last() else { return Ok(()) };
        if style == StructureStyle::Flow {
            let lines = self.own_lines(last.range.start);
            let members = added.into_iter().map(|member| self.layout.flow_member(member, ScalarStyle::Plain, lines));
            let end = entries.last().map_or(0, |(_, value)| self.end_of(value));
            self.add_to_flow(slot.node, end, lines, &members.collect::<Vec<_>>());
            return Ok(());
        }
        let indent = self.indent_to(slot.node.range.start);
        let (at, lines) = self.lines_after(slot.node.range.end, &indent);
        for (key, value) in added {
            let entry = self.layout.block_entry(key, value, lines);
            self.splices.push((at..at, format!("{}{indent}{entry}", lines.newline)));
        }
        Ok(())
    }

    /// Formats a mapping entry that replaces the entry at `old_range`.
    fn print_entry(&self, old_range: &Range<usize>, member: (&String, &Value), style: StructureStyle) -> String {
        if style == StructureStyle::Flow {
            return self.layout.flow_member(member, ScalarStyle::Plain, None);
        }
        self.layout.block_entry(member.0, member.1, self.lines_after(old_range.end, &self.indent_to(old_range.start)).1)
    }

    /// Removes one of several mapping entries or sequence items, with its lines. The comments of its neighbours stay.
    fn remove_member(
        &mut self,
        members: &[Range<usize>],
        index: usize,
        style: StructureStyle,
    ) -> Result<(), EditError> {
        if members.len() < 2 {
            return Err(EditError::Layout);
        }
        let removed = members.get(index).ok_or(EditError::Layout)?;
        let previous = index.checked_sub(1).and_then(|previous| members.get(previous));
        let cut = match (previous, style) {
            (Some(previous), StructureStyle::Flow) => previous.end..removed.end,
            (Some(previous), _) => line_end(self.text, previous.end)..line_end(self.text, removed.end),
            (None, StructureStyle::Block) if starts_line(self.text, removed.start) => {
                let end = line_end(self.text, removed.end);
                removed.start - line_before(self.text, removed.start).len()..end + newline_at(self.text, end).len()
            }
            (None, _) => removed.start..members.get(1).ok_or(EditError::Layout)?.start,
        };
        self.splices.push((cut, String::new()));
        Ok(())
    }

    /// Returns true if the multi-line `text` can be written as a literal block scalar (`|`) under the key of `slot`.
    fn takes_block(&self, slot: Slot, text: &str) -> bool {
        let Some(key) = slot.key else { return false };
        if slot.is_in_flow || !fits_literal(text) {
            return false;
        }
        let indent = self.indent_to(key.range.start);
        let (end, lines) = self.lines_after(self.end_of(slot.node), &indent);
        lines.allows_block && end == self.end_of(slot.node)
    }

    fn add_items(&mut self, sequence: &Node, (items, style): (&[Node], StructureStyle), added: &[Value]) {
        if added.is_empty() {
            return;
        }
        let Some(last) = items.last() else { return };
        let quotes = usual_quotes(items);
        if style == StructureStyle::Flow {
            let lines = self.own_lines(last.range.start);
            let members: Vec<String> = added.iter().map(|item| self.layout.flow(item, quotes, lines)).collect();
            return self.add_to_flow(sequence, last.range.end, lines, &members);
        }
        let start = sequence.range.start - line_before(self.text, sequence.range.start).len();
        let first_line = self.text.get(start..line_end(self.text, start)).unwrap_or_default();
        let indent = indentation(first_line, first_line.len());
        let rest = after(first_line, indent.len() + 1).trim_start();
        let dash = first_line.get(indent.len()..first_line.len() - rest.len());
        let dash = dash.filter(|dash| dash.starts_with("- ") && !rest.is_empty() && !rest.starts_with('#'));
        let (at, lines) = self.lines_after(sequence.range.end, indent);
        for item in added {
            let item = self.layout.block_item(dash.unwrap_or("- "), item, quotes, lines);
            self.splices.push((at..at, format!("{}{indent}{item}", lines.newline)));
        }
    }

    /// Appends members to a flow collection, after the member that ends at `last_end`. `lines` is `Some` if that
    /// member is on a line of its own.
    fn add_to_flow(&mut self, collection: &Node, last_end: usize, lines: Option<Lines>, members: &[String]) {
        let separator =
            lines.map_or(self.layout.comma().to_owned(), |lines| format!(",{}{}", lines.newline, lines.indent));
        let members = members.join(&separator);
        let rest = self.text.get(last_end..collection.range.end).unwrap_or_default();
        let comment = before(rest, line_end(rest, 0)).find('#');
        match (lines, comment) {
            // A trailing comment must stay on the line of the value that it describes.
            (Some(Lines { newline, indent, .. }), Some(_)) => {
                let has_comma = rest.trim_start().starts_with(',');
                let (first, last) = if has_comma { ("", ",") } else { (",", "") };
                let at = line_end(self.text, last_end);
                self.splices.push((last_end..last_end, first.to_owned()));
                self.splices.push((at..at, format!("{newline}{indent}{members}{last}")));
            }
            _ => self.splices.push((last_end..last_end, format!("{separator}{members}"))),
        }
    }

    /// Replaces a scalar, an alias or an empty collection with the value `new`.
    fn replace(&mut self, slot: Slot, new: &Value) -> Result<(), EditError> {
        let Slot { key, node, is_in_flow } = slot;
        let written = self.text.get(node.range.clone()).ok_or(EditError::Layout)?;
        let style = node.scalar().map_or(ScalarStyle::Plain, |scalar| scalar.style);
        if let Some(header) = node.scalar().and_then(|scalar| scalar.header.clone()) {
            let content = line_end(self.text, header.end)..line_end(self.text, node.range.end);
            self.splices.extend([(header, print_scalar(new, style)), (content, String::new())]);
            return Ok(());
        }
        if node.scalar().is_none() && written.contains('#') {
            return Err(EditError::Layout); // The comment between the brackets would be lost.
        }
        let range = if written.is_empty() { self.end_of(node)..self.end_of(node) } else { node.range.clone() };
        let is_lines = new.as_str().is_some_and(|text| self.takes_block(slot, text));
        if let Some(key) = key
            && !is_in_flow
            && (has_members(new) || is_lines)
        {
            let indent = self.indent_to(key.range.start);
            let (at, lines) = self.lines_after(range.end, &indent);
            let start = before(self.text, range.start).trim_end_matches([' ', '\t']).len();
            let block = self.layout.block_value(new, lines);
            self.splices.extend([(start..range.end, String::new()), (at..at, block)]);
            return Ok(());
        }
        let lines = key.filter(|_| is_in_flow).and_then(|key| self.own_lines(key.range.start));
        let gap = if written.is_empty() { " " } else { "" };
        self.splices.push((range, format!("{gap}{}", self.layout.flow(new, style, lines))));
        Ok(())
    }

    /// Returns the offset at which a node ends. The parser places an omitted value before the colon, so the colon is
    /// added.
    fn end_of(&self, node: &Node) -> usize {
        node.range.end + usize::from(node.range.is_empty() && after(self.text, node.range.end).starts_with(':'))
    }

    /// Returns as many spaces as there are characters before `offset` on its line.
    fn indent_to(&self, offset: usize) -> String {
        " ".repeat(line_before(self.text, offset).chars().count())
    }

    /// Returns the line break and indentation of the flow member at `offset`; `None` unless the member starts its line.
    fn own_lines(&self, offset: usize) -> Option<Lines<'a>> {
        let text = self.text;
        starts_line(text, offset).then(|| Lines {
            newline: newline_at(text, offset),
            indent: indentation(text, offset),
            allows_block: false,
        })
    }

    /// Returns the offset at which to insert lines after a block that ends at `block_end`, and the format of those
    /// lines.
    fn lines_after<'i>(&self, block_end: usize, indent: &'i str) -> (usize, Lines<'i>) {
        let at = line_end(self.text, block_end);
        // A block scalar needs a line break after it, and would absorb a following comment or blanks that are indented
        // deeper.
        let next = after(self.text, at).lines().skip(1).find(|line| !line.is_empty()).unwrap_or_default();
        let allows_block = at < self.text.len() && next.len() - next.trim_start().len() <= indent.len();
        (at, Lines { newline: newline_at(self.text, at), indent, allows_block })
    }
}

/// Returns the quote style for a new item of a list. Some strings require quotes, so a single unquoted item shows that
/// the author prefers no quotes.
fn usual_quotes(items: &[Node]) -> ScalarStyle {
    let mut styles = items.iter().filter_map(Node::scalar).map(|scalar| scalar.style);
    if styles.clone().any(|style| style == ScalarStyle::Plain) {
        return ScalarStyle::Plain;
    }
    styles.next_back().unwrap_or(ScalarStyle::Plain)
}
