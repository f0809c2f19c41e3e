//! The `resourcesPreset` of Bitnami's charts. A preset applies until `resources` has any value, and is then dropped
//! entirely.

use serde_json::Value;

use crate::kubernetes::{Quantity, json, scalar_to_string};

const FIELDS: [&str; 4] = ["/requests/cpu", "/limits/cpu", "/limits/memory", "/requests/memory"];
/// Each preset's name and its quantities in the order of `FIELDS`, from Bitnami's library chart `common`.
const PRESETS: [(&str, [&str; 4]); 7] = [
    ("nano", ["100m", "150m", "192Mi", "128Mi"]),
    ("micro", ["250m", "375m", "384Mi", "256Mi"]),
    ("small", ["500m", "750m", "768Mi", "512Mi"]),
    ("medium", ["500m", "750m", "1536Mi", "1Gi"]),
    ("large", ["1", "1500m", "3Gi", "2Gi"]),
    ("xlarge", ["1", "3", "6Gi", "3Gi"]),
    ("2xlarge", ["1", "6", "12Gi", "3Gi"]),
];

/// Returns the name of Bitnami's `resourcesPreset` that equals a container's resources; `None` if none does. The memory
/// request is not compared if Plimsoll owns it.
pub(crate) fn find_name_of_matching_bitnami_resources_preset(
    resources: &Value,
    is_memory_request_owned: bool,
) -> Option<&'static str> {
    let compared = FIELDS.len() - usize::from(is_memory_request_owned);
    for (name, amounts) in PRESETS {
        if FIELDS
            .iter()
            .zip(amounts)
            .take(compared)
            .all(|(field, amount)| has_equal_quantity_at(resources, field, amount))
        {
            return Some(name);
        }
    }
    None
}

fn has_equal_quantity_at(resources: &Value, pointer: &str, quantity: &str) -> bool {
    json::at(resources, pointer)
        .is_some_and(|written| Quantity::parse(&scalar_to_string(written)) == Quantity::parse(quantity))
}
