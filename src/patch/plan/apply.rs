//! Writes the values of a plan into a Pod template or a Pod. Both use the same function, so that a workload is judged
//! with the values that its Pods get.

use serde_json::Value;

use super::format::{ContainerPlan, Plan};
use super::guards::{can_replace_with_planned_value, digest_command_line_and_deliveries, read_short_image_name};
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::text_at;
use crate::patch::ownership::mark::{Entry, Key, Mark};
use crate::patch::ownership::owned::{
    directives_with_same_delivery, entry_as_directive, has_marked_value, read_field_at_key,
};
use crate::patch::ownership::probe_argument;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, follow_limits, revert_owned_values};
use crate::patch::{container_path, edit};
use crate::rules::maxmemory::resilient::ForkBehavior;
use crate::rules::maxmemory::size;
use crate::rules::{Derivation, OutputBufferClass};
use crate::workload::declared_limit;

/// Writes the plan's values that are still valid for `object`, and returns a mark of the written values.
pub(super) fn apply_plan(object: &mut Value, plan: &Plan) -> Mark {
    let mut applied = Mark::default();
    for (name, container_plan) in &plan.containers {
        if read_short_image_name(object, name) == Some(container_plan.image.as_str()) {
            applied.entries.extend(apply_planned_fields(object, name, container_plan).entries);
            applied.entries.extend(apply_planned_directives(object, name, container_plan).entries);
        }
    }
    applied
}

pub(super) fn read_memory_limit(object: &Value, container: &str) -> Option<u64> {
    declared_limit(object, &container_path::pod_template_pointer(object), container)
}

fn apply_planned_fields(object: &mut Value, container_name: &str, container_plan: &ContainerPlan) -> Mark {
    let mut applicable = Vec::new();
    for (path, entry) in container_plan.values.iter().filter(|(_, entry)| !entry.is_directive()) {
        let key = Key { container: container_name.to_owned(), path: path.clone() };
        if probe_argument::is_probe_argument_path(path) {
            let argument = read_field_at_key(object, &key).unwrap_or(&Value::Null);
            applicable.extend(probe_argument::to_unredacted_mark_entry(argument, entry).map(|entry| (key, entry)));
        } else if can_replace_with_planned_value(object, &key, entry) {
            applicable.push((key, entry.clone()));
        }
    }
    // The entries are sorted by path, so the memory limit is written before the memory request.
    let mut applied = Mark::default();
    for (key, entry) in applicable {
        let Some((at, set)) = container_path::pointer_for_mark_key(object, &key)
            .zip(fit_planned_value_to_request_and_limit(object, &key, &entry.set))
        else {
            continue;
        };
        if edit::set(object, &at, set.clone()).is_ok() {
            applied.entries.insert(key, Entry { set, ..entry });
        }
    }
    applied
}

/// Returns the value to write at `key`, and caps a memory request at the limit. Returns `None` for a memory limit that
/// would be below the request.
fn fit_planned_value_to_request_and_limit(object: &Value, key: &Key, planned_value: &Value) -> Option<Value> {
    let limit = read_field_at_key(object, &Key::directive(&key.container, MEMORY_LIMIT_PATH));
    let request = read_field_at_key(object, &Key::directive(&key.container, MEMORY_REQUEST_PATH));
    match (key.path.as_str(), limit) {
        (MEMORY_LIMIT_PATH, _)
            if request.and_then(parse_quantity_as_bytes) > parse_quantity_as_bytes(planned_value) =>
        {
            None
        }
        (MEMORY_REQUEST_PATH, Some(limit))
            if parse_quantity_as_bytes(limit) < parse_quantity_as_bytes(planned_value) =>
        {
            Some(limit.clone())
        }
        _ => Some(planned_value.clone()),
    }
}

