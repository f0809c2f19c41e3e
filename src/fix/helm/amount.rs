//! Determines how a Helm template produces a memory limit or request: as a literal, or from the chart's values.

use std::ops::Range;

use serde_json::Value;

use super::document::parse;
use super::masked::{list_actions, split_affixes};
use super::outline::{Entry, Outline, write_lookup, write_reference};
use crate::kubernetes::Pointer;

/// The Helm template functions that only format a value, without changing it.
const PRINTERS: [&str; 7] = ["toYaml", "toJson", "indent", "nindent", "trim", "quote", "squote"];
/// The number of keys in `resources.limits.memory`.
const OWN_KEYS: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Amount {
    /// The quantity is a literal in the template, so no values can change it.
    Literal,
    /// This template expression evaluates to the quantity, whatever the values are.
    Expression(String),
    /// The values may change the quantity, but the template can't be traced.
    Unknown,
}

impl Amount {
    /// Determines how `template` produces the quantity at `at` in the rendered `object`.
    pub(super) fn read(template: &str, object: &Value, at: &Pointer) -> Self {
        let Some(outline) = Outline::parse(template) else { return Self::Unknown };
        let keys: Vec<String> = at.segments().collect();
        let documents = outline.find_documents(object);
        Self::agree(documents.iter().filter_map(|lines| read_members(&outline, lines, object, &keys)).collect())
    }

    /// Returns the source that all of `sources` share; `Unknown` if they differ or there are none.
    pub(super) fn agree(mut sources: Vec<Self>) -> Self {
        sources.dedup();
        match sources.as_slice() {
            [source] => source.clone(),
            _ => Self::Unknown,
        }
    }
}

/// Traces `keys` through the map or list in the template's `lines`; `None` if the lines don't define that container.
fn read_members(outline: &Outline, lines: &Range<usize>, rendered: &Value, keys: &[String]) -> Option<Amount> {
    let Some((key, rest)) = keys.split_first() else { return Some(Amount::Unknown) };
    if let Some(items) = rendered.as_array() {
        let index: usize = key.parse().ok()?;
        let item = items.get(index)?;
        return read_entry(outline, outline.find_items(lines, index, item).first()?, item, rest);
    }
    match (outline.find_keys(lines, key).as_slice(), outline.list_outputs(lines).as_slice()) {
        ([], [output]) => Some(read_action(outline, output, keys).unwrap_or(Amount::Unknown)),
        ([entry], outputs) if outputs.is_empty() || keys.len() >= OWN_KEYS => {
            let amount = read_entry(outline, entry, &rendered[key], rest)?;
            let is_optional =
                keys.len() <= OWN_KEYS && !outline.is_unconditional(lines.start.saturating_sub(1), entry.lines.start);
            Some(if is_optional && amount == Amount::Literal { Amount::Unknown } else { amount })
        }
        _ => Some(Amount::Unknown),
    }
}

fn read_entry(outline: &Outline, entry: &Entry, rendered: &Value, keys: &[String]) -> Option<Amount> {
    match outline.inside(entry) {
        Some(lines) => read_members(outline, &lines, rendered, keys),
        None => read_inline(outline, entry, keys),
    }
}

/// Traces `keys` through a value that starts on the same line as its key or dash.
fn read_inline(outline: &Outline, entry: &Entry, mut keys: &[String]) -> Option<Amount> {
    let rest = outline.text(entry.lines.start + 1..entry.lines.end);
    let Some(tree) = parse(&format!("value: {}\n{rest}", outline.split(entry).1)) else { return Some(Amount::Unknown) };
    let mut node = tree.get("value")?;
    loop {
        if let Some(text) = node.as_str().filter(|text| !list_actions(text).is_empty()) {
            return Some(read_action(outline, text, keys).unwrap_or(Amount::Unknown));
        }
        let Some((key, rest)) = keys.split_first() else { return Some(Amount::Literal) };
        node = Pointer::root().key(key).find(node)?;
        keys = rest;
    }
}

/// Builds the template expression that reads `keys` from the output of the only `{{ … }}` action in `masked_text`.
fn read_action(outline: &Outline, masked_text: &str, keys: &[String]) -> Option<Amount> {
    let [number] = list_actions(masked_text)[..] else { return None };
    let ("", unit) = split_affixes(masked_text)? else { return None };
    let action = outline.masked.actions.get(number)?.trim_matches(['{', '}']).trim_matches('-').trim();
    let operands = action.split([' ', '(', ')', '|']).filter(|word| is_operand(word));
    let printed = match outline.find_references(masked_text).as_slice() {
        [value] if operands.count() == 1 => write_reference(value),
        _ => {
            let stages: Vec<&str> = action.split('|').map(str::trim).collect();
            let last = stages.iter().rposition(|stage| stage.starts_with("to") || stage.split(' ').any(is_operand))?;
            let pipeline = stages.get(..=last)?.join(" | ");
            if keys.is_empty() { format!("({pipeline})") } else { format!("{pipeline} | fromYaml") }
        }
    };
    let amount = write_lookup(printed, keys)?;
    Some(Amount::Expression(if unit.is_empty() { amount } else { format!("(print {amount} {unit:?})") }))
}

fn is_operand(word: &str) -> bool {
    !word.is_empty() && !PRINTERS.contains(&word) && word.parse::<usize>().is_err()
}
