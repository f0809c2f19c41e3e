//! The memory that admission adds to the requests of manifests when they are created.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::change::Change;
use super::memory::{Memory, NamespaceMemory, StoredWorkload};
use crate::engine::ask;
use crate::manifests::{ManifestSet, ManifestWorkload, map_in_parallel};
use crate::policy::{Policies, Reach};

/// Returns the namespaces whose requests change. Quotas are left out: the manifests may be those of several clusters.
pub(crate) fn measure_creation(
    policies: &Policies,
    workloads: &[ManifestWorkload],
    manifests: &ManifestSet,
) -> Vec<NamespaceMemory> {
    let added = map_in_parallel(workloads, |workload| added_memory(policies, workload, manifests));
    let mut sums: BTreeMap<&str, Memory> = BTreeMap::new();
    for (workload, added) in workloads.iter().zip(added) {
        if added != Memory::default() {
            let sum = sums.entry(&workload.name().namespace).or_default();
            *sum = sum.plus(added);
        }
    }
    let mut namespaces = Vec::with_capacity(sums.len());
    for (namespace, added) in sums {
        namespaces.push(NamespaceMemory { namespace: namespace.to_owned(), added, quotas: Vec::new() });
    }
    namespaces
}

fn added_memory(policies: &Policies, workload: &ManifestWorkload, manifests: &ManifestSet) -> Memory {
    let is_excluded = Reach::default().why_excluded(policies, &workload.name().namespace).is_some();
    if is_excluded || !workload.is_first() || requests_its_limits(workload) {
        return Memory::default();
    }
    let old = Arc::clone(workload.resource());
    let new = ask(policies, &old, None, workload.manifests()).stored;
    let stored = StoredWorkload { object: workload.name().clone(), stored: Change { old, new } };
    let mut sum = Memory::default();
    for made in stored.into_workloads(manifests) {
        sum = sum.plus(made.added_memory(workload.manifests()));
    }
    sum
}

/// Returns true if no fix can raise a request, which saves simulating admission.
fn requests_its_limits(workload: &ManifestWorkload) -> bool {
    let mut memories = workload.workload.redis_containers().map(|container| &container.memory);
    workload.component().is_none()
        && memories.all(|memory| {
            let request = memory.request.as_ref().map(|request| request.bytes);
            request.is_some() && request == memory.limit_bytes()
        })
}
