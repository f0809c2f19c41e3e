//! The field `workloads[].purpose`. The released structs of a workload can't gain a field, so in memory the purpose is one
//! of its labels, under a key that Kubernetes does not allow.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::workload::SavedWorkload;
use crate::purpose::KnownPurpose;

const KEY: &str = "(purpose)";

#[derive(Serialize, Deserialize)]
struct WithPurpose {
    #[serde(flatten)]
    workload: SavedWorkload,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    purpose: Option<KnownPurpose>,
}

/// Stores a workload's purpose among its labels.
pub(crate) fn attach_purpose(labels: &mut BTreeMap<String, String>, purpose: Option<&KnownPurpose>) {
    match purpose {
        Some(purpose) => labels.insert(KEY.to_owned(), serde_json::json!(purpose).to_string()),
        None => labels.remove(KEY),
    };
}

impl SavedWorkload {
    pub(in crate::report) fn purpose(&self) -> Option<KnownPurpose> {
        serde_json::from_str(self.labels.get(KEY)?).ok()
    }

    /// Lists the labels without the purpose.
    pub(in crate::report) fn shown_labels(&self) -> impl Iterator<Item = (&String, &String)> {
        self.labels.iter().filter(|(key, _)| *key != KEY)
    }
}

pub(super) fn serialize<S: Serializer>(workloads: &[SavedWorkload], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(workloads.iter().cloned().map(|mut workload| {
        let purpose = workload.purpose();
        workload.labels.remove(KEY);
        WithPurpose { workload, purpose }
    }))
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<SavedWorkload>, D::Error> {
    let mut workloads = Vec::new();
    for WithPurpose { mut workload, purpose } in Vec::deserialize(deserializer)? {
        attach_purpose(&mut workload.labels, purpose.as_ref());
        workloads.push(workload);
    }
    Ok(workloads)
}
