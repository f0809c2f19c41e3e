//! Applies a plan to a Pod that is being created.

use serde_json::Value;

use super::apply::{apply_plan, read_memory_limit};
use super::convert::{EXPANDED_PLAN_FIELD, without_expanded_plan_flag};
use super::format::{PLAN, Plan, pod_annotations_pointer};
use crate::kubernetes::{Pointer, find_controller_owner, string_in_map, text_at};
use crate::patch::edit;
use crate::patch::ownership::mark::{Key, Mark};
use crate::patch::ownership::still_owned;

/// The annotation that shows that a Pod got values from its plan. A user may also write the annotation into a Pod
/// template, so it never stops a plan from being applied.
pub(super) const PLAN_APPLIED: &str = "plimsoll.dev/plan-applied";

/// Returns the Pod with the values of its plan applied and listed in a mark; `None` if no value applies. A Pod without
/// a controller gets no values, because its manifest could then not be applied again.
pub(crate) fn expand_plan_into_pod(received_pod: &Value) -> Option<Value> {
    let mut plan = Plan::read(received_pod)?;
    find_controller_owner(received_pod)?;
    let mut pod = received_pod.clone();
    let applied = apply_plan(&mut pod, &plan);
    if applied.entries.is_empty() {
        return None;
    }
    // The Pod's plan gets the recomputed values, so that a reinvocation after an autoscaler's webhook recognises them.
    for (key, entry) in applied.entries.iter().filter(|(_, entry)| entry.is_directive()) {
        let planned = plan.containers.get_mut(&key.container)?.values.get_mut(&key.path)?;
        planned.set.clone_from(&entry.set);
    }
    let at = pod_annotations_pointer(&pod);
    edit::set(&mut pod, &at.key(PLAN), plan.to_annotation()).ok()?;
    edit::set(&mut pod, &at.key(PLAN_APPLIED), Value::from("webhook")).ok()?;
    edit::set(&mut pod, &Pointer::new(EXPANDED_PLAN_FIELD), Value::from(true)).ok()?;
    applied.write(&mut pod);
    Some(pod)
}

/// Returns a stored Pod with a mark that lists the values from its plan; `None` unless `stored` is a Pod whose plan was
/// applied.
pub(crate) fn with_mark_from_applied_plan(stored: &Value) -> Option<Value> {
    if text_at(stored, "/kind") != "Pod" {
        return None;
    }
    string_in_map(stored, "/metadata/annotations", PLAN_APPLIED)?;
    let planned = read_planned_values(stored)?;
    let mut pod = stored.clone();
    planned.write(&mut pod);
    still_owned(&pod).write(&mut pod);
    Some(pod)
}

/// Returns all values of a Pod's plan, whether or not they apply to it.
pub(crate) fn read_planned_values(pod: &Value) -> Option<Mark> {
    let mut planned = Mark::default();
    for (name, container) in Plan::read(pod)?.containers {
        for (path, entry) in container.values {
            planned.entries.insert(Key { container: name.clone(), path }, entry);
        }
    }
    Some(planned)
}

/// Returns true if a planned value was derived from a memory limit that differs from its container's actual limit.
/// `expanded_pod` is a result of [`expand_plan_into_pod`].
pub(crate) fn memory_limit_differs_from_plan(expanded_pod: &Value) -> bool {
    Mark::of(expanded_pod).entries.iter().any(|(key, entry)| {
        entry
            .limit_bytes()
            .zip(read_memory_limit(expanded_pod, &key.container))
            .is_some_and(|(planned, limit)| planned != limit)
    })
}

/// Prepares a Pod for storing after its plan was applied: removes the temporary flag of the expanded plan, and the
/// mark. A controller's Pods have no mark.
pub(crate) fn without_mark_and_plan_flag(expanded_pod: Value) -> Value {
    let mut pod = without_expanded_plan_flag(expanded_pod);
    Mark::remove(&mut pod);
    pod
}
