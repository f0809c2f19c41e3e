//! What `adopt` may write into the resource of a known operator.

use serde_json::{Map, Value, json};

use crate::kubernetes::{ObjectRef, Pointer, array_at};
use crate::operators::{Component, ResourceField, ResourceOperator, find_operator_of_resource, format_field_path};
use crate::patch::resource::{exclude_annotation_from_pod_templates, read_annotation_if_copied_to_pods};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{ADOPT, MEASURED_ANNOTATION};

/// Explains why an adoption can't be recorded on a resource, or would not last; `None` if it can.
pub(super) fn find_obstacle(resource: &Value, component: &Component) -> Option<String> {
    let operator = find_operator_of_resource(&component.resource)?;
    for name in [ADOPT, MEASURED_ANNOTATION] {
        if read_annotation_if_copied_to_pods(operator, resource, name).is_some() {
            return Some(format!("an adoption would restart its Pods, whose template has the annotation {name}"));
        }
    }
    let field = operator.find_live_field(resource, &component.name, MAXMEMORY)?;
    let value = field.read_effective_value(resource)?;
    let is_bound = value.as_str().and_then(size::parse_redis_size) > Some(0);
    (!is_bound).then(|| format!("it has to replace the maxmemory in {}", field.display_path()))
}

/// Returns the field whose maxmemory a component's servers get at once and also read at their start.
pub(super) fn find_lasting_live_field(resource: &Value, component: &Component) -> Option<ResourceField> {
    let operator =
        find_operator_of_resource(&component.resource).filter(|operator| operator.late_delivery().is_none())?;
    operator.find_live_field(resource, &component.name, MAXMEMORY)
}

pub(super) fn find_ignore_list(component: &Component) -> Option<String> {
    let list = find_operator_of_resource(&component.resource)?.pointer_to_annotations_not_copied_to_pods()?;
    Some(format_field_path(&Pointer::new(list)))
}

/// Returns a merge patch that sets these annotations and removes those that are `null`, and restarts no Pod.
pub(super) fn build_annotation_patch(stored: &Value, mut annotations: Map<String, Value>) -> Value {
    let operator = find_operator_of_resource(&ObjectRef::of(stored));
    let Some((operator, list)) =
        operator.zip(operator.and_then(ResourceOperator::pointer_to_annotations_not_copied_to_pods))
    else {
        return json!({"metadata": {"annotations": annotations}});
    };
    // Such an operator rewrites its children without end once an annotation is gone.
    for value in annotations.values_mut().filter(|value| value.is_null()) {
        *value = Value::from("");
    }
    let mut patch = json!({"metadata": {"annotations": annotations}});
    let mut patched = stored.clone();
    json_patch::merge(&mut patched, &patch);
    for name in annotations.keys() {
        exclude_annotation_from_pod_templates(operator, &mut patched, name);
    }
    if array_at(&patched, list) != array_at(stored, list) {
        json_patch::merge(&mut patch, &Pointer::new(list).nest(array_at(&patched, list).into()));
    }
    patch
}
