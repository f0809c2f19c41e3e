//! Computes how much a policy adds to the memory requests of a namespace, and how much of its quotas then remains.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::change::UnderBothPolicies;
use crate::kubernetes::capacity::{QuotaScopes, RequestsOrLimits, ResourceQuota, ScopeError, WorkloadPods};
use crate::kubernetes::{Inventory, Kind, KindRole, ObjectRef, text_at};
use crate::manifests::ManifestSet;
use crate::operators::expand_including_identical_workloads;

/// An amount of requested memory, summed over Pods.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RequestedMemory {
    /// The total requested memory in bytes. A DaemonSet whose number of nodes is unknown counts as one Pod.
    pub(crate) bytes: i64,
    /// The requested bytes of the DaemonSets whose number of nodes is unknown. They are included once in `bytes`, and
    /// are needed again on every further node.
    pub(crate) each_node: i64,
}

/// The effect of a proposed policy on the memory requests and quotas of one namespace.
#[derive(Debug, Default)]
pub(crate) struct NamespaceMemoryImpact {
    pub(crate) namespace: String,
    /// The change in memory requests compared with the current policy; negative if they shrink.
    pub(crate) added: RequestedMemory,
    pub(crate) quotas: Vec<MemoryQuota>,
}

/// A `ResourceQuota` that limits memory requests.
#[derive(Debug)]
pub(crate) struct MemoryQuota {
    pub(crate) name: String,
    /// The quota's hard limit on memory requests, in bytes.
    pub(crate) hard: u64,
    /// The memory that remains under the proposed policy, or the reason why that is unknown.
    pub(crate) remaining: Result<QuotaRemainder, QuotaError>,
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
pub(crate) struct QuotaRemainder {
    /// The bytes of memory requests that the quota still allows. A negative number means that the quota will reject
    /// Pods.
    pub(crate) bytes: i64,
    /// The bytes that DaemonSets take from the quota's remaining memory for each node after the first.
    pub(crate) each_node: i64,
    pub(crate) scopes: Vec<String>,
    /// True if the quota's computed remainder is valid only if the cluster has no default `PriorityClass`.
    pub(crate) assumes_no_default_class: bool,
}

/// A workload as the API server would store it after a rollout, under the current and under the proposed policy.
pub(crate) struct WorkloadUnderBothPolicies {
    pub(crate) object: ObjectRef,
    pub(crate) stored: UnderBothPolicies<Arc<Value>>,
}

impl WorkloadUnderBothPolicies {
    /// Expands an operator's resource into its component workloads, which keep the resource's name. Any other workload
    /// is returned unchanged.
    pub(crate) fn expand_into_components(self, manifests: &dyn Inventory) -> Vec<Self> {
        let UnderBothPolicies { old: Some(old), new: Some(new) } =
            self.stored.map(|stored| expand_including_identical_workloads(stored, manifests))
        else {
            return vec![self];
        };
        let mut workloads = Vec::with_capacity(new.components.len());
        for (old, new) in old.components.into_iter().zip(new.components) {
            workloads.push(Self {
                object: self.object.clone(),
                stored: UnderBothPolicies { old: old.object, new: new.object },
            });
        }
        workloads
    }

    /// Returns how much more memory the workload's Pods request under the proposed policy.
    pub(super) fn memory_requests_added_by_new_policy(&self, inventory: &dyn Inventory) -> RequestedMemory {
        subtract_old_from_new_requests(
            &self.stored.map(|stored| WorkloadPods::from_workload(stored, inventory)),
            &QuotaScopes::default(),
        )
    }

    /// Returns true if the Pods request less under the proposed policy. That happens when the webhook reverts a raised
    /// request that does not fit.
    pub(crate) fn does_new_policy_lower_requests(&self, inventory: &dyn Inventory) -> bool {
        self.memory_requests_added_by_new_policy(inventory).bytes < 0
    }

    /// Returns one Pod's memory request in bytes under the proposed policy; `None` unless it exceeds `threshold_bytes`
    /// and the request under the current policy does not.
    pub(crate) fn pod_memory_request_if_new_policy_raises_it_above(
        &self,
        threshold_bytes: u64,
        manifests: &ManifestSet,
    ) -> Option<u64> {
        let requests = self.stored.map(|stored| {
            WorkloadPods::from_workload(stored, manifests).effective_memory_bytes_per_pod(RequestsOrLimits::Requests)
        });
        (requests.old <= threshold_bytes && requests.new > threshold_bytes).then_some(requests.new)
    }
}

/// The Pods of one namespace: those of Redis workloads under both policies, and those of all other workloads.
#[derive(Default)]
struct NamespacePods<'a> {
    redis: Vec<UnderBothPolicies<WorkloadPods<'a>>>,
    others: Vec<WorkloadPods<'a>>,
}

impl NamespaceMemoryImpact {
    /// Computes the proposed policy's effect on memory for each namespace whose memory requests change, or that has a
    /// quota on memory requests.
    pub(crate) fn list_for_namespaces_with_change_or_quota(
        workloads: &[WorkloadUnderBothPolicies],
        manifests: &ManifestSet,
    ) -> Vec<Self> {
        let mut by_namespace: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
        for quota in manifests.objects_of_kind("ResourceQuota") {
            by_namespace.entry(text_at(quota, "/metadata/namespace")).or_default().push(quota);
        }
        let mut namespaces = Vec::new();
        for (namespace, pods) in group_pods_by_namespace_that_has_redis(workloads, manifests) {
            let added = pods.requests_added_by_new_policy(&QuotaScopes::default());
            let mut quotas = Vec::new();
            for quota in by_namespace.get(namespace.as_str()).into_iter().flatten() {
                quotas.extend(MemoryQuota::from_resource_quota(quota, &pods, manifests));
            }
            if added != RequestedMemory::default() || !quotas.is_empty() {
                namespaces.push(Self { namespace, added, quotas });
            }
        }
        namespaces
    }
}

