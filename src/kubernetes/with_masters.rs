//! An inventory in which a replica can search for its master.

use std::sync::Arc;

use serde_json::Value;

use super::{Inventory, Kind, Lookup, ObjectRef, Seen};
use crate::budget::Budget;

pub(crate) struct WithMasters<'a> {
    pub(crate) inner: &'a dyn Inventory,
    /// The workloads that may be the master, sorted by name.
    pub(crate) masters: Vec<Arc<Value>>,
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

    fn budget(&self) -> Option<&Budget> {
        self.inner.budget()
    }
}
