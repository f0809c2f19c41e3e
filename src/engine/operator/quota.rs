//! Checks that the namespace's quotas leave capacity for a fix that raises memory. One field may set the memory of
//! several components, and the StatefulSets of a new resource do not exist yet, so the inventory does not list them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::history::History;
use crate::engine::resource::{
    ComponentModel, Resource, expand_components, find_component, find_components_reading_field,
};
use crate::kubernetes::capacity::{ComponentChanges, count_pods_on_current_template, parse_quantity_as_bytes};
use crate::kubernetes::{Kind, Lookup, ObjectRef, Search, text_at};
use crate::operators::ResourceField;
use crate::patch;
use crate::patch::ownership::{MEMORY_REQUEST_PATH, ParsedMark};

impl Assessor<'_, '_> {
    /// Withholds each fix that raises memory beyond the namespace's capacity. The fixes that precede it count as
    /// applied.
    pub(super) fn withhold_fixes_exceeding_quota(&self, assessments: &mut [Assessment], resource: Resource) {
        let mut objects: Vec<Arc<Value>> = resource
            .components
            .iter()
            .filter_map(ComponentModel::component)
            .map(|component| Arc::clone(&component.object))
            .collect();
        let mut refusals: BTreeMap<ResourceField, Option<String>> = BTreeMap::new();
        // If raising a shared field would make one component unschedulable, the field is not raised for any component.
        for assessment in assessments.iter().filter(|assessment| assessment.is_unschedulable()) {
            let reason = assessment.capacity_shortage_reason().map(str::to_owned);
            refusals.extend(assessment.field_writes.first().map(|write| (write.field.clone(), reason)));
        }
        for assessment in assessments {
            let refused =
                assessment.field_writes.first().map(|write| &write.field).filter(|field| refusals.contains_key(field));
            let Some(field) = refused.cloned().or_else(|| self.find_request_or_limit_raised_by_fix(assessment)) else {
                continue;
            };
            let refusal = refusals.entry(field.clone()).or_insert_with(|| {
                let readers = find_components_reading_field(resource.object, resource.components, &field);
                let refusal = self.find_capacity_shortage(assessment, &readers, &objects);
                if refusal.is_none() && assessment.should_apply_fix(self.policies) {
                    apply_fix_to_components(&mut objects, assessment, &readers);
                }
                refusal
            });
            if let Some(reason) = refusal {
                assessment.add_withhold_reason(WithholdReason::NoCapacity(reason.clone()));
            }
        }
    }

    /// Returns true if `field` is a memory request that makes one of the components that read it unschedulable.
    pub(super) fn is_unschedulable_memory_request(&self, object: &Value, field: &ResourceField) -> bool {
        if field.directive_name_or_path_in_block() != MEMORY_REQUEST_PATH {
            return false;
        }
        let components = expand_components(object, self.surroundings);
        let resource = Resource { object, components: &components };
        find_components_reading_field(object, &components, field).iter().any(|(_, component)| {
            component
                .operator_generated_container()
                .is_some_and(|container| self.is_unschedulable_or_autoscaled(resource, component, &container.name))
        })
    }

    /// Returns the resource field that the fix raises above its stored value; `None` if the fix raises no amount.
    fn find_request_or_limit_raised_by_fix(&self, assessment: &Assessment) -> Option<ResourceField> {
        let write = assessment
            .field_writes
            .first()
            .filter(|write| write.field.directive_name_or_path_in_block().starts_with("resources."))?;
        let stored =
            self.prior_object().and_then(|stored| parse_quantity_as_bytes(&write.field.read_effective_value(stored)?));
        (parse_quantity_as_bytes(&write.value) > stored).then(|| write.field.clone())
    }

    /// Returns the reason why the namespace lacks capacity for the fix; `None` if the fix fits. The components in
    /// `readers` share the field, so they are checked as one workload.
    fn find_capacity_shortage(
        &self,
        assessment: &Assessment,
        readers: &[(usize, &ComponentModel)],
        component_objects: &[Arc<Value>],
    ) -> Option<String> {
        let (_, component) = readers.iter().find(|(index, _)| *index == assessment.component_index)?;
        let list = Lookup::All(Kind::find("apps", "StatefulSet")?, component.model.object.namespace.clone());
        let replaced: BTreeSet<ObjectRef> =
            readers.iter().flat_map(|(_, reader)| reader.list_child_workloads()).collect();
        let component_names = component_objects.iter().map(|object| text_at(object, "/metadata/name"));
        let search = Search::stating(replaced.iter().map(|child| child.name.as_str()).chain(component_names));
        let existing = self.surroundings.inventory.search(&list, &search).found().unwrap_or_default();
        let children = existing.iter().filter(|workload| replaced.contains(&ObjectRef::of(workload)));
        let updated_pods: u64 = children.map(|child| count_pods_on_current_template(child)).sum();
        let mut changes = ComponentChanges { replaced, added: Vec::new() };
        for (index, object) in component_objects.iter().enumerate() {
            let name = ObjectRef::of(object);
            let exists = find_component(self.history.old_components, &name.name).is_some()
                || existing.iter().any(|other| ObjectRef::of(other) == name);
            if !exists && readers.iter().all(|(reader, _)| *reader != index) {
                changes.added.push(Arc::clone(object));
            }
        }
        let object = with_replicas_summed_over_components(
            component_objects.get(assessment.component_index)?,
            readers.iter().map(|(_, reader)| *reader),
        );
        let old_components = self.history.old_components;
        let stored = find_component(old_components, component.name()).and_then(ComponentModel::component).map(|old| {
            let old_readers = readers.iter().filter_map(|(_, reader)| find_component(old_components, reader.name()));
            let mut stored = with_replicas_summed_over_components(&old.object, old_readers);
            stored["status"] = json!({"updatedReplicas": updated_pods});
            stored
        });
        let no_mark = ParsedMark::default();
        let stored = stored.as_ref().map(|stored| no_mark.with_object(stored));
        let history = History { stored, ..self.history };
        let assessor = Assessor { history, ..*self };
        let mut assessment = assessment.clone();
        assessor.withhold_fixes_over_namespace_capacity(
            std::slice::from_mut(&mut assessment),
            &object,
            &component.model,
            &changes,
        );
        assessment.capacity_shortage_reason().map(str::to_owned)
    }
}

/// Returns a copy of the workload `object` whose `spec.replicas` is the total number of Pods of `components`.
fn with_replicas_summed_over_components<'p>(
    object: &Value,
    components: impl Iterator<Item = &'p ComponentModel>,
) -> Value {
    let replicas = components.map(|component| component.pod_count().unwrap_or(1)).fold(0, u64::saturating_add);
    let mut object = object.clone();
    object["spec"]["replicas"] = replicas.into();
    object
}

fn apply_fix_to_components(objects: &mut [Arc<Value>], assessment: &Assessment, readers: &[(usize, &ComponentModel)]) {
    for (index, _) in readers {
        let Some(object) = objects.get_mut(*index) else { continue };
        let mut finding = assessment.finding.clone();
        finding.workload = ObjectRef::of(object);
        // If the fix fails, the component's Pods are counted with their unchanged memory.
        let _ = patch::apply_fix(Arc::make_mut(object), None, &finding);
    }
}
