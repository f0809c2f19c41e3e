//! Converts the difference between an old and a new JSON value into text replacements in the YAML source.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{ScalarStyle, StructureStyle};

use super::error::EditError;
use super::layout::{DocumentStyle, LineFormat, can_be_literal_block, format_scalar, is_non_empty_collection};
use super::lines::{
    Splice, apply_splices, find_line_end, is_first_on_line, line_ending_style_at, line_indentation,
    line_text_before_offset, text_after, text_before,
};
use super::node::{SourceNode, SourceNodeKind, SourceTree};
use super::string::{splices_for_partial_string_edit, splices_to_insert_lines_mid_literal_block};

/// The old and the new value of one object in a document.
pub(crate) struct ObjectEdit<'a> {
    /// The keys and indices from the root of the document to the object.
    pub(crate) keys: Vec<String>,
    pub(crate) old: &'a Value,
    pub(crate) new: &'a Value,
}

/// Returns the text of a document with the changes applied. Fails if a changed value is shared through an anchor.
pub(crate) fn edit_document(text: &str, changes: &[ObjectEdit]) -> Result<String, EditError> {
    let SourceTree { root, aliased_anchors: aliased } = SourceTree::parse(text).ok_or(EditError::UnsupportedLayout)?;
    apply_edits_to_text(text, &root, Some(aliased), changes)
}

/// Works like [`edit_document`], but also edits a value that has an anchor, so that its aliases change too. An alias
/// that is itself edited is replaced by the full value.
pub(crate) fn edit_document_including_anchored_values(text: &str, changes: &[ObjectEdit]) -> Result<String, EditError> {
    let root = SourceTree::parse(text).ok_or(EditError::UnsupportedLayout)?.root;
    apply_edits_to_text(text, &root, None, changes)
}

fn apply_edits_to_text(
    text: &str,
    root: &SourceNode,
    protected_anchors: Option<BTreeSet<usize>>,
    changes: &[ObjectEdit],
) -> Result<String, EditError> {
    let mut editor = Editor {
        text,
        layout: DocumentStyle::detect(text, root),
        aliased_anchors: protected_anchors,
        splices: Vec::new(),
    };
    for change in changes {
        let mut slot = NodeInContext { key: None, node: root, is_in_flow: false };
        for key in &change.keys {
            editor.reject_value_shared_by_anchor(slot)?;
            slot = slot.find_child(key)?;
        }
        editor.record_splices_for_value_change(slot, change.old, change.new)?;
    }
    apply_splices(text, editor.splices).ok_or(EditError::UnsupportedLayout)
}

/// A YAML node, with its key and the style of the collection that contains it.
#[derive(Clone, Copy)]
struct NodeInContext<'a> {
    /// The node's key; `None` for the root and for an item of a sequence.
    key: Option<&'a SourceNode<'a>>,
    node: &'a SourceNode<'a>,
    is_in_flow: bool,
}

impl NodeInContext<'_> {
    fn find_child(self, key_or_index: &str) -> Result<Self, EditError> {
        match &self.node.kind {
            SourceNodeKind::Mapping(entries, style) => {
                // If a key occurs twice, the last one wins. A key that is not written in this mapping comes from a `<<`
                // merge.
                let (key, node) = entries
                    .iter()
                    .rfind(|(key, _)| key.scalar_text() == key_or_index)
                    .ok_or_else(|| self.shared_by_anchor_error(key_or_index))?;
                Ok(Self { key: Some(key), node, is_in_flow: *style == StructureStyle::Flow })
            }
            SourceNodeKind::Sequence(items, style) => {
                let node = key_or_index
                    .parse()
                    .ok()
                    .and_then(|index: usize| items.get(index))
                    .ok_or(EditError::UnsupportedLayout)?;
                Ok(Self { key: None, node, is_in_flow: *style == StructureStyle::Flow })
            }
            SourceNodeKind::Alias(_) | SourceNodeKind::Scalar(_) => Err(EditError::UnsupportedLayout),
        }
    }

    fn shared_by_anchor_error(self, key: &str) -> EditError {
        EditError::SharedByAnchor { key: key.to_owned(), byte: self.key.unwrap_or(self.node).range.start }
    }
}

struct Editor<'a> {
    text: &'a str,
    layout: DocumentStyle,
    /// The IDs of the anchors that an alias refers to, whose values must not be edited; `None` if such values may be
    /// edited.
    aliased_anchors: Option<BTreeSet<usize>>,
    splices: Vec<Splice>,
}

impl<'a> Editor<'a> {
    fn reject_value_shared_by_anchor(&self, target: NodeInContext) -> Result<(), EditError> {
        let Some(aliased) = &self.aliased_anchors else { return Ok(()) };
        if matches!(target.node.kind, SourceNodeKind::Alias(_)) || aliased.contains(&target.node.anchor) {
            return Err(target.shared_by_anchor_error(target.key.map_or("-", SourceNode::scalar_text)));
        }
        Ok(())
    }

