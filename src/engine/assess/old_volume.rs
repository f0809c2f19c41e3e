//! Bounds a server that is created over a volume that may hold data.
//!
//! A server that loads more than its maxmemory keeps every key under `noeviction`, and only refuses writes. Any other
//! policy deletes keys at once, so it needs the user's consent.

use serde_json::Value;

use super::assessment::Assessment;
use super::assessor::Assessor;
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::policy::Policy;
use crate::purpose::{KnownPurpose, Purpose};
use crate::rules::maxmemory::size;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Edit, Existing, FixSideEffect, ViolationRemark};

impl Assessor<'_, '_> {
    /// Returns true if the servers of `resource` get a maxmemory for their limit without being adopted.
    pub(crate) fn may_bound_old_data(&self, policy: &Policy, resource: &Value) -> bool {
        self.history.has_only_volume && effective_maxmemory_derivation(policy, resource).existing == Existing::Raise
    }
}

/// Withholds a fix that may evict old keys, unless the server is declared to be a cache.
pub(super) fn withhold_eviction_without_consent(assessment: &mut Assessment, purpose: Option<&KnownPurpose>) {
    let has_consent = purpose.is_some_and(|purpose| purpose.is_declared() && purpose.value == Purpose::Cache);
    let mut costs = assessment.violation.remarks.iter().filter_map(ViolationRemark::as_cost);
    if !has_consent && assessment.has_safe_fix() && costs.any(FixSideEffect::may_evict) {
        assessment.withhold_fix_as_risky("its volume may hold keys that would be evicted", true);
    }
}

/// Adds to a fix that writes maxmemory what happens if the volume holds more, and the way back.
pub(super) fn add_cost_for_old_data(assessment: &mut Assessment) {
    if let [Edit::Directive { name, value, .. }] = assessment.fix_edits()
        && name == MAXMEMORY
        && let Some(maxmemory) = size::parse_redis_size(value)
    {
        assessment.violation.remarks.push(ViolationRemark::Cost(FixSideEffect::StartsFull { maxmemory }));
    }
}
