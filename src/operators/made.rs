//! The inventory of a component: the known objects, plus the objects that the operator generates with the component.

use std::sync::{Arc, OnceLock};

use serde_json::Value;

use crate::budget::Budget;
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Seen};
use crate::workload::Surroundings;

/// An inventory that adds the operator's generated objects to the objects of a base inventory.
pub(crate) struct ComponentInventory<B> {
    base: B,
    generated: Vec<GeneratedObject>,
}

/// A `ComponentInventory` over a borrowed base inventory.
pub(crate) type BorrowedComponentInventory<'a> = ComponentInventory<Surroundings<'a>>;

struct GeneratedObject {
    name: ObjectRef,
    object: Arc<Value>,
    /// The cached list of all generated and base objects of this object's kind, built on first use. Only the first
    /// generated object of a kind stores it.
    list: OnceLock<Vec<Arc<Value>>>,
}

impl<B> ComponentInventory<B> {
    pub(super) fn new(base: B, generated_objects: &[Arc<Value>]) -> Self {
        let mut made = Vec::with_capacity(generated_objects.len());
        for object in generated_objects {
            made.push(GeneratedObject {
                name: ObjectRef::of(object),
                object: Arc::clone(object),
                list: OnceLock::new(),
            });
        }
        Self { base, generated: made }
    }

    fn merge_generated_into_list(&self, lookup: &Lookup, base_objects: &[Arc<Value>]) -> Vec<Arc<Value>> {
        let made: Vec<&GeneratedObject> =
            self.generated.iter().filter(|made| lookup.means(&made.name, &made.object)).collect();
        let base_objects =
            base_objects.iter().filter(|other| made.iter().all(|made| made.name != ObjectRef::of(other)));
        made.iter().map(|made| &made.object).chain(base_objects).cloned().collect()
    }
}

impl<B: Inventory> Inventory for ComponentInventory<B> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let Some(made) = self.generated.iter().find(|made| lookup.means(&made.name, &made.object)) else {
            return self.base.look(lookup);
        };
        let Lookup::All(kind, _) = lookup else { return Seen::Found(std::slice::from_ref(&made.object)) };
        let others = match self.base.look(lookup) {
            Seen::Found(others) => others,
            // If the cluster's own list is unknown, the merged list is unknown too. PodDisruptionBudgets are the
            // exception: the rules need only one that covers the Pods, and the generated one does.
            Seen::Unknown(needs) if **kind != Kind::POD_DISRUPTION_BUDGET => return Seen::Unknown(needs),
            Seen::Absent | Seen::Unknown(_) => &[],
        };
        Seen::Found(made.list.get_or_init(|| self.merge_generated_into_list(lookup, others)))
    }

    fn budget(&self) -> Option<&Budget> {
        self.base.budget()
    }
}
