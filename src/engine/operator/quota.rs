//! Checks that the namespace's quotas leave capacity for a fix that raises memory. One field may set the memory of
//! several components, and the StatefulSets of a new resource do not exist yet, so the inventory does not list them.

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

/// An inventory whose list of StatefulSets also contains the components that do not exist yet.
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
    /// Withholds each fix that raises memory beyond the namespace's capacity. The fixes that precede it count as
    /// applied.
    pub(super) fn check_quotas(&self, assessments: &mut [Assessment], resource: Resource) {
        let mut objects: Vec<Arc<Value>> =
            resource.parts.iter().filter_map(Part::component).map(|component| Arc::clone(&component.object)).collect();
        let mut refusals: BTreeMap<Field, Option<String>> = BTreeMap::new();
        // If raising a shared field would make one component unschedulable, the field is not raised for any component.
        for assessment in assessments.iter().filter(|assessment| assessment.is_unschedulable()) {
            let reason = assessment.no_room().map(str::to_owned);
            refusals.extend(assessment.writes.first().map(|write| (write.field.clone(), reason)));
        }
        for assessment in assessments {
            let refused =
                assessment.writes.first().map(|write| &write.field).filter(|field| refusals.contains_key(field));
            let Some(field) = refused.cloned().or_else(|| self.raised_amount(assessment)) else { continue };
            let refusal = refusals.entry(field.clone()).or_insert_with(|| {
                let readers = find_readers(resource.object, resource.parts, &field);
                let refusal = self.refusal(assessment, &readers, &objects);
                if refusal.is_none() && assessment.is_due(self.policies) {
                    apply_to_readers(&mut objects, assessment, &readers);
                }
                refusal
            });
            if let Some(reason) = refusal {
                assessment.hold(Hold::NoRoom(reason.clone()));
            }
        }
    }

    /// Returns true if `field` is a memory request that makes one of the components that read it unschedulable.
    pub(super) fn must_return_field(&self, object: &Value, field: &Field) -> bool {
        if field.name() != REQUEST {
            return false;
        }
        let components = expand_parts(object, self.surroundings);
        let resource = Resource { object, parts: &components };
        find_readers(object, &components, field).iter().any(|(_, component)| {
            component.container().is_some_and(|container| self.is_unschedulable(resource, component, &container.name))
        })
    }

    /// Returns the resource field that the fix raises above its stored value; `None` if the fix raises no amount.
    fn raised_amount(&self, assessment: &Assessment) -> Option<Field> {
        let write = assessment.writes.first().filter(|write| write.field.name().starts_with("resources."))?;
        let stored = self.stored_value().and_then(|stored| bytes(&write.field.get(stored)?));
        (bytes(&write.value) > stored).then(|| write.field.clone())
    }

    /// Returns the reason why the namespace lacks capacity for the fix; `None` if the fix fits. The components in
    /// `readers` share the field, so they are checked as one workload.
    fn refusal(&self, assessment: &Assessment, readers: &[(usize, &Part)], objects: &[Arc<Value>]) -> Option<String> {
        let (_, component) = readers.iter().find(|(index, _)| *index == assessment.part)?;
        let below = self.surroundings.inventory;
        let namespace = component.model.object.namespace.clone();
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
        let object = with_pods_of(objects.get(assessment.part)?, readers.iter().map(|(_, reader)| *reader));
        let stored = find_part(self.old, component.name()).and_then(Part::component).map(|old| {
            let old_readers = readers.iter().filter_map(|(_, reader)| find_part(self.old, reader.name()));
            let mut stored = with_pods_of(&old.object, old_readers);
            stored["status"] =
                json!({"updatedReplicas": children.iter().map(|child| count_updated(child)).sum::<u64>()});
            stored
        });
        let no_mark = ParsedMark::default();
        let stored = stored.as_ref().map(|stored| no_mark.on(stored));
        let assessor = Assessor { surroundings: self.surroundings.with(&inventory), stored, ..*self };
        let mut assessment = assessment.clone();
        assessor.check_room(std::slice::from_mut(&mut assessment), &object, &component.model);
        assessment.no_room().map(str::to_owned)
    }
}

/// Returns a copy of the workload `object` whose `spec.replicas` is the total number of Pods of `components`.
fn with_pods_of<'p>(object: &Value, components: impl Iterator<Item = &'p Part>) -> Value {
    let replicas = components.map(|component| component.pods().unwrap_or(1)).fold(0, u64::saturating_add);
    let mut object = object.clone();
    object["spec"]["replicas"] = replicas.into();
    object
}

fn apply_to_readers(objects: &mut [Arc<Value>], assessment: &Assessment, readers: &[(usize, &Part)]) {
    for (index, _) in readers {
        let Some(object) = objects.get_mut(*index) else { continue };
        let mut finding = assessment.violation.clone();
        finding.workload = ObjectRef::of(object);
        // If the fix fails, the component's Pods are counted with their unchanged memory.
        let _ = patch::apply_fix(Arc::make_mut(object), None, &finding);
    }
}
