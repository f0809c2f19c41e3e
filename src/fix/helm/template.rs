//! Traces a field of a rendered object back through its Helm template, to the values or the literal that produce it.

use std::ops::Range;

use serde_json::{Value, json};

use super::document::{apply_assignments_to_yaml, parse_single_yaml_document};
use super::masked::{has_only_template_actions, list_action_indices};
use super::outline::{LineKind, TemplateEntry, TemplateOutline, format_values_reference};
use super::tree::{FieldChange, WordDiff, append_keys_to_pointer, find_non_null_value, set_value_creating_parents};
use crate::kubernetes::{Pointer, array_at, strings_at};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::yaml::format_as_block_yaml;

/// A place in a chart's sources where a change to a rendered object can be made.
pub(super) enum EditTarget {
    /// The Helm value at this path.
    Values(Pointer),
    /// The file at this path in the chart, which the template includes.
    File(String),
    /// The template itself. The string is its complete new text, with the change as a literal.
    Literal(String),
}

/// Lists the places where `change` can be made, with edits of the template last. `object` is the rendered object with
/// the change applied.
pub(super) fn list_edit_targets_for_change(template: &str, object: &Value, change: &FieldChange) -> Vec<EditTarget> {
    let Some(outline) = TemplateOutline::parse(template) else { return Vec::new() };
    let mut tracer = TemplateTracer { outline: &outline, object, change, targets: Vec::new() };
    let keys: Vec<String> = change.at.segments().collect();
    for document in outline.find_documents_that_may_render(object) {
        tracer.trace_path_in_map_or_list(None, &document, object, &keys);
    }
    tracer.targets.sort_by_key(|trace| matches!(trace, EditTarget::Literal(_)));
    tracer.targets
}

struct TemplateTracer<'a> {
    outline: &'a TemplateOutline,
    object: &'a Value,
    change: &'a FieldChange<'a>,
    targets: Vec<EditTarget>,
}

