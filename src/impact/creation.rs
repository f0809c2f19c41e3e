//! Computes the memory requests that the webhook would add to manifests when they are created.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::change::UnderBothPolicies;
use super::memory::{NamespaceMemoryImpact, RequestedMemory, WorkloadUnderBothPolicies};
use crate::engine::{Judged, simulate_admission};
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::{Action, Policies, WebhookNamespaceSelectors};

/// Returns, for each namespace in which they change, the memory requests that the webhook adds when the workloads are
/// created. Quotas are ignored, because the manifests may belong to several clusters.
pub(crate) fn measure_memory_requests_added_at_creation(
    policies: &Policies,
    workloads: &[ManifestWorkload],
    findings_per_workload: &[Vec<Judged>],
) -> Vec<NamespaceMemoryImpact> {
    let pairs: Vec<_> = workloads.iter().zip(findings_per_workload).collect();
    let added =
        map_in_parallel(&pairs, |(workload, findings)| compute_added_memory_requests(policies, workload, findings));
    let mut sums: BTreeMap<&str, RequestedMemory> = BTreeMap::new();
    for (workload, added) in workloads.iter().zip(added) {
        if added != RequestedMemory::default() {
            let sum = sums.entry(&workload.name().namespace).or_default();
            *sum = sum.plus(added);
        }
    }
    let mut namespaces = Vec::with_capacity(sums.len());
    for (namespace, added) in sums {
        namespaces.push(NamespaceMemoryImpact { namespace: namespace.to_owned(), added, quotas: Vec::new() });
    }
    namespaces
}

fn compute_added_memory_requests(
    policies: &Policies,
    workload: &ManifestWorkload,
    findings: &[Judged],
) -> RequestedMemory {
    let is_excluded = WebhookNamespaceSelectors::default()
        .explain_why_webhook_skips_namespace(policies, &workload.name().namespace)
        .is_some();
    if is_excluded || !workload.is_plain_or_first_component() {
        return RequestedMemory::default();
    }
    let old = Arc::clone(workload.written_object());
    let new = apply_memory_request_fixes_unless_simulation_needed(workload, findings).unwrap_or_else(|| {
        simulate_admission(policies, &old, None, workload.inventory_without_operator_objects()).stored
    });
    let stored = WorkloadUnderBothPolicies { object: workload.name().clone(), stored: UnderBothPolicies { old, new } };
    let mut sum = RequestedMemory::default();
    for component in stored.expand_into_components(workload.inventory_without_operator_objects()) {
        sum = sum.plus(component.memory_requests_added_by_new_policy(workload.inventory_without_operator_objects()));
    }
    sum
}

/// Applies only the fixes that set a memory request, which avoids simulating admission again. Returns `None` if the
/// simulation is needed: a new limit may raise a request in turn, and an operator's resource has several workloads.
fn apply_memory_request_fixes_unless_simulation_needed(
    workload: &ManifestWorkload,
    findings: &[Judged],
) -> Option<Arc<Value>> {
    if workload.component().is_some() {
        return None;
    }
    let mut object = Arc::clone(workload.written_object());
    let fixed = findings.iter().filter(|judged| judged.action == Action::Mutate);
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
