//! The annotation that opts one workload in, whatever its policy says about existing ones.

use serde_json::Value;

use crate::kubernetes::field;
use crate::policy::Policy;
use crate::rules::{ADOPT, Derivation, Existing};

/// How maxmemory is derived for a workload.
pub(crate) fn derivation_for(policy: &Policy, object: &Value) -> Derivation {
    let is_adopted = field(object, "/metadata/annotations", ADOPT) == Some("true");
    let existing = if is_adopted { Existing::AtRollout } else { policy.derivation.existing };
    Derivation { existing, ..policy.derivation }
}