    fn record_splices_for_value_change(
        &mut self,
        target: NodeInContext,
        old: &Value,
        new: &Value,
    ) -> Result<(), EditError> {
        if old == new {
            return Ok(());
        }
        self.reject_value_shared_by_anchor(target)?;
        match (&target.node.kind, old, new) {
            (SourceNodeKind::Mapping(entries, style), Value::Object(old), Value::Object(new))
                if !entries.is_empty() =>
            {
                self.record_splices_for_mapping_change(target, (entries, *style), old, new)
            }
            (SourceNodeKind::Sequence(items, style), Value::Array(old), Value::Array(new))
                if old.len() == new.len() + 1 =>
            {
                let index = old.iter().zip(new).take_while(|(old, new)| old == new).count();
                let members: Vec<Range<usize>> = items.iter().map(|item| item.range.clone()).collect();
                if old.get(index + 1..) == new.get(index..) {
                    self.remove_collection_member(&members, index, *style)
                } else {
                    Err(EditError::UnsupportedLayout)
                }
            }
            (SourceNodeKind::Sequence(items, style), Value::Array(old), Value::Array(new)) if !items.is_empty() => {
                for (index, (old, new)) in old.iter().zip(new).enumerate() {
                    self.record_splices_for_value_change(target.find_child(&index.to_string())?, old, new)?;
                }
                self.append_sequence_items(
                    target.node,
                    (items, *style),
                    new.get(old.len()..).ok_or(EditError::UnsupportedLayout)?,
                );
                Ok(())
            }
            (SourceNodeKind::Scalar(scalar), Value::String(old), Value::String(text))
                if scalar.header.is_none() && !old.contains('\n') && self.can_write_as_block_scalar(target, text) =>
            {
                self.replace_scalar_alias_or_empty_collection(target, new)
            }
            (SourceNodeKind::Scalar(scalar), Value::String(_), Value::String(text)) => {
                match splices_to_insert_lines_mid_literal_block(self.text, scalar, text)
                    .or_else(|| splices_for_partial_string_edit(self.text, target.node, scalar, text))
                {
                    Some(splices) => self.splices.extend(splices),
                    None => self.replace_scalar_alias_or_empty_collection(target, new)?,
                }
                Ok(())
            }
            (SourceNodeKind::Alias(_), ..) => self.replace_scalar_alias_or_empty_collection(target, new),
            _ if is_non_empty_collection(old) => Err(EditError::UnsupportedLayout),
            _ => self.replace_scalar_alias_or_empty_collection(target, new),
        }
    }

    fn record_splices_for_mapping_change(
        &mut self,
        target: NodeInContext,
        (entries, style): (&[(SourceNode, SourceNode)], StructureStyle),
        old: &Map<String, Value>,
        new: &Map<String, Value>,
    ) -> Result<(), EditError> {
        let mut added = Vec::new();
        for (key, value) in new {
            match old.get(key) {
                Some(old) if old == value => {}
                Some(old) => self.record_splices_for_value_change(target.find_child(key)?, old, value)?,
                None => added.push((key, value)),
            }
        }
        let members: Vec<Range<usize>> =
            entries.iter().map(|(key, value)| key.range.start..self.node_end_offset(value)).collect();
        for removed_key in old.keys().filter(|key| !new.contains_key(*key)) {
            self.reject_value_shared_by_anchor(target.find_child(removed_key)?)?;
            let index = entries
                .iter()
                .position(|(key, _)| key.scalar_text() == removed_key)
                .ok_or(EditError::UnsupportedLayout)?;
            match (members.as_slice(), added.first().copied()) {
                ([only], Some(member)) => {
                    self.splices.push((only.clone(), self.format_replacement_entry(only, member, style)));
                    added.remove(0);
                }
                _ => self.remove_collection_member(&members, index, style)?,
            }
        }
        if added.is_empty() {
            return Ok(());
        }
        let Some((last, _)) = entries.last() else { return Ok(()) };
        if style == StructureStyle::Flow {
            let lines = self.line_format_if_first_on_line(last.range.start);
            let members =
                added.into_iter().map(|member| self.layout.format_flow_entry(member, ScalarStyle::Plain, lines));
            let end = entries.last().map_or(0, |(_, value)| self.node_end_offset(value));
            self.append_to_flow_collection(target.node, end, lines, &members.collect::<Vec<_>>());
            return Ok(());
        }
        let indent = self.spaces_up_to_column(target.node.range.start);
        let (at, lines) = self.find_insertion_offset_and_format_after_block(target.node.range.end, &indent);
        for (key, value) in added {
            let entry = self.layout.format_block_entry(key, value, lines);
            self.splices.push((at..at, format!("{}{indent}{entry}", lines.newline)));
        }
        Ok(())
    }

