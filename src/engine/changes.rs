//! Lists the fields in which two versions of an object differ.

use serde_json::Value;

use crate::kubernetes::list_differing_fields;
use crate::patch;
use crate::patch::ownership::without_owned_values;

/// Returns the JSON pointers of the patch operations that turn `before` into `after`.
pub(crate) fn changed_paths(before: &Value, after: &Value) -> Vec<String> {
    patch::diff(before, after).iter().map(|operation| operation.path().as_str().to_owned()).collect()
}

/// Returns true if the Pod templates differ only in values that one object's mark lists. The running Pods have those.
pub(crate) fn differ_only_in_owned_values(old: &Value, new: &Value) -> bool {
    [(old, new), (new, old)].into_iter().any(|(marked, other)| {
        let Some(template) = other.pointer("/spec/template") else { return false };
        without_owned_values(marked)
            .is_some_and(|bare| list_differing_fields(&bare["spec"]["template"], template).is_empty())
    })
}
