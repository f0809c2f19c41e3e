//! What a policy adds to the memory requests of a namespace, and what its quotas leave of that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::change::Change;
use crate::kubernetes::capacity::{Counted, Pods, ResourceQuota, ScopeError, Scopes};
use crate::kubernetes::{Inventory, Kind, KindRole, ObjectRef, text};
use crate::manifests::ManifestSet;
use crate::operators::expand_with_twins;

/// Memory in bytes, over all Pods.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Memory {
    /// A DaemonSet of which no cluster says on how many nodes it runs counts once.
    pub(crate) bytes: i64,
    /// How much of that is counted once, but is there for each node.
    pub(crate) each_node: i64,
}

/// The memory requests of one namespace.
#[derive(Debug, Default)]
pub(crate) struct NamespaceMemory {
    pub(crate) namespace: String,
    /// More or less than under the old policy.
    pub(crate) added: Memory,
    pub(crate) quotas: Vec<Quota>,
}

/// A `ResourceQuota` that bounds memory requests.
#[derive(Debug)]
pub(crate) struct Quota {
    pub(crate) name: String,
    /// In bytes.
    pub(crate) hard: u64,
    /// What is left, or why that is unknown.
    pub(crate) left: Result<Remaining, QuotaError>,
}

/// Why it is not known what a quota leaves.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum QuotaError {
    #[error("the cluster has not counted its use yet")]
    NotCounted,
    #[error(transparent)]
    Scope(ScopeError),
}

/// What a quota leaves under the new policy.
#[derive(Debug)]
pub(crate) struct Remaining {
    /// In bytes; below 0: Pods will be refused.
    pub(crate) bytes: i64,
    /// How much less it is for each node but the first.
    pub(crate) each_node: i64,
    pub(crate) scopes: Vec<String>,
    /// Whether it holds only if no `PriorityClass` is the cluster's default.
    pub(crate) assumes_no_default_class: bool,
}

/// A workload as it is stored under either policy once it is rolled out.
pub(crate) struct StoredWorkload {
    pub(crate) object: ObjectRef,
    pub(crate) stored: Change<Arc<Value>>,
}

impl StoredWorkload {
    /// Replaces an operator's resource by the workloads that are made of it, each under the resource's name.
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

    /// Returns how much more its Pods request under the new policy.
    pub(super) fn added_memory(&self, inventory: &dyn Inventory) -> Memory {
        sum_added_memory(&self.stored.map(|stored| Pods::read(stored, inventory)), &Scopes::default())
    }

    /// Returns true if its Pods request less under the new policy: a raised request that does not fit is given back.
    pub(crate) fn is_lowered(&self, inventory: &dyn Inventory) -> bool {
        self.added_memory(inventory).bytes < 0
    }

    /// What each of its Pods asks for under the new policy, where that is more than these bytes and was not under the old one.
    pub(crate) fn outgrown(&self, bytes: u64, manifests: &ManifestSet) -> Option<u64> {
        let requests = self.stored.map(|stored| Pods::read(stored, manifests).memory(Counted::Requests));
        (requests.old <= bytes && requests.new > bytes).then_some(requests.new)
    }
}

/// The Pods of a namespace.
#[derive(Default)]
struct NamespacePods<'a> {
    redis: Vec<Change<Pods<'a>>>,
    others: Vec<Pods<'a>>,
}

impl NamespaceMemory {
    /// The namespaces whose requests change, or whose quota is known.
    pub(crate) fn measure(workloads: &[StoredWorkload], manifests: &ManifestSet) -> Vec<Self> {
        let mut found = Vec::new();
        for (namespace, pods) in pods_by_namespace(workloads, manifests) {
            let added = pods.added(&Scopes::default());
            let mut quotas = Vec::new();
            for quota in manifests.of_kind("ResourceQuota") {
                if text(quota, "/metadata/namespace") == namespace {
                    quotas.extend(Quota::read(quota, &pods, manifests));
                }
            }
            if added != Memory::default() || !quotas.is_empty() {
                found.push(Self { namespace, added, quotas });
            }
        }
        found
    }
}