impl TemplateTracer<'_> {
    /// Traces the path `keys` below a template entry. `rendered` is the entry's value in the changed object.
    fn trace_path_in_entry(&mut self, entry: &TemplateEntry, rendered: &Value, keys: &[String]) {
        match self.outline.find_nested_lines(entry) {
            Some(lines) if !keys.is_empty() => self.trace_path_in_map_or_list(Some(entry), &lines, rendered, keys),
            Some(lines) if self.has_actions_on_own_lines(&lines) => {
                self.add_targets_for_actions_in_lines(&lines, &[]);
                self.propose_appending_list_items(entry, &lines);
            }
            None if self.has_actions_on_own_lines(&(entry.lines.start + 1..entry.lines.end)) => {
                self.propose_editing_block_scalar(entry);
            }
            _ => {
                self.propose_editing_entry_as_yaml(entry, keys);
            }
        }
    }

    fn trace_path_in_map_or_list(
        &mut self,
        parent: Option<&TemplateEntry>,
        lines: &Range<usize>,
        rendered: &Value,
        keys: &[String],
    ) {
        let Some((key, rest)) = keys.split_first() else { return };
        if let Some(items) = rendered.as_array() {
            let Some((index, item)) = key.parse::<usize>().ok().and_then(|at| Some((at, items.get(at)?))) else {
                return;
            };
            if self.outline.list_sequence_items(lines).is_empty() {
                self.add_targets_for_actions_in_lines(lines, keys);
            }
            for entry in self.outline.find_list_items_that_may_render(lines, index, item) {
                self.trace_path_in_entry(&entry, item, rest);
            }
            return;
        }
        let entries = self.outline.find_map_entries_with_key(lines, key);
        if let (Some(container), [args], true) = (parent, entries.as_slice(), keys == ["args"])
            && !self.outline.has_no_block_opened_between(container.lines.start, args.lines.start)
        {
            self.propose_edit_beside_conditional_args(container, lines, rendered, args);
        }
        for entry in &entries {
            self.trace_path_in_entry(entry, &rendered[key], rest);
        }
        if entries.is_empty()
            && let Some(parent) = parent
        {
            self.add_targets_for_actions_in_lines(lines, keys);
            self.propose_adding_missing_key(parent, lines, keys);
        }
    }

    /// Proposes a place for options where only some values render `args`. The command reaches every release, but takes an
    /// option only after another, since `args` may begin with the path of a configuration file.
    fn propose_edit_beside_conditional_args(
        &mut self,
        container: &TemplateEntry,
        lines: &Range<usize>,
        rendered: &Value,
        args: &TemplateEntry,
    ) -> Option<()> {
        let added = self.change.appended_list_items().or(self.change.new.as_array().map(Vec::as_slice))?;
        let words = strings_at(rendered, "/command");
        if words.first().is_some_and(|program| program.ends_with("-server"))
            && words.iter().any(|word| word.starts_with("--"))
        {
            let new = Value::from([array_at(rendered, "/command"), added].concat());
            let change =
                FieldChange { at: self.change.at.parent()?.key("command"), old: rendered.get("command"), new: &new };
            let mut tracer = TemplateTracer { change: &change, targets: Vec::new(), ..*self };
            tracer.trace_path_in_map_or_list(Some(container), lines, rendered, &["command".to_owned()]);
            self.targets.extend(tracer.targets.into_iter().filter(|target| matches!(target, EditTarget::Literal(_))));
        } else if self.change.old.is_none() {
            let entry = format_as_block_yaml(&json!({"args": added}), self.detect_list_indentation());
            self.propose_inserting_text(args.lines.end, args.column, &format!("{{{{- else }}}}\n{entry}"));
        }
        Some(())
    }

    fn has_actions_on_own_lines(&self, lines: &Range<usize>) -> bool {
        self.outline
            .enumerate_lines(lines.clone())
            .any(|(_, line)| matches!(line.kind, LineKind::Control | LineKind::Output))
    }

    /// Adds as targets the Helm values that generate entries of the map or list in `lines`.
    fn add_targets_for_actions_in_lines(&mut self, lines: &Range<usize>, keys: &[String]) {
        let is_list = keys.is_empty();
        let members = if is_list { Vec::new() } else { self.outline.list_map_entries(lines) };
        for (index, line) in self.outline.enumerate_lines(lines.clone()) {
            let text = self.outline.masked_text_of_lines(index..index + 1);
            let is_loop =
                is_list && line.kind == LineKind::Control && self.find_action_text_after(text, "range").is_some();
            if (is_loop || line.kind == LineKind::Output) && !members.iter().any(|member| member.lines.contains(&index))
            {
                self.add_targets_for_referenced_values_and_files(text, keys);
            }
        }
    }

    /// Adds as targets the Helm values and chart files that the template actions in `masked_text` print.
    fn add_targets_for_referenced_values_and_files(&mut self, masked_text: &str, keys: &[String]) {
        self.targets.extend(
            self.outline
                .list_referenced_values(masked_text)
                .iter()
                .map(|at| EditTarget::Values(append_keys_to_pointer(at, keys))),
        );
        let file = self
            .find_action_text_after(masked_text, ".Files.")
            .and_then(|rest| rest.split('"').nth(1))
            .map(str::to_owned);
        self.targets.extend(file.map(EditTarget::File));
    }

    /// Finds the first template action in `masked_text` that contains `needle`, and returns its text after `needle`.
    fn find_action_text_after(&self, masked_text: &str, needle: &str) -> Option<&str> {
        let mut actions =
            list_action_indices(masked_text).into_iter().filter_map(|number| self.outline.masked.actions.get(number));
        actions.find_map(|action| Some(action.split_once(needle)?.1))
    }

    /// Proposes a template edit that adds a missing key. `args` goes after `image` or `command`, and any other key at
    /// the end.
    fn propose_adding_missing_key(
        &mut self,
        parent: &TemplateEntry,
        lines: &Range<usize>,
        keys: &[String],
    ) -> Option<()> {
        let mut members = self.outline.list_map_entries(lines);
        if self.change.old.is_some() || (members.is_empty() && !lines.is_empty()) {
            return None;
        }
        members.retain(|member| self.outline.has_no_block_opened_between(parent.lines.start, member.lines.start));
        let is_args = keys.first().is_some_and(|key| key == "args");
        let neighbour = members
            .iter()
            .rfind(|member| is_args && matches!(self.outline.split_key_and_value(member).0, "image" | "command"));
        let column = self.outline.list_map_entries(lines).first().map_or(parent.column + 2, |member| member.column);
        let mut added = Value::Null;
        set_value_creating_parents(
            &mut added,
            &append_keys_to_pointer(&Pointer::root(), keys),
            self.change.new.clone(),
        )?;
        let mut text = format_as_block_yaml(&added, self.detect_list_indentation());
        if is_args && let Some(condition) = self.format_condition_for_custom_command(parent, lines) {
            text = format!("{{{{- if not {condition} }}}}\n{text}\n{{{{- end }}}}");
        }
        self.propose_inserting_text(neighbour.unwrap_or(parent).lines.end, column, &text);
        Some(())
    }

    /// Returns the template condition under which other values would give the container a `command` or `args` that it
    /// lacks now. The new arguments may not suit such a command.
    fn format_condition_for_custom_command(&self, container: &TemplateEntry, lines: &Range<usize>) -> Option<String> {
        let mut values = Vec::new();
        let has_command = find_non_null_value(self.object, &self.change.at.parent()?.key("command")).is_some();
        for command in self.outline.find_map_entries_with_key(lines, "command") {
            if !has_command && !self.outline.has_no_block_opened_between(container.lines.start, command.lines.start) {
                values.extend(
                    self.outline
                        .list_referenced_values(self.outline.masked_text_of_lines(command.lines))
                        .iter()
                        .map(format_values_reference),
                );
            }
        }
        for output in self.outline.list_actions_printing_map_entries(lines) {
            if self.find_action_text_after(output, "toYaml").is_some() {
                values.extend(
                    self.outline
                        .list_referenced_values(output)
                        .iter()
                        .map(|at| format!("({}).args", format_values_reference(at))),
                );
            }
        }
        if values.len() > 1 { Some(format!("(or {})", values.join(" "))) } else { values.pop() }
    }

    fn propose_appending_list_items(&mut self, entry: &TemplateEntry, lines: &Range<usize>) -> Option<()> {
        let column = self.outline.list_sequence_items(lines).first()?.column;
        let items = format_as_block_yaml(&Value::from(self.change.appended_list_items()?), 0);
        self.propose_appending_to_entry(entry, column, &items);
        Some(())
    }

    /// Proposes template edits that add options or directives to `entry`. Redis uses the last occurrence, so the first
    /// proposal puts them before any that the values may add.
    fn propose_appending_to_entry(&mut self, entry: &TemplateEntry, column: usize, text: &str) {
        let first = entry.lines.start + 1;
        let mut block = first;
        for (index, line) in self.outline.enumerate_lines(first..entry.lines.end) {
            if self.outline.has_no_block_opened_between(entry.lines.start, index - 1) {
                block = index;
            }
            let written = self.outline.masked_text_of_lines(index..index + 1);
            let is_optional_size = block < index && written.contains(MAXMEMORY);
            let is_open = line.kind == LineKind::Output || self.find_action_text_after(written, "range").is_some();
            // Don't insert an option before the first existing option, because the values may put the config file's
            // path there.
            let may_insert_here =
                !text.contains("--") || self.outline.masked_text_of_lines(first..block).contains("--");
            if is_optional_size || (is_open && may_insert_here) {
                self.propose_inserting_text(block, column, text);
                break;
            }
        }
        self.propose_inserting_text(entry.lines.end, column, text);
    }

    /// Returns the number of columns by which the template indents a list under its key.
    fn detect_list_indentation(&self) -> usize {
        let lines: Vec<_> = self.outline.lines.iter().filter(|line| line.kind == LineKind::Text).collect();
        let mut pairs = lines.iter().zip(lines.iter().skip(1));
        pairs
            .find(|(_, line)| line.column > line.indent)
            .map_or(2, |(key, item)| item.indent.saturating_sub(key.column))
    }

    /// Proposes edits for a block of text that contains template actions on lines of their own.
    fn propose_editing_block_scalar(&mut self, entry: &TemplateEntry) {
        let lines = entry.lines.start + 1..entry.lines.end;
        self.add_targets_for_actions_in_lines(&lines, &[]);
        let Some(word_diff) = self.change.as_multi_word_texts().and_then(|(old, new)| WordDiff::between(old, new))
        else {
            return;
        };
        let first = self
            .outline
            .enumerate_lines(lines.clone())
            .find(|(_, line)| matches!(line.kind, LineKind::Text | LineKind::Output));
        let is_folded = self.outline.split_key_and_value(entry).1.starts_with('>');
        match (word_diff.appended_text().filter(|added| is_folded || added.starts_with('\n')), first) {
            (Some(added), Some((_, first))) => self.propose_appending_to_entry(entry, first.indent, added.trim_start()),
            _ => {
                if let Some(text) =
                    word_diff.replace_last_occurrence_in(self.outline.masked_text_of_lines(lines.clone()))
                {
                    self.propose_replacing_lines(lines, &text);
                }
            }
        }
    }

    /// Proposes an edit for an entry that is valid YAML once its template actions are masked.
    fn propose_editing_entry_as_yaml(&mut self, entry: &TemplateEntry, keys: &[String]) -> Option<()> {
        let (head, rest) = self.outline.masked_text_of_lines(entry.lines.clone()).split_at_checked(entry.column)?;
        // A list item is parsed as a map entry with the placeholder key `_`.
        let (dash, placeholder_key) = if entry.is_item { ("-", "_:") } else { ("", "") };
        let start = format!("{}{placeholder_key}", " ".repeat(entry.column));
        let text = format!("{start}{}", rest.strip_prefix(dash)?);
        let tree = parse_single_yaml_document(&text)?;
        let mut at = Pointer::root().key(tree.as_object()?.keys().next()?);
        for depth in 0..=keys.len() {
            if let Some(actions) = find_non_null_value(&tree, &at)
                .and_then(Value::as_str)
                .filter(|scalar| has_only_template_actions(scalar))
            {
                self.add_targets_for_referenced_values_and_files(actions, keys.get(depth..)?);
                return None;
            }
            at = append_keys_to_pointer(&at, keys.get(depth));
        }
        let written = find_non_null_value(&tree, &at);
        // A single word that contains an action, such as `{{ .Values.size }}Mi`, comes from the values and is not
        // replaced.
        let is_computed = written.and_then(Value::as_str).is_some_and(|text| !list_action_indices(text).is_empty());
        if (is_computed && self.change.as_multi_word_texts().is_none())
            || written.is_some() != self.change.old.is_some()
        {
            return None;
        }
        let edited =
            apply_assignments_to_yaml(&text, &Pointer::root(), &[(at, self.change.apply_to_source_value(written)?)])?;
        self.propose_replacing_lines(entry.lines.clone(), &[head, dash, edited.strip_prefix(&start)?].concat());
        Some(())
    }

    fn propose_inserting_text(&mut self, line: usize, column: usize, text: &str) {
        let before = self.outline.masked_text_of_lines(0..line);
        let newline = if before.contains("\r\n") { "\r\n" } else { "\n" };
        let mut added = if before.ends_with('\n') { "" } else { newline }.to_owned();
        for new in text.lines() {
            added.extend([" ".repeat(column).as_str(), new, newline]);
        }
        self.propose_replacing_lines(line..line, &added);
    }

    fn propose_replacing_lines(&mut self, lines: Range<usize>, text: &str) {
        let (before, after) = (
            self.outline.masked_text_of_lines(0..lines.start),
            self.outline.masked_text_of_lines(lines.end..usize::MAX),
        );
        self.targets
            .push(EditTarget::Literal(self.outline.masked.restore_actions_in_text(&[before, text, after].concat())));
    }
}
