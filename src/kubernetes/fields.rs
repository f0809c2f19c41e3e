//! Reads fields from unvalidated JSON objects. A value of the wrong type is treated as unset.

use std::borrow::Cow;

use serde_json::Value;

use super::json::{at, get};

/// The annotation that `kubectl rollout restart` sets.
pub(crate) const RESTARTED_AT_ANNOTATION: &str = "kubectl.kubernetes.io/restartedAt";

/// Returns the value under `key` in a JSON object; `None` if the key is absent or `value` is no object.
pub(crate) fn json_member<'a>(value: &'a Value, key: &str) -> Option<&'a Value> {
    get(value.as_object()?, key)
}

/// Returns the string at a JSON pointer; empty if there is none.
pub(crate) fn text_at<'a>(value: &'a Value, pointer: &str) -> &'a str {
    at(value, pointer).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the array at a JSON pointer; empty if there is none.
pub(crate) fn array_at<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    at(value, pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Returns the array at a JSON pointer as strings. Numbers and booleans are converted, as authors of YAML expect.
pub(crate) fn strings_at(value: &Value, pointer: &str) -> Vec<String> {
    array_at(value, pointer).iter().map(scalar_to_string).collect()
}

/// Iterates over the array at a JSON pointer as strings, without copying them. Numbers and booleans are converted.
pub(crate) fn iter_strings_at<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = Cow<'a, str>> {
    array_at(value, pointer).iter().map(scalar_as_text)
}

/// Returns a JSON string, number or boolean as text; empty for any other value.
pub(crate) fn scalar_to_string(value: &Value) -> String {
    scalar_as_text(value).into_owned()
}

fn scalar_as_text(value: &Value) -> Cow<'_, str> {
    match value {
        Value::String(text) => Cow::Borrowed(text),
        Value::Null | Value::Array(_) | Value::Object(_) => Cow::Borrowed(""),
        scalar => Cow::Owned(scalar.to_string()),
    }
}

/// Returns true if an object has a `deletionTimestamp`. Denying an update of such an object would block its deletion.
pub(crate) fn is_being_deleted(object: &Value) -> bool {
    at(object, "/metadata/deletionTimestamp").is_some_and(|value| !value.is_null())
}

/// Returns true if a Service has an address outside the cluster.
pub(crate) fn is_exposed_outside_cluster(service: &Value) -> bool {
    matches!(text_at(service, "/spec/type"), "LoadBalancer" | "NodePort")
        || !array_at(service, "/spec/externalIPs").is_empty()
}

/// Returns the string under `key` in the map at `map_pointer`. The key may contain `/`, as an annotation's name does.
pub(crate) fn string_in_map<'a>(value: &'a Value, map_pointer: &str, key: &str) -> Option<&'a str> {
    json_member(at(value, map_pointer)?, key)?.as_str()
}
