//! The surroundings of a workload that is created anew, as in another namespace: all that its manifests bring, and nothing that
//! ran there before.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{Inventory, Kind, KindRole, Lookup, ObjectRef, Seen, list, text};

/// An inventory without the Pods, revisions and claims that a workload of the same name has made.
pub(super) struct FreshNamespace<'a> {
    below: &'a dyn Inventory,
    workload: &'a Value,
}

impl<'a> FreshNamespace<'a> {
    pub(super) fn new(below: &'a dyn Inventory, workload: &'a Value) -> Self {
        Self { below, workload }
    }

    fn is_made(&self, object: &ObjectRef) -> bool {
        let is_revision = Kind::of(object).is_some_and(|kind| kind.role == KindRole::Revision);
        match object.kind.as_str() {
            "Pod" | "ReplicaSet" => true,
            "PersistentVolumeClaim" => list(self.workload, "/spec/volumeClaimTemplates").iter().any(|template| {
                let made = format!("{}-{}-", text(template, "/metadata/name"), text(self.workload, "/metadata/name"));
                object.name.starts_with(&made)
            }),
            _ => is_revision,
        }
    }
}

impl Inventory for FreshNamespace<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match lookup {
            Lookup::Pods(..) => Seen::Absent,
            Lookup::Object(object) if self.is_made(object) => Seen::Absent,
            other => self.below.look(other),
        }
    }
}
