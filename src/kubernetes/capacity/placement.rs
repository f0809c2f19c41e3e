//! Finds the nodes that a Pod could be scheduled on. Volumes and inter-Pod affinity are not considered.
//!
//! Sources: kubernetes.io, "Assigning Pods to Nodes" and "Taints and Tolerations".

use std::cmp::Reverse;

use serde::Deserialize as _;
use serde_json::{Value, json};

use super::compact_nodes::ListedNode;
use super::pods::{RequestsOrLimits, WorkloadPods, parse_quantity_as_bytes};
use crate::kubernetes::{SelectorOperator, Snapshot, array_at, json, json_member, text_at};

const REQUIRED_NODE_AFFINITY_TERMS: &str =
    "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
/// The key prefix of the taints that report a node's condition, such as `not-ready`.
const CONDITION_TAINT_PREFIX: &str = "node.kubernetes.io/";

/// A node that a Pod could be scheduled on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EligibleNode<'a> {
    pub(crate) name: &'a str,
    /// The node's allocatable memory, in bytes.
    pub(crate) allocatable: u64,
}

/// Lists the nodes that the Pods of a workload could be scheduled on, the largest first. Cordoned and failed nodes
/// count only if there are no others.
pub(crate) fn list_eligible_nodes_largest_first<'a>(
    workload: &Value,
    mut nodes: impl Iterator<Item = &'a Value>,
) -> Vec<EligibleNode<'a>> {
    let spec = pod_spec_of_workload_or_pod(workload);
    let (mut available, mut unavailable) = (Vec::new(), Vec::new());
    while let Some(listed) = ListedNode::take_next(&mut nodes) {
        if !pod_spec_selects_node(spec, listed) {
            continue;
        }
        let node = listed.object;
        let Some(allocatable) = json::at(node, "/status/allocatable/memory").and_then(parse_quantity_as_bytes) else {
            continue;
        };
        let usable = EligibleNode { name: text_at(node, "/metadata/name"), allocatable };
        let taints: Vec<&Value> =
            array_at(node, "/spec/taints").iter().filter(|taint| taint_repels_pod(taint, spec)).collect();
        if taints.is_empty() && json::at(node, "/spec/unschedulable") != Some(&Value::Bool(true)) {
            available.push(usable);
        } else if taints.iter().all(|taint| text_at(taint, "/key").starts_with(CONDITION_TAINT_PREFIX)) {
            unavailable.push(usable);
        }
    }
    let mut usable = if available.is_empty() { unavailable } else { available };
    usable.sort_by_key(|node| Reverse(node.allocatable));
    usable
}

/// Returns true if no volume, inter-Pod affinity or topology spread constraint ties a workload's Pods to certain nodes.
pub(crate) fn can_pods_move_freely_between_eligible_nodes(workload: &Value) -> bool {
    let spec = pod_spec_of_workload_or_pod(workload);
    let is_tied = |volume| ["persistentVolumeClaim", "hostPath"].iter().any(|kind| json_member(volume, kind).is_some());
    let terms = ["podAffinity", "podAntiAffinity"]
        .map(|kind| array_at(spec, &format!("/affinity/{kind}/requiredDuringSchedulingIgnoredDuringExecution")));
    workload["kind"] != "DaemonSet"
        && array_at(workload, "/spec/volumeClaimTemplates").is_empty()
        && array_at(spec, "/topologySpreadConstraints").is_empty()
        && terms.iter().all(|terms| terms.is_empty())
        && !array_at(spec, "/volumes").iter().any(is_tied)
}

/// Returns a copy of a Pod with only its labels, owners, node and total memory request; `None` if it has terminated.
pub(crate) fn reduce_unterminated_pod_to_scheduling_fields(pod: &Value) -> Option<Value> {
    let memory = requested_memory_bytes_unless_terminated(pod)?.to_string();
    Some(json!({
        "kind": "Pod",
        "metadata": {"labels": pod["metadata"]["labels"], "ownerReferences": pod["metadata"]["ownerReferences"]},
        "spec": {"nodeName": pod["spec"]["nodeName"], "resources": {"requests": {"memory": memory}}},
    }))
}

/// Returns the bytes of memory that a stored Pod requests from its node; `None` if the Pod has terminated.
pub(crate) fn requested_memory_bytes_unless_terminated(pod: &Value) -> Option<u64> {
    let empty_inventory = Snapshot::new();
    let pods = WorkloadPods::from_workload(pod, &empty_inventory);
    (pods.pod_count > 0).then(|| pods.effective_memory_bytes_per_pod(RequestsOrLimits::Requests))
}

fn pod_spec_of_workload_or_pod(workload: &Value) -> &Value {
    json::at(workload, "/spec/template/spec").unwrap_or(&workload["spec"])
}

fn pod_spec_selects_node(pod_spec: &Value, node: ListedNode) -> bool {
    let node_name = text_at(pod_spec, "/nodeName");
    let mut labels = json_member(pod_spec, "nodeSelector").and_then(Value::as_object).into_iter().flatten();
    let terms = array_at(pod_spec, REQUIRED_NODE_AFFINITY_TERMS);
    (node_name.is_empty() || node_name == text_at(node.object, "/metadata/name"))
        && labels.all(|(key, value)| node.label(key) == value.as_str())
        && (terms.is_empty() || terms.iter().any(|term| node_matches_selector_term(node, term)))
}

/// Returns true if a node matches a node selector term. An empty term selects no node, and `matchFields` can only name
/// `metadata.name`.
fn node_matches_selector_term(node: ListedNode, term: &Value) -> bool {
    let (labels, fields) = (array_at(term, "/matchExpressions"), array_at(term, "/matchFields"));
    labels.len() + fields.len() > 0
        && labels.iter().all(|label| label_meets_requirement(node.label(text_at(label, "/key")), label))
        && fields.iter().all(|field| label_meets_requirement(Some(text_at(node.object, "/metadata/name")), field))
}

fn label_meets_requirement(label_value: Option<&str>, selector_requirement: &Value) -> bool {
    let values = array_at(selector_requirement, "/values");
    let numbers = [label_value, values.first().and_then(Value::as_str)].map(|text| text?.parse::<i64>().ok());
    match (text_at(selector_requirement, "/operator"), numbers) {
        ("Gt", [Some(value), Some(bound)]) => value > bound,
        ("Lt", [Some(value), Some(bound)]) => value < bound,
        _ => SelectorOperator::deserialize(&selector_requirement["operator"])
            .is_ok_and(|operator| operator.is_satisfied_by_label_value(label_value, values)),
    }
}

/// Returns true if a taint keeps a Pod off its node. Every Pod with a memory request tolerates memory pressure.
fn taint_repels_pod(taint: &Value, pod_spec: &Value) -> bool {
    text_at(taint, "/effect") != "PreferNoSchedule"
        && text_at(taint, "/key").strip_prefix(CONDITION_TAINT_PREFIX) != Some("memory-pressure")
        && !array_at(pod_spec, "/tolerations").iter().any(|toleration| toleration_matches_taint(toleration, taint))
}

fn toleration_matches_taint(toleration: &Value, taint: &Value) -> bool {
    ["/key", "/effect"].iter().all(|at| ["", text_at(taint, at)].contains(&text_at(toleration, at)))
        && (text_at(toleration, "/operator") == "Exists" || text_at(toleration, "/value") == text_at(taint, "/value"))
}
