//! Compares the Pod templates of two objects. An update that keeps the Pod template restarts no Pods.

use serde_json::{Map, Value};

use super::mark::are_equal_values_or_quantities;
use crate::kubernetes::{Pointer, json};
use crate::patch::container_path;

/// Returns true if two objects have the same Pod template. Requests and limits are compared as quantities, and an unset
/// field equals an empty field.
pub(crate) fn have_same_pod_template(first: &Value, second: &Value) -> bool {
    let [first, second] =
        [first, second].map(|object| pointer_to_template_or_pod_spec(object).find(object).unwrap_or(&Value::Null));
    are_values_equivalent(first, second, false)
}

fn pointer_to_template_or_pod_spec(object: &Value) -> Pointer {
    if object.get("kind").and_then(Value::as_str) == Some("Pod") {
        Pointer::new("/spec")
    } else {
        container_path::pod_template_pointer(object)
    }
}

fn are_values_equivalent(first: &Value, second: &Value, is_quantity: bool) -> bool {
    match (first, second) {
        (Value::Object(first), Value::Object(second)) => are_maps_equivalent(first, second, is_quantity),
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len()
                && first.iter().zip(second).all(|(first, second)| are_values_equivalent(first, second, is_quantity))
        }
        _ if is_quantity => are_equal_values_or_quantities(first, second),
        _ => first == second || (is_null_or_empty(first) && is_null_or_empty(second)),
    }
}

fn are_maps_equivalent(first: &Map<String, Value>, second: &Map<String, Value>, is_quantity: bool) -> bool {
    let mut shared = 0;
    let are_first_members_equivalent =
        json::pairs(first, second).all(|(key, value, second_value)| match second_value {
            Some(second_value) => {
                shared += 1;
                are_values_equivalent(value, second_value, is_quantity || key == "requests" || key == "limits")
            }
            None => is_null_or_empty(value),
        });
    are_first_members_equivalent
        && (shared == second.len()
            || second.iter().all(|(key, value)| first.contains_key(key) || is_null_or_empty(value)))
}

fn is_null_or_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.is_empty(),
        _ => false,
    }
}
