//! Converts between the two forms of a workload that has a plan. The stored form has the owned values in the plan
//! annotation. The expanded form, which the engine reads, has them in the Pod template.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::apply::{apply_plan, read_memory_limit};
use super::format::{ContainerPlan, PLAN, Plan, pod_annotations_pointer};
use super::guards::{digest_command_line_and_deliveries, read_short_image_name};
use super::memory::{PLAN_MEMORY, format_plan_memory_annotation_for_cel};
use crate::kubernetes::{Pointer, json};
use crate::patch::ownership::mark::{Entry, Mark};
use crate::patch::ownership::probe_argument;
use crate::patch::ownership::{has_marked_value, have_same_pod_template, revert_owned_values, still_owned};
use crate::patch::{container_path, edit};

/// The temporary field that flags an object whose plan is expanded into its spec. In a workload, the field saves the
/// plan's annotations. The API server never stores this field.
pub(super) const EXPANDED_PLAN_FIELD: &str = "/metadata/plimsollPlan";
const TEMPLATE: &str = "/spec/template";

/// Returns true if a workload's Pod template has a plan annotation, even an invalid one.
pub(crate) fn has_plan(object: &Value) -> bool {
    let annotations = json::at(object, "/spec/template/metadata/annotations");
    annotations.is_some_and(|annotations| [PLAN, PLAN_MEMORY].iter().any(|key| annotations.get(key).is_some()))
}

pub(crate) fn has_expanded_plan(object: &Value) -> bool {
    json::at(object, EXPANDED_PLAN_FIELD).is_some()
}

/// Makes a workload whose plan is expanded get a new plan, even if its Pod template stays the same.
pub(crate) fn forget_plan_annotations(object: &mut Value) {
    if let Some(annotations) = object.pointer_mut(EXPANDED_PLAN_FIELD) {
        *annotations = true.into();
    }
}

/// Returns a workload as its Pods run: the values of its plan are written into the Pod template and listed in the mark.
pub(crate) fn expand_plan_if_present(object: &Arc<Value>) -> Arc<Value> {
    if has_plan(object) { Arc::new(expand_plan_into_pod_template(Value::clone(object))) } else { Arc::clone(object) }
}

/// Reverses [`expand_plan_if_present`]: moves the owned values from the Pod template back into the plan. Returns a
/// workload without an expanded plan unchanged.
pub(crate) fn store_as_plan_if_expanded(object: &Arc<Value>) -> Arc<Value> {
    move_owned_values_into_previous_plan(object, object, object).map_or_else(|| Arc::clone(object), Arc::new)
}

/// Returns a workload whose plan is expanded as its user wrote it, without the owned values and the mark. Returns any
/// other workload unchanged.
pub(crate) fn without_expanded_plan_values(object: &Arc<Value>) -> Arc<Value> {
    if !has_expanded_plan(object) {
        return Arc::clone(object);
    }
    let mut written = without_owned_values(object, object);
    Mark::remove(&mut written);
    Arc::new(written)
}

/// Returns `object` with the plan annotations of `source` added to its Pod template.
pub(crate) fn with_plan_copied_from(mut object: Value, source: &Value) -> Value {
    write_template_annotations(&mut object, read_plan_annotations(source));
    object
}

pub(crate) fn without_plan(object: &Value) -> Value {
    let mut object = object.clone();
    remove_plan_annotations(&mut object);
    object
}

/// Removes the temporary field that flags an expanded plan, so that the owned values stay in the object's own spec.
pub(crate) fn without_expanded_plan_flag(mut object: Value) -> Value {
    edit::remove(&mut object, &Pointer::new(EXPANDED_PLAN_FIELD));
    object
}

/// Moves the owned values of a workload from its Pod template into a new plan; `None` if the plan would not give the
/// Pods every value. `received` is the object in the admission request.
pub(crate) fn move_owned_values_into_new_plan(mutated: &Value, received: &Value) -> Option<Value> {
    let owned = still_owned(mutated);
    let mut stored_form = without_owned_values(mutated, received);
    if owned.entries.is_empty() {
        return Some(stored_form);
    }
    let plan = build_plan(&owned, &stored_form, mutated)?;
    let mut annotations = Map::from_iter([(PLAN.to_owned(), plan.to_annotation())]);
    annotations.extend(
        format_plan_memory_annotation_for_cel(&plan, &stored_form).map(|lines| (PLAN_MEMORY.to_owned(), lines)),
    );
    write_template_annotations(&mut stored_form, annotations);
    let expanded_again = expand_plan_into_pod_template(stored_form.clone());
    owned.entries.keys().all(|key| has_marked_value(&expanded_again, &owned, key)).then_some(stored_form)
}

