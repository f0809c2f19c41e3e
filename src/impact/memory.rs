//! Computes how much a policy adds to the memory requests of a namespace, and how much of its quotas then remains.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::change::Change;
use crate::kubernetes::capacity::{PodGroup, QuotaScopes, RequestsOrLimits, ResourceQuota, ScopeError};
use crate::kubernetes::{Inventory, Kind, KindRole, ObjectRef, text_at};
use crate::manifests::ManifestSet;
use crate::operators::expand_with_twins;

/// An amount of requested memory, summed over Pods.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Memory {
    /// The total in bytes. A DaemonSet whose number of nodes is unknown counts as one Pod.
    pub(crate) bytes: i64,
    /// The part of `bytes` that comes from such DaemonSets, and is needed again on every further node.
    pub(crate) each_node: i64,
}

/// The effect of a proposed policy on the memory requests and quotas of one namespace.
#[derive(Debug, Default)]
pub(crate) struct NamespaceMemory {
    pub(crate) namespace: String,
    /// The change in memory requests compared with the current policy; negative if they shrink.
    pub(crate) added: Memory,
    pub(crate) quotas: Vec<Quota>,
}

/// A `ResourceQuota` that limits memory requests.
#[derive(Debug)]
pub(crate) struct Quota {
    pub(crate) name: String,
    /// The quota's hard limit on memory requests, in bytes.
    pub(crate) hard: u64,
    /// The memory that remains under the proposed policy, or the reason why that is unknown.
    pub(crate) remaining: Result<Remaining, QuotaError>,
}

/// The reason why the remaining memory of a quota can't be computed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum QuotaError {
    #[error("the cluster has not counted its use yet")]
    NotCounted,
    #[error(transparent)]
    Scope(ScopeError),
}

/// The memory that remains of a quota under the proposed policy.
#[derive(Debug)]
pub(crate) struct Remaining {
    /// The remaining bytes. A negative number means that the quota will reject Pods.
    pub(crate) bytes: i64,
    /// The bytes that DaemonSets take from the remainder for each node after the first.
    pub(crate) each_node: i64,
    pub(crate) scopes: Vec<String>,
    /// True if the result is valid only if the cluster has no default `PriorityClass`.
    pub(crate) assumes_no_default_class: bool,
}

/// A workload as the API server would store it after a rollout, under the current and under the proposed policy.
pub(crate) struct StoredWorkload {
    pub(crate) object: ObjectRef,
    pub(crate) stored: Change<Arc<Value>>,
}

impl StoredWorkload {
    /// Expands an operator's resource into its component workloads, which keep the resource's name. Any other workload
    /// is returned unchanged.
    pub(crate) fn into_workloads(self, manifests: &dyn Inventory) -> Vec<Self> {
        let Change { old: Some(old), new: Some(new) } = self.stored.map(|stored| expand_with_twins(stored, manifests))
        else {
            return vec![self];
        };
        let mut workloads = Vec::with_capacity(new.components.len());
        for (old, new) in old.components.into_iter().zip(new.components) {
            workloads.push(Self { object: self.object.clone(), stored: Change { old: old.object, new: new.object } });
        }
        workloads
    }

    /// Returns how much more memory the workload's Pods request under the proposed policy.
    pub(super) fn added_memory(&self, inventory: &dyn Inventory) -> Memory {
        sum_added_memory(&self.stored.map(|stored| PodGroup::from_workload(stored, inventory)), &QuotaScopes::default())
    }

    /// Returns true if the Pods request less under the proposed policy. That happens when the webhook reverts a raised
    /// request that does not fit.
    pub(crate) fn is_lowered(&self, inventory: &dyn Inventory) -> bool {
        self.added_memory(inventory).bytes < 0
    }

    /// Returns one Pod's memory request under the proposed policy, if it exceeds `threshold_bytes` and the current
    /// request does not.
    pub(crate) fn outgrown(&self, threshold_bytes: u64, manifests: &ManifestSet) -> Option<u64> {
        let requests = self
            .stored
            .map(|stored| PodGroup::from_workload(stored, manifests).memory_per_pod(RequestsOrLimits::Requests));
        (requests.old <= threshold_bytes && requests.new > threshold_bytes).then_some(requests.new)
    }
}

/// The Pods of one namespace: those of Redis workloads under both policies, and those of all other workloads.
#[derive(Default)]
struct NamespacePods<'a> {
    redis: Vec<Change<PodGroup<'a>>>,
    others: Vec<PodGroup<'a>>,
}

impl NamespaceMemory {
    /// Computes the result for each namespace whose memory requests change, or that has a quota on memory requests.
    pub(crate) fn measure(workloads: &[StoredWorkload], manifests: &ManifestSet) -> Vec<Self> {
        let mut namespaces = Vec::new();
        for (namespace, pods) in pods_by_namespace(workloads, manifests) {
            let added = pods.added(&QuotaScopes::default());
            let mut quotas = Vec::new();
            for quota in manifests.of_kind("ResourceQuota") {
                if text_at(quota, "/metadata/namespace") == namespace {
                    quotas.extend(Quota::read(quota, &pods, manifests));
                }
            }
            if added != Memory::default() || !quotas.is_empty() {
                namespaces.push(Self { namespace, added, quotas });
            }
        }
        namespaces
    }
}

