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

/// The workloads of one list that mention Redis, with their names, and sorted by these.
struct RedisWorkloads(Vec<(String, Arc<Value>)>);

impl RedisWorkloads {
    fn new(objects: &[Arc<Value>]) -> Self {
        let mut workloads = Vec::new();
        for object in objects.iter().filter(|object| has_container_named_after_redis(object)) {
            workloads.push((text_at(object, "/metadata/name").to_owned(), Arc::clone(object)));
        }
        workloads.sort_by(|first, second| first.0.cmp(&second.0));
        Self(workloads)
    }
}

/// Lists the other workloads of the namespace that mention Redis, sorted by name.
pub(crate) fn list_other_redis_workloads(own: &ObjectRef, inventory: &dyn Inventory) -> Vec<Arc<Value>> {
    let lookups = Kind::with_template().map(|kind| Lookup::All(kind, own.namespace.clone()));
    let lists = lookups.filter_map(|lookup| inventory.share_or_copy(&lookup));
    let indexes: Vec<Arc<RedisWorkloads>> = lists.map(|list| list.index(RedisWorkloads::new)).collect();
    let mut others: Vec<&(String, Arc<Value>)> = indexes.iter().flat_map(|index| &index.0).collect();
    // Most workloads differ in their name, which is cheaper to compare.
    others.retain(|(name, other)| (*name != own.name && !name.is_empty()) || ObjectRef::of(other) != *own);
    others.sort_by(|first, second| first.0.cmp(&second.0));
    others.into_iter().map(|(_, other)| Arc::clone(other)).collect()
}

impl Inventory for WithMasters<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match lookup {
            Lookup::All(kind, _) if **kind == Kind::REDIS_CANDIDATES => Seen::Found(&self.masters),
            Lookup::Object(name) if Kind::of(name).is_none_or(|kind| kind.template.is_some()) => {
                match self.masters.iter().find(|master| ObjectRef::of(master) == *name) {
                    Some(master) => Seen::Found(std::slice::from_ref(master)),
                    None => self.inner.look(lookup),
                }
            }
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
