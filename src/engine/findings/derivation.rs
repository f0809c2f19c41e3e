//! Applies the two things by which a single workload changes its policy's derivation: the adopt annotation, and the
//! percentage in an operator's resource.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, string_in_map};
use crate::operators::find_operator_of_resource;
use crate::policy::Policy;
use crate::rules::{ADOPT, Derivation, Existing};

/// Returns the policy's settings for deriving maxmemory, with `existing` set to `AtRollout` if `object` has the adopt
/// annotation.
pub(crate) fn effective_maxmemory_derivation(policy: &Policy, object: &Value) -> Derivation {
    let is_adopted = string_in_map(object, "/metadata/annotations", ADOPT) == Some("true");
    let existing = if is_adopted { Existing::AtRollout } else { policy.derivation.existing };
    let derivation = Derivation { existing, ..policy.derivation };
    let operator = find_operator_of_resource(&ObjectRef::of(object));
    match operator.and_then(|operator| operator.read_maxmemory_percent(object)) {
        Some(percent) => derivation.with_asked_percent(percent),
        None => derivation,
    }
}
