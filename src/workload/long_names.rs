//! Guards against absurdly long names and paths. Building a model copies and compares names often, and the work budget
//! assumes that each is short.

use serde_json::Value;

/// The maximum length in bytes of a name, an image or a path. Kubernetes limits only some of them.
const MAX_BYTES: usize = 1024;

/// Returns true if the spec of a Pod template contains a name, an image or a path longer than `MAX_BYTES`.
pub(super) fn has_name_or_path_over_byte_limit(template: &Value) -> bool {
    template.get("spec").is_some_and(|spec| contains_name_or_path_over_byte_limit("spec", spec))
}

/// Truncates a name from a Kubernetes object to 1,024 bytes, so that the model stays small.
pub(super) fn truncate_name_to_byte_limit(name: &str) -> String {
    name[..name.floor_char_boundary(MAX_BYTES)].to_owned()
}

fn contains_name_or_path_over_byte_limit(field: &str, value: &Value) -> bool {
    match value {
        Value::String(text) => text.len() > MAX_BYTES && is_name_or_path_field(field),
        Value::Array(items) => items.iter().any(|item| contains_name_or_path_over_byte_limit(field, item)),
        // The path of an HTTP probe is a URL, not a file, so its length is not checked.
        Value::Object(_) if field == "httpGet" => false,
        Value::Object(fields) => {
            fields.iter().any(|(field, value)| contains_name_or_path_over_byte_limit(field, value))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn is_name_or_path_field(field: &str) -> bool {
    matches!(field, "name" | "image" | "path" | "key" | "prefix" | "workingDir")
        || field.ends_with("Name")
        || field.contains("Path")
}
