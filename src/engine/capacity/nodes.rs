//! Checks that a Pod with a raised memory request can be scheduled on a node.
//!
//! A new Pod only has to fit a node's allocatable memory, because other Pods may leave or a cluster autoscaler may add
//! a similar node. A StatefulSet deletes a Pod before it creates the replacement, so in that case the memory must
//! already be free.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::kubernetes::capacity::{
    EligibleNode, RequestsOrLimits, WorkloadPods, can_pods_move_freely_between_eligible_nodes,
    count_extra_pods_during_rollout, list_eligible_nodes_largest_first, requested_memory_bytes_unless_terminated,
};
use crate::kubernetes::{
    Inventory, Kind, Lookup, ObjectRef, Quantity, find_controller_owner, json, selector_matches_labels, text_at,
};
use crate::patch::ownership::have_same_pod_template;
use crate::rules::maxmemory::size;

/// The maximum number of nodes whose Pods are listed for one workload.
const MAX_LISTED_NODES: usize = 32;
/// The maximum number of listed nodes that run no Pod of the workload.
const MAX_OTHER_NODES: usize = 8;

/// The nodes that the Pods of a workload could use.
pub(super) struct Nodes<'a> {
    inventory: &'a dyn Inventory,
    workload: &'a Value,
    /// The nodes that the Pods may be scheduled on, largest first.
    usable: Vec<EligibleNode<'a>>,
    /// The workload as it is stored.
    stored: Option<&'a Value>,
    /// The workloads whose Pods grow together: this workload, and the components of its custom resource that have the
    /// same memory limit.
    owners: Vec<ObjectRef>,
}

/// A Pod that a rollout replaces.
struct ReplacedPod<'a> {
    /// The name of the Pod's node; empty if the Pod is unscheduled.
    node: &'a str,
    bytes: u64,
}

pub(super) fn all_nodes_lookup() -> Lookup {
    Lookup::All(&Kind::NODE, String::new())
}

impl<'a> Nodes<'a> {
    /// Returns `None` if the list of nodes is unavailable. The node check is then skipped.
    pub(super) fn read(
        workload: &'a Value,
        stored: Option<&'a Value>,
        workloads_growing_together: Vec<ObjectRef>,
        inventory: &'a dyn Inventory,
    ) -> Option<Self> {
        let nodes = inventory.look(&all_nodes_lookup()).found()?;
        let usable = list_eligible_nodes_largest_first(workload, nodes.iter().map(|node| &**node));
        Some(Self { inventory, workload, usable, stored, owners: workloads_growing_together })
    }

    /// Returns true if the workload is new, and waits for a node whatever it requests.
    pub(super) fn is_new_and_has_no_node(&self) -> bool {
        self.stored.is_none() && self.usable.is_empty()
    }

    /// Returns the memory request of one Pod of an object, in bytes.
    pub(super) fn pod_request_bytes(&self, object: &Value) -> u64 {
        WorkloadPods::from_workload(object, self.inventory).effective_memory_bytes_per_pod(RequestsOrLimits::Requests)
    }

    /// Returns the reason why Pods that each request `pod_request_bytes` might stay Pending; `None` if they fit.
    pub(super) fn find_unschedulable_reason(&self, pod_request_bytes: u64) -> Option<String> {
        let pod = Quantity::of_bytes(pod_request_bytes);
        let (which, node) = match text_at(self.workload, "/kind") {
            "DaemonSet" => ("smallest", self.usable.last()),
            _ => ("largest", self.usable.first()),
        };
        let Some(node) = node else {
            // The workload's node pool may be scaled to zero.
            return self
                .exceeds_stored_request(pod_request_bytes)
                .then(|| format!("no node is there to tell whether a Pod of {pod} fits"));
        };
        if pod_request_bytes > node.allocatable {
            let allocatable = size::format_quantity(node.allocatable >> 20 << 20);
            return Some(format!(
                "a Pod of {pod} does not fit the {which} node that it may use, which has {allocatable}"
            ));
        }
        if !self.rollout_grows_pods_without_surge(pod_request_bytes) {
            return None;
        }
        match self.rollout_fits_free_memory(pod_request_bytes) {
            Some(true) => None,
            Some(false) => Some(format!("a Pod of {pod} does not fit the free memory of its nodes")),
            None => Some(format!("cannot check that {pod} are free on its nodes")),
        }
    }