/// The Pods of the namespaces that hold Redis workloads.
fn pods_by_namespace<'a>(
    workloads: &'a [StoredWorkload],
    manifests: &'a ManifestSet,
) -> BTreeMap<String, NamespacePods<'a>> {
    let mut namespaces: BTreeMap<String, NamespacePods> = BTreeMap::new();
    let known: BTreeSet<&ObjectRef> = workloads.iter().map(|workload| &workload.object).collect();
    for workload in workloads {
        let pods = workload.stored.map(|stored| Pods::read(stored, manifests));
        namespaces.entry(workload.object.namespace.clone()).or_default().redis.push(pods);
    }
    if manifests.is_of_cluster() {
        return namespaces;
    }
    // What manifests add up to counts where a quota does not say what it has given out.
    let counted = Kind::workloads().filter(|kind| kind.role == KindRole::Workload && !kind.is_namesake());
    for object in counted.flat_map(|kind| manifests.of_kind(kind.name)) {
        let name = ObjectRef::of(object);
        let is_child = object.pointer("/metadata/ownerReferences/0").is_some();
        if is_child || known.contains(&name) {
            continue;
        }
        if let Some(pods) = namespaces.get_mut(&name.namespace) {
            pods.others.push(Pods::read(object, manifests));
        }
    }
    namespaces
}

impl NamespacePods<'_> {
    /// What its Redis workloads ask for more under the new policy, as far as these scopes count them.
    fn added(&self, scopes: &Scopes) -> Memory {
        self.redis.iter().fold(Memory::default(), |sum, pods| sum.plus(sum_added_memory(pods, scopes)))
    }

    /// What all its Pods ask for under the old policy, as far as these scopes count them.
    fn requested(&self, scopes: &Scopes) -> Memory {
        let all = self.redis.iter().map(|pods| &pods.old).chain(&self.others);
        all.fold(Memory::default(), |sum, pods| sum.plus(Memory::requested_by(pods, scopes)))
    }
}

impl Quota {
    /// Nothing where it bounds no memory requests.
    fn read(quota: &Value, pods: &NamespacePods, manifests: &ManifestSet) -> Option<Self> {
        let ResourceQuota { name, scopes, bounds } = ResourceQuota::read(quota)?;
        let bound = bounds.into_iter().find(|bound| bound.counted == Counted::Requests)?;
        if bound.used.is_none() && manifests.is_of_cluster() {
            // Not all Pods of a cluster are at hand, so nobody else can count them.
            return Some(Self { name, hard: bound.hard, left: Err(QuotaError::NotCounted) });
        }
        let left = scopes.map(|scopes| Remaining::compute(bound.hard, bound.used, &scopes, pods));
        let left = left.map_err(QuotaError::Scope);
        Some(Self { name, hard: bound.hard, left })
    }
}

impl Remaining {
    /// Why a Pod that names no `PriorityClass` is taken to have none.
    pub(crate) const ASSUMPTION: &str = "no default one is among the manifests";

    fn compute(hard: u64, used: Option<u64>, scopes: &Scopes, pods: &NamespacePods) -> Self {
        let used_now = match used {
            // What a cluster says that it has given out knows all nodes.
            Some(used) => Memory { bytes: to_signed(used), each_node: 0 },
            None => pods.requested(scopes),
        };
        let after = used_now.plus(pods.added(scopes));
        let others = pods.others.iter().filter(|_| used.is_none());
        let mut counted = pods.redis.iter().map(|pods| &pods.old).chain(others);
        Self {
            bytes: to_signed(hard).saturating_sub(after.bytes),
            each_node: after.each_node,
            scopes: scopes.names(),
            assumes_no_default_class: counted.any(|pods| scopes.depend_on_default_class(pods)),
        }
    }
}

impl Memory {
    /// What Pods ask for, as far as these scopes count them.
    fn requested_by(pods: &Pods, scopes: &Scopes) -> Self {
        if !scopes.count(pods) {
            return Self::default();
        }
        let bytes = to_signed(pods.memory(Counted::Requests).saturating_mul(pods.number));
        Self { bytes, each_node: if pods.each_node { bytes } else { 0 } }
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_add(other.bytes),
            each_node: self.each_node.saturating_add(other.each_node),
        }
    }
}

/// What Pods ask for more under the new policy; a policy may also make them count that did not.
fn sum_added_memory(pods: &Change<Pods>, scopes: &Scopes) -> Memory {
    let old = Memory::requested_by(&pods.old, scopes);
    Memory::requested_by(&pods.new, scopes)
        .plus(Memory { bytes: old.bytes.saturating_neg(), each_node: old.each_node.saturating_neg() })
}

fn to_signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
