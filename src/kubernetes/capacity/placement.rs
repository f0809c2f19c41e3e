//! Finds the nodes that a Pod could be scheduled on. Volumes and inter-Pod affinity are not considered.
//!
//! Sources: kubernetes.io, "Assigning Pods to Nodes" and "Taints and Tolerations".

use std::cmp::Reverse;

use serde::Deserialize as _;
use serde_json::{Value, json};

use super::pods::{Counted, Pods, bytes};
use crate::kubernetes::{Operator, Snapshot, field, json, list, member, text};

const REQUIRED_TERMS: &str = "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
/// The key prefix of the taints that report a node's condition, such as `not-ready`.
const CONDITION: &str = "node.kubernetes.io/";

/// A node that a Pod could be scheduled on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UsableNode<'a> {
    pub(crate) name: &'a str,
    /// The node's allocatable memory, in bytes.
    pub(crate) allocatable: u64,
}

/// Lists the nodes that the Pods of a workload could be scheduled on, the largest first. Cordoned and failed nodes
/// count only if there are no others.
pub(crate) fn list_usable_nodes<'a>(workload: &Value, nodes: impl Iterator<Item = &'a Value>) -> Vec<UsableNode<'a>> {
    let spec = pod_spec(workload);
    let (mut available, mut unavailable) = (Vec::new(), Vec::new());
    for node in nodes.filter(|node| is_selected(spec, node)) {
        let Some(allocatable) = json::at(node, "/status/allocatable/memory").and_then(bytes) else { continue };
        let usable = UsableNode { name: text(node, "/metadata/name"), allocatable };
        let taints: Vec<&Value> = list(node, "/spec/taints").iter().filter(|taint| repels(taint, spec)).collect();
        if taints.is_empty() && json::at(node, "/spec/unschedulable") != Some(&Value::Bool(true)) {
            available.push(usable);
        } else if taints.iter().all(|taint| text(taint, "/key").starts_with(CONDITION)) {
            unavailable.push(usable);
        }
    }
    let mut usable = if available.is_empty() { unavailable } else { available };
    usable.sort_by_key(|node| Reverse(node.allocatable));
    usable
}

/// Returns true if no volume, inter-Pod affinity or topology spread constraint ties a workload's Pods to certain nodes.
pub(crate) fn may_change_nodes(workload: &Value) -> bool {
    let spec = pod_spec(workload);
    let is_tied = |volume| ["persistentVolumeClaim", "hostPath"].iter().any(|kind| member(volume, kind).is_some());
    let terms = ["podAffinity", "podAntiAffinity"]
        .map(|kind| list(spec, &format!("/affinity/{kind}/requiredDuringSchedulingIgnoredDuringExecution")));
    workload["kind"] != "DaemonSet"
        && list(workload, "/spec/volumeClaimTemplates").is_empty()
        && list(spec, "/topologySpreadConstraints").is_empty()
        && terms.iter().all(|terms| terms.is_empty())
        && !list(spec, "/volumes").iter().any(is_tied)
}

/// Returns the fields of a node that [`list_usable_nodes`] reads.
pub(crate) fn reduce_node(node: &Value) -> Value {
    json!({
        "metadata": {"name": node["metadata"]["name"], "labels": node["metadata"]["labels"]},
        "spec": {"taints": node["spec"]["taints"], "unschedulable": node["spec"]["unschedulable"]},
        "status": {"allocatable": {"memory": node["status"]["allocatable"]["memory"]}},
    })
}

/// Returns a copy of a Pod with only its labels, owners, node and total memory request; `None` if it has terminated.
pub(crate) fn reduce_pod(pod: &Value) -> Option<Value> {
    let memory = requested_memory(pod)?.to_string();
    Some(json!({
        "kind": "Pod",
        "metadata": {"labels": pod["metadata"]["labels"], "ownerReferences": pod["metadata"]["ownerReferences"]},
        "spec": {"nodeName": pod["spec"]["nodeName"], "resources": {"requests": {"memory": memory}}},
    }))
}

/// Returns the bytes of memory that a stored Pod requests from its node; `None` if the Pod has terminated.
pub(crate) fn requested_memory(pod: &Value) -> Option<u64> {
    let empty_inventory = Snapshot::new();
    let pods = Pods::read(pod, &empty_inventory);
    (pods.number > 0).then(|| pods.memory(Counted::Requests))
}

fn pod_spec(workload: &Value) -> &Value {
    json::at(workload, "/spec/template/spec").unwrap_or(&workload["spec"])
}

fn is_selected(pod_spec: &Value, node: &Value) -> bool {
    let node_name = text(pod_spec, "/nodeName");
    let mut labels = member(pod_spec, "nodeSelector").and_then(Value::as_object).into_iter().flatten();
    let terms = list(pod_spec, REQUIRED_TERMS);
    (node_name.is_empty() || node_name == text(node, "/metadata/name"))
        && labels.all(|(key, value)| field(node, "/metadata/labels", key) == value.as_str())
        && (terms.is_empty() || terms.iter().any(|term| meets_term(node, term)))
}

/// Returns true if a node matches a node selector term. An empty term selects no node, and `matchFields` can only name
/// `metadata.name`.
fn meets_term(node: &Value, term: &Value) -> bool {
    let (labels, fields) = (list(term, "/matchExpressions"), list(term, "/matchFields"));
    labels.len() + fields.len() > 0
        && labels.iter().all(|label| meets(field(node, "/metadata/labels", text(label, "/key")), label))
        && fields.iter().all(|field| meets(Some(text(node, "/metadata/name")), field))
}

fn meets(label_value: Option<&str>, selector_requirement: &Value) -> bool {
    let values = list(selector_requirement, "/values");
    let numbers = [label_value, values.first().and_then(Value::as_str)].map(|text| text?.parse::<i64>().ok());
    match (text(selector_requirement, "/operator"), numbers) {
        ("Gt", [Some(value), Some(bound)]) => value > bound,
        ("Lt", [Some(value), Some(bound)]) => value < bound,
        _ => Operator::deserialize(&selector_requirement["operator"])
            .is_ok_and(|operator| operator.holds(label_value, values)),
    }
}

/// Returns true if a taint keeps a Pod off its node. Every Pod with a memory request tolerates memory pressure.
fn repels(taint: &Value, pod_spec: &Value) -> bool {
    text(taint, "/effect") != "PreferNoSchedule"
        && text(taint, "/key").strip_prefix(CONDITION) != Some("memory-pressure")
        && !list(pod_spec, "/tolerations").iter().any(|toleration| tolerates(toleration, taint))
}

fn tolerates(toleration: &Value, taint: &Value) -> bool {
    ["/key", "/effect"].iter().all(|at| ["", text(taint, at)].contains(&text(toleration, at)))
        && (text(toleration, "/operator") == "Exists" || text(toleration, "/value") == text(taint, "/value"))
}
