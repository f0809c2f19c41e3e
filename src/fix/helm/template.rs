//! Traces a field of a rendered object back through its Helm template, to the values or the literal that produce it.

use std::ops::Range;

use serde_json::Value;

use super::document::{edit_yaml, parse};
use super::masked::{is_only_actions, list_actions};
use super::outline::{Content, Entry, Outline, write_reference};
use super::tree::{Change, Words, below, find, set};
use crate::kubernetes::Pointer;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::yaml::print_block;

/// A place in a chart's sources where a change to a rendered object can be made.
pub(super) enum Trace {
    /// The Helm value at this path.
    Values(Pointer),
    /// The file at this path in the chart, which the template includes.
    File(String),
    /// The template itself. The string is its complete new text, with the change as a literal.
    Literal(String),
}

/// Lists the places where `change` can be made, with edits of the template last. `object` is the rendered object with
/// the change applied.
pub(super) fn trace(template: &str, object: &Value, change: &Change) -> Vec<Trace> {
    let Some(outline) = Outline::parse(template) else { return Vec::new() };
    let mut tracer = Tracer { outline: &outline, object, change, traces: Vec::new() };
    let keys: Vec<String> = change.at.segments().collect();
    for document in outline.find_documents(object) {
        tracer.follow_members(None, &document, object, &keys);
    }
    tracer.traces.sort_by_key(|trace| matches!(trace, Trace::Literal(_)));
    tracer.traces
}

struct Tracer<'a> {
    outline: &'a Outline,
    object: &'a Value,
    change: &'a Change<'a>,
    traces: Vec<Trace>,
}

