//! Reading JSON trees whose shape nobody promised: absurd values are as good as unset.

use std::borrow::Cow;

use serde_json::Value;

use super::json::{at, get};

/// A member of an object.
pub(crate) fn member<'a>(value: &'a Value, key: &str) -> Option<&'a Value> {
    get(value.as_object()?, key)
}

/// The text at a pointer; empty where there is none.
pub(crate) fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    at(value, pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The list at a pointer; empty where there is none.
pub(crate) fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    at(value, pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The words of a list of texts; numbers and booleans count as their text, as YAML writers expect.
pub(crate) fn words(value: &Value, pointer: &str) -> Vec<String> {
    list(value, pointer).iter().map(plain).collect()
}

/// The same, to be looked at.
pub(crate) fn said<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = Cow<'a, str>> {
    list(value, pointer).iter().map(said_by)
}

/// A scalar as text.
pub(crate) fn plain(value: &Value) -> String {
    said_by(value).into_owned()
}

fn said_by(value: &Value) -> Cow<'_, str> {
    match value {
        Value::String(text) => Cow::Borrowed(text),
        Value::Null | Value::Array(_) | Value::Object(_) => Cow::Borrowed(""),
        scalar => Cow::Owned(scalar.to_string()),
    }
}

/// Whether an object is on its way out. Denying a change of it would hang the deletion.
pub(crate) fn is_being_deleted(object: &Value) -> bool {
    at(object, "/metadata/deletionTimestamp").is_some_and(|value| !value.is_null())
}

/// Returns true if a Service has an address outside the cluster.
pub(crate) fn is_external(service: &Value) -> bool {
    matches!(text(service, "/spec/type"), "LoadBalancer" | "NodePort") || !list(service, "/spec/externalIPs").is_empty()
}

/// A field whose name is not a pointer, such as an annotation.
pub(crate) fn field<'a>(value: &'a Value, pointer: &str, key: &str) -> Option<&'a str> {
    member(at(value, pointer)?, key)?.as_str()
}