    /// Formats a mapping entry that replaces the entry at `old_range`.
    fn format_replacement_entry(
        &self,
        old_range: &Range<usize>,
        member: (&String, &Value),
        style: StructureStyle,
    ) -> String {
        if style == StructureStyle::Flow {
            return self.layout.format_flow_entry(member, ScalarStyle::Plain, None);
        }
        self.layout.format_block_entry(
            member.0,
            member.1,
            self.find_insertion_offset_and_format_after_block(
                old_range.end,
                &self.spaces_up_to_column(old_range.start),
            )
            .1,
        )
    }

    /// Removes one of several mapping entries or sequence items, with its lines. The comments of its neighbours stay.
    fn remove_collection_member(
        &mut self,
        member_ranges: &[Range<usize>],
        index: usize,
        style: StructureStyle,
    ) -> Result<(), EditError> {
        if member_ranges.len() < 2 {
            return Err(EditError::UnsupportedLayout);
        }
        let removed = member_ranges.get(index).ok_or(EditError::UnsupportedLayout)?;
        let previous = index.checked_sub(1).and_then(|previous| member_ranges.get(previous));
        let cut = match (previous, style) {
            (Some(previous), StructureStyle::Flow) => previous.end..removed.end,
            (Some(previous), _) => find_line_end(self.text, previous.end)..find_line_end(self.text, removed.end),
            (None, StructureStyle::Block) if is_first_on_line(self.text, removed.start) => {
                let end = find_line_end(self.text, removed.end);
                removed.start - line_text_before_offset(self.text, removed.start).len()
                    ..end + line_ending_style_at(self.text, end).len()
            }
            (None, _) => removed.start..member_ranges.get(1).ok_or(EditError::UnsupportedLayout)?.start,
        };
        self.splices.push((cut, String::new()));
        Ok(())
    }

    /// Returns true if the multi-line `text` can be written as a literal block scalar (`|`) under the key of `target`.
    fn can_write_as_block_scalar(&self, target: NodeInContext, text: &str) -> bool {
        let Some(key) = target.key else { return false };
        if target.is_in_flow || !can_be_literal_block(text) {
            return false;
        }
        let indent = self.spaces_up_to_column(key.range.start);
        let (end, lines) =
            self.find_insertion_offset_and_format_after_block(self.node_end_offset(target.node), &indent);
        lines.allows_block && end == self.node_end_offset(target.node)
    }

    fn append_sequence_items(
        &mut self,
        sequence: &SourceNode,
        (items, style): (&[SourceNode], StructureStyle),
        added: &[Value],
    ) {
        if added.is_empty() {
            return;
        }
        let Some(last) = items.last() else { return };
        let quotes = choose_quote_style_for_new_item(items);
        if style == StructureStyle::Flow {
            let lines = self.line_format_if_first_on_line(last.range.start);
            let members: Vec<String> =
                added.iter().map(|item| self.layout.format_flow_value(item, quotes, lines)).collect();
            return self.append_to_flow_collection(sequence, last.range.end, lines, &members);
        }
        let start = sequence.range.start - line_text_before_offset(self.text, sequence.range.start).len();
        let first_line = self.text.get(start..find_line_end(self.text, start)).unwrap_or_default();
        let indent = line_indentation(first_line, first_line.len());
        let rest = text_after(first_line, indent.len() + 1).trim_start();
        let dash = first_line.get(indent.len()..first_line.len() - rest.len());
        let dash = dash.filter(|dash| dash.starts_with("- ") && !rest.is_empty() && !rest.starts_with('#'));
        let (at, lines) = self.find_insertion_offset_and_format_after_block(sequence.range.end, indent);
        for item in added {
            let item = self.layout.format_block_item(dash.unwrap_or("- "), item, quotes, lines);
            self.splices.push((at..at, format!("{}{indent}{item}", lines.newline)));
        }
    }

    /// Appends members to a flow collection, after the member that ends at the byte offset `last_member_end`. `lines`
    /// is `Some` if that member is on a line of its own.
    fn append_to_flow_collection(
        &mut self,
        collection: &SourceNode,
        last_member_end: usize,
        lines: Option<LineFormat>,
        formatted_members: &[String],
    ) {
        let separator = lines
            .map_or(self.layout.comma_separator().to_owned(), |lines| format!(",{}{}", lines.newline, lines.indent));
        let formatted_members = formatted_members.join(&separator);
        let rest = self.text.get(last_member_end..collection.range.end).unwrap_or_default();
        let comment = text_before(rest, find_line_end(rest, 0)).find('#');
        match (lines, comment) {
            // A trailing comment must stay on the line of the value that it describes.
            (Some(LineFormat { newline, indent, .. }), Some(_)) => {
                let has_comma = rest.trim_start().starts_with(',');
                let (first, last) = if has_comma { ("", ",") } else { (",", "") };
                let at = find_line_end(self.text, last_member_end);
                self.splices.push((last_member_end..last_member_end, first.to_owned()));
                self.splices.push((at..at, format!("{newline}{indent}{formatted_members}{last}")));
            }
            _ => self.splices.push((last_member_end..last_member_end, format!("{separator}{formatted_members}"))),
        }
    }

