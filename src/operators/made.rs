//! The inventory of a component: the objects that the operator makes with it, laid over what there is.

use std::sync::{Arc, OnceLock};

use serde_json::Value;

use crate::budget::Budget;
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Seen};
use crate::workload::Surroundings;

/// An inventory in which the operator has done its work.
pub(crate) struct WithMade<B> {
    below: B,
    made: Vec<Made>,
}

/// The same over a borrowed inventory.
pub(crate) type MadeInventory<'a> = WithMade<Surroundings<'a>>;

struct Made {
    name: ObjectRef,
    object: Arc<Value>,
    /// The list of its kind, once somebody asks for it. The first object of a kind holds it.
    list: OnceLock<Vec<Arc<Value>>>,
}

impl<B> WithMade<B> {
    pub(super) fn new(below: B, objects: &[Arc<Value>]) -> Self {
        let mut made = Vec::with_capacity(objects.len());
        for object in objects {
            made.push(Made { name: ObjectRef::of(object), object: Arc::clone(object), list: OnceLock::new() });
        }
        Self { below, made }
    }

    fn list(&self, lookup: &Lookup, others: &[Arc<Value>]) -> Vec<Arc<Value>> {
        let made: Vec<&Made> = self.made.iter().filter(|made| lookup.means(&made.name, &made.object)).collect();
        let others = others.iter().filter(|other| made.iter().all(|made| made.name != ObjectRef::of(other)));
        made.iter().map(|made| &made.object).chain(others).cloned().collect()
    }
}

impl<B: Inventory> Inventory for WithMade<B> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let Some(made) = self.made.iter().find(|made| lookup.means(&made.name, &made.object)) else {
            return self.below.look(lookup);
        };
        let Lookup::All(kind, _) = lookup else { return Seen::Found(std::slice::from_ref(&made.object)) };
        let others = match self.below.look(lookup) {
            Seen::Found(others) => others,
            // One budget that covers the Pods answers the question. Of other kinds, an incomplete list is unknown.
            Seen::Unknown(needs) if **kind != Kind::POD_DISRUPTION_BUDGET => return Seen::Unknown(needs),
            Seen::Absent | Seen::Unknown(_) => &[],
        };
        Seen::Found(made.list.get_or_init(|| self.list(lookup, others)))
    }

    fn budget(&self) -> Option<&Budget> {
        self.below.budget()
    }
}
