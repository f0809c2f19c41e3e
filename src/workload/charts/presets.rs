//! The `resourcesPreset` of Bitnami's charts, which holds until `resources` has any value, and is then dropped whole.

use serde_json::Value;

use crate::kubernetes::{Quantity, json, plain};

const FIELDS: [&str; 4] = ["/requests/cpu", "/limits/cpu", "/limits/memory", "/requests/memory"];
/// The amounts at `FIELDS`, from Bitnami's library chart `common`.
const PRESETS: [(&str, [&str; 4]); 7] = [
    ("nano", ["100m", "150m", "192Mi", "128Mi"]),
    ("micro", ["250m", "375m", "384Mi", "256Mi"]),
    ("small", ["500m", "750m", "768Mi", "512Mi"]),
    ("medium", ["500m", "750m", "1536Mi", "1Gi"]),
    ("large", ["1", "1500m", "3Gi", "2Gi"]),
    ("xlarge", ["1", "3", "6Gi", "3Gi"]),
    ("2xlarge", ["1", "6", "12Gi", "3Gi"]),
];

/// Names the preset that a container's resources equal. The memory request does not count if Plimsoll has set it.
pub(crate) fn find_preset(resources: &Value, owns_request: bool) -> Option<&'static str> {
    let compared = FIELDS.len() - usize::from(owns_request);
    for (name, amounts) in PRESETS {
        if FIELDS.iter().zip(amounts).take(compared).all(|(field, amount)| has_amount(resources, field, amount)) {
            return Some(name);
        }
    }
    None
}

fn has_amount(resources: &Value, field: &str, amount: &str) -> bool {
    json::at(resources, field).is_some_and(|written| Quantity::parse(&plain(written)) == Quantity::parse(amount))
}
