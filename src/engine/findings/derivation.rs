//! Applies the adopt annotation, which opts a single workload in to fixes regardless of the policy's `existing`
//! setting.

use serde_json::Value;

use crate::kubernetes::string_in_map;
use crate::policy::Policy;
use crate::rules::{ADOPT, Derivation, Existing};

/// Returns the policy's settings for deriving maxmemory, with `existing` set to `AtRollout` if `object` has the adopt
/// annotation.
pub(crate) fn effective_maxmemory_derivation(policy: &Policy, object: &Value) -> Derivation {
    let is_adopted = string_in_map(object, "/metadata/annotations", ADOPT) == Some("true");
    let existing = if is_adopted { Existing::AtRollout } else { policy.derivation.existing };
    Derivation { existing, ..policy.derivation }
}
