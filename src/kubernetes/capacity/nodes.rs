//! Sums the allocatable memory of the schedulable nodes, and the memory that Pods request from them.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::pods::{RequestsOrLimits, WorkloadPods};
use crate::kubernetes::{
    Quantity, Snapshot, array_at, deserialize_object_without_managed_fields, json, parse_json_without_managed_fields,
    scalar_to_string, text_at,
};

/// The memory totals of a cluster, in bytes. Cordoned, unhealthy and control-plane nodes are not counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeMemory {
    /// The total allocatable memory of the schedulable nodes, in bytes.
    #[serde(rename = "allocatable_bytes")]
    pub(crate) allocatable: u64,
    /// The total memory requests of the Pods that run on schedulable nodes or are waiting for a node.
    #[serde(rename = "requested_bytes")]
    pub(crate) requested: u64,
    /// The allocatable memory of the largest schedulable node.
    #[serde(rename = "largest_bytes")]
    pub(crate) largest: u64,
}

/// The memory request of a Pod that has not terminated.
#[derive(Debug)]
pub(crate) struct PodMemoryRequest {
    /// The name of the Pod's node; empty while the Pod is unscheduled.
    node: String,
    bytes: u64,
}

/// A node that accepts new Pods.
#[derive(Debug)]
pub(crate) struct SchedulableNode {
    name: String,
    allocatable: u64,
}

impl NodeMemory {
    /// Sums the memory of the nodes and the requests of the Pods; `None` if there is no schedulable node.
    pub(crate) fn sum_over_cluster(nodes: &[SchedulableNode], pods: &[PodMemoryRequest]) -> Option<Self> {
        let names: HashSet<&str> = nodes.iter().map(|node| &*node.name).chain([""]).collect();
        let counted = pods.iter().filter(|pod| names.contains(&*pod.node));
        Some(Self {
            allocatable: nodes.iter().fold(0, |sum, node| sum.saturating_add(node.allocatable)),
            requested: counted.fold(0, |sum, pod| sum.saturating_add(pod.bytes)),
            largest: nodes.iter().map(|node| node.allocatable).max()?,
        })
    }

    /// Returns the allocatable memory, in bytes, that remains unrequested in the cluster if Pods request `added_bytes`
    /// more. A negative result is the shortfall.
    pub(crate) fn unrequested_cluster_bytes_after_adding_requests(&self, added_bytes: i64) -> i64 {
        let remaining = i128::from(self.allocatable) - i128::from(self.requested) - i128::from(added_bytes);
        i64::try_from(remaining).unwrap_or(if remaining < 0 { i64::MIN } else { i64::MAX })
    }
}

impl PodMemoryRequest {
    /// Reads the memory request from a Pod's JSON text; `None` if the text is invalid or the Pod has terminated.
    pub(crate) fn parse_pod_json_unless_terminated(pod_json: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Pod {
            #[serde(deserialize_with = "deserialize_object_without_managed_fields")]
            spec: Value,
            #[serde(default, deserialize_with = "deserialize_object_without_managed_fields")]
            status: Value,
        }
        let Pod { spec, status } = serde_json::from_str(pod_json).ok()?;
        Self::from_pod_unless_terminated(&Value::from_iter([
            ("kind", "Pod".into()),
            ("spec", spec),
            ("status", status),
        ]))
    }

    /// Returns a Pod's memory request and node; `None` if the Pod has terminated.
    pub(crate) fn from_pod_unless_terminated(pod: &Value) -> Option<Self> {
        let node = text_at(pod, "/spec/nodeName").to_owned();
        let empty_inventory = Snapshot::new();
        let pods = WorkloadPods::from_workload(pod, &empty_inventory);
        (pods.pod_count > 0)
            .then(|| Self { node, bytes: pods.effective_memory_bytes_per_pod(RequestsOrLimits::Requests) })
    }
}

impl SchedulableNode {
    /// Parses a Node's JSON text; `None` if the text is invalid or the node accepts no Pods.
    pub(crate) fn parse_node_json_if_schedulable(node_json: &str) -> Option<Self> {
        Self::from_node_if_schedulable(&parse_json_without_managed_fields(node_json).ok()?)
    }

    /// Reads a Node's name and allocatable memory; `None` if the node accepts no Pods.
    pub(crate) fn from_node_if_schedulable(node: &Value) -> Option<Self> {
        let mut taints = array_at(node, "/spec/taints").iter();
        if taints.any(is_blocking_node_condition_or_control_plane_taint)
            || json::at(node, "/spec/unschedulable") == Some(&Value::Bool(true))
        {
            return None;
        }
        let allocatable =
            Quantity::parse(&scalar_to_string(json::at(node, "/status/allocatable/memory")?)).ok()?.bytes()?;
        Some(Self { name: json::at(node, "/metadata/name")?.as_str()?.to_owned(), allocatable })
    }
}

/// Returns true if a taint marks a node as temporarily unavailable or as reserved for the control plane. Other taints
/// are ignored: Redis may tolerate a custom taint, and every Pod with a memory request tolerates memory pressure.
fn is_blocking_node_condition_or_control_plane_taint(taint: &Value) -> bool {
    let text = |field: &str| taint.get(field).and_then(Value::as_str).unwrap_or_default();
    let is_blocking_key = match text("key").split_once('/') {
        Some(("node.kubernetes.io", condition)) => condition != "memory-pressure",
        Some(("node-role.kubernetes.io", role)) => role == "control-plane",
        _ => false,
    };
    is_blocking_key && text("effect") != "PreferNoSchedule"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn node(name: &str, memory: &str, taints: &Value) -> Option<SchedulableNode> {
        let status = json!({"allocatable": {"memory": memory}});
        SchedulableNode::parse_node_json_if_schedulable(
            &json!({"metadata": {"name": name}, "spec": {"taints": taints}, "status": status}).to_string(),
        )
    }

    fn pod(node: Option<&str>, phase: &str) -> Option<PodMemoryRequest> {
        let container = json!({"name": "a", "resources": {"requests": {"memory": "1Ki"}}});
        let mut pod = json!({"metadata": {}, "spec": {"containers": [container]}, "status": {"phase": phase}});
        if let Some(node) = node {
            pod["spec"]["nodeName"] = node.into();
        }
        PodMemoryRequest::parse_pod_json_unless_terminated(&pod.to_string())
    }

    #[test]
    fn counts_pending_pods_but_not_terminated_pods() {
        let nodes = [node("a", "4Ki", &json!([])), node("b", "8Ki", &Value::Null)].map(Option::unwrap);
        let pods =
            [pod(Some("a"), "Running"), pod(Some("a"), "Succeeded"), pod(None, "Pending"), pod(Some("c"), "Running")];
        let pods: Vec<PodMemoryRequest> = pods.into_iter().flatten().collect();
        let memory = NodeMemory::sum_over_cluster(&nodes, &pods).unwrap();
        assert_eq!(memory, NodeMemory { allocatable: 12 << 10, requested: 2 << 10, largest: 8 << 10 });
        assert_eq!(
            (
                memory.unrequested_cluster_bytes_after_adding_requests(10 << 10),
                memory.unrequested_cluster_bytes_after_adding_requests(11 << 10)
            ),
            (0, -1024)
        );
        assert_eq!(NodeMemory::sum_over_cluster(&[], &pods), None);
    }

    #[test]
    fn skips_nodes_with_a_blocking_taint() {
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
