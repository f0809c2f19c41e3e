//! Determines how a Helm template produces a memory limit or request: as a literal, or from the chart's values.

use std::ops::Range;

use serde_json::Value;

use super::document::parse_single_yaml_document;
use super::masked::{find_text_before_and_after_actions, list_action_indices};
use super::outline::{TemplateEntry, TemplateOutline, format_nil_safe_lookup, format_values_reference};
use crate::kubernetes::Pointer;

/// The Helm template functions that only format a value, without changing it.
const FORMATTING_FUNCTIONS: [&str; 7] = ["toYaml", "toJson", "indent", "nindent", "trim", "quote", "squote"];
/// The number of keys in `resources.limits.memory`.
const MEMORY_PATH_LENGTH: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum QuantitySource {
    /// The quantity is a literal in the template, so no values can change it.
    Literal,
    /// This template expression evaluates to the quantity, whatever the values are.
    Expression(String),
    /// The template has no such field, so no values can set it.
    Absent,
    /// The values may change the quantity, but the template can't be traced.
    Unknown,
}

impl QuantitySource {
    /// Determines how `template` produces the quantity at `at` in the rendered `object`.
    pub(super) fn trace_in_template(template: &str, object: &Value, at: &Pointer) -> Self {
        let Some(outline) = TemplateOutline::parse(template) else { return Self::Unknown };
        let keys: Vec<String> = at.segments().collect();
        let documents = outline.find_documents_that_may_render(object);
        Self::common_or_unknown(
            documents
                .iter()
                .filter_map(|lines| trace_quantity_in_map_or_list(&outline, lines, object, &keys))
                .collect(),
        )
    }

    /// Returns the path of the one value that holds the quantity; `None` if the template computes it.
    pub(super) fn values_key(&self) -> Option<Pointer> {
        let Self::Expression(expression) = self else { return None };
        let plain = expression.replace(['(', ')'], "");
        let keys = plain.strip_prefix("$.Values.").filter(|keys| !keys.contains(' '))?;
        Some(keys.split('.').fold(Pointer::root(), |at, key| at.key(key)))
    }

    /// Returns the source that all of `sources` share; `Unknown` if they differ or there are none.
    pub(super) fn common_or_unknown(mut sources: Vec<Self>) -> Self {
        sources.dedup();
        match sources.as_slice() {
            [source] => source.clone(),
            _ => Self::Unknown,
        }
    }
}

/// Traces `keys` through the map or list in the template's `lines`; `None` if the lines don't define that container.
fn trace_quantity_in_map_or_list(
    outline: &TemplateOutline,
    lines: &Range<usize>,
    rendered: &Value,
    keys: &[String],
) -> Option<QuantitySource> {
    let Some((key, rest)) = keys.split_first() else { return Some(QuantitySource::Unknown) };
    if let Some(items) = rendered.as_array() {
        let index: usize = key.parse().ok()?;
        let item = items.get(index)?;
        return trace_quantity_in_entry(
            outline,
            outline.find_list_items_that_may_render(lines, index, item).first()?,
            item,
            rest,
        );
    }
    match (
        outline.find_map_entries_with_key(lines, key).as_slice(),
        outline.list_actions_printing_map_entries(lines).as_slice(),
    ) {
        ([], []) if keys.len() <= MEMORY_PATH_LENGTH => Some(QuantitySource::Absent),
        ([], [output]) => {
            Some(trace_quantity_in_template_action(outline, output, keys).unwrap_or(QuantitySource::Unknown))
        }
        ([entry], outputs) if outputs.is_empty() || keys.len() >= MEMORY_PATH_LENGTH => {
            let amount = trace_quantity_in_entry(outline, entry, &rendered[key], rest)?;
            let is_optional = keys.len() <= MEMORY_PATH_LENGTH
                && !outline.has_no_block_opened_between(lines.start.saturating_sub(1), entry.lines.start);
            Some(if is_optional && amount == QuantitySource::Literal { QuantitySource::Unknown } else { amount })
        }
        _ => Some(QuantitySource::Unknown),
    }
}

fn trace_quantity_in_entry(
    outline: &TemplateOutline,
    entry: &TemplateEntry,
    rendered: &Value,
    keys: &[String],
) -> Option<QuantitySource> {
    match outline.find_nested_lines(entry) {
        Some(lines) => trace_quantity_in_map_or_list(outline, &lines, rendered, keys),
        None => trace_quantity_in_inline_value(outline, entry, keys),
    }
}

/// Traces `keys` through a value that starts on the same line as its key or dash.
fn trace_quantity_in_inline_value(
    outline: &TemplateOutline,
    entry: &TemplateEntry,
    mut keys: &[String],
) -> Option<QuantitySource> {
    let rest = outline.masked_text_of_lines(entry.lines.start + 1..entry.lines.end);
    let Some(tree) = parse_single_yaml_document(&format!("value: {}\n{rest}", outline.split_key_and_value(entry).1))
    else {
        return Some(QuantitySource::Unknown);
    };
    let mut node = tree.get("value")?;
    loop {
        if let Some(text) = node.as_str().filter(|text| !list_action_indices(text).is_empty()) {
            return Some(trace_quantity_in_template_action(outline, text, keys).unwrap_or(QuantitySource::Unknown));
        }
        let Some((key, rest)) = keys.split_first() else { return Some(QuantitySource::Literal) };
        let Some(inner) = Pointer::root().key(key).find(node) else {
            return (keys.len() <= MEMORY_PATH_LENGTH).then_some(QuantitySource::Absent);
        };
        (node, keys) = (inner, rest);
    }
}

/// Builds the template expression that reads `keys` from the output of the only `{{ … }}` action in `masked_text`.
fn trace_quantity_in_template_action(
    outline: &TemplateOutline,
    masked_text: &str,
    keys: &[String],
) -> Option<QuantitySource> {
    let [number] = list_action_indices(masked_text)[..] else { return None };
    let ("", unit) = find_text_before_and_after_actions(masked_text)? else { return None };
    let action = outline.masked.actions.get(number)?.trim_matches(['{', '}']).trim_matches('-').trim();
    let operands = action.split([' ', '(', ')', '|']).filter(|word| is_template_operand(word));
    let printed = match outline.list_referenced_values(masked_text).as_slice() {
        [value] if operands.count() == 1 => format_values_reference(value),
        _ => {
            let stages: Vec<&str> = action.split('|').map(str::trim).collect();
            let last = stages
                .iter()
                .rposition(|stage| stage.starts_with("to") || stage.split(' ').any(is_template_operand))?;
            let pipeline = stages.get(..=last)?.join(" | ");
            if keys.is_empty() { format!("({pipeline})") } else { format!("{pipeline} | fromYaml") }
        }
    };
    let amount = format_nil_safe_lookup(printed, keys)?;
    Some(QuantitySource::Expression(if unit.is_empty() { amount } else { format!("(print {amount} {unit:?})") }))
}

fn is_template_operand(word: &str) -> bool {
    !word.is_empty() && !FORMATTING_FUNCTIONS.contains(&word) && word.parse::<usize>().is_err()
}
