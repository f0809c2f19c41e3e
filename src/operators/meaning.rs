//! Compares parts of resources semantically. An operator that updates a resource writes it back from its Go types:
//! `0.5Gi` becomes `512Mi`, empty blocks appear, and zeros vanish.

use serde_json::Value;

use crate::kubernetes::{Quantity, scalar_to_string};

/// Returns true if two values are equivalent. Quantities are compared by value, and unset, empty, zero and false are
/// equal.
pub(crate) fn are_equal_ignoring_quantity_format_and_zero_values(first: &Value, second: &Value) -> bool {
    match (first, second) {
        (Value::Object(first), Value::Object(second)) => {
            first.iter().all(|(key, value)| {
                are_equal_ignoring_quantity_format_and_zero_values(value, second.get(key).unwrap_or(&Value::Null))
            }) && second.iter().all(|(key, value)| first.contains_key(key) || is_go_zero_value(value))
        }
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len()
                && first
                    .iter()
                    .zip(second)
                    .all(|(first, second)| are_equal_ignoring_quantity_format_and_zero_values(first, second))
        }
        _ if first == second || (is_go_zero_value(first) && is_go_zero_value(second)) => true,
        _ => parse_quantity(first).is_some_and(|first| parse_quantity(second) == Some(first)),
    }
}

fn parse_quantity(value: &Value) -> Option<Quantity> {
    Quantity::parse(&scalar_to_string(value)).ok()
}

fn is_go_zero_value(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Bool(true) => false,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty() || text == "0",
        Value::Array(list) => list.is_empty(),
        Value::Object(map) => map.values().all(is_go_zero_value),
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
        assert!(
            are_equal_ignoring_quantity_format_and_zero_values(&written, &respelled)
                && are_equal_ignoring_quantity_format_and_zero_values(&respelled, &written)
        );
        for other in [json!({"memory": "513Mi", "cpu": 1}), json!({"memory": "0.5Gi"}), json!(null)] {
            assert!(
                !are_equal_ignoring_quantity_format_and_zero_values(&written, &other)
                    && !are_equal_ignoring_quantity_format_and_zero_values(&other, &written),
                "{other}"
            );
        }
    }
}
