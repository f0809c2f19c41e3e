//! Reads and edits Helm values in a YAML document, including values that are embedded as YAML in a string.

use std::sync::Arc;

use serde_json::Value;

use super::masked::MaskedText;
use super::tree::{ValueAssignment, append_keys_to_pointer, find_non_null_value, set_value_creating_parents};
use crate::kubernetes::{Pointer, list_differing_fields};
use crate::yaml::{
    ObjectEdit, Path, edit_document_including_anchored_values, format_as_block_yaml, parse_document, split_documents,
};

/// The indentation of a list's dashes in a document that was empty, and so has no style to copy.
const DASH_INDENT: usize = 2;

/// Parses a text that contains one YAML document; `Value::Null` if it has only comments.
pub(super) fn parse_single_yaml_document(text: &str) -> Option<Value> {
    let mut document = Value::Null;
    for part in split_documents(text.as_bytes()) {
        let read = parse_document(&Arc::from(""), text.as_bytes(), part);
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
pub(super) fn read_values_at(document: &str, at: &Pointer) -> Option<Value> {
    let masked = MaskedText::mask_values_placeholders(document)?;
    let values = match find_non_null_value(&parse_single_yaml_document(&masked.text)?, at) {
        Some(Value::String(text)) => parse_single_yaml_document(text)?,
        other => other.cloned().unwrap_or_default(),
    };
    (values.is_object() || values.is_null()).then(|| masked.restore_actions_in_value(&values))
}

/// Returns the YAML document with `assignments` made in the Helm values at `at`.
pub(super) fn set_values_at(document: &str, at: &Pointer, assignments: &[ValueAssignment]) -> Option<String> {
    let masked = MaskedText::mask_values_placeholders(document)?;
    Some(masked.restore_actions_in_text(&apply_assignments_to_yaml(&masked.text, at, assignments)?))
}

/// Sets values, and expands each YAML alias that would otherwise change with them, so that it keeps its old value.
pub(super) fn set_values_without_changing_aliases(
    document: &str,
    at: &Pointer,
    assignments: &[ValueAssignment],
) -> Option<String> {
    let mut wanted = read_values_at(document, at)?;
    for (path, value) in assignments {
        set_value_creating_parents(&mut wanted, path, value.clone())?;
    }
    let edited = set_values_at(document, at, assignments)?;
    let mut restored = Vec::new();
    for place in list_differing_fields(&wanted, &read_values_at(&edited, at)?) {
        restored.push(
            place.ancestors().find_map(|above| Some((above.clone(), find_non_null_value(&wanted, &above)?.clone())))?,
        );
    }
    if restored.is_empty() { Some(edited) } else { set_values_at(&edited, at, &restored) }
}

/// Returns `text` with `assignments` made below `at`, verified by parsing it again. Assigning null removes a key. YAML
/// aliases below `at` change together with their anchors.
pub(super) fn apply_assignments_to_yaml(text: &str, at: &Pointer, assignments: &[ValueAssignment]) -> Option<String> {
    let old = parse_single_yaml_document(text)?;
    let assignments: Vec<ValueAssignment> = match find_non_null_value(&old, at) {
        Some(Value::String(inner)) => {
            vec![(at.clone(), apply_assignments_to_yaml(inner, &Pointer::root(), assignments)?.into())]
        }
        _ => assignments
            .iter()
            .map(|(path, value)| (append_keys_to_pointer(at, path.segments()), value.clone()))
            .collect(),
    };
    let mut new = old.clone();
    for (path, value) in &assignments {
        if value.is_null() {
            new.pointer_mut(path.parent()?.as_str())?.as_object_mut()?.shift_remove(&path.segments().last()?);
        } else {
            set_value_creating_parents(&mut new, path, value.clone())?;
        }
    }
    let edited = if old.is_null() {
        // `helm get values` prints `null` for a release without values.
        let text: String = text.split_inclusive('\n').filter(|line| !matches!(line.trim(), "null" | "~")).collect();
        let gap = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
        format!("{text}{gap}{}\n", format_as_block_yaml(&new, DASH_INDENT))
    } else {
        edit_document_including_anchored_values(text, &[ObjectEdit { keys: Vec::new(), old: &old, new: &new }]).ok()?
    };
    let read = parse_single_yaml_document(&edited)?;
    let is_right =
        assignments.iter().all(|(path, value)| find_non_null_value(&read, path).unwrap_or(&Value::Null) == value)
            && list_differing_fields(&new, &read).iter().all(|place| place.is_within(at));
    is_right.then_some(edited)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_replace_a_null_document() {
        for (text, expected) in [("null\n", "a: 1\n"), ("null", "a: 1\n"), ("# null\n~\n", "# null\na: 1\n")] {
            let edited = set_values_at(text, &Pointer::root(), &[(Pointer::new("/a"), Value::from(1))]);
            assert_eq!(edited.as_deref(), Some(expected), "{text}");
        }
    }
}
