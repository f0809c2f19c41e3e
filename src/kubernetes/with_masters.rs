//! An inventory in which a replica can search for its master.

use std::sync::Arc;

use serde_json::Value;

use super::{Inventory, Kind, Lookup, ObjectRef, Search, Seen, has_container_named_after_redis, text_at};
use crate::budget::Budget;

pub(crate) struct WithMasters<'a> {
    pub(crate) inner: &'a dyn Inventory,
    /// The workloads that may be the master, sorted by name.
    pub(crate) masters: Vec<Arc<Value>>,
}

impl<'a> WithMasters<'a> {
    /// Offers all other workloads of the replica's namespace that mention Redis.
    pub(crate) fn for_replica(replica: &ObjectRef, inner: &'a dyn Inventory) -> Self {
        Self { inner, masters: list_other_redis_workloads(replica, inner) }
    }
}

/// Lists the other workloads of the namespace that mention Redis, sorted by name.
pub(crate) fn list_other_redis_workloads(own: &ObjectRef, inventory: &dyn Inventory) -> Vec<Arc<Value>> {
    let mut others = Vec::new();
    for kind in Kind::with_template() {
        for other in inventory.look(&Lookup::All(kind, own.namespace.clone())).found().unwrap_or_default() {
            if ObjectRef::of(other) != *own && has_container_named_after_redis(other) {
                others.push(Arc::clone(other));
            }
        }
    }
    others.sort_by(|first, second| text_at(first, "/metadata/name").cmp(text_at(second, "/metadata/name")));
    others
}

impl Inventory for WithMasters<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match lookup {
            Lookup::All(kind, _) if **kind == Kind::REDIS_CANDIDATES => Seen::Found(&self.masters),
            Lookup::Object(name) => match self.masters.iter().find(|master| ObjectRef::of(master) == *name) {
                Some(master) => Seen::Found(std::slice::from_ref(master)),
                None => self.inner.look(lookup),
            },
            _ => self.inner.look(lookup),
        }
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        match list {
            Lookup::All(kind, _) if **kind == Kind::REDIS_CANDIDATES => Seen::Found(self.masters.iter().collect()),
            _ => self.inner.search(list, search),
        }
    }

    fn budget(&self) -> Option<&Budget> {
        self.inner.budget()
    }
}
