//! Infers the structure of a Helm template from its indentation. A template is not valid YAML, so it is read line by
//! line.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::masked::{Masked, is_only_actions, list_actions, may_print};
use super::tree::below;
use crate::kubernetes::{Pointer, scalar_to_string};

const OPENERS: [&str; 5] = ["if", "with", "range", "define", "block"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// An empty line or a YAML comment.
    Blank,
    /// A line with only template actions that print nothing, such as `if` and `end`.
    Control,
    /// A line with only template actions, at least one of which prints.
    Output,
    Text,
}

pub(super) struct Line {
    /// The byte range of the line in the masked text, including the line break.
    pub(super) range: Range<usize>,
    pub(super) content: Content,
    /// The column of the first character or, for a line that only prints an action, the argument of its `nindent`.
    pub(super) indent: usize,
    /// The column of the text after a list item's dash; equal to `indent` for other lines.
    pub(super) column: usize,
    /// The number of template blocks, such as `if`, `with` and `range`, that are open after this line.
    depth: usize,
}

/// A map key with its value, or a list item, in a Helm template.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) lines: Range<usize>,
    /// The column of the key, or of the dash.
    pub(super) column: usize,
    pub(super) is_item: bool,
}

pub(super) struct Outline {
    pub(super) masked: Masked,
    pub(super) lines: Vec<Line>,
    /// The chart's values that each action reads.
    references: Vec<Vec<Pointer>>,
}

