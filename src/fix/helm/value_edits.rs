//! Applies the edits that a finding's advice names to the values of a known chart, and preserves their other content.

use serde_json::Value;

use super::tree::{
    ValueAssignment, append_keys_to_pointer, find_non_null_value, list_values_breadth_first, merge_helm_values,
    set_value_creating_parents,
};
use crate::fix::words::{append_line, replace_directive_value};
use crate::kubernetes::{Pointer, Quantity, scalar_to_string};
use crate::workload::{DirectiveEdit, DirectiveForm, HelmValueEdit};

/// Returns `values` with `edits` applied; `None` if a key has a different type than the chart expects.
pub(crate) fn apply_value_edits(values: &Value, edits: &[HelmValueEdit]) -> Option<Value> {
    let mut values = values.clone();
    for edit in edits {
        let (at, new) = convert_edit_to_assignment(&values, edit)?;
        set_value_creating_parents(&mut values, &at, new)?;
    }
    Some(values)
}

/// Returns the path that `edit` changes in `values`, and the new value at that path.
pub(super) fn convert_edit_to_assignment(values: &Value, edit: &HelmValueEdit) -> Option<ValueAssignment> {
    let at = append_keys_to_pointer(&Pointer::root(), edit.dotted_values_key().split('.'));
    let written = find_non_null_value(values, &at);
    let mut new = written.cloned().unwrap_or_default();
    let bytes = |text: &str| Quantity::parse(text).ok()?.bytes();
    match edit {
        HelmValueEdit::Set { value, .. } => merge_helm_values(&mut new, value),
        HelmValueEdit::AtLeast { size, .. } if bytes(&scalar_to_string(&new)) < bytes(size) => {
            new = size.as_str().into();
        }
        HelmValueEdit::AtLeast { .. } => {}
        HelmValueEdit::Directive(edit) => new = set_directive_in_value(written, edit)?,
    }
    Some((at, new))
}

/// Changes a directive in place if exactly one string in the user's values sets it. Using another key would set the
/// directive twice.
pub(super) fn replace_users_directive_line(release_values: &Value, edits: &[HelmValueEdit]) -> Option<ValueAssignment> {
    let [HelmValueEdit::Directive(edit)] = edits else { return None };
    let start = format!("{} ", edit.name);
    let mut assignments = Vec::new();
    for (at, node) in list_values_breadth_first(release_values, &Pointer::root()) {
        if let Some(text) = node.as_str().filter(|text| text.lines().any(|line| line.starts_with(&start))) {
            assignments.push((at, replace_or_add_directive_line(text, &edit.name, &edit.value).into()));
        }
    }
    if assignments.len() == 1 { assignments.pop() } else { None }
}

fn set_directive_in_value(written: Option<&Value>, edit: &DirectiveEdit) -> Option<Value> {
    let DirectiveEdit { name, value, form, .. } = edit;
    let added = match form {
        DirectiveForm::Whole => return Some(value.as_str().into()),
        DirectiveForm::Line { default_lines } => {
            let defaults: String = default_lines.iter().flat_map(|line| [*line, "\n"]).collect();
            let text = written.map_or(Some(""), Value::as_str)?;
            return Some(
                replace_or_add_directive_line(if text.is_empty() { &defaults } else { text }, name, value).into(),
            );
        }
        DirectiveForm::Items(items) => items.clone(),
    };
    let mut items = written.map_or(Some(Vec::new()), |list| list.as_array().cloned())?;
    let is_next_option = |item: &Value| scalar_to_string(item).starts_with("--");
    match items.iter().rposition(|item| *item == format!("--{name}")) {
        Some(start) => {
            let length = 1 + items.iter().skip(start + 1).take_while(|item| !is_next_option(item)).count();
            items.splice(start..start + length, added);
        }
        None => items.extend(added),
    }
    Some(items.into())
}

/// Replaces a directive's value in a redis.conf text, or adds its line. The text ends with a line break, so that it is
/// written as a block scalar.
pub(super) fn replace_or_add_directive_line(text: &str, name: &str, value: &str) -> String {
    let old = text.lines().rev().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(' '));
    let replaced = old.and_then(|old| replace_directive_value(text, None, name, (old.trim(), value)));
    replaced.unwrap_or_else(|| append_line(text, &format!("{name} {value}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{apply_value_edits, replace_users_directive_line};
    use crate::workload::{HelmDirectiveKeys, HelmValueEdit};

    fn directive(keys: HelmDirectiveKeys, name: &str, value: &str) -> HelmValueEdit {
        HelmValueEdit::Directive(keys.build_directive_edit("", name, value, &[]))
    }

    #[test]
    fn replaces_the_users_directive_line_only_if_it_is_unique() {
        let edits = [directive(HelmDirectiveKeys::Options("flags"), "maxmemory", "1mb")];
        let (at, text) = replace_users_directive_line(&json!({"a": {"b": "port 1\nmaxmemory 2mb\n"}}), &edits).unwrap();
        assert_eq!((at.as_str(), text.as_str()), ("/a/b", Some("port 1\nmaxmemory 1mb\n")));
        assert!(replace_users_directive_line(&json!({"a": "maxmemory 2mb", "b": "maxmemory 3mb"}), &edits).is_none());
    }

    #[test]
    fn preserves_existing_values_when_applying_edits() {
        let values = json!({"size": "8Gi", "flags": ["--save", "60", "1", "--port", "1"]});
        let edits = [
            HelmValueEdit::AtLeast { key: "size".to_owned(), size: "2Gi".to_owned() },
            directive(HelmDirectiveKeys::Options("flags"), "save", "\"\""),
            directive(HelmDirectiveKeys::Lines("lines"), "maxmemory", "1mb"),
            directive(HelmDirectiveKeys::Lines("lines"), "appendonly", "yes"),
        ];
        let edited =
            json!({"size": "8Gi", "flags": ["--save", "", "--port", "1"], "lines": "maxmemory 1mb\nappendonly yes\n"});
        assert_eq!(apply_value_edits(&values, &edits), Some(edited));
    }
}
