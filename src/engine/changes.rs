//! Lists the fields in which two versions of an object differ.

use serde_json::{Value, json};

use crate::patch;

/// Returns the JSON pointers of the patch operations that turn `before` into `after`.
pub(crate) fn changed_paths(before: &Value, after: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    for operation in patch::diff(before, after) {
        paths.extend(json!(operation).get("path").and_then(Value::as_str).map(str::to_owned));
    }
    paths
}