impl Outline {
    pub(super) fn parse(template: &str) -> Option<Self> {
        let masked = Masked::of_template(template)?;
        let (mut lines, mut references, mut scopes, mut start) = (Vec::new(), Vec::new(), Scopes::default(), 0);
        for text in masked.text.split_inclusive('\n') {
            let mut output = None;
            for action in list_actions(text).into_iter().filter_map(|number| masked.actions.get(number)) {
                let action = action.trim_matches(['{', '}']).trim_matches('-').trim();
                references.push(scopes.find_references(action));
                if scopes.follow(action) {
                    output = Some(action);
                }
            }
            let unindented = text.trim_start_matches(' ');
            let mut indent = text.len() - unindented.len();
            let content = match output {
                _ if unindented.trim().is_empty() || unindented.starts_with('#') => Content::Blank,
                _ if !is_only_actions(text) => Content::Text,
                Some(action) => {
                    indent = read_indent(action).unwrap_or(indent);
                    Content::Output
                }
                None => Content::Control,
            };
            let item = unindented.strip_prefix('-').filter(|rest| rest.starts_with(char::is_whitespace));
            let column = item.map_or(indent, |rest| text.len() - rest.trim_start().len());
            lines.push(Line {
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
    pub(super) fn text(&self, lines: Range<usize>) -> &str {
        self.masked.text.get(self.offset(lines.start)..self.offset(lines.end)).unwrap_or_default()
    }

    pub(super) fn offset(&self, line: usize) -> usize {
        self.lines.get(line).map_or(self.masked.text.len(), |line| line.range.start)
    }

    pub(super) fn numbered(&self, lines: Range<usize>) -> impl Iterator<Item = (usize, &Line)> {
        self.lines.iter().enumerate().take(lines.end).skip(lines.start)
    }

    /// Lists the paths of the Helm values that the template actions in `masked_text` read.
    pub(super) fn find_references(&self, masked_text: &str) -> Vec<Pointer> {
        list_actions(masked_text)
            .into_iter()
            .filter_map(|number| self.references.get(number))
            .flatten()
            .cloned()
            .collect()
    }

    /// Returns the line ranges of the template's YAML documents that may render `object`.
    pub(super) fn find_documents(&self, object: &Value) -> Vec<Range<usize>> {
        let mut documents = self.documents();
        documents.retain(|document| {
            let metadata = self.find_keys(document, "metadata").into_iter().find_map(|entry| self.inside(&entry));
            !self.find_keys(document, "kind").is_empty()
                && self.may_have(document, "kind", object)
                && metadata.is_none_or(|lines| self.may_have(&lines, "name", &object["metadata"]))
        });
        documents
    }

    pub(super) fn find_keys(&self, lines: &Range<usize>, key: &str) -> Vec<Entry> {
        self.keys(lines).into_iter().filter(|entry| self.split(entry).0 == key).collect()
    }

    /// Lists the list items in `lines` that may render `item`, which is at `index` in the rendered list, the most
    /// likely first.
    pub(super) fn find_items(&self, lines: &Range<usize>, index: usize, item: &Value) -> Vec<Entry> {
        let mut entries: Vec<_> = self.items(lines).into_iter().enumerate().collect();
        entries.retain(|(at, entry)| match self.inside(entry) {
            Some(members) if item.get("name").is_some() => self.may_have(&members, "name", item),
            _ => *at == index,
        });
        entries.sort_by_key(|(at, _)| at.abs_diff(index));
        entries.into_iter().map(|(_, entry)| entry).collect()
    }

    /// Returns false if the template's map in `lines` has a value for `key` that can't render as the value in
    /// `rendered`.
    fn may_have(&self, lines: &Range<usize>, key: &str, rendered: &Value) -> bool {
        let entries = self.find_keys(lines, key);
        let mut written = entries.iter().map(|entry| self.split(entry).1.trim_matches(['"', '\'']));
        entries.is_empty() || written.any(|text| may_print(text, &scalar_to_string(&rendered[key])))
    }

    /// Lists the masked lines whose template actions print whole entries of the map in `lines`.
    pub(super) fn list_outputs(&self, lines: &Range<usize>) -> Vec<&str> {
        let members = self.keys(lines);
        let mut outputs = Vec::new();
        for (index, line) in self.numbered(lines.clone()) {
            if line.content == Content::Output && !members.iter().any(|member| member.lines.contains(&index)) {
                outputs.push(self.text(index..index + 1).trim());
            }
        }
        outputs
    }

    /// Returns the line range of each YAML document in the template.
    fn documents(&self) -> Vec<Range<usize>> {
        let (mut documents, mut start) = (Vec::new(), 0);
        for index in (0..self.lines.len()).filter(|index| self.text(*index..index + 1).starts_with("---")) {
            documents.push(start..index);
            start = index + 1;
        }
        documents.push(start..self.lines.len());
        documents
    }

    /// Returns the key of an entry, and the rest of its line without a comment. The key of a list item is empty.
    pub(super) fn split(&self, entry: &Entry) -> (&str, &str) {
        let line = self.text(entry.lines.start..entry.lines.start + 1).get(entry.column..).unwrap_or_default();
        let line = line.split(" #").next().unwrap_or_default().trim_end();
        if entry.is_item {
            return ("", line.get(1..).unwrap_or_default().trim());
        }
        let (key, value) = line.split_once(": ").unwrap_or((line.strip_suffix(':').unwrap_or_default(), ""));
        (key.trim_matches(['"', '\'']), value.trim())
    }

    /// Returns the lines of the map or list nested in `entry`; `None` if its value starts on the entry's first line.
    pub(super) fn inside(&self, entry: &Entry) -> Option<Range<usize>> {
        let (_, value) = self.split(entry);
        if value.is_empty() {
            return Some(entry.lines.start + 1..entry.lines.end);
        }
        let is_map = !value.starts_with(['{', '[', '"', '\'']) && (value.contains(": ") || value.ends_with(':'));
        (entry.is_item && is_map).then(|| entry.lines.clone())
    }

    /// Lists the entries of the map in `lines`. A key occurs once for each branch of an `if`.
    pub(super) fn keys(&self, lines: &Range<usize>) -> Vec<Entry> {
        self.list_entries(lines, false)
    }

    pub(super) fn items(&self, lines: &Range<usize>) -> Vec<Entry> {
        self.list_entries(lines, true)
    }

    fn list_entries(&self, lines: &Range<usize>, is_item: bool) -> Vec<Entry> {
        let mut entries: Vec<Entry> = Vec::new();
        for (index, line) in self.numbered(lines.clone()).filter(|(_, line)| line.content == Content::Text) {
            let column = if is_item { line.indent } else { line.column };
            let is_next = entries.last().is_none_or(|last| index >= last.lines.end && column == last.column);
            if is_next && (!is_item || line.column > line.indent) {
                let mut entry = Entry { lines: index..index + 1, column, is_item };
                entry.lines.end = self.find_end(&entry, lines.end);
                entries.push(entry);
            }
        }
        entries
    }

    /// Returns the index of the first line after `entry`, and after the `{{ end }}` of each block that the entry opens.
    fn find_end(&self, entry: &Entry, max_end_line: usize) -> usize {
        let mut end = entry.lines.end;
        // YAML allows a list's dashes in the same column as its key.
        let mut may_be_list = !entry.is_item && self.split(entry).1.is_empty();
        for (index, line) in self.numbered(end..max_end_line) {
            if matches!(line.content, Content::Blank | Content::Control) {
                continue;
            }
            let is_listed = line.content == Content::Output || line.column > line.indent;
            may_be_list &= line.indent == entry.column && is_listed;
            if line.indent <= entry.column && !may_be_list {
                break;
            }
            end = index + 1;
        }
        self.close(entry.lines.start, end)
    }

    /// Returns `end_line`, moved past the `{{ end }}` of each template block that was opened after `start_line`.
    pub(super) fn close(&self, start_line: usize, end_line: usize) -> usize {
        let depth = |index: usize| self.lines.get(index).map_or(0, |line| line.depth);
        let mut closed = end_line;
        while depth(closed.saturating_sub(1)) > depth(start_line) {
            match self.lines.get(closed).map(|line| line.content) {
                Some(Content::Blank | Content::Control) => closed += 1,
                _ => return end_line,
            }
        }
        closed
    }

    /// Returns true if `inner_line` is not inside a template block, such as an `if`, that opens after `outer_line`.
    pub(super) fn is_unconditional(&self, outer_line: usize, inner_line: usize) -> bool {
        self.lines
            .get(outer_line)
            .zip(self.lines.get(inner_line))
            .is_some_and(|(outer, inner)| inner.depth <= outer.depth)
    }
}

/// Parses the number after `indent` or `nindent` in a template action.
fn read_indent(action: &str) -> Option<usize> {
    action.rsplit_once("indent ")?.1.trim_start().split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Tracks which Helm values the dot (`.`) and the variables of a template refer to.
#[derive(Default)]
struct Scopes {
    /// The path in the values that the dot refers to in each open block; `None` if it is unknown.
    open: Vec<Option<Pointer>>,
    variables: BTreeMap<String, Pointer>,
}

impl Scopes {
    fn dot(&self) -> Option<Pointer> {
        self.open.last().cloned().flatten()
    }

    fn find_references(&self, action: &str) -> Vec<Pointer> {
        let mut references = Vec::new();
        for word in action.split([' ', '\t', '\n', '(', ')', '|']).filter(|_| !action.starts_with("/*")) {
            let (head, path) = word.split_once('.').unwrap_or((word, ""));
            let (root, path) = match word.split_once(".Values.") {
                Some((_, path)) => (Some(Pointer::root()), path),
                None if word.starts_with('.') => (self.dot(), path),
                None => (self.variables.get(head).cloned(), path),
            };
            references.extend(root.map(|root| below(&root, path.split('.').filter(|key| !key.is_empty()))));
        }
        references
    }

    /// Updates the open blocks and the variables for a template action. Returns true if the action prints output.
    fn follow(&mut self, action: &str) -> bool {
        let keyword = action.split(|letter: char| !letter.is_ascii_alphabetic()).next().unwrap_or_default();
        let first = self.find_references(action).into_iter().next();
        match keyword {
            "if" => self.open.push(self.dot()),
            "with" => self.open.push(first),
            "end" => drop(self.open.pop()),
            "else" => {}
            _ if OPENERS.contains(&keyword) => self.open.push(None),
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
pub(super) fn write_reference(at: &Pointer) -> String {
    format!("$.Values{}", at.as_str().replace('/', "."))
}

/// Formats a template expression that reads `keys` below `expression`, and tolerates missing keys; `None` if a key is
/// not alphabetic, such as a list index.
pub(super) fn write_lookup(mut expression: String, keys: &[String]) -> Option<String> {
    for key in keys {
        if !key.chars().all(|letter| letter.is_ascii_alphabetic()) {
            return None;
        }
        expression = format!("({expression}).{key}");
    }
    Some(expression)
}
