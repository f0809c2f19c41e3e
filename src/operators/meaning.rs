//! Compares parts of resources semantically. An operator that updates a resource writes it back from its Go types:
//! `0.5Gi` becomes `512Mi`, empty blocks appear, and zeros vanish.

use serde_json::Value;

use crate::kubernetes::{Quantity, scalar_to_string};

/// Returns true if two values are equivalent. Quantities are compared by value, and unset, empty, zero and false are
/// equal.
pub(crate) fn same_meaning(first: &Value, second: &Value) -> bool {
    match (first, second) {
        (Value::Object(first), Value::Object(second)) => {
            first.iter().all(|(key, value)| same_meaning(value, second.get(key).unwrap_or(&Value::Null)))
                && second.iter().all(|(key, value)| first.contains_key(key) || is_empty(value))
        }
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len() && first.iter().zip(second).all(|(first, second)| same_meaning(first, second))
        }
        _ if first == second || (is_empty(first) && is_empty(second)) => true,
        _ => read_amount(first).is_some_and(|first| read_amount(second) == Some(first)),
    }
}

fn read_amount(value: &Value) -> Option<Quantity> {
    Quantity::parse(&scalar_to_string(value)).ok()
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Bool(true) => false,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty() || text == "0",
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.values().all(is_empty),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_stay_equal_after_a_round_trip_through_go_types() {
        let written = json!({"memory": "0.5Gi", "cpu": 1, "exporter": {"enabled": false}, "env": []});
        let respelled = json!({"memory": "512Mi", "cpu": "1", "exporter": {"image": ""}, "leader": {"resources": {}}});
        assert!(same_meaning(&written, &respelled) && same_meaning(&respelled, &written));
        for other in [json!({"memory": "513Mi", "cpu": 1}), json!({"memory": "0.5Gi"}), json!(null)] {
            assert!(!same_meaning(&written, &other) && !same_meaning(&other, &written), "{other}");
        }
    }
}