impl Tracer<'_> {
    /// Traces the path `keys` below a template entry. `rendered` is the entry's value in the changed object.
    fn follow(&mut self, entry: &Entry, rendered: &Value, keys: &[String]) {
        match self.outline.inside(entry) {
            Some(lines) if !keys.is_empty() => self.follow_members(Some(entry), &lines, rendered, keys),
            Some(lines) if self.has_actions_on_own_lines(&lines) => {
                self.add_references(&lines, &[]);
                self.append_items(entry, &lines);
            }
            None if self.has_actions_on_own_lines(&(entry.lines.start + 1..entry.lines.end)) => self.edit_text(entry),
            _ => {
                self.edit_entry(entry, keys);
            }
        }
    }

    fn follow_members(&mut self, parent: Option<&Entry>, lines: &Range<usize>, rendered: &Value, keys: &[String]) {
        let Some((key, rest)) = keys.split_first() else { return };
        if let Some(items) = rendered.as_array() {
            let Some((index, item)) = key.parse::<usize>().ok().and_then(|at| Some((at, items.get(at)?))) else {
                return;
            };
            if self.outline.items(lines).is_empty() {
                self.add_references(lines, keys);
            }
            for entry in self.outline.find_items(lines, index, item) {
                self.follow(&entry, item, rest);
            }
            return;
        }
        let entries = self.outline.find_keys(lines, key);
        for entry in &entries {
            self.follow(entry, &rendered[key], rest);
        }
        if entries.is_empty()
            && let Some(parent) = parent
        {
            self.add_references(lines, keys);
            self.add_key(parent, lines, keys);
        }
    }

    fn has_actions_on_own_lines(&self, lines: &Range<usize>) -> bool {
        self.outline.numbered(lines.clone()).any(|(_, line)| matches!(line.content, Content::Control | Content::Output))
    }

    /// Adds as targets the Helm values that generate entries of the map or list in `lines`.
    fn add_references(&mut self, lines: &Range<usize>, keys: &[String]) {
        let is_list = keys.is_empty();
        let members = if is_list { Vec::new() } else { self.outline.keys(lines) };
        for (index, line) in self.outline.numbered(lines.clone()) {
            let text = self.outline.text(index..index + 1);
            let is_loop = is_list && line.content == Content::Control && self.find_action(text, "range").is_some();
            if (is_loop || line.content == Content::Output)
                && !members.iter().any(|member| member.lines.contains(&index))
            {
                self.add_sources(text, keys);
            }
        }
    }

    /// Adds as targets the Helm values and chart files that the template actions in `masked_text` print.
    fn add_sources(&mut self, masked_text: &str, keys: &[String]) {
        self.traces.extend(self.outline.find_references(masked_text).iter().map(|at| Trace::Values(below(at, keys))));
        let file = self.find_action(masked_text, ".Files.").and_then(|rest| rest.split('"').nth(1)).map(str::to_owned);
        self.traces.extend(file.map(Trace::File));
    }

    /// Finds the first template action in `masked_text` that contains `needle`, and returns its text after `needle`.
    fn find_action(&self, masked_text: &str, needle: &str) -> Option<&str> {
        let mut actions =
            list_actions(masked_text).into_iter().filter_map(|number| self.outline.masked.actions.get(number));
        actions.find_map(|action| Some(action.split_once(needle)?.1))
    }

    /// Proposes a template edit that adds a missing key. `args` goes after `image` or `command`, and any other key at
    /// the end.
    fn add_key(&mut self, parent: &Entry, lines: &Range<usize>, keys: &[String]) -> Option<()> {
        let mut members = self.outline.keys(lines);
        if self.change.old.is_some() || (members.is_empty() && !lines.is_empty()) {
            return None;
        }
        members.retain(|member| self.outline.is_unconditional(parent.lines.start, member.lines.start));
        let is_args = keys.first().is_some_and(|key| key == "args");
        let neighbour =
            members.iter().rfind(|member| is_args && matches!(self.outline.split(member).0, "image" | "command"));
        let column = self.outline.keys(lines).first().map_or(parent.column + 2, |member| member.column);
        let mut added = Value::Null;
        set(&mut added, &below(&Pointer::root(), keys), self.change.new.clone())?;
        let mut text = print_block(&added, self.dash_indent());
        if is_args && let Some(condition) = self.find_other_start(parent, lines) {
            text = format!("{{{{- if not {condition} }}}}\n{text}\n{{{{- end }}}}");
        }
        self.insert(neighbour.unwrap_or(parent).lines.end, column, &text);
        Some(())
    }

    /// Returns the template condition under which other values would give the container a `command` or `args` that it
    /// lacks now. The new arguments may not suit such a command.
    fn find_other_start(&self, container: &Entry, lines: &Range<usize>) -> Option<String> {
        let mut values = Vec::new();
        let has_command = find(self.object, &self.change.at.parent()?.key("command")).is_some();
        for command in self.outline.find_keys(lines, "command") {
            if !has_command && !self.outline.is_unconditional(container.lines.start, command.lines.start) {
                values
                    .extend(self.outline.find_references(self.outline.text(command.lines)).iter().map(write_reference));
            }
        }
        for output in self.outline.list_outputs(lines) {
            if self.find_action(output, "toYaml").is_some() {
                values.extend(
                    self.outline.find_references(output).iter().map(|at| format!("({}).args", write_reference(at))),
                );
            }
        }
        if values.len() > 1 { Some(format!("(or {})", values.join(" "))) } else { values.pop() }
    }

    fn append_items(&mut self, entry: &Entry, lines: &Range<usize>) -> Option<()> {
        let column = self.outline.items(lines).first()?.column;
        let items = print_block(&Value::from(self.change.added_items()?), 0);
        self.append(entry, column, &items);
        Some(())
    }

    /// Proposes template edits that add options or directives to `entry`. Redis uses the last occurrence, so the first
    /// proposal puts them before any that the values may add.
    fn append(&mut self, entry: &Entry, column: usize, text: &str) {
        let first = entry.lines.start + 1;
        let mut block = first;
        for (index, line) in self.outline.numbered(first..entry.lines.end) {
            if self.outline.is_unconditional(entry.lines.start, index - 1) {
                block = index;
            }
            let written = self.outline.text(index..index + 1);
            let is_optional_size = block < index && written.contains(MAXMEMORY);
            let is_open = line.content == Content::Output || self.find_action(written, "range").is_some();
            // Don't insert an option before the first existing option, because the values may put the config file's
            // path there.
            let may_insert_here = !text.contains("--") || self.outline.text(first..block).contains("--");
            if is_optional_size || (is_open && may_insert_here) {
                self.insert(block, column, text);
                break;
            }
        }
        self.insert(entry.lines.end, column, text);
    }

    /// Returns the number of columns by which the template indents a list under its key.
    fn dash_indent(&self) -> usize {
        let lines: Vec<_> = self.outline.lines.iter().filter(|line| line.content == Content::Text).collect();
        let mut pairs = lines.iter().zip(lines.iter().skip(1));
        pairs
            .find(|(_, line)| line.column > line.indent)
            .map_or(2, |(key, item)| item.indent.saturating_sub(key.column))
    }

    /// Proposes edits for a block of text that contains template actions on lines of their own.
    fn edit_text(&mut self, entry: &Entry) {
        let lines = entry.lines.start + 1..entry.lines.end;
        self.add_references(&lines, &[]);
        let Some(word_diff) = self.change.texts().and_then(|(old, new)| Words::compare(old, new)) else { return };
        let first = self
            .outline
            .numbered(lines.clone())
            .find(|(_, line)| matches!(line.content, Content::Text | Content::Output));
        let is_folded = self.outline.split(entry).1.starts_with('>');
        match (word_diff.appended().filter(|added| is_folded || added.starts_with('\n')), first) {
            (Some(added), Some((_, first))) => self.append(entry, first.indent, added.trim_start()),
            _ => {
                if let Some(text) = word_diff.replace_in(self.outline.text(lines.clone())) {
                    self.splice(lines, &text);
                }
            }
        }
    }

    /// Proposes an edit for an entry that is valid YAML once its template actions are masked.
    fn edit_entry(&mut self, entry: &Entry, keys: &[String]) -> Option<()> {
        let (head, rest) = self.outline.text(entry.lines.clone()).split_at_checked(entry.column)?;
        // A list item is parsed as a map entry with the placeholder key `_`.
        let (dash, placeholder_key) = if entry.is_item { ("-", "_:") } else { ("", "") };
        let start = format!("{}{placeholder_key}", " ".repeat(entry.column));
        let text = format!("{start}{}", rest.strip_prefix(dash)?);
        let tree = parse(&text)?;
        let mut at = Pointer::root().key(tree.as_object()?.keys().next()?);
        for depth in 0..=keys.len() {
            if let Some(actions) = find(&tree, &at).and_then(Value::as_str).filter(|scalar| is_only_actions(scalar)) {
                self.add_sources(actions, keys.get(depth..)?);
                return None;
            }
            at = below(&at, keys.get(depth));
        }
        let written = find(&tree, &at);
        // A single word that contains an action, such as `{{ .Values.size }}Mi`, comes from the values and is not
        // replaced.
        let is_computed = written.and_then(Value::as_str).is_some_and(|text| !list_actions(text).is_empty());
        if (is_computed && self.change.texts().is_none()) || written.is_some() != self.change.old.is_some() {
            return None;
        }
        let edited = edit_yaml(&text, &Pointer::root(), &[(at, self.change.apply(written)?)])?;
        self.splice(entry.lines.clone(), &[head, dash, edited.strip_prefix(&start)?].concat());
        Some(())
    }

    fn insert(&mut self, line: usize, column: usize, text: &str) {
        let before = self.outline.text(0..line);
        let newline = if before.contains("\r\n") { "\r\n" } else { "\n" };
        let mut added = if before.ends_with('\n') { "" } else { newline }.to_owned();
        for new in text.lines() {
            added.extend([" ".repeat(column).as_str(), new, newline]);
        }
        self.splice(line..line, &added);
    }

    fn splice(&mut self, lines: Range<usize>, text: &str) {
        let (before, after) = (self.outline.text(0..lines.start), self.outline.text(lines.end..usize::MAX));
        self.traces.push(Trace::Literal(self.outline.masked.unmask(&[before, text, after].concat())));
    }
}
