//! The plan in a Pod that is created.

use serde_json::Value;

use super::apply::{apply, read_limit};
use super::fold::{NOTE, without_note};
use super::format::{PLAN, Plan, annotations_at};
use crate::kubernetes::{Pointer, controller, field, text};
use crate::patch::edit;
use crate::patch::ownership::mark::{Key, Mark};
use crate::patch::ownership::still_owned;

/// The annotation of a Pod that got values of its plan. A template may have it too, so nothing here relies on it.
pub(super) const PLAN_APPLIED: &str = "plimsoll.dev/plan-applied";

/// Returns a Pod with the values of its plan, and with a mark that names them; `None` if it gets none. A bare Pod gets
/// none: its manifest could not be applied again.
pub(crate) fn unfold_pod(sent: &Value) -> Option<Value> {
    let mut plan = Plan::of(sent)?;
    controller(sent)?;
    let mut pod = sent.clone();
    let applied = apply(&mut pod, &plan);
    if applied.entries.is_empty() {
        return None;
    }
    // A second call, after an autoscaler's webhook, has to recognise the values that were derived anew.
    for (key, entry) in applied.entries.iter().filter(|(_, entry)| entry.is_directive()) {
        let planned = plan.containers.get_mut(&key.container)?.values.get_mut(&key.path)?;
        planned.set.clone_from(&entry.set);
    }
    let at = annotations_at(&pod);
    edit::set(&mut pod, &at.key(PLAN), plan.to_annotation()).ok()?;
    edit::set(&mut pod, &at.key(PLAN_APPLIED), Value::from("webhook")).ok()?;
    edit::set(&mut pod, &Pointer::new(NOTE), Value::from(true)).ok()?;
    applied.write(&mut pod);
    Some(pod)
}

/// Returns a stored Pod with a mark of the values that it got from its plan; `None` for any other object.
pub(crate) fn mark_pod(stored: &Value) -> Option<Value> {
    if text(stored, "/kind") != "Pod" {
        return None;
    }
    field(stored, "/metadata/annotations", PLAN_APPLIED)?;
    let mut planned = Mark::default();
    for (name, container) in Plan::of(stored)?.containers {
        for (path, entry) in container.values {
            planned.entries.insert(Key { container: name.clone(), path }, entry);
        }
    }
    let mut pod = stored.clone();
    planned.write(&mut pod);
    still_owned(&pod).write(&mut pod);
    Some(pod)
}

/// Returns true if a value of an unfolded Pod was derived from another limit than its container has.
pub(crate) fn is_resized(unfolded: &Value) -> bool {
    Mark::of(unfolded).entries.iter().any(|(key, entry)| {
        entry.limit_bytes().zip(read_limit(unfolded, &key.container)).is_some_and(|(planned, limit)| planned != limit)
    })
}

/// Returns an unfolded Pod as it is stored. A controller's Pods have no mark.
pub(crate) fn finish_pod(unfolded: Value) -> Value {
    let mut pod = without_note(unfolded);
    Mark::remove(&mut pod);
    pod
}
