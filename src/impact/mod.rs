//! Predicts which workloads another policy would deny, patch, restart or warn of, and the memory that it would add.
//!
//! The manifests count as already stored under the old policy. Each workload is simulated twice under each policy: as a
//! create, and as a rollout (a change of its Pod template, as by `kubectl rollout restart`). A policy never restarts
//! Pods by itself.

mod change;
mod creation;
mod fresh_namespace;
mod memory;
mod namespace_modes;
mod policies;
mod rollout;
mod side_effects;
mod summary;
mod workload;

pub(crate) use self::change::UnderBothPolicies;
pub(crate) use self::creation::measure_memory_requests_added_at_creation;
pub(crate) use self::memory::{MemoryQuota, NamespaceMemoryImpact, QuotaRemainder, WorkloadUnderBothPolicies};
pub(crate) use self::namespace_modes::NamespaceMode;
pub(crate) use self::policies::{NO_POLICY, NamedPolicies};
pub(crate) use self::rollout::{
    CreationOutcome, SimulatedRollout, WithPods, forecast_admission_of_rollout_and_recreation,
    simulate_recreation_if_webhook_is_called,
};
pub(crate) use self::side_effects::OwnedValueSideEffects;
pub(crate) use self::summary::{ImpactSummary, RuleChanges};
pub(crate) use self::workload::WorkloadImpact;

use crate::manifests::{ManifestSet, ManifestWorkload, map_in_parallel};

/// The effects of replacing the current policy with another policy.
#[derive(Debug)]
pub(crate) struct PolicyImpact {
    /// The names of the old and the new policy.
    pub(crate) policies: UnderBothPolicies<String>,
    /// The number of Kubernetes objects that were read.
    pub(crate) object_count: usize,
    /// The part of the cluster that was read; `None` if the objects came from manifest files.
    pub(crate) scope: Option<ReadScope>,
    pub(crate) workloads: Vec<WorkloadImpact>,
    /// The namespaces whose memory requests change, or whose quota is known.
    pub(crate) namespaces: Vec<NamespaceMemoryImpact>,
}

/// The part of a cluster that was read.
#[derive(Debug)]
pub(crate) struct ReadScope {
    /// The namespace that was read; `None` if all namespaces were read.
    pub(crate) namespace: Option<String>,
}

impl PolicyImpact {
    /// Simulates the admission of all workloads under the old and the new policy.
    pub(crate) fn compare_policies(
        policies: &UnderBothPolicies<NamedPolicies>,
        workloads: &[ManifestWorkload],
        manifests: &ManifestSet,
    ) -> Self {
        let workloads =
            map_in_parallel(workloads, |workload| WorkloadImpact::simulate_under_both_policies(policies, workload));
        let stored: Vec<WorkloadUnderBothPolicies> = workloads
            .iter()
            .flat_map(|workload| workload.stored_after_rollout().expand_into_components(manifests))
            .collect();
        Self {
            policies: policies.map(|policies| policies.name.clone()),
            object_count: manifests.object_count,
            scope: None,
            namespaces: NamespaceMemoryImpact::list_for_namespaces_with_change_or_quota(&stored, manifests),
            workloads,
        }
    }
}
