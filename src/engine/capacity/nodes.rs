//! Checks that a Pod with a raised memory request finds a node.
//!
//! A new Pod only has to fit the size of a node: others may leave, or a cluster autoscaler may add one like it. But a
//! StatefulSet deletes its Pod before it makes the next, so there the memory has to be free now.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::capacity::{
    Counted, Pods, UsableNode, count_surge, list_usable_nodes, may_change_nodes, requested_memory,
};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Quantity, Seen, controller, json, selects, text};
use crate::patch::ownership::same_template;
use crate::rules::maxmemory::size;

/// The most nodes whose Pods are listed for one workload.
const MAX_LISTED: usize = 32;
/// The most nodes among them that run none of its Pods.
const MAX_OTHERS: usize = 8;

/// The nodes that the Pods of a workload could use.
pub(super) struct Nodes<'a> {
    inventory: &'a dyn Inventory,
    workload: &'a Value,
    /// The largest first.
    usable: Vec<UsableNode<'a>>,
    /// The workload as it is stored.
    stored: Option<&'a Value>,
    /// The workloads whose Pods grow together: itself, and the like components of its operator's resource.
    owners: Vec<ObjectRef>,
}

/// A Pod that a rollout replaces.
struct Replaced<'a> {
    /// Empty while it has none.
    node: &'a str,
    bytes: u64,
}

pub(super) fn node_lookup() -> Lookup {
    Lookup::All(&Kind::NODE, String::new())
}

impl<'a> Nodes<'a> {
    /// Returns `None` if no node is seen: then nothing is checked.
    pub(super) fn read(
        workload: &'a Value,
        stored: Option<&'a Value>,
        owners: Vec<ObjectRef>,
        inventory: &'a dyn Inventory,
    ) -> Option<Self> {
        let nodes = inventory.look(&node_lookup()).found()?;
        let usable = list_usable_nodes(workload, nodes.iter().map(|node| &**node));
        Some(Self { inventory, workload, usable, stored, owners })
    }

    /// Returns the memory request of one Pod of an object, in bytes.
    pub(super) fn request_of(&self, object: &Value) -> u64 {
        Pods::read(object, self.inventory).memory(Counted::Requests)
    }

    /// Says why Pods that request `each` bytes might stay Pending.
    pub(super) fn refusal(&self, each: u64) -> Option<String> {
        let pod = Quantity::of_bytes(each);
        let (which, node) = match text(self.workload, "/kind") {
            "DaemonSet" => ("smallest", self.usable.last()),
            _ => ("largest", self.usable.first()),
        };
        let Some(node) = node else {
            // Its pool may be scaled to zero.
            return self.grows(each).then(|| format!("no node is there to tell whether a Pod of {pod} fits"));
        };
        if each > node.allocatable {
            let most = size::quantity(node.allocatable >> 20 << 20);
            return Some(format!("a Pod of {pod} does not fit the {which} node that it may use, which has {most}"));
        }
        if !self.needs_free_memory(each) {
            return None;
        }
        match self.has_free_memory(each) {
            Some(true) => None,
            Some(false) => Some(format!("a Pod of {pod} does not fit the free memory of its nodes")),
            None => Some(format!("cannot check that {pod} are free on its nodes")),
        }
    }

    /// Lists the look-ups that [`Nodes::refusal`] needs for up to `each` bytes: its Pods, then those of their nodes.
    pub(super) fn lookups(&self, each: u64) -> Vec<Lookup> {
        if !self.needs_free_memory(each) || self.usable.is_empty() {
            return Vec::new();
        }
        let Some(pods) = self.list_replaced() else { return vec![self.pod_lookup()] };
        self.list_candidates(&pods).iter().map(|node| pods_of(node.name)).collect()
    }

    fn grows(&self, each: u64) -> bool {
        self.stored.is_none_or(|stored| each > self.request_of(stored))
    }

    /// Returns true if a rollout deletes a Pod before its larger successor runs.
    fn needs_free_memory(&self, each: u64) -> bool {
        let Some(stored) = self.stored else { return false };
        let number = Pods::read(stored, self.inventory).number;
        number > 0
            && count_surge(self.workload, number) == 0
            && self.grows(each)
            && !same_template(stored, self.workload)
    }

    /// Replaces one Pod after the other; `None` if the Pods can't be seen.
    fn has_free_memory(&self, each: u64) -> Option<bool> {
        let pods = self.list_replaced()?;
        let mut free = BTreeMap::new();
        for node in self.list_candidates(&pods) {
            let requests = self.list(&pods_of(node.name))?.iter().filter_map(|pod| requested_memory(pod));
            free.insert(node.name, node.allocatable.saturating_sub(requests.fold(0, u64::saturating_add)));
        }
        let may_move = may_change_nodes(self.workload);
        for pod in &pods {
            if let Some(left) = free.get_mut(pod.node) {
                *left = left.saturating_add(pod.bytes);
            }
            let stays = free.get(pod.node).is_some_and(|left| *left >= each);
            let left = match free.get_mut(pod.node) {
                Some(left) if stays => Some(left),
                _ if may_move || pod.node.is_empty() => free.values_mut().max(),
                _ => None,
            };
            match left {
                Some(left) if *left >= each => *left -= each,
                _ => return Some(false),
            }
        }
        Some(true)
    }

    /// Lists the Pods of the workload. If it has none, one without a node stands for them.
    fn list_replaced(&self) -> Option<Vec<Replaced<'a>>> {
        let selector = json::at(self.workload, "/spec/selector");
        let mut replaced = Vec::new();
        for pod in self.list(&self.pod_lookup())? {
            let is_own = match controller(pod) {
                Some(owner) if self.owners.iter().any(|own| own.kind == owner.kind && own.name == owner.name) => true,
                _ => selects(selector, json::at(pod, "/metadata/labels").and_then(Value::as_object)),
            };
            if is_own && let Some(bytes) = requested_memory(pod) {
                replaced.push(Replaced { node: text(pod, "/spec/nodeName"), bytes });
            }
        }
        if replaced.is_empty() {
            replaced.push(Replaced { node: "", bytes: 0 });
        }
        Some(replaced)
    }

    /// Lists the nodes of these Pods, and the largest others if a Pod could go there.
    fn list_candidates(&self, pods: &[Replaced]) -> Vec<UsableNode<'a>> {
        let (mut own, others): (Vec<UsableNode>, Vec<UsableNode>) =
            self.usable.iter().partition(|node| pods.iter().any(|pod| pod.node == node.name));
        if may_change_nodes(self.workload) || pods.iter().any(|pod| pod.node.is_empty()) {
            own.extend(others.into_iter().take(MAX_OTHERS));
        }
        own.truncate(MAX_LISTED);
        own
    }

    fn pod_lookup(&self) -> Lookup {
        let namespace = self.owners.first().map(|owner| owner.namespace.clone());
        Lookup::All(&Kind::PODS_OF_NAMESPACE, namespace.unwrap_or_default())
    }

    fn list(&self, lookup: &Lookup) -> Option<&'a [Arc<Value>]> {
        match self.inventory.look(lookup) {
            Seen::Found(pods) => Some(pods),
            Seen::Absent => Some(&[]),
            Seen::Unknown(_) => None,
        }
    }
}

fn pods_of(node: &str) -> Lookup {
    Lookup::All(&Kind::PODS_OF_NODE, node.to_owned())
}
