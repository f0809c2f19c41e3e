//! Counts the Sentinels that other workloads of the namespace add to those under review.

use std::sync::Arc;

use super::related::workload_lookups;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, is_being_deleted};
use crate::workload::{Peer, Reading, Surroundings, Workload, find_ties};

/// Workloads of a namespace that are read for this. With more, the number of Sentinels is unknown.
const MAX_WORKLOADS: usize = 100;

/// The other Redis workloads of a namespace.
#[derive(Default)]
pub(crate) struct OtherWorkloads {
    peers: Vec<Peer>,
    /// The lists and ConfigMaps that were not seen.
    pub(crate) unseen: Vec<Lookup>,
    /// Whether all of them were read whole.
    is_complete: bool,
}

impl OtherWorkloads {
    /// Reads the workloads of `own`'s namespace, without `own`.
    pub(crate) fn read(own: &ObjectRef, surroundings: Surroundings) -> Self {
        let mut others = Self { is_complete: true, ..Self::default() };
        let mut objects = Vec::new();
        for lookup in workload_lookups(&own.namespace) {
            match surroundings.inventory.look(&lookup) {
                Seen::Found(found) => objects.extend(found),
                Seen::Absent => {}
                Seen::Unknown(_) => others.unseen.push(lookup),
            }
        }
        objects.retain(|object| ObjectRef::of(object) != *own && !is_being_deleted(object));
        if objects.len() > MAX_WORKLOADS {
            return Self::default();
        }
        for object in objects {
            others.add(&surroundings.read(object), surroundings.inventory);
        }
        others.is_complete &= others.unseen.is_empty();
        others
    }

    fn add(&mut self, reading: &Reading, inventory: &dyn Inventory) {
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

    /// Adds their Sentinels to a workload's. Its topology, and so its policy, stays as the mutating webhook saw it.
    pub(crate) fn add_sentinels_to(&self, workload: &mut Arc<Workload>) {
        let own = workload.peer();
        let peers = [std::slice::from_ref(&own), self.peers.as_slice()].concat();
        let mut ties = find_ties(&peers, |_, _, _| false, |_, _| true).into_iter().next().unwrap_or_default();
        if !self.is_complete {
            own.doubt_short_counts(&mut ties);
        }
        Arc::make_mut(workload).tie(&ties);
    }
}