    /// Lists the look-ups that [`Nodes::find_unschedulable_reason`] needs for a request of up to `max_pod_request_bytes`: first the
    /// workload's Pods, then all Pods on the candidate nodes.
    pub(super) fn free_memory_lookups(&self, max_pod_request_bytes: u64) -> Vec<Lookup> {
        if !self.rollout_grows_pods_without_surge(max_pod_request_bytes) || self.usable.is_empty() {
            return Vec::new();
        }
        let Some(pods) = self.list_pods_to_replace() else { return vec![self.namespace_pods_lookup()] };
        self.list_nodes_for_replacement_pods(&pods).iter().map(|node| pods_on_node_lookup(node.name)).collect()
    }

    fn exceeds_stored_request(&self, pod_bytes: u64) -> bool {
        self.stored.is_none_or(|stored| pod_bytes > self.pod_request_bytes(stored))
    }

    /// Returns true if a rollout deletes a Pod before its larger successor runs.
    fn rollout_grows_pods_without_surge(&self, pod_bytes: u64) -> bool {
        let Some(stored) = self.stored else { return false };
        let number = WorkloadPods::from_workload(stored, self.inventory).pod_count;
        number > 0
            && count_extra_pods_during_rollout(self.workload, number) == 0
            && self.exceeds_stored_request(pod_bytes)
            && !have_same_pod_template(stored, self.workload)
    }

    /// Simulates replacing the Pods one at a time, and returns true if every new Pod fits into free memory; `None` if
    /// the Pods can't be read.
    fn rollout_fits_free_memory(&self, pod_bytes: u64) -> Option<bool> {
        let pods = self.list_pods_to_replace()?;
        let mut free = BTreeMap::new();
        for node in self.list_nodes_for_replacement_pods(&pods) {
            let requests = self
                .inventory
                .look(&pods_on_node_lookup(node.name))
                .listed()?
                .iter()
                .filter_map(|pod| requested_memory_bytes_unless_terminated(pod));
            free.insert(node.name, node.allocatable.saturating_sub(requests.fold(0, u64::saturating_add)));
        }
        let may_move = can_pods_move_freely_between_eligible_nodes(self.workload);
        for pod in &pods {
            if let Some(free_bytes) = free.get_mut(pod.node) {
                *free_bytes = free_bytes.saturating_add(pod.bytes);
            }
            let stays = free.get(pod.node).is_some_and(|free_bytes| *free_bytes >= pod_bytes);
            let free_bytes = match free.get_mut(pod.node) {
                Some(free_bytes) if stays => Some(free_bytes),
                _ if may_move || pod.node.is_empty() => free.values_mut().max(),
                _ => None,
            };
            match free_bytes {
                Some(free_bytes) if *free_bytes >= pod_bytes => *free_bytes -= pod_bytes,
                _ => return Some(false),
            }
        }
        Some(true)
    }

    /// Lists the Pods of the workload. If there are none, the list has one unscheduled placeholder.
    fn list_pods_to_replace(&self) -> Option<Vec<ReplacedPod<'a>>> {
        let selector = json::at(self.workload, "/spec/selector");
        let mut replaced = Vec::new();
        for pod in self.inventory.look(&self.namespace_pods_lookup()).listed()? {
            let is_owned = find_controller_owner(pod).is_some_and(|owner| {
                self.owners.iter().any(|workload| workload.kind == owner.kind && workload.name == owner.name)
            });
            let labels = json::at(pod, "/metadata/labels").and_then(Value::as_object);
            let is_own = is_owned || selector_matches_labels(selector, labels);
            if is_own && let Some(bytes) = requested_memory_bytes_unless_terminated(pod) {
                replaced.push(ReplacedPod { node: text_at(pod, "/spec/nodeName"), bytes });
            }
        }
        if replaced.is_empty() {
            replaced.push(ReplacedPod { node: "", bytes: 0 });
        }
        Some(replaced)
    }

    /// Lists the nodes that run `pods`, and the largest other nodes if a Pod could be scheduled there.
    fn list_nodes_for_replacement_pods(&self, pods: &[ReplacedPod]) -> Vec<EligibleNode<'a>> {
        let (mut candidates, others): (Vec<EligibleNode>, Vec<EligibleNode>) =
            self.usable.iter().partition(|node| pods.iter().any(|pod| pod.node == node.name));
        if can_pods_move_freely_between_eligible_nodes(self.workload) || pods.iter().any(|pod| pod.node.is_empty()) {
            candidates.extend(others.into_iter().take(MAX_OTHER_NODES));
        }
        candidates.truncate(MAX_LISTED_NODES);
        candidates
    }

    fn namespace_pods_lookup(&self) -> Lookup {
        let namespace = self.owners.first().map(|owner| owner.namespace.clone());
        Lookup::All(&Kind::PODS_OF_NAMESPACE, namespace.unwrap_or_default())
    }
}

fn pods_on_node_lookup(node_name: &str) -> Lookup {
    Lookup::All(&Kind::PODS_OF_NODE, node_name.to_owned())
}
