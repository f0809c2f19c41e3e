//! Lets a server keep its values when an update renames its container.

use std::sync::Arc;

use serde_json::Value;

use super::request::kind::RequestKind;
use super::verdict::Request;
use crate::patch::ownership::rename::{find_renamed_container, with_container_renamed};
use crate::patch::plan;
use crate::rules::Measurement;

/// Gives the stored container the name that it has in the update, so that every later step compares the two. Both
/// webhooks do so. The plans of `request` are expanded.
pub(super) fn rename_stored_container(request: &mut Request) {
    let Some((stored, from, to)) = find_rename(request) else { return };
    let mut renamed = with_container_renamed(stored, from, to);
    Measurement::rename_container_in(&mut renamed, from, to);
    plan::forget_plan_annotations(&mut renamed);
    request.old = Some(Arc::new(renamed));
}

/// Returns the received object with its measurement under the container's new name; `None` without a rename.
pub(super) fn with_measurement_renamed(request: &Request) -> Option<Value> {
    let (_, from, to) = find_rename(request)?;
    let mut object = Value::clone(&request.object);
    Measurement::rename_container_in(&mut object, from, to);
    Some(object)
}

fn find_rename(request: &Request) -> Option<(&Value, &str, &str)> {
    let stored = request.old.as_deref().filter(|_| request.subresource.is_none())?;
    let (from, to) = find_renamed_container(stored, &request.object)?;
    (RequestKind::from_request(request) == RequestKind::Workload).then_some((stored, from, to))
}
