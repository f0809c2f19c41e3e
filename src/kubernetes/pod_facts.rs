//! The labels and ports of a workload's Pods.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::fields::{array_at, text_at};
use super::object::ObjectRef;
use super::owner::find_controller_owner;
use super::selector::hash_each_label;

/// What decides whether a Service leads to a workload's Pods. It is small, because it is kept for every workload.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct PodFacts {
    pub(super) label_hashes: Box<[u64]>,
    /// The name and the number of each port that a container declares.
    pub(super) ports: Vec<(String, u64)>,
}

impl PodFacts {
    /// Returns `None` for Pods that no Service selects, that stand for their controller, or that declare Redis's port.
    pub(super) fn read(name: &ObjectRef, object: &Value, template: &Value) -> Option<Self> {
        let is_child = matches!(name.kind.as_str(), "Pod" | "ReplicaSet" | "ReplicationController")
            && find_controller_owner(object).is_some();
        let has_ended = matches!(text_at(object, "/status/phase"), "Succeeded" | "Failed");
        let mut ports = Vec::new();
        for list in ["/spec/containers", "/spec/initContainers"] {
            for port in array_at(template, list).iter().flat_map(|container| array_at(container, "/ports")) {
                ports.extend(port["containerPort"].as_u64().map(|number| (text_at(port, "/name").to_owned(), number)));
            }
        }
        let label_hashes = hash_each_label(template, "/metadata/labels");
        if is_child || has_ended || label_hashes.is_empty() || ports.iter().any(|(_, number)| *number == 6379) {
            return None;
        }
        Some(Self { label_hashes, ports })
    }
}
