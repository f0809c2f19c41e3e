//! An inventory for simulating the first creation of a workload, as in a new namespace. It contains the objects from
//! the manifests, but none that an earlier run of the workload left behind.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{Inventory, Kind, KindRole, Lookup, ObjectRef, Search, Seen, SharedList, array_at, text_at};

/// An inventory that hides the Pods, revisions and claims that an existing workload of the same name has created.
pub(super) struct FirstCreateInventory<'a> {
    inner: &'a dyn Inventory,
    workload: &'a Value,
}

impl<'a> FirstCreateInventory<'a> {
    pub(super) fn new(inventory: &'a dyn Inventory, workload: &'a Value) -> Self {
        Self { inner: inventory, workload }
    }

    fn is_pod_revision_or_workloads_own_claim(&self, object: &ObjectRef) -> bool {
        let is_revision = Kind::of(object).is_some_and(|kind| kind.role == KindRole::Revision);
        match object.kind.as_str() {
            "Pod" | "ReplicaSet" => true,
            "PersistentVolumeClaim" => array_at(self.workload, "/spec/volumeClaimTemplates").iter().any(|template| {
                let claim_prefix =
                    format!("{}-{}-", text_at(template, "/metadata/name"), text_at(self.workload, "/metadata/name"));
                object.name.starts_with(&claim_prefix)
            }),
            _ => is_revision,
        }
    }
}

impl Inventory for FirstCreateInventory<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match lookup {
            Lookup::Pods(..) => Seen::Absent,
            Lookup::Object(object) if self.is_pod_revision_or_workloads_own_claim(object) => Seen::Absent,
            // A dump of a cluster without LimitRanges shows none, and a refusal needs proof.
            Lookup::All(kind, _) if kind.name == "LimitRange" => match self.inner.look(lookup) {
                Seen::Unknown(_) => Seen::Absent,
                seen => seen,
            },
            other => self.inner.look(other),
        }
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        self.inner.search(list, search)
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.inner.shared_list(list)
    }
}
