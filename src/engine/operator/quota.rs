//! Checks that a namespace has room for a memory fix. A field may set the memory of several components, and those of a new
//! resource are in no list yet.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::hold::Hold;
use crate::engine::resource::{Part, Resource, expand_parts, find_part, find_readers};
use crate::kubernetes::capacity::{bytes, count_updated};
use crate::kubernetes::{Inventory, Kind, Lookup, ObjectRef, Seen};
use crate::operators::Field;
use crate::patch;
use crate::patch::ownership::ParsedMark;
use crate::patch::ownership::REQUEST;

/// An inventory whose list of StatefulSets also holds the components that do not exist yet.
struct WithComponents<'a> {
    below: &'a dyn Inventory,
    list: Option<Lookup>,
    workloads: Vec<Arc<Value>>,
}

impl Inventory for WithComponents<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        match self.below.look(lookup) {
            Seen::Found(_) | Seen::Absent if self.list.as_ref() == Some(lookup) => Seen::Found(&self.workloads),
            seen => seen,
        }
    }
}

impl Assessor<'_, '_> {
    /// Notes on each fix that raises memory whether it fits, counting the fixes before it.
    pub(super) fn check_quotas(&self, found: &mut [Assessment], resource: Resource) {
        let mut objects: Vec<Arc<Value>> =
            resource.parts.iter().filter_map(Part::component).map(|it| Arc::clone(&it.object)).collect();
        let mut refusals: BTreeMap<Field, Option<String>> = BTreeMap::new();
        // A field that one of its readers can't run with is raised for none.
        for one in found.iter().filter(|one| one.is_unschedulable()) {
            let why = one.no_room().map(str::to_owned);
            refusals.extend(one.writes.first().map(|write| (write.field.clone(), why)));
        }
        for one in found {
            let refused = one.writes.first().map(|write| &write.field).filter(|field| refusals.contains_key(field));
            let Some(field) = refused.cloned().or_else(|| self.raised_amount(one)) else { continue };
            let refusal = refusals.entry(field.clone()).or_insert_with(|| {
                let readers = find_readers(resource.object, resource.parts, &field);
                let refusal = self.refusal(one, &readers, &objects);
                if refusal.is_none() && one.is_due(self.policies) {
                    apply_to_readers(&mut objects, one, &readers);
                }
                refusal
            });
            if let Some(why) = refusal {
                one.hold(Hold::NoRoom(why.clone()));
            }
        }
    }

    /// Returns true if a field is a memory request that one of its readers can't run with.
    pub(super) fn must_return_field(&self, object: &Value, field: &Field) -> bool {
        if field.name() != REQUEST {
            return false;
        }
        let parts = expand_parts(object, self.surroundings);
        let resource = Resource { object, parts: &parts };
        find_readers(object, &parts, field).iter().any(|(_, part)| {
            part.container().is_some_and(|container| self.is_unschedulable(resource, part, &container.name))
        })
    }

    /// Returns the memory field that a fix raises above what is stored.
    fn raised_amount(&self, one: &Assessment) -> Option<Field> {
        let write = one.writes.first().filter(|write| write.field.name().starts_with("resources."))?;
        let stored = self.stored_value().and_then(|stored| bytes(&write.field.get(stored)?));
        (bytes(&write.value) > stored).then(|| write.field.clone())
    }

    /// Asks the namespace about the readers of a field, as if they were one workload.
    fn refusal(&self, one: &Assessment, readers: &[(usize, &Part)], objects: &[Arc<Value>]) -> Option<String> {
        let (_, part) = readers.iter().find(|(index, _)| *index == one.part)?;
        let below = self.surroundings.inventory;
        let namespace = part.model.object.namespace.clone();
        let list = Kind::find("apps", "StatefulSet").map(|kind| Lookup::All(kind, namespace));
        let existing = list.as_ref().and_then(|list| below.look(list).found()).unwrap_or_default();
        let names: BTreeSet<ObjectRef> = readers.iter().flat_map(|(_, reader)| reader.children()).collect();
        let (children, others): (Vec<_>, Vec<_>) =
            existing.iter().cloned().partition(|workload| names.contains(&ObjectRef::of(workload)));
        let mut inventory = WithComponents { below, list, workloads: others };
        for (index, object) in objects.iter().enumerate() {
            let name = ObjectRef::of(object);
            let exists =
                find_part(self.old, &name.name).is_some() || existing.iter().any(|other| ObjectRef::of(other) == name);
            if !exists && readers.iter().all(|(reader, _)| *reader != index) {
                inventory.workloads.push(Arc::clone(object));
            }
        }
        let object = with_pods_of(objects.get(one.part)?, readers.iter().map(|(_, reader)| *reader));
        let stored = find_part(self.old, part.name()).and_then(Part::component).map(|old| {
            let old_readers = readers.iter().filter_map(|(_, reader)| find_part(self.old, reader.name()));
            let mut stored = with_pods_of(&old.object, old_readers);
            stored["status"] =
                json!({"updatedReplicas": children.iter().map(|child| count_updated(child)).sum::<u64>()});
            stored
        });
        let no_mark = ParsedMark::default();
        let stored = stored.as_ref().map(|stored| no_mark.on(stored));
        let assessor = Assessor { surroundings: self.surroundings.with(&inventory), stored, ..*self };
        let mut one = one.clone();
        assessor.check_room(std::slice::from_mut(&mut one), &object, &part.model);
        one.no_room().map(str::to_owned)
    }
}

/// Returns a component with as many replicas as these have together.
fn with_pods_of<'p>(object: &Value, parts: impl Iterator<Item = &'p Part>) -> Value {
    let replicas = parts.map(|part| part.pods().unwrap_or(1)).fold(0, u64::saturating_add);
    let mut object = object.clone();
    object["spec"]["replicas"] = replicas.into();
    object
}

fn apply_to_readers(objects: &mut [Arc<Value>], one: &Assessment, readers: &[(usize, &Part)]) {
    for (index, _) in readers {
        let Some(object) = objects.get_mut(*index) else { continue };
        let mut finding = one.violation.clone();
        finding.workload = ObjectRef::of(object);
        let _ = patch::apply_fix(Arc::make_mut(object), None, &finding); // Then its Pods count as they are.
    }
}
