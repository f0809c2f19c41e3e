//! The memory of the nodes that take Pods, and what is asked for of it.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::pods::{Counted, Pods};
use crate::kubernetes::{Quantity, Snapshot, deserialize_object, json, list, parse_object, plain, text};

/// The memory of a cluster, in bytes. A node that is cordoned, in trouble or kept for the control plane takes no Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeMemory {
    /// What the nodes that take Pods have for them.
    #[serde(rename = "allocatable_bytes")]
    pub(crate) allocatable: u64,
    /// What the Pods on these nodes ask for, and those that wait for a node.
    #[serde(rename = "requested_bytes")]
    pub(crate) requested: u64,
    /// What the largest of these nodes has.
    #[serde(rename = "largest_bytes")]
    pub(crate) largest: u64,
}

/// What a Pod asks for that has not ended.
#[derive(Debug)]
pub(crate) struct PodRequest {
    /// Empty while it waits for one.
    node: String,
    bytes: u64,
}

/// A node that takes Pods.
#[derive(Debug)]
pub(crate) struct Node {
    name: String,
    allocatable: u64,
}

impl NodeMemory {
    /// Nothing where no node takes Pods.
    pub(crate) fn measure(nodes: &[Node], pods: &[PodRequest]) -> Option<Self> {
        let names: HashSet<&str> = nodes.iter().map(|node| &*node.name).chain([""]).collect();
        let counted = pods.iter().filter(|pod| names.contains(&*pod.node));
        Some(Self {
            allocatable: nodes.iter().fold(0, |sum, node| sum.saturating_add(node.allocatable)),
            requested: counted.fold(0, |sum, pod| sum.saturating_add(pod.bytes)),
            largest: nodes.iter().map(|node| node.allocatable).max()?,
        })
    }

    /// What is left once so much more is asked for; below 0: what is missing.
    pub(crate) fn left_after(&self, added: i64) -> i64 {
        let left = i128::from(self.allocatable) - i128::from(self.requested) - i128::from(added);
        i64::try_from(left).unwrap_or(if left < 0 { i64::MIN } else { i64::MAX })
    }
}

impl PodRequest {
    /// Reads a Pod, given as JSON.
    pub(crate) fn read(pod: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Pod {
            #[serde(deserialize_with = "deserialize_object")]
            spec: Value,
            #[serde(default, deserialize_with = "deserialize_object")]
            status: Value,
        }
        let Pod { spec, status } = serde_json::from_str(pod).ok()?;
        Self::of(&Value::from_iter([("kind", "Pod".into()), ("spec", spec), ("status", status)]))
    }

    /// What a Pod asks for; nothing once it has ended.
    pub(crate) fn of(pod: &Value) -> Option<Self> {
        let node = text(pod, "/spec/nodeName").to_owned();
        let none = Snapshot::new();
        let pods = Pods::read(pod, &none);
        (pods.number > 0).then(|| Self { node, bytes: pods.memory(Counted::Requests) })
    }
}

impl Node {
    /// Reads a node, given as JSON.
    pub(crate) fn read(node: &str) -> Option<Self> {
        Self::of(&parse_object(node).ok()?)
    }

    /// What a node has for Pods; nothing where it takes none.
    pub(crate) fn of(node: &Value) -> Option<Self> {
        let mut taints = list(node, "/spec/taints").iter();
        if taints.any(keeps_away) || json::at(node, "/spec/unschedulable") == Some(&Value::Bool(true)) {
            return None;
        }
        let allocatable = Quantity::parse(&plain(json::at(node, "/status/allocatable/memory")?)).ok()?.bytes()?;
        Some(Self { name: json::at(node, "/metadata/name")?.as_str()?.to_owned(), allocatable })
    }
}

/// Whether a taint says that a node takes no Pods for now, or none but those of the control plane. Any other may be there for
/// Redis to tolerate it, and whatever asks for memory tolerates that a node is short of it.
fn keeps_away(taint: &Value) -> bool {
    let text = |field: &str| taint.get(field).and_then(Value::as_str).unwrap_or_default();
    let is_of_kubernetes = match text("key").split_once('/') {
        Some(("node.kubernetes.io", condition)) => condition != "memory-pressure",
        Some(("node-role.kubernetes.io", role)) => role == "control-plane",
        _ => false,
    };
    is_of_kubernetes && text("effect") != "PreferNoSchedule"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn node(name: &str, memory: &str, taints: &Value) -> Option<Node> {
        let status = json!({"allocatable": {"memory": memory}});
        Node::read(&json!({"metadata": {"name": name}, "spec": {"taints": taints}, "status": status}).to_string())
    }

    fn pod(node: Option<&str>, phase: &str) -> Option<PodRequest> {
        let container = json!({"name": "a", "resources": {"requests": {"memory": "1Ki"}}});
        let mut pod = json!({"metadata": {}, "spec": {"containers": [container]}, "status": {"phase": phase}});
        if let Some(node) = node {
            pod["spec"]["nodeName"] = node.into();
        }
        PodRequest::read(&pod.to_string())
    }

    #[test]
    fn what_waits_counts_and_what_has_ended_does_not() {
        let nodes = [node("a", "4Ki", &json!([])), node("b", "8Ki", &Value::Null)].map(Option::unwrap);
        let pods =
            [pod(Some("a"), "Running"), pod(Some("a"), "Succeeded"), pod(None, "Pending"), pod(Some("c"), "Running")];
        let pods: Vec<PodRequest> = pods.into_iter().flatten().collect();
        let memory = NodeMemory::measure(&nodes, &pods).unwrap();
        assert_eq!(memory, NodeMemory { allocatable: 12 << 10, requested: 2 << 10, largest: 8 << 10 });
        assert_eq!((memory.left_after(10 << 10), memory.left_after(11 << 10)), (0, -1024));
        assert_eq!(NodeMemory::measure(&[], &pods), None);
    }

    #[test]
    fn a_node_that_takes_no_pods_has_nothing_for_them() {
        for (key, effect, takes_pods) in [
            ("node.kubernetes.io/unschedulable", "NoSchedule", false),
            ("node.kubernetes.io/memory-pressure", "NoSchedule", true),
            ("node-role.kubernetes.io/control-plane", "NoSchedule", false),
            ("node-role.kubernetes.io/control-plane", "PreferNoSchedule", true),
            ("shop.example/databases", "NoExecute", true),
        ] {
            let taints = json!([{"key": key, "effect": effect}]);
            assert_eq!(node("a", "1Ki", &taints).is_some(), takes_pods, "{key} {effect}");
        }
    }
}
