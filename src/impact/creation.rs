//! Computes the memory requests that the webhook would add to manifests when they are created.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::change::Change;
use super::memory::{Memory, NamespaceMemory, StoredWorkload};
use crate::engine::{DetailedFinding, simulate_admission};
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::{Action, Policies, WebhookNamespaceSelectors};

/// Returns the added memory requests of each namespace in which they change. `findings` has one list for each of the
/// `workloads`. Quotas are ignored, because the manifests may belong to several clusters.
pub(crate) fn measure_creation(
    policies: &Policies,
    workloads: &[ManifestWorkload],
    findings: &[Vec<DetailedFinding>],
) -> Vec<NamespaceMemory> {
    let pairs: Vec<_> = workloads.iter().zip(findings).collect();
    let added = map_in_parallel(&pairs, |(workload, findings)| added_memory(policies, workload, findings));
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

fn added_memory(policies: &Policies, workload: &ManifestWorkload, findings: &[DetailedFinding]) -> Memory {
    let is_excluded = WebhookNamespaceSelectors::default()
        .explain_namespace_exclusion(policies, &workload.name().namespace)
        .is_some();
    if is_excluded || !workload.is_first() {
        return Memory::default();
    }
    let old = Arc::clone(workload.resource());
    let new = raise_requests(workload, findings)
        .unwrap_or_else(|| simulate_admission(policies, &old, None, workload.manifests()).stored);
    let stored = StoredWorkload { object: workload.name().clone(), stored: Change { old, new } };
    let mut sum = Memory::default();
    for component in stored.into_workloads(workload.manifests()) {
        sum = sum.plus(component.added_memory(workload.manifests()));
    }
    sum
}

/// Applies only the fixes that set a memory request, which avoids simulating admission again. Returns `None` if the
/// simulation is needed: a new limit may raise a request in turn, and an operator's resource has several workloads.
fn raise_requests(workload: &ManifestWorkload, findings: &[DetailedFinding]) -> Option<Arc<Value>> {
    if workload.component().is_some() {
        return None;
    }
    let mut object = Arc::clone(workload.resource());
    let fixed = findings.iter().map(|finding| &finding.judged).filter(|judged| judged.action == Action::Mutate);
    for operation in fixed.flat_map(|judged| &judged.patches).flat_map(|patch| &patch.patch) {
        let path = operation.path().as_str();
        if path.ends_with("/resources/requests/memory") {
            json_patch::patch(Arc::make_mut(&mut object), std::slice::from_ref(operation)).ok()?;
        } else if path.contains("/resources") {
            return None;
        }
    }
    Some(object)
}
