//! Compares parts of resources by meaning. An operator that updates a resource writes it back from its Go types: `0.5Gi`
//! becomes `512Mi`, empty blocks appear, and zeros vanish.

use serde_json::Value;

use crate::kubernetes::{Quantity, plain};

/// Returns true if two values mean the same: amounts by value; unset, empty, zero and false alike.
pub(crate) fn same_meaning(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Object(one), Value::Object(other)) => {
            one.iter().all(|(key, value)| same_meaning(value, other.get(key).unwrap_or(&Value::Null)))
                && other.iter().all(|(key, value)| one.contains_key(key) || is_empty(value))
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| same_meaning(one, other))
        }
        _ if one == other || (is_empty(one) && is_empty(other)) => true,
        _ => read_amount(one).is_some_and(|one| read_amount(other) == Some(one)),
    }
}

fn read_amount(value: &Value) -> Option<Quantity> {
    Quantity::parse(&plain(value)).ok()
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
    fn a_round_trip_through_go_types_changes_no_meaning() {
        let written = json!({"memory": "0.5Gi", "cpu": 1, "exporter": {"enabled": false}, "env": []});
        let respelled = json!({"memory": "512Mi", "cpu": "1", "exporter": {"image": ""}, "leader": {"resources": {}}});
        assert!(same_meaning(&written, &respelled) && same_meaning(&respelled, &written));
        for other in [json!({"memory": "513Mi", "cpu": 1}), json!({"memory": "0.5Gi"}), json!(null)] {
            assert!(!same_meaning(&written, &other) && !same_meaning(&other, &written), "{other}");
        }
    }
}
