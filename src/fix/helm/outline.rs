//! Infers the structure of a Helm template from its indentation. A template is not valid YAML, so it is read line by
//! line.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::masked::{MaskedText, has_only_template_actions, list_action_indices, may_render_as};
use super::tree::append_keys_to_pointer;
use crate::kubernetes::{Pointer, scalar_to_string};

const BLOCK_KEYWORDS: [&str; 5] = ["if", "with", "range", "define", "block"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LineKind {
    /// An empty line or a YAML comment.
    Blank,
    /// A line with only template actions that print nothing, such as `if` and `end`.
    Control,
    /// A line with only template actions, at least one of which prints.
    Output,
    Text,
}

pub(super) struct TemplateLine {
    /// The byte range of the line in the masked text, including the line break.
    pub(super) range: Range<usize>,
    pub(super) kind: LineKind,
    /// The column of the first character or, for a line that only prints an action, the argument of its `nindent`.
    pub(super) indent: usize,
    /// The column of the text after a list item's dash; equal to `indent` for other lines.
    pub(super) column: usize,
    /// The number of template blocks, such as `if`, `with` and `range`, that are open after this line.
    depth: usize,
}

/// A map key with its value, or a list item, in a Helm template.
#[derive(Clone)]
pub(super) struct TemplateEntry {
    pub(super) lines: Range<usize>,
    /// The column of the key, or of the dash.
    pub(super) column: usize,
    pub(super) is_item: bool,
}

pub(super) struct TemplateOutline {
    pub(super) masked: MaskedText,
    pub(super) lines: Vec<TemplateLine>,
    /// The chart's values that each action reads.
    references: Vec<Vec<Pointer>>,
}

impl TemplateOutline {
    pub(super) fn parse(template: &str) -> Option<Self> {
        let masked = MaskedText::mask_chart_template(template)?;
        let (mut lines, mut references, mut scopes, mut start) = (Vec::new(), Vec::new(), TemplateScopes::default(), 0);
        for text in masked.text.split_inclusive('\n') {
            let mut output = None;
            for action in list_action_indices(text).into_iter().filter_map(|number| masked.actions.get(number)) {
                let action = action.trim_matches(['{', '}']).trim_matches('-').trim();
                references.push(scopes.list_referenced_values(action));
                if scopes.update_scopes_and_check_if_action_prints(action) {
                    output = Some(action);
                }
            }
            let unindented = text.trim_start_matches(' ');
            let mut indent = text.len() - unindented.len();
            let content = match output {
                _ if unindented.trim().is_empty() || unindented.starts_with('#') => LineKind::Blank,
                _ if !has_only_template_actions(text) => LineKind::Text,
                Some(action) => {
                    indent = parse_indent_argument(action).unwrap_or(indent);
                    LineKind::Output
                }
                None => LineKind::Control,
            };
            let item = unindented.strip_prefix('-').filter(|rest| rest.starts_with(char::is_whitespace));
            let column = item.map_or(indent, |rest| text.len() - rest.trim_start().len());
            lines.push(TemplateLine {
                range: start..start + text.len(),
                kind: content,
                indent,
                column,
                depth: scopes.open.len(),
            });
            start += text.len();
        }
        Some(Self { masked, lines, references })
    }

    /// Returns the text of `lines`, with template actions masked.
    pub(super) fn masked_text_of_lines(&self, lines: Range<usize>) -> &str {
        self.masked
            .text
            .get(self.byte_offset_of_line(lines.start)..self.byte_offset_of_line(lines.end))
            .unwrap_or_default()
    }

    pub(super) fn byte_offset_of_line(&self, line: usize) -> usize {
        self.lines.get(line).map_or(self.masked.text.len(), |line| line.range.start)
    }

    pub(super) fn enumerate_lines(&self, lines: Range<usize>) -> impl Iterator<Item = (usize, &TemplateLine)> {
        self.lines.iter().enumerate().take(lines.end).skip(lines.start)
    }

    /// Lists the paths of the Helm values that the template actions in `masked_text` read.
    pub(super) fn list_referenced_values(&self, masked_text: &str) -> Vec<Pointer> {
        list_action_indices(masked_text)
            .into_iter()
            .filter_map(|number| self.references.get(number))
            .flatten()
            .cloned()
            .collect()
    }

    /// Returns the line ranges of the template's YAML documents that may render `object`.
    pub(super) fn find_documents_that_may_render(&self, object: &Value) -> Vec<Range<usize>> {
        let mut documents = self.list_document_line_ranges();
        documents.retain(|document| {
            let metadata = self
                .find_map_entries_with_key(document, "metadata")
                .into_iter()
                .find_map(|entry| self.find_nested_lines(&entry));
            !self.find_map_entries_with_key(document, "kind").is_empty()
                && self.may_match_rendered_field(document, "kind", object)
                && metadata.is_none_or(|lines| self.may_match_rendered_field(&lines, "name", &object["metadata"]))
        });
        documents
    }

    pub(super) fn find_map_entries_with_key(&self, lines: &Range<usize>, key: &str) -> Vec<TemplateEntry> {
        self.list_map_entries(lines).into_iter().filter(|entry| self.split_key_and_value(entry).0 == key).collect()
    }

    /// Lists the list items in `lines` that may render `item`, which is at `index` in the rendered list, the most
    /// likely first.
    pub(super) fn find_list_items_that_may_render(
        &self,
        lines: &Range<usize>,
        index: usize,
        item: &Value,
    ) -> Vec<TemplateEntry> {
        let mut entries: Vec<_> = self.list_sequence_items(lines).into_iter().enumerate().collect();
        entries.retain(|(at, entry)| match self.find_nested_lines(entry) {
            Some(members) if item.get("name").is_some() => self.may_match_rendered_field(&members, "name", item),
            _ => *at == index,
        });
        entries.sort_by_key(|(at, _)| at.abs_diff(index));
        entries.into_iter().map(|(_, entry)| entry).collect()
    }

    /// Returns false if the template's map in `lines` has a value for `key` that can't render as the value in
    /// `rendered`.
    fn may_match_rendered_field(&self, lines: &Range<usize>, key: &str, rendered: &Value) -> bool {
        let entries = self.find_map_entries_with_key(lines, key);
        let mut written = entries.iter().map(|entry| self.split_key_and_value(entry).1.trim_matches(['"', '\'']));
        entries.is_empty() || written.any(|text| may_render_as(text, &scalar_to_string(&rendered[key])))
    }

    /// Lists the masked lines whose template actions print whole entries of the map in `lines`.
    pub(super) fn list_actions_printing_map_entries(&self, lines: &Range<usize>) -> Vec<&str> {
        let members = self.list_map_entries(lines);
        let mut outputs = Vec::new();
        for (index, line) in self.enumerate_lines(lines.clone()) {
            if line.kind == LineKind::Output && !members.iter().any(|member| member.lines.contains(&index)) {
                outputs.push(self.masked_text_of_lines(index..index + 1).trim());
            }
        }
        outputs
    }

    /// Returns the line range of each YAML document in the template.
    fn list_document_line_ranges(&self) -> Vec<Range<usize>> {
        let (mut documents, mut start) = (Vec::new(), 0);
        for index in
            (0..self.lines.len()).filter(|index| self.masked_text_of_lines(*index..index + 1).starts_with("---"))
        {
            documents.push(start..index);
            start = index + 1;
        }
        documents.push(start..self.lines.len());
        documents
    }

    /// Returns the key of an entry, and the rest of its line without a comment. The key of a list item is empty.
    pub(super) fn split_key_and_value(&self, entry: &TemplateEntry) -> (&str, &str) {
        let line =
            self.masked_text_of_lines(entry.lines.start..entry.lines.start + 1).get(entry.column..).unwrap_or_default();
        let line = line.split(" #").next().unwrap_or_default().trim_end();
        if entry.is_item {
            return ("", line.get(1..).unwrap_or_default().trim());
        }
        let (key, value) = line.split_once(": ").unwrap_or((line.strip_suffix(':').unwrap_or_default(), ""));
        (key.trim_matches(['"', '\'']), value.trim())
    }

    /// Returns the lines of the map or list nested in `entry`; `None` if its value starts on the entry's first line.
    pub(super) fn find_nested_lines(&self, entry: &TemplateEntry) -> Option<Range<usize>> {
        let (_, value) = self.split_key_and_value(entry);
        if value.is_empty() {
            return Some(entry.lines.start + 1..entry.lines.end);
        }
        let is_map = !value.starts_with(['{', '[', '"', '\'']) && (value.contains(": ") || value.ends_with(':'));
        (entry.is_item && is_map).then(|| entry.lines.clone())
    }

    /// Lists the entries of the map in `lines`. A key occurs once for each branch of an `if`.
    pub(super) fn list_map_entries(&self, lines: &Range<usize>) -> Vec<TemplateEntry> {
        self.list_map_entries_or_list_items(lines, false)
    }

    pub(super) fn list_sequence_items(&self, lines: &Range<usize>) -> Vec<TemplateEntry> {
        self.list_map_entries_or_list_items(lines, true)
    }

    fn list_map_entries_or_list_items(&self, lines: &Range<usize>, is_item: bool) -> Vec<TemplateEntry> {
        let mut entries: Vec<TemplateEntry> = Vec::new();
        for (index, line) in self.enumerate_lines(lines.clone()).filter(|(_, line)| line.kind == LineKind::Text) {
            let column = if is_item { line.indent } else { line.column };
            let is_next = entries.last().is_none_or(|last| index >= last.lines.end && column == last.column);
            if is_next && (!is_item || line.column > line.indent) {
                let mut entry = TemplateEntry { lines: index..index + 1, column, is_item };
                entry.lines.end = self.find_end_line_of_entry(&entry, lines.end);
                entries.push(entry);
            }
        }
        entries
    }

    /// Returns the index of the first line after `entry`, and after the `{{ end }}` of each block that the entry opens.
    fn find_end_line_of_entry(&self, entry: &TemplateEntry, max_end_line: usize) -> usize {
        let mut end = entry.lines.end;
        // YAML allows a list's dashes in the same column as its key.
        let mut may_be_list = !entry.is_item && self.split_key_and_value(entry).1.is_empty();
        for (index, line) in self.enumerate_lines(end..max_end_line) {
            if matches!(line.kind, LineKind::Blank | LineKind::Control) {
                continue;
            }
            let is_listed = line.kind == LineKind::Output || line.column > line.indent;
            may_be_list &= line.indent == entry.column && is_listed;
            if line.indent <= entry.column && !may_be_list {
                break;
            }
            end = index + 1;
        }
        self.extend_past_end_actions(entry.lines.start, end)
    }

    /// Returns `end_line`, moved past the `{{ end }}` of each template block that was opened after `start_line`.
    pub(super) fn extend_past_end_actions(&self, start_line: usize, end_line: usize) -> usize {
        let depth = |index: usize| self.lines.get(index).map_or(0, |line| line.depth);
        let mut closed = end_line;
        while depth(closed.saturating_sub(1)) > depth(start_line) {
            match self.lines.get(closed).map(|line| line.kind) {
                Some(LineKind::Blank | LineKind::Control) => closed += 1,
                _ => return end_line,
            }
        }
        closed
    }

    /// Returns true if `inner_line` is not inside a template block, such as an `if`, that opens after `outer_line`.
    pub(super) fn has_no_block_opened_between(&self, outer_line: usize, inner_line: usize) -> bool {
        self.lines
            .get(outer_line)
            .zip(self.lines.get(inner_line))
            .is_some_and(|(outer, inner)| inner.depth <= outer.depth)
    }
}

/// Parses the number after `indent` or `nindent` in a template action.
fn parse_indent_argument(action: &str) -> Option<usize> {
    action.rsplit_once("indent ")?.1.trim_start().split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Tracks which Helm values the dot (`.`) and the variables of a template refer to.
#[derive(Default)]
struct TemplateScopes {
    /// The path in the values that the dot refers to in each open block; `None` if it is unknown.
    open: Vec<Option<Pointer>>,
    variables: BTreeMap<String, Pointer>,
}

impl TemplateScopes {
    fn values_path_of_dot(&self) -> Option<Pointer> {
        self.open.last().cloned().flatten()
    }

    fn list_referenced_values(&self, action: &str) -> Vec<Pointer> {
        let mut references = Vec::new();
        for word in action.split([' ', '\t', '\n', '(', ')', '|']).filter(|_| !action.starts_with("/*")) {
            let (head, path) = word.split_once('.').unwrap_or((word, ""));
            let (root, path) = match word.split_once(".Values.") {
                Some((_, path)) => (Some(Pointer::root()), path),
                None if word.starts_with('.') => (self.values_path_of_dot(), path),
                None => (self.variables.get(head).cloned(), path),
            };
            references
                .extend(root.map(|root| append_keys_to_pointer(&root, path.split('.').filter(|key| !key.is_empty()))));
        }
        references
    }

    /// Updates the open blocks and the variables for a template action. Returns true if the action prints output.
    fn update_scopes_and_check_if_action_prints(&mut self, action: &str) -> bool {
        let keyword = action.split(|letter: char| !letter.is_ascii_alphabetic()).next().unwrap_or_default();
        let first = self.list_referenced_values(action).into_iter().next();
        match keyword {
            "if" => self.open.push(self.values_path_of_dot()),
            "with" => self.open.push(first),
            "end" => drop(self.open.pop()),
            "else" => {}
            _ if BLOCK_KEYWORDS.contains(&keyword) => self.open.push(None),
            _ => {
                let assigned = action.split_once('=').map(|(name, _)| name.trim_end_matches([':', ' ']));
                let Some(name) = assigned.filter(|name| name.starts_with('$') && !name.contains(' ')) else {
                    return !action.starts_with("/*");
                };
                self.variables.extend(first.map(|values| (name.to_owned(), values)));
            }
        }
        false
    }
}

/// Formats the template expression that reads the Helm value at `at`, such as `$.Values.redis.resources`.
pub(super) fn format_values_reference(at: &Pointer) -> String {
    format!("$.Values{}", at.as_str().replace('/', "."))
}

/// Formats a template expression that reads `keys` below `expression`, and tolerates missing keys; `None` if a key is
/// not alphabetic, such as a list index.
pub(super) fn format_nil_safe_lookup(mut expression: String, keys: &[String]) -> Option<String> {
    for key in keys {
        if !key.chars().all(|letter| letter.is_ascii_alphabetic()) {
            return None;
        }
        expression = format!("({expression}).{key}");
    }
    Some(expression)
}