    /// Replaces a scalar, an alias or an empty collection with the value `new`.
    fn replace_scalar_alias_or_empty_collection(
        &mut self,
        target: NodeInContext,
        new: &Value,
    ) -> Result<(), EditError> {
        let NodeInContext { key, node, is_in_flow } = target;
        let written = self.text.get(node.range.clone()).ok_or(EditError::UnsupportedLayout)?;
        let style = node.as_scalar().map_or(ScalarStyle::Plain, |scalar| scalar.style);
        if let Some(header) = node.as_scalar().and_then(|scalar| scalar.header.clone()) {
            let content = find_line_end(self.text, header.end)..find_line_end(self.text, node.range.end);
            self.splices.extend([(header, format_scalar(new, style)), (content, String::new())]);
            return Ok(());
        }
        if node.as_scalar().is_none() && written.contains('#') {
            return Err(EditError::UnsupportedLayout); // The comment between the brackets would be lost.
        }
        let range = if written.is_empty() {
            self.node_end_offset(node)..self.node_end_offset(node)
        } else {
            node.range.clone()
        };
        let is_lines = new.as_str().is_some_and(|text| self.can_write_as_block_scalar(target, text));
        if let Some(key) = key
            && !is_in_flow
            && (is_non_empty_collection(new) || is_lines)
        {
            let indent = self.spaces_up_to_column(key.range.start);
            let (at, lines) = self.find_insertion_offset_and_format_after_block(range.end, &indent);
            let start = text_before(self.text, range.start).trim_end_matches([' ', '\t']).len();
            let block = self.layout.format_value_after_colon(new, lines);
            self.splices.extend([(start..range.end, String::new()), (at..at, block)]);
            return Ok(());
        }
        let lines = key.filter(|_| is_in_flow).and_then(|key| self.line_format_if_first_on_line(key.range.start));
        let gap = if written.is_empty() { " " } else { "" };
        self.splices.push((range, format!("{gap}{}", self.layout.format_flow_value(new, style, lines))));
        Ok(())
    }

    /// Returns the byte offset at which a node ends. The parser places the omitted value of `key:` before the colon, so
    /// the offset after the colon is returned for it.
    fn node_end_offset(&self, node: &SourceNode) -> usize {
        node.range.end + usize::from(node.range.is_empty() && text_after(self.text, node.range.end).starts_with(':'))
    }

    /// Returns as many spaces as there are characters before `offset` on its line.
    fn spaces_up_to_column(&self, offset: usize) -> String {
        " ".repeat(line_text_before_offset(self.text, offset).chars().count())
    }

    /// Returns the line break and indentation of the flow member at `offset`; `None` unless the member starts its line.
    fn line_format_if_first_on_line(&self, offset: usize) -> Option<LineFormat<'a>> {
        let text = self.text;
        is_first_on_line(text, offset).then(|| LineFormat {
            newline: line_ending_style_at(text, offset),
            indent: line_indentation(text, offset),
            allows_block: false,
        })
    }

    /// Returns the offset at which to insert lines after a block that ends at `block_end`, and the format of those
    /// lines.
    fn find_insertion_offset_and_format_after_block<'i>(
        &self,
        block_end: usize,
        indent: &'i str,
    ) -> (usize, LineFormat<'i>) {
        let at = find_line_end(self.text, block_end);
        // A block scalar needs a line break after it, and would absorb a following comment or blanks that are indented
        // deeper.
        let next = text_after(self.text, at).lines().skip(1).find(|line| !line.is_empty()).unwrap_or_default();
        let allows_block = at < self.text.len() && next.len() - next.trim_start().len() <= indent.len();
        (at, LineFormat { newline: line_ending_style_at(self.text, at), indent, allows_block })
    }
}

/// Returns the quote style for a new item of a list. Some strings require quotes, so a single unquoted item shows that
/// the author prefers no quotes.
fn choose_quote_style_for_new_item(items: &[SourceNode]) -> ScalarStyle {
    let mut styles = items.iter().filter_map(SourceNode::as_scalar).map(|scalar| scalar.style);
    if styles.clone().any(|style| style == ScalarStyle::Plain) {
        return ScalarStyle::Plain;
    }
    styles.next_back().unwrap_or(ScalarStyle::Plain)
}
