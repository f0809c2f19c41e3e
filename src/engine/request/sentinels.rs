//! Counts the Sentinels in the namespace's other workloads, which add to the Sentinels of the workload under review.

use std::sync::Arc;

use super::related::workload_lookups;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, is_being_deleted};
use crate::workload::{Peer, Reading, Surroundings, Workload, find_ties};

/// The maximum number of workloads that are read to count Sentinels. With more workloads, the count is unknown.
const MAX_WORKLOADS: usize = 100;

/// The other Redis workloads of a namespace.
#[derive(Default)]
pub(crate) struct OtherWorkloads {
    peers: Vec<Peer>,
    /// The look-ups of workload lists and ConfigMaps whose results are unknown.
    pub(crate) unseen: Vec<Lookup>,
    /// True if every other workload was read completely.
    is_complete: bool,
}

impl OtherWorkloads {
    /// Reads all workloads in the namespace of `reviewed`, except `reviewed` itself.
    pub(crate) fn read(reviewed: &ObjectRef, surroundings: Surroundings) -> Self {
        let mut others = Self { is_complete: true, ..Self::default() };
        let mut lists = Vec::new();
        for lookup in workload_lookups(&reviewed.namespace) {
            match surroundings.inventory.look(&lookup) {
                Seen::Found(listed) => lists.push(listed),
                Seen::Absent => {}
                Seen::Unknown(_) => others.unseen.push(lookup),
            }
        }
        let objects = lists
            .into_iter()
            .flatten()
            .filter(|object| ObjectRef::of(object) != *reviewed && !is_being_deleted(object));
        let objects: Vec<_> = objects.take(MAX_WORKLOADS + 1).collect();
        if objects.len() > MAX_WORKLOADS {
            return Self::default();
        }
        for object in objects {
            others.add_workload(&surroundings.read(object), surroundings.inventory);
        }
        others.is_complete &= others.unseen.is_empty();
        others
    }

    fn add_workload(&mut self, reading: &Reading, inventory: &dyn Inventory) {
        for lookup in reading.references() {
            let is_config_map = lookup.kind().is_some_and(|kind| kind.name == "ConfigMap");
            if is_config_map && matches!(inventory.look(lookup), Seen::Unknown(_)) {
                self.unseen.push(lookup.clone());
            }
        }
        self.is_complete &= !reading.is_cut_short();
        if let Reading::Workload(workload) = reading {
            self.peers.push(workload.peer());
        }
    }

    /// Adds the other workloads' Sentinels to the counts in `workload`. The topology stays as the mutating webhook saw
    /// it, so that both webhooks select the same policy.
    pub(crate) fn add_sentinels_to(&self, workload: &mut Arc<Workload>) {
        let own_peer = workload.peer();
        let peers = [std::slice::from_ref(&own_peer), self.peers.as_slice()].concat();
        let mut ties = find_ties(&peers, &[], |_, _| true).into_iter().next().unwrap_or_default();
        if !self.is_complete {
            own_peer.mark_low_sentinel_counts_unknown(&mut ties);
        }
        Arc::make_mut(workload).tie(&ties);
    }
}
