//! Reads whether a Pod is ready, and since when it has been unready.

use jiff::Timestamp;
use serde_json::Value;

use crate::audit::pods::read_time;
use crate::kubernetes::{array_at, is_being_deleted, json, text_at};

/// The grace period: the time that a Pod may be unready before it counts as an outage.
const GRACE_SECONDS: i64 = 5 * 60;
/// The number of restarts after which the kubelet's back-off delays add up to more than `GRACE_SECONDS`.
const GRACE_RESTARTS: u64 = 5;

pub(in crate::audit) fn is_within_grace_period(time: Timestamp, now: Timestamp) -> bool {
    now.as_second() - time.as_second() < GRACE_SECONDS
}

pub(super) fn creation_time(object: &Value) -> Option<Timestamp> {
    read_time(object, "/metadata/creationTimestamp")
}

pub(super) fn last_transition_time(condition: &Value) -> Option<Timestamp> {
    read_time(condition, "/lastTransitionTime")
}

/// Returns the status condition of this type if its status is `True`.
pub(super) fn find_true_condition<'a>(object: &'a Value, condition_type: &str) -> Option<&'a Value> {
    array_at(object, "/status/conditions")
        .iter()
        .find(|entry| entry["type"] == condition_type && entry["status"] == "True")
}

/// Returns the status condition of this type if its status is `False` or `Unknown`.
pub(super) fn find_false_or_unknown_condition<'a>(object: &'a Value, condition_type: &str) -> Option<&'a Value> {
    array_at(object, "/status/conditions")
        .iter()
        .find(|entry| entry["type"] == condition_type && entry["status"] != "True")
}

/// Lists the statuses of a Pod's containers, init containers first.
pub(super) fn container_statuses(pod: &Value) -> impl Iterator<Item = &Value> {
    array_at(pod, "/status/initContainerStatuses").iter().chain(array_at(pod, "/status/containerStatuses"))
}

/// Returns the time since which a Pod has not been ready; `None` if it is ready or its status has no such time.
pub(super) fn unready_since(pod: &Value, node: Option<&Value>) -> Option<Timestamp> {
    let unready = find_false_or_unknown_condition(pod, "Ready").and_then(last_transition_time);
    if let Some(deadline) = read_time(pod, "/metadata/deletionTimestamp") {
        // A Pod that was ready when it was deleted may use its whole grace period.
        let grace = json::at(pod, "/metadata/deletionGracePeriodSeconds").and_then(Value::as_i64).unwrap_or(0);
        let deleted = deadline.as_second().saturating_sub(grace);
        return Some(unready.filter(|time| time.as_second() < deleted).unwrap_or(deadline));
    }
    if unready.is_some() {
        return unready;
    }
    if matches!(text_at(pod, "/status/phase"), "Pending" | "Failed" | "Unknown") {
        return find_false_or_unknown_condition(pod, "PodScheduled")
            .and_then(last_transition_time)
            .or_else(|| creation_time(pod));
    }
    // If a node stops responding, its Pods may still have a stale `Ready` status, so the node's condition decides.
    find_false_or_unknown_condition(node?, "Ready")
        .filter(|ready| ready["status"] == "Unknown")
        .and_then(last_transition_time)
}

/// Returns true if a container has been crash-looping for longer than the grace period. Restarts are counted because
/// each short run may make the Pod ready for a moment.
pub(super) fn has_long_crash_loop(pod: &Value) -> bool {
    !is_being_deleted(pod)
        && container_statuses(pod).any(|status| {
            text_at(status, "/state/waiting/reason") == "CrashLoopBackOff"
                && status["restartCount"].as_u64() >= Some(GRACE_RESTARTS)
        })
}