/// Groups the Pods by namespace, for the namespaces that have Redis workloads.
fn pods_by_namespace<'a>(
    workloads: &'a [StoredWorkload],
    manifests: &'a ManifestSet,
) -> BTreeMap<String, NamespacePods<'a>> {
    let mut namespaces: BTreeMap<String, NamespacePods> = BTreeMap::new();
    let known: BTreeSet<&ObjectRef> = workloads.iter().map(|workload| &workload.object).collect();
    for workload in workloads {
        let pods = workload.stored.map(|stored| PodGroup::from_workload(stored, manifests));
        namespaces.entry(workload.object.namespace.clone()).or_default().redis.push(pods);
    }
    if manifests.is_of_cluster() {
        return namespaces;
    }
    // A quota in a manifest has no `status.used`, so its usage has to be summed from the other workloads in the
    // manifests.
    let counted =
        Kind::workloads().filter(|kind| kind.role == KindRole::Workload && !kind.shares_name_with_earlier_kind());
    for object in counted.flat_map(|kind| manifests.of_kind(kind.name)) {
        let name = ObjectRef::of(object);
        let is_child = object.pointer("/metadata/ownerReferences/0").is_some();
        if is_child || known.contains(&name) {
            continue;
        }
        if let Some(pods) = namespaces.get_mut(&name.namespace) {
            pods.others.push(PodGroup::from_workload(object, manifests));
        }
    }
    namespaces
}

impl NamespacePods<'_> {
    /// Returns the memory that the proposed policy adds to the requests of the Redis Pods within these quota scopes.
    fn added(&self, scopes: &QuotaScopes) -> Memory {
        self.redis.iter().fold(Memory::default(), |sum, pods| sum.plus(sum_added_memory(pods, scopes)))
    }

    /// Returns the memory that all Pods within these quota scopes request under the current policy.
    fn requested(&self, scopes: &QuotaScopes) -> Memory {
        let all = self.redis.iter().map(|pods| &pods.old).chain(&self.others);
        all.fold(Memory::default(), |sum, pods| sum.plus(Memory::requested_by(pods, scopes)))
    }
}

impl Quota {
    /// Reads a `ResourceQuota` and computes its remainder; `None` if it does not limit memory requests.
    fn read(quota: &Value, pods: &NamespacePods, manifests: &ManifestSet) -> Option<Self> {
        let ResourceQuota { name, scopes, bounds } = ResourceQuota::from_object(quota)?;
        let bound = bounds.into_iter().find(|bound| bound.counted == RequestsOrLimits::Requests)?;
        if bound.used.is_none() && manifests.is_of_cluster() {
            // Not all of a cluster's Pods have been read, so the usage can't be computed without the quota's status.
            return Some(Self { name, hard: bound.hard, remaining: Err(QuotaError::NotCounted) });
        }
        let remaining = scopes.map(|scopes| Remaining::compute(bound.hard, bound.used, &scopes, pods));
        let remaining = remaining.map_err(QuotaError::Scope);
        Some(Self { name, hard: bound.hard, remaining })
    }
}

impl Remaining {
    /// The message that explains why a Pod without a `priorityClassName` is assumed to have no `PriorityClass`.
    pub(crate) const ASSUMPTION: &str = "no default one is among the manifests";

    fn compute(hard_bytes: u64, used_bytes: Option<u64>, scopes: &QuotaScopes, pods: &NamespacePods) -> Self {
        let used_now = match used_bytes {
            // The quota's `status.used` already includes the DaemonSet Pods of all nodes.
            Some(used_bytes) => Memory { bytes: to_signed(used_bytes), each_node: 0 },
            None => pods.requested(scopes),
        };
        let after = used_now.plus(pods.added(scopes));
        let others = pods.others.iter().filter(|_| used_bytes.is_none());
        let mut counted = pods.redis.iter().map(|pods| &pods.old).chain(others);
        Self {
            bytes: to_signed(hard_bytes).saturating_sub(after.bytes),
            each_node: after.each_node,
            scopes: scopes.format_each_scope(),
            assumes_no_default_class: counted.any(|pods| scopes.depend_on_default_priority_class(pods)),
        }
    }
}

impl Memory {
    /// Returns the memory that these Pods request; zero if they are outside the quota scopes.
    fn requested_by(pods: &PodGroup, scopes: &QuotaScopes) -> Self {
        if !scopes.match_pods(pods) {
            return Self::default();
        }
        let bytes = to_signed(pods.memory_per_pod(RequestsOrLimits::Requests).saturating_mul(pods.pod_count));
        Self { bytes, each_node: if pods.is_one_per_node { bytes } else { 0 } }
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_add(other.bytes),
            each_node: self.each_node.saturating_add(other.each_node),
        }
    }
}

/// Returns the memory that the proposed policy adds to these Pods' requests. The policy may also move the Pods into a
/// quota's scopes, and then their whole request is added.
fn sum_added_memory(pods: &Change<PodGroup>, scopes: &QuotaScopes) -> Memory {
    let old = Memory::requested_by(&pods.old, scopes);
    Memory::requested_by(&pods.new, scopes)
        .plus(Memory { bytes: old.bytes.saturating_neg(), each_node: old.each_node.saturating_neg() })
}

fn to_signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