/// Moves the owned values of `mutated` back into the exact plan annotations that `previous` was expanded from,
/// whichever version of Plimsoll wrote them. Returns `None` unless both workloads have the same Pod template and the
/// same owned values in it.
pub(crate) fn move_owned_values_into_previous_plan(
    mutated: &Value,
    received: &Value,
    previous: &Value,
) -> Option<Value> {
    let annotations = json::at(previous, EXPANDED_PLAN_FIELD)?.as_object()?;
    if !have_same_pod_template(mutated, previous) {
        return None;
    }
    let mut stored_form = without_owned_values(mutated, received);
    if !have_same_pod_template(&stored_form, &without_owned_values(previous, received)) {
        return None;
    }
    write_template_annotations(&mut stored_form, annotations.clone());
    Some(stored_form)
}

fn expand_plan_into_pod_template(mut object: Value) -> Value {
    let (plan, stored_mark) = (Plan::read(&object), Mark::of(&object));
    let annotations = read_plan_annotations(&object);
    remove_plan_annotations(&mut object);
    // If a workload has a plan, every value in its stored Pod template belongs to the user.
    let mut mark = stored_mark.clone();
    for (key, entry) in still_owned(&object).entries {
        mark.entries.remove(&key);
        if entry.is_directive() || key.is_request_or_limit() {
            mark.entries.insert(key, Entry::awaited());
        }
    }
    // The plan overrides the mark: a rollback that Plimsoll missed restores an older plan, but not the older mark.
    for (key, entry) in plan.map(|plan| apply_plan(&mut object, &plan)).unwrap_or_default().entries {
        let stored_entry = stored_mark
            .entries
            .get(&key)
            .filter(|stored_entry| stored_entry.set == entry.set && stored_entry.via == entry.via);
        mark.entries.insert(key, stored_entry.cloned().unwrap_or(entry));
    }
    if mark != stored_mark {
        mark.write(&mut object);
    }
    // The error is ignored, because the API server rejects an object whose `metadata` is not a map.
    let _ = edit::set(&mut object, &Pointer::new(EXPANDED_PLAN_FIELD), Value::Object(annotations));
    object
}

fn build_plan(owned: &Mark, users_workload: &Value, mutated: &Value) -> Option<Plan> {
    let mut by_container: BTreeMap<&str, BTreeMap<String, Entry>> = BTreeMap::new();
    for (key, entry) in &owned.entries {
        let mut entry = if probe_argument::is_probe_argument_path(&key.path) {
            probe_argument::to_redacted_plan_entry(entry)?
        } else {
            entry.clone()
        };
        if entry.is_directive() {
            // The user's text in an environment variable may contain a password, so the plan omits it.
            entry.was.take_if(|was| !was.is_array());
        }
        by_container.entry(&key.container).or_default().insert(key.path.clone(), entry);
    }
    let mut containers = BTreeMap::new();
    for (name, values) in by_container {
        let image = read_short_image_name(users_workload, name)?.to_owned();
        let mut container_plan =
            ContainerPlan { image, limit: read_memory_limit(mutated, name), start: String::new(), values };
        container_plan.start =
            digest_command_line_and_deliveries(users_workload, name, &container_plan.directives_as_mark(name))?;
        containers.insert(name.to_owned(), container_plan);
    }
    Some(Plan::new(containers))
}

/// Returns a workload without the owned values in its Pod template. If that template is equivalent to the template of
/// `received`, the result has the exact JSON of the latter.
fn without_owned_values(expanded: &Value, received: &Value) -> Value {
    let (mut object, owned) = (without_expanded_plan_flag(expanded.clone()), still_owned(expanded));
    revert_owned_values(&mut object, &owned, &owned);
    for key in owned.entries.keys() {
        let Some(container) = container_path::find_container_pointer(&object, &key.container) else { continue };
        for at in ["resources/requests", "resources/limits"].map(|path| container.join(path)) {
            if at.find(&object).and_then(Value::as_object).is_some_and(Map::is_empty) {
                edit::remove(&mut object, &at);
            }
        }
    }
    let mut written = without_plan(received);
    if have_same_pod_template(&object, &written)
        && let (Some(template), Some(written)) = (object.pointer_mut(TEMPLATE), written.pointer_mut(TEMPLATE))
    {
        *template = written.take();
    }
    object
}

fn is_plan_annotation(key: &str) -> bool {
    key.strip_prefix(PLAN).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

fn read_plan_annotations(object: &Value) -> Map<String, Value> {
    let annotations = pod_annotations_pointer(object).find(object).and_then(Value::as_object).into_iter().flatten();
    annotations.filter(|(key, _)| is_plan_annotation(key)).map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn remove_plan_annotations(object: &mut Value) {
    let at = pod_annotations_pointer(object);
    for key in read_plan_annotations(object).keys() {
        edit::remove(object, &at.key(key));
    }
}

fn write_template_annotations(object: &mut Value, annotations: Map<String, Value>) {
    let at = pod_annotations_pointer(object);
    for (key, value) in annotations {
        // The error is ignored, because the API server rejects a Pod template whose `metadata` is not a map.
        let _ = edit::set(object, &at.key(key), value);
    }
}
