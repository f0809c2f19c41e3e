//! Lists the fields in which two versions of an object differ.

use serde_json::{Value, json};

use crate::kubernetes::list_differing_fields;
use crate::patch;
use crate::patch::ownership::without_owned_values;

/// Returns the JSON pointers of the patch operations that turn `before` into `after`.
pub(crate) fn changed_paths(before: &Value, after: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    for operation in patch::diff(before, after) {
        paths.extend(json!(operation).get("path").and_then(Value::as_str).map(str::to_owned));
    }
    paths
}

/// Returns true if the Pod templates differ only in values that one object's mark lists. The running Pods have those.
pub(crate) fn differ_only_in_owned_values(old: &Value, new: &Value) -> bool {
    [(old, new), (new, old)].into_iter().any(|(marked, other)| {
        let Some(template) = other.pointer("/spec/template") else { return false };
        without_owned_values(marked)
            .is_some_and(|bare| list_differing_fields(&bare["spec"]["template"], template).is_empty())
    })
}
