//! The ConfigMaps without which a workload's Pods can't start.

use serde_json::Value;

use super::Workload;
use crate::kubernetes::{Inventory, Lookup, Seen};

/// The fields by which a Pod names a ConfigMap.
const REFERENCE_FIELDS: [&str; 3] = ["configMap", "configMapRef", "configMapKeyRef"];

impl Workload {
    /// Names the ConfigMaps that the model has read from `object`, that are not optional, and that are known to be absent.
    pub(crate) fn list_missing_config_maps(&self, object: &Value, inventory: &dyn Inventory) -> Vec<&str> {
        let mut names = Vec::new();
        for lookup in &self.references {
            if let Lookup::Object(reference) = lookup
                && reference.kind == "ConfigMap"
                && inventory.look(lookup) == Seen::Absent
                && requires_config_map(object, &reference.name)
            {
                names.push(reference.name.as_str());
            }
        }
        names
    }
}

fn requires_config_map(subtree: &Value, name: &str) -> bool {
    match subtree {
        Value::Array(items) => items.iter().any(|item| requires_config_map(item, name)),
        Value::Object(fields) => fields.iter().any(|(key, field)| {
            if REFERENCE_FIELDS.contains(&key.as_str()) {
                field["name"] == name && field["optional"] != true
            } else {
                requires_config_map(field, name)
            }
        }),
        _ => false,
    }
}
