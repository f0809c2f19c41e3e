//! Compares the Pod templates of two objects. An update that keeps the Pod template restarts no Pods.

use serde_json::{Map, Value};

use super::mark::same;
use crate::kubernetes::{Pointer, json};
use crate::patch::container_path;

/// Returns true if two objects have the same Pod template. Requests and limits are compared as quantities, and an unset
/// field equals an empty field.
pub(crate) fn same_template(first: &Value, second: &Value) -> bool {
    let [first, second] = [first, second].map(|object| template_of(object).find(object).unwrap_or(&Value::Null));
    are_equivalent(first, second, false)
}

fn template_of(object: &Value) -> Pointer {
    if object.get("kind").and_then(Value::as_str) == Some("Pod") {
        Pointer::new("/spec")
    } else {
        container_path::template(object)
    }
}

fn are_equivalent(first: &Value, second: &Value, is_quantity: bool) -> bool {
    match (first, second) {
        (Value::Object(first), Value::Object(second)) => maps_alike(first, second, is_quantity),
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len()
                && first.iter().zip(second).all(|(first, second)| are_equivalent(first, second, is_quantity))
        }
        _ if is_quantity => same(first, second),
        _ => first == second || (is_empty(first) && is_empty(second)),
    }
}

fn maps_alike(first: &Map<String, Value>, second: &Map<String, Value>, is_quantity: bool) -> bool {
    let mut shared = 0;
    let are_first_members_equivalent =
        json::pairs(first, second).all(|(key, value, second_value)| match second_value {
            Some(second_value) => {
                shared += 1;
                are_equivalent(value, second_value, is_quantity || key == "requests" || key == "limits")
            }
            None => is_empty(value),
        });
    are_first_members_equivalent
        && (shared == second.len() || second.iter().all(|(key, value)| first.contains_key(key) || is_empty(value)))
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.is_empty(),
        _ => false,
    }
}
