//! Names and paths that nobody writes. A reading copies and compares these all the time, and its budget counts each as short.

use serde_json::Value;

/// Bytes of a name, an image or a path. Kubernetes bounds only some of them.
const MAX_BYTES: usize = 1024;

/// Whether the spec of a Pod template holds a name, an image or a path that is too long to be read.
pub(super) fn has_long_name(template: &Value) -> bool {
    template.get("spec").is_some_and(|spec| holds_long_name("spec", spec))
}

/// As much of a name of another object as a model keeps.
pub(super) fn shorten_name(name: &str) -> String {
    name[..name.floor_char_boundary(MAX_BYTES)].to_owned()
}

fn holds_long_name(field: &str, value: &Value) -> bool {
    match value {
        Value::String(text) => text.len() > MAX_BYTES && is_name(field),
        Value::Array(items) => items.iter().any(|item| holds_long_name(field, item)),
        // The path of a probe is a URL, which nobody reads here.
        Value::Object(_) if field == "httpGet" => false,
        Value::Object(fields) => fields.iter().any(|(field, value)| holds_long_name(field, value)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn is_name(field: &str) -> bool {
    matches!(field, "name" | "image" | "path" | "key" | "prefix" | "workingDir")
        || field.ends_with("Name")
        || field.contains("Path")
}