fn apply_planned_directives(object: &mut Value, container_name: &str, container_plan: &ContainerPlan) -> Mark {
    let planned = container_plan.directives_as_mark(container_name);
    if planned.entries.is_empty() {
        return planned;
    }
    let mut present = Mark::default();
    if digest_command_line_and_deliveries(object, container_name, &planned).as_ref() != Some(&container_plan.start) {
        // A Pod may already have some directives, from a `MutatingAdmissionPolicy` or an earlier call of the webhook.
        present = planned.clone();
        present.entries.retain(|key, _| text_at(object, "/kind") == "Pod" && has_marked_value(object, &planned, key));
        if present.entries.is_empty() {
            return present;
        }
        let mut without_directives = object.clone();
        revert_owned_values(&mut without_directives, &planned, &present);
        if digest_command_line_and_deliveries(&without_directives, container_name, &planned).as_ref()
            != Some(&container_plan.start)
        {
            // Another webhook has changed how Redis starts. The directives already present must still fit the limit.
            return lower_directives_to_fit_limit(object, present, container_plan);
        }
    }
    let mut applied = present;
    for (key, entry) in &planned.entries {
        let Some((delivered, directive)) =
            directives_with_same_delivery(&planned, key).zip(entry_as_directive(key, entry))
        else {
            continue;
        };
        let was = match entry.via.as_deref().and_then(|via| applied.find_other_entry_with_same_delivery(key, via)) {
            Some(sibling) => sibling.was.clone(),
            None => delivered.read_original_env_value_or_command(object),
        };
        if !applied.entries.contains_key(key) && delivered.add_directive(object, directive).is_ok() {
            applied.entries.insert(key.clone(), Entry { was, ..entry.clone() });
        }
    }
    applied.entries.retain(|key, _| has_marked_value(object, &planned, key));
    lower_directives_to_fit_limit(object, applied, container_plan)
}

/// Recomputes the directives that derive from the memory limit, if the container's limit is lower than planned. Only
/// the policy may raise a value, because a tenant may have written the formula in the plan.
fn lower_directives_to_fit_limit(object: &mut Value, mut applied: Mark, container_plan: &ContainerPlan) -> Mark {
    for (key, entry) in applied.entries.clone() {
        let Some(limit) = read_memory_limit(object, &key.container) else { continue };
        let is_lower = container_plan.limit.or(entry.limit_bytes()).is_some_and(|planned| limit < planned);
        if entry.limit_bytes().is_none() || !(is_lower || entry.maxmemory_bytes() > Some(limit)) {
            continue;
        }
        if let Some(value) = derive_value_for_lower_limit(&key, &entry, limit) {
            follow_limits(object, &applied, &|other, _| (*other == key).then(|| value.clone()));
            applied.entries.insert(key, Entry { set: Value::from(value), ..entry });
        } else {
            revert_owned_values(object, &applied, &Mark { entries: [(key.clone(), entry)].into() });
            applied.entries.remove(&key);
        }
    }
    applied
}

/// Returns a directive's value for a lower memory `limit`; `None` if the limit is too low for any value.
fn derive_value_for_lower_limit(key: &Key, entry: &Entry, limit: u64) -> Option<String> {
    if let Some(buffer) = OutputBufferClass::from_directive_name(&key.path) {
        return Some(buffer.format_directive_value(limit));
    }
    let planned_maxmemory = entry.maxmemory_bytes().filter(|_| key.path == size::MAXMEMORY)?;
    let derived = if let Some(derivation) = entry.derive.as_deref().and_then(Derivation::parse) {
        derivation.derive_maxmemory_from_limit(ForkBehavior::Maybe, limit)?
    } else {
        // The formula `headroom` needs the model, which is not available here, so maxmemory keeps its share of the
        // limit.
        let scaled = u128::from(planned_maxmemory) * u128::from(limit)
            / u128::from(entry.limit_bytes()?.max(planned_maxmemory).max(1));
        u64::try_from(scaled).ok()? >> 20 << 20
    };
    (derived > 0).then(|| size::format_redis_size(derived.min(planned_maxmemory)))
}
