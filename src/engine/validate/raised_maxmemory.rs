//! Warns of a maxmemory that rises in an operator's resource, while its Pods keep their lower start value.

use serde_json::Value;

use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::message::warning::object_name_or_kind;
use crate::engine::operator::preserve::restarts_component;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::resource::{ComponentModel, find_component};
use crate::patch::resource::FieldMark;
use crate::policy::Policy;
use crate::rules::Measurement;
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// Returns the clauses of one warning for the whole resource.
pub(super) fn describe_raise_above_start_value(policy: &Policy, review: &Review) -> Option<Vec<String>> {
    if review.kind != RequestKind::Workload || review.operator?.late_delivery().is_none() {
        return None;
    }
    let stored = review.request.old.as_deref()?;
    let (before, now) = review.new.iter().find_map(|new| find_raise(policy, review, stored, new))?;
    Some(vec![format!(
        "{}: maxmemory rises from {} to {}, but until the Pods are replaced, a restarted container may start lower, \
         and evict keys or refuse writes",
        object_name_or_kind(&review.request.target),
        size::format_redis_size(before),
        size::format_redis_size(now)
    )])
}

/// Returns a component's maxmemory before and after the update, if only its running servers get the higher one.
fn find_raise(policy: &Policy, review: &Review, stored: &Value, new: &ComponentModel) -> Option<(u64, u64)> {
    let resource: &Value = &review.request.object;
    let old = find_component(&review.old, new.name())?;
    let server = old.operator_generated_redis_server()?;
    let before = match server.config.as_ref()?.maxmemory.value() {
        Some(setting) => setting.value,
        None => Measurement::read_if_adopted(stored)?.highest_maxmemory_set(&server.name)?,
    };
    let (mut live, mut at_start) = (None, 0);
    for field in new.directive_fields(resource, MAXMEMORY) {
        let value = field.read_effective_value(resource);
        let Some(bytes) = value.as_ref().and_then(Value::as_str).and_then(size::parse_redis_size) else { continue };
        if field.is_applied_without_restart() {
            live = Some((field, bytes));
        } else {
            at_start = bytes;
        }
    }
    let (field, now) = live?;
    if before == 0 || now <= before.max(at_start) || restarts_component(stored, resource, new.component()?) {
        return None;
    }
    // An owned value follows a raised limit after the rollout, whose Pods have started with it.
    let derivation = effective_maxmemory_derivation(policy, stored);
    let derived = server.memory.limit_bytes().and_then(|limit| derivation.maxmemory_for(&old.model, server, limit));
    let follows_limit = derived >= Some(now) && FieldMark::read(resource).owned.contains_key(&field);
    (!follows_limit).then_some((before, now))
}