/// Groups the Pods by namespace, for the namespaces that have Redis workloads.
fn group_pods_by_namespace_that_has_redis<'a>(
    workloads: &'a [WorkloadUnderBothPolicies],
    manifests: &'a ManifestSet,
) -> BTreeMap<String, NamespacePods<'a>> {
    let mut namespaces: BTreeMap<String, NamespacePods> = BTreeMap::new();
    let known: BTreeSet<&ObjectRef> = workloads.iter().map(|workload| &workload.object).collect();
    for workload in workloads {
        let pods = workload.stored.map(|stored| WorkloadPods::from_workload(stored, manifests));
        namespaces.entry(workload.object.namespace.clone()).or_default().redis.push(pods);
    }
    if manifests.is_from_cluster() {
        return namespaces;
    }
    // A quota in a manifest has no `status.used`, so its usage has to be summed from the other workloads in the
    // manifests.
    let counted = Kind::workloads()
        .filter(|kind| kind.role == KindRole::Workload && !kind.is_shadowed_by_same_name_in_kinds_table());
    for object in counted.flat_map(|kind| manifests.objects_of_kind(kind.name)) {
        let name = ObjectRef::of(object);
        let is_child = object.pointer("/metadata/ownerReferences/0").is_some();
        if is_child || known.contains(&name) {
            continue;
        }
        if let Some(pods) = namespaces.get_mut(&name.namespace) {
            pods.others.push(WorkloadPods::from_workload(object, manifests));
        }
    }
    namespaces
}

impl NamespacePods<'_> {
    /// Returns the memory that the proposed policy adds to the requests of the Redis Pods within these quota scopes.
    fn requests_added_by_new_policy(&self, scopes: &QuotaScopes) -> RequestedMemory {
        self.redis
            .iter()
            .fold(RequestedMemory::default(), |sum, pods| sum.plus(subtract_old_from_new_requests(pods, scopes)))
    }

    /// Returns the memory that all Pods within these quota scopes request under the current policy.
    fn requests_under_old_policy(&self, scopes: &QuotaScopes) -> RequestedMemory {
        let all = self.redis.iter().map(|pods| &pods.old).chain(&self.others);
        all.fold(RequestedMemory::default(), |sum, pods| {
            sum.plus(RequestedMemory::of_pods_in_quota_scopes(pods, scopes))
        })
    }
}

impl MemoryQuota {
    /// Reads a `ResourceQuota` and computes its remainder; `None` if it does not limit memory requests.
    fn from_resource_quota(quota: &Value, pods: &NamespacePods, manifests: &ManifestSet) -> Option<Self> {
        let ResourceQuota { name, scopes, bounds } = ResourceQuota::from_object_if_it_limits_memory(quota)?;
        let bound = bounds.into_iter().find(|bound| bound.counted == RequestsOrLimits::Requests)?;
        if bound.used.is_none() && manifests.is_from_cluster() {
            // Not all of a cluster's Pods have been read, so the usage can't be computed without the quota's status.
            return Some(Self { name, hard: bound.hard, remaining: Err(QuotaError::NotCounted) });
        }
        let remaining = scopes.map(|scopes| QuotaRemainder::compute(bound.hard, bound.used, &scopes, pods));
        let remaining = remaining.map_err(QuotaError::Scope);
        Some(Self { name, hard: bound.hard, remaining })
    }
}

impl QuotaRemainder {
    /// The message that explains why a Pod without a `priorityClassName` is assumed to have no `PriorityClass`.
    pub(crate) const NO_DEFAULT_PRIORITY_CLASS: &str = "no default one is among the manifests";

    fn compute(hard_bytes: u64, used_bytes: Option<u64>, scopes: &QuotaScopes, pods: &NamespacePods) -> Self {
        let used_now = match used_bytes {
            // The quota's `status.used` already includes the DaemonSet Pods of all nodes.
            Some(used_bytes) => RequestedMemory { bytes: saturate_to_i64(used_bytes), each_node: 0 },
            None => pods.requests_under_old_policy(scopes),
        };
        let after = used_now.plus(pods.requests_added_by_new_policy(scopes));
        let others = pods.others.iter().filter(|_| used_bytes.is_none());
        let mut counted = pods.redis.iter().map(|pods| &pods.old).chain(others);
        Self {
            bytes: saturate_to_i64(hard_bytes).saturating_sub(after.bytes),
            each_node: after.each_node,
            scopes: scopes.format_each_scope(),
            assumes_no_default_class: counted.any(|pods| scopes.depend_on_unknown_default_priority_class(pods)),
        }
    }
}

impl RequestedMemory {
    /// Returns the memory that these Pods request; zero if they are outside the quota scopes.
    fn of_pods_in_quota_scopes(pods: &WorkloadPods, scopes: &QuotaScopes) -> Self {
        if !scopes.match_pods_assuming_no_default_priority_if_unknown(pods) {
            return Self::default();
        }
        let bytes = saturate_to_i64(
            pods.effective_memory_bytes_per_pod(RequestsOrLimits::Requests).saturating_mul(pods.pod_count),
        );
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
fn subtract_old_from_new_requests(pods: &UnderBothPolicies<WorkloadPods>, scopes: &QuotaScopes) -> RequestedMemory {
    let old = RequestedMemory::of_pods_in_quota_scopes(&pods.old, scopes);
    RequestedMemory::of_pods_in_quota_scopes(&pods.new, scopes)
        .plus(RequestedMemory { bytes: old.bytes.saturating_neg(), each_node: old.each_node.saturating_neg() })
}

fn saturate_to_i64(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
