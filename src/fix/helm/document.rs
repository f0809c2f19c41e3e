//! Reads and edits Helm values in a YAML document, including values that are embedded as YAML in a string.

use std::sync::Arc;

use serde_json::Value;

use super::masked::Masked;
use super::tree::{Assignment, below, find, set};
use crate::kubernetes::{Pointer, list_differing_fields};
use crate::yaml::{Change, Path, edit_with_aliases, print_block, read_part, split_parts};

/// The indentation of a list's dashes in a document that was empty, and so has no style to copy.
const DASH_INDENT: usize = 2;

/// Parses a text that contains one YAML document; `Value::Null` if it has only comments.
pub(super) fn parse(text: &str) -> Option<Value> {
    let mut document = Value::Null;
    for part in split_parts(text.as_bytes()) {
        let read = read_part(&Arc::from(""), text.as_bytes(), part);
        for item in read.items {
            if !document.is_null() || item.path != Path::default() {
                return None;
            }
            document = item.value;
        }
        if !read.errors.is_empty() {
            return None;
        }
    }
    Some(document)
}

/// Reads the Helm values at `at` in a YAML document; `Value::Null` if there are none yet.
pub(super) fn read_values(document: &str, at: &Pointer) -> Option<Value> {
    let masked = Masked::of_values(document)?;
    let values = match find(&parse(&masked.text)?, at) {
        Some(Value::String(text)) => parse(text)?,
        other => other.cloned().unwrap_or_default(),
    };
    (values.is_object() || values.is_null()).then(|| masked.unmask_value(&values))
}

/// Returns the YAML document with `assignments` made in the Helm values at `at`.
pub(super) fn write_values(document: &str, at: &Pointer, assignments: &[Assignment]) -> Option<String> {
    let masked = Masked::of_values(document)?;
    Some(masked.unmask(&edit_yaml(&masked.text, at, assignments)?))
}

/// Sets values, and expands each YAML alias that would otherwise change with them, so that it keeps its old value.
pub(super) fn write_values_apart(document: &str, at: &Pointer, assignments: &[Assignment]) -> Option<String> {
    let mut wanted = read_values(document, at)?;
    for (path, value) in assignments {
        set(&mut wanted, path, value.clone())?;
    }
    let edited = write_values(document, at, assignments)?;
    let mut restored = Vec::new();
    for place in list_differing_fields(&wanted, &read_values(&edited, at)?) {
        restored.push(place.ancestors().find_map(|above| Some((above.clone(), find(&wanted, &above)?.clone())))?);
    }
    if restored.is_empty() { Some(edited) } else { write_values(&edited, at, &restored) }
}

/// Returns `text` with `assignments` made below `at`, verified by parsing it again. Assigning null removes a key. YAML
/// aliases below `at` change together with their anchors.
pub(super) fn edit_yaml(text: &str, at: &Pointer, assignments: &[Assignment]) -> Option<String> {
    let old = parse(text)?;
    let assignments: Vec<Assignment> = match find(&old, at) {
        Some(Value::String(inner)) => vec![(at.clone(), edit_yaml(inner, &Pointer::root(), assignments)?.into())],
        _ => assignments.iter().map(|(path, value)| (below(at, path.segments()), value.clone())).collect(),
    };
    let mut new = old.clone();
    for (path, value) in &assignments {
        if value.is_null() {
            new.pointer_mut(path.parent()?.as_str())?.as_object_mut()?.shift_remove(&path.segments().last()?);
        } else {
            set(&mut new, path, value.clone())?;
        }
    }
    let edited = if old.is_null() {
        let gap = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
        format!("{text}{gap}{}\n", print_block(&new, DASH_INDENT))
    } else {
        edit_with_aliases(text, &[Change { keys: Vec::new(), old: &old, new: &new }]).ok()?
    };
    let read = parse(&edited)?;
    let is_right = assignments.iter().all(|(path, value)| find(&read, path).unwrap_or(&Value::Null) == value)
        && list_differing_fields(&new, &read).iter().all(|place| place.is_within(at));
    is_right.then_some(edited)
}
