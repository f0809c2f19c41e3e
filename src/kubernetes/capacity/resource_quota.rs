//! Reads the memory bounds and the scopes of a `ResourceQuota`.

use serde_json::Value;

use super::pods::{RequestsOrLimits, WorkloadPods, parse_quantity_as_bytes};
use super::scope::{QuotaScopes, ScopeError};
use crate::kubernetes::{ObjectRef, json};

/// The resource names by which a ResourceQuota limits memory, each with the amount of a Pod (requests or limits) that
/// it counts. `memory` is another name of `requests.memory`.
const MEMORY_RESOURCES: [(&str, RequestsOrLimits); 3] = [
    ("requests.memory", RequestsOrLimits::Requests),
    ("memory", RequestsOrLimits::Requests),
    ("limits.memory", RequestsOrLimits::Limits),
];

/// A `ResourceQuota` that bounds memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResourceQuota {
    pub(crate) name: String,
    /// The scopes that select the Pods which the quota counts, or the reason why they can't be evaluated.
    pub(crate) scopes: Result<QuotaScopes, ScopeError>,
    /// The quota's hard limit and usage for each memory resource that it restricts, such as `limits.memory`; never
    /// empty.
    pub(crate) bounds: Vec<QuotaMemoryBound>,
}

/// The hard limit and the current usage of one memory resource in a `ResourceQuota`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QuotaMemoryBound {
    /// The resource's name in the quota, such as `requests.memory`.
    pub(crate) resource: &'static str,
    /// Selects whether the Pods' memory requests or their memory limits count against the quota's hard limit.
    pub(crate) counted: RequestsOrLimits,
    /// The quota's hard limit, in bytes.
    pub(crate) hard: u64,
    /// The quota's current usage in bytes; `None` if the quota has no status yet.
    pub(crate) used: Option<u64>,
}

impl ResourceQuota {
    /// Reads a `ResourceQuota` object; `None` if it doesn't bound memory.
    pub(crate) fn from_object_if_it_limits_memory(quota: &Value) -> Option<Self> {
        let mut bounds = Vec::new();
        for (resource, counted) in MEMORY_RESOURCES {
            let amount = |at: &str| parse_quantity_as_bytes(json::at(quota, at)?.get(resource)?);
            // The API server enforces `status.hard`, which lags behind the spec just after a change, so the lower value
            // counts.
            let hard = [amount("/spec/hard"), amount("/status/hard")].into_iter().flatten().min();
            bounds.extend(hard.map(|hard| QuotaMemoryBound { resource, counted, hard, used: amount("/status/used") }));
        }
        let is_bound = !bounds.is_empty();
        is_bound.then(|| Self { name: ObjectRef::of(quota).name, scopes: QuotaScopes::from_quota(quota), bounds })
    }

    /// Returns true if the quota counts these Pods, or if that can't be ruled out.
    pub(crate) fn may_apply_to(&self, pods: &WorkloadPods) -> bool {
        match &self.scopes {
            Ok(scopes) => scopes.may_match_pods(pods),
            Err(ScopeError::Unknown(_)) => true,
            Err(ScopeError::Refused(_)) => false,
        }
    }

    /// Returns the bytes that the quota may count for one Pod; 0 if the quota doesn't apply to the Pod.
    pub(crate) fn bytes_per_pod(&self, pods: &WorkloadPods, bound: &QuotaMemoryBound) -> u64 {
        if self.may_apply_to(pods) { pods.effective_memory_bytes_per_pod(bound.counted) } else { 0 }
    }

    /// Returns true if the quota certainly counts these Pods.
    pub(crate) fn certainly_applies_to(&self, pods: &WorkloadPods) -> bool {
        self.scopes.as_ref().is_ok_and(|scopes| scopes.certainly_match_pods(pods))
    }
}
