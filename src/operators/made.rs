//! The inventory of a component: the known objects, plus the objects that the operator generates with the component.

use std::sync::{Arc, OnceLock};

use serde_json::Value;

use crate::budget::Budget;
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Search, Seen, SharedList};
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

    /// Puts the generated objects of a list before those of the base, and drops the latter's namesakes.
    fn merge_generated_into_list<'a>(
        &'a self,
        list: &Lookup,
        base_objects: impl IntoIterator<Item = &'a Arc<Value>>,
    ) -> Vec<&'a Arc<Value>> {
        let made: Vec<&GeneratedObject> =
            self.generated.iter().filter(|made| list.means(&made.name, &made.object)).collect();
        let mut objects: Vec<&Arc<Value>> = made.iter().map(|made| &made.object).collect();
        for other in base_objects {
            let name = ObjectRef::of(other);
            if made.iter().all(|made| made.name != name) {
                objects.push(other);
            }
        }
        objects
    }

    fn find_first_generated(&self, lookup: &Lookup) -> Option<&GeneratedObject> {
        self.generated.iter().find(|made| lookup.means(&made.name, &made.object))
    }
}

/// Returns the base's part of a list that also has generated objects. If that part is unknown, so is the whole list.
/// PodDisruptionBudgets are the exception: the rules need only one that covers the Pods, and the generated one does.
fn base_part_of_list<T: Default>(list: &Lookup, seen: Seen<T>) -> Seen<T> {
    match seen {
        Seen::Unknown(needs) if list.kind() != Some(&Kind::POD_DISRUPTION_BUDGET) => Seen::Unknown(needs),
        seen => Seen::Found(seen.found().unwrap_or_default()),
    }
}

impl<B: Inventory> Inventory for ComponentInventory<B> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        let Some(made) = self.find_first_generated(lookup) else { return self.base.look(lookup) };
        if !matches!(lookup, Lookup::All(..)) {
            return Seen::Found(std::slice::from_ref(&made.object));
        }
        base_part_of_list(lookup, self.base.look(lookup)).map(|others| {
            made.list
                .get_or_init(|| self.merge_generated_into_list(lookup, others).into_iter().cloned().collect())
                .as_slice()
        })
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        let seen = self.base.search(list, search);
        if self.find_first_generated(list).is_none() {
            return seen;
        }
        base_part_of_list(list, seen).map(|others| self.merge_generated_into_list(list, others))
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.base.shared_list(list).filter(|_| self.find_first_generated(list).is_none())
    }

    fn budget(&self) -> Option<&Budget> {
        self.base.budget()
    }
}
