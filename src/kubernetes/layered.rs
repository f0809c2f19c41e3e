//! An inventory that replaces or hides one object of another inventory, to show the cluster as it would be after an
//! admission request.

use std::sync::Arc;

use serde_json::Value;

use super::inventory::{Inventory, Seen};
use super::lookup::Lookup;
use super::object::ObjectRef;
use super::search::Search;
use super::shared_list::SharedList;
use crate::budget::Budget;

/// A view of another inventory in which one object is replaced or hidden.
#[derive(Clone)]
pub(crate) struct Layered<'a> {
    base: &'a dyn Inventory,
    name: Lookup,
    /// A list look-up for which this inventory returns only the replacement object; `None` if all lists come from
    /// `base`.
    list: Option<Lookup>,
    object: Option<Arc<Value>>,
}

impl<'a> Layered<'a> {
    /// Returns a view of `base` in which `object` replaces the object of the same name.
    #[must_use]
    pub(crate) fn with(base: &'a dyn Inventory, object: Arc<Value>) -> Self {
        Self { base, name: Lookup::Object(ObjectRef::of(&object)), list: None, object: Some(object) }
    }

    /// Returns a view of `base` in which the object called `name` is absent.
    #[must_use]
    pub(crate) fn without(base: &'a dyn Inventory, name: ObjectRef) -> Self {
        Self { base, name: Lookup::Object(name), list: None, object: None }
    }

    /// Returns this inventory changed so that the look-up `list` yields only the replacement object, and not the base
    /// inventory's list.
    pub(crate) fn answer_list_with_only_replacement_object(self, list: Lookup) -> Self {
        Self { list: Some(list), ..self }
    }
}

impl Inventory for Layered<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        if *lookup != self.name && self.list.as_ref() != Some(lookup) {
            return self.base.look(lookup);
        }
        match &self.object {
            Some(object) => Seen::Found(std::slice::from_ref(object)),
            None => Seen::Absent,
        }
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        if self.list.as_ref() == Some(list) {
            return self.look(list).map(|objects| objects.iter().collect());
        }
        self.base.search(list, search)
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.base.shared_list(list).filter(|_| self.list.as_ref() != Some(list))
    }

    fn budget(&self) -> Option<&Budget> {
        self.base.budget()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::snapshot::Snapshot;

    #[test]
    fn replaces_or_hides_one_object() {
        let config_map = |text: &str| {
            let metadata = json!({"namespace": "shop", "name": "conf"});
            Arc::new(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": text}}))
        };
        let below = Snapshot::complete([&config_map("old")]);
        let text = |inventory: &dyn Inventory| {
            inventory.config_map("shop", "conf").found().map(|found| found["data"]["a"].clone())
        };
        assert_eq!(text(&Layered::with(&below, config_map("new"))), Some(json!("new")));
        assert_eq!(text(&Layered::without(&below, ObjectRef::new("v1", "ConfigMap", "shop", "conf"))), None);
        assert_eq!(text(&Layered::without(&below, ObjectRef::new("v1", "ConfigMap", "shop", "x"))), Some(json!("old")));
    }
}
