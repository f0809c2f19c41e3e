//! Builds the JSON that `why -o json` prints: the values that the marks of workloads record.

use serde_json::{Value, json};

use super::VERSION;
use crate::report::format::ToJson;
use crate::report::marks::{MarkedValue, Marks};

impl ToJson for Marks {
    fn to_json(&self) -> Value {
        let mut workloads = Vec::new();
        for workload in &self.workloads {
            let values: Vec<Value> = workload.values.iter().map(marked_value_to_json).collect();
            let mut entry = json!({
                "workload": workload.object,
                "unreadable": workload.is_unreadable,
                "owned": values,
            });
            if let Some(place) = workload.start_place {
                json_patch::merge(&mut entry, &json!({"start_value_belongs_in": place}));
            }
            workloads.push(entry);
        }
        json!({"version": VERSION, "workloads": workloads})
    }
}

fn marked_value_to_json(value: &MarkedValue) -> Value {
    json!({
        "container": value.container,
        "path": value.path,
        "set": value.set,
        "was": value.was,
        "via": value.via,
        "limit": value.limit,
        "derive": value.derive,
        "holds": value.holds,
        "now": value.now,
    })
}
