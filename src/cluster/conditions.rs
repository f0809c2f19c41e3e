//! Computes the `status` of policies and exceptions: the conditions `Accepted` and `Active`, and a policy's mode.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::kubernetes::ObjectRef;
use crate::policy::{Mode, Policies, Refused};

/// The cluster's policies and exceptions, and which of them are in force or invalid.
pub(crate) struct PolicyStatusInput {
    pub(crate) policies: Vec<Arc<Value>>,
    pub(crate) exceptions: Vec<Arc<Value>>,
    /// The `metadata.generation` in force for each policy, keyed by the policy's name.
    pub(crate) in_force: BTreeMap<String, i64>,
    pub(crate) refused: Vec<Refused>,
    pub(crate) set: Policies,
}

/// A Kubernetes status condition, without its `lastTransitionTime`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StatusCondition {
    name: &'static str,
    is_true: bool,
    reason: &'static str,
    message: String,
}

/// The desired `status` of a policy or an exception.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PolicyObjectStatus {
    conditions: [StatusCondition; 2],
    /// The policy's effective mode, such as `warn`, which is at most the global `--mode`; `None` for an exception, or a
    /// policy that is not in force.
    mode: Option<Mode>,
}

/// Returns an object's `metadata.generation`; 0 if it is unset.
pub(crate) fn read_metadata_generation_or_zero(object: &Value) -> i64 {
    object.pointer("/metadata/generation").and_then(Value::as_i64).unwrap_or_default()
}

fn build_accepted_condition(policy_or_exception: &Value, invalid_objects: &[Refused]) -> StatusCondition {
    let name = ObjectRef::of(policy_or_exception);
    match invalid_objects.iter().find(|refused| refused.object == name) {
        None => StatusCondition { name: "Accepted", is_true: true, reason: "Valid", message: "it is valid".to_owned() },
        Some(refused) => {
            let lines: Vec<String> = refused.diagnostics.iter().map(ToString::to_string).collect();
            StatusCondition { name: "Accepted", is_true: false, reason: "Invalid", message: lines.join("\n") }
        }
    }
}

/// Computes the desired `status` of a `RedisPolicy`.
pub(crate) fn compute_policy_status(policy: &Value, state: &PolicyStatusInput) -> PolicyObjectStatus {
    let accepted = build_accepted_condition(policy, &state.refused);
    let name = ObjectRef::of(policy).name;
    let (holds, reason, message) = match state.in_force.get(&name) {
        Some(generation) if *generation == self::read_metadata_generation_or_zero(policy) => {
            (true, "InForce", "it is in force".to_owned())
        }
        Some(generation) => (true, "OlderInForce", format!("generation {generation} of it stays in force")),
        None if !accepted.is_true => (false, "Invalid", "it has errors".to_owned()),
        None => (false, "OthersInvalid", "another policy has errors: the last good policies stay in force".to_owned()),
    };
    let active = StatusCondition { name: "Active", is_true: holds, reason, message };
    PolicyObjectStatus { conditions: [accepted, active], mode: state.set.mode_of(&name) }
}

/// Computes the desired `status` of a `RedisPolicyException`.
pub(crate) fn compute_exception_status(exception: &Value, state: &PolicyStatusInput) -> PolicyObjectStatus {
    let active = match state.set.is_active(exception) {
        Ok(()) => {
            StatusCondition { name: "Active", is_true: true, reason: "Honoured", message: "it is honoured".to_owned() }
        }
        Err(error) => {
            StatusCondition { name: "Active", is_true: false, reason: "NotHonoured", message: error.to_string() }
        }
    };
    PolicyObjectStatus { conditions: [build_accepted_condition(exception, &state.refused), active], mode: None }
}

fn find_stored_condition<'a>(stored_object: &'a Value, condition_type: &str) -> Option<&'a Value> {
    let conditions = stored_object.pointer("/status/conditions").and_then(Value::as_array)?;
    conditions.iter().find(|condition| condition.get("type").and_then(Value::as_str) == Some(condition_type))
}

fn format_condition_as_true_or_false(condition: &StatusCondition) -> &'static str {
    if condition.is_true { "True" } else { "False" }
}

/// Returns true if the object's stored `status` already equals `status`, for the current generation.
pub(crate) fn is_status_up_to_date(stored_object: &Value, status: &PolicyObjectStatus) -> bool {
    let stored_mode = stored_object.pointer("/status/mode").and_then(Value::as_str);
    if stored_mode != status.mode.map(Mode::name) {
        return false;
    }
    status.conditions.iter().all(|condition| {
        find_stored_condition(stored_object, condition.name).is_some_and(|stored| {
            stored["status"] == format_condition_as_true_or_false(condition)
                && stored["reason"] == condition.reason
                && stored["message"] == condition.message
                && stored["observedGeneration"] == read_metadata_generation_or_zero(stored_object)
        })
    })
}

/// Builds the `status` for a merge patch of a policy or exception. A mode of `None` becomes null, which removes the
/// stored mode.
pub(crate) fn build_status_json(stored_object: &Value, status: &PolicyObjectStatus) -> Value {
    let conditions = status.conditions.each_ref().map(|condition| build_condition_json(stored_object, condition));
    json!({"mode": status.mode.map(Mode::name), "conditions": conditions})
}

/// Builds the JSON of a condition. `lastTransitionTime` is kept if the condition's status is unchanged.
fn build_condition_json(stored_object: &Value, condition: &StatusCondition) -> Value {
    let since = find_stored_condition(stored_object, condition.name)
        .filter(|stored| stored["status"] == format_condition_as_true_or_false(condition));
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap_or(Timestamp::UNIX_EPOCH).to_string();
    json!({
        "type": condition.name,
        "status": format_condition_as_true_or_false(condition),
        "reason": condition.reason,
        "message": condition.message,
        "observedGeneration": read_metadata_generation_or_zero(stored_object),
        "lastTransitionTime": since.map_or_else(|| now.into(), |stored| stored["lastTransitionTime"].clone()),
    })
}
