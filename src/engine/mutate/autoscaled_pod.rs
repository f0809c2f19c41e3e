//! Gives an autoscaled Pod back the memory limit that Plimsoll's values cost it.
//!
//! A VerticalPodAutoscaler keeps the template's ratio of limit to request. If it is created after Plimsoll has made the
//! two equal, each new Pod gets a limit that is no more than its recent use.

use serde_json::Value;

use crate::engine::capacity::scheduling::find_vertical_pod_autoscaler;
use crate::engine::request::review::Review;
use crate::kubernetes::capacity::{WorkloadPods, explain_limit_range_rejection, parse_quantity_as_bytes};
use crate::kubernetes::{Kind, Lookup, Seen};
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH};
use crate::patch::{Key, Mark};
use crate::rules::maxmemory::size;
use crate::workload::{Container, Workload};

/// Returns true if a container in `object`, whose model is `pod`, got a higher limit.
pub(super) fn restore_autoscaled_limits(review: &Review, pod: &Workload, mark: &Mark, object: &mut Value) -> bool {
    let inventory = review.surroundings.inventory;
    let limit_ranges = inventory.look(&Lookup::All(&Kind::LIMIT_RANGE, review.request.target.namespace.clone()));
    let limit_ranges = match limit_ranges {
        Seen::Found(ranges) => ranges,
        Seen::Absent => &[],
        Seen::Unknown(_) => return false,
    };
    let mut is_changed = false;
    for redis in pod.redis_containers() {
        let Some(limit) = find_limit_to_restore(mark, redis) else { continue };
        let autoscaler = find_vertical_pod_autoscaler(&review.owners, &redis.name, inventory);
        if !autoscaler.is_some_and(|autoscaler| autoscaler.scales_limit) || !pod.pod_memory.is_unset() {
            continue;
        }
        let mut restored = object.clone();
        let Some(field) = restored.pointer_mut(redis.at.join("resources/limits/memory").as_str()) else { continue };
        *field = size::format_mi_rounded_up(limit).into();
        if explain_limit_range_rejection(&WorkloadPods::from_workload(&restored, inventory), limit_ranges).is_none() {
            *object = restored;
            is_changed = true;
        }
    }
    is_changed
}

/// Returns the limit that an autoscaled container should have, in bytes; `None` if it has no less.
pub(super) fn find_limit_to_restore(mark: &Mark, redis: &Container) -> Option<u64> {
    let limit = redis.memory.limit.as_ref()?.bytes;
    // Without Plimsoll this container would have no limit to shrink.
    if let Some(owned) = mark.entries.get(&Key::directive(&redis.name, MEMORY_LIMIT_PATH)) {
        return parse_quantity_as_bytes(&owned.set).filter(|written| *written > limit);
    }
    let raised = mark.entries.get(&Key::directive(&redis.name, MEMORY_REQUEST_PATH))?;
    let template_limit = parse_quantity_as_bytes(&raised.set)?;
    let users_request = parse_quantity_as_bytes(raised.was.as_ref()?)?;
    if limit == template_limit || redis.memory.request.as_ref()?.bytes != limit {
        return None;
    }
    let scaled = (u128::from(limit) * u128::from(template_limit)).checked_div(u128::from(users_request))?;
    u64::try_from(scaled).ok().filter(|scaled| *scaled > limit)
}
