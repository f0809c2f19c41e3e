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

pub(crate) use self::change::Change;
pub(crate) use self::creation::measure_creation;
pub(crate) use self::memory::{NamespaceMemory, Quota, Remaining, StoredWorkload};
pub(crate) use self::namespace_modes::NamespaceMode;
pub(crate) use self::policies::{NO_POLICY, NamedPolicies};
pub(crate) use self::rollout::{Creation, Rollout, next_rollouts, simulate_creation};
pub(crate) use self::side_effects::SideEffects;
pub(crate) use self::summary::{RuleChanges, Summary};
pub(crate) use self::workload::WorkloadImpact;

use crate::manifests::{ManifestSet, ManifestWorkload, map_in_parallel};

/// The effects of replacing the current policy with another policy.
#[derive(Debug)]
pub(crate) struct Impact {
    /// The names of the old and the new policy.
    pub(crate) policies: Change<String>,
    /// The number of Kubernetes objects that were read.
    pub(crate) objects: usize,
    /// The part of the cluster that was read; `None` if the objects came from manifest files.
    pub(crate) scope: Option<ReadScope>,
    pub(crate) workloads: Vec<WorkloadImpact>,
    /// The namespaces whose memory requests change, or whose quota is known.
    pub(crate) namespaces: Vec<NamespaceMemory>,
}

/// The part of a cluster that was read.
#[derive(Debug)]
pub(crate) struct ReadScope {
    /// The namespace that was read; `None` if all namespaces were read.
    pub(crate) namespace: Option<String>,
}

impl Impact {
    /// Simulates the admission of all workloads under the old and the new policy.
    pub(crate) fn measure(
        policies: &Change<NamedPolicies>,
        workloads: &[ManifestWorkload],
        manifests: &ManifestSet,
    ) -> Self {
        let workloads = map_in_parallel(workloads, |workload| WorkloadImpact::measure(policies, workload));
        let stored: Vec<StoredWorkload> =
            workloads.iter().flat_map(|workload| workload.stored().into_workloads(manifests)).collect();
        Self {
            policies: policies.map(|policies| policies.name.clone()),
            objects: manifests.objects,
            scope: None,
            namespaces: NamespaceMemory::measure(&stored, manifests),
            workloads,
        }
    }
}
