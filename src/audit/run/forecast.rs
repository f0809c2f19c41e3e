//! Predicts what admission would do to each workload's next rollout, and which workloads it would deny in each
//! namespace.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use crate::audit::pods::RedisPodIndex;
use crate::engine::{Outcome, OwnerRelation};
use crate::impact::{
    CreationOutcome, NamespaceMemoryImpact, NamespaceMode, OwnedValueSideEffects, SimulatedRollout, UnderBothPolicies,
    WorkloadUnderBothPolicies, forecast_admission_of_rollout_and_recreation,
};
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::NodeMemory;
use crate::manifests::{ManifestSet, ManifestWorkload, map_in_parallel};
use crate::policy::{InstalledWebhookSettings, Policies, ShownAdvice, WebhookNamespaceSelectors};
use crate::report::{DeniedCreation, NextRollout, RunReport};

/// The predicted results of admission for the next rollouts of a batch of workloads.
struct RolloutPredictions {
    rollouts: Vec<NextRollout>,
    /// Each workload as the API server stores it before and after the predicted rollout.
    stored: Vec<WorkloadUnderBothPolicies>,
    /// For each workload, the rules that a rollout would fix if it had the annotation `plimsoll.dev/adopt`.
    adoptable: BTreeMap<ObjectRef, Vec<String>>,
    side_effects: BTreeMap<ObjectRef, OwnedValueSideEffects>,
}

/// Adds to a report the predicted next rollout and creation of each workload.
pub(super) fn add_forecast_to_report(
    report: &mut RunReport,
    policies: &Policies,
    reach: &WebhookNamespaceSelectors,
    nodes: Option<NodeMemory>,
    (set, pods): (&ManifestSet, &RedisPodIndex),
    workloads: &[ManifestWorkload],
    shown: ShownAdvice,
) {
    let forecasts = map_in_parallel(workloads, |workload| {
        forecast_admission_of_rollout_and_recreation(
            policies,
            reach,
            workload,
            &pods.list_pods_awaiting_limit(workload),
            shown,
        )
    });
    let (rollouts, creations) = forecasts.into_iter().map(|forecast| (forecast.rollout, forecast.creation)).unzip();
    RolloutMemoryForecast::new(collect_rollouts(workloads, rollouts), set, nodes).add_to_report(report);
    add_creations_to_report(report, workloads, creations);
}

/// Collects the results of the simulated rollouts, which are in the order of `workloads`.
fn collect_rollouts(workloads: &[ManifestWorkload], simulated: Vec<Option<SimulatedRollout>>) -> RolloutPredictions {
    let (mut rollouts, mut all_stored) = (Vec::with_capacity(workloads.len()), Vec::with_capacity(workloads.len()));
    let mut all_side_effects = BTreeMap::new();
    let mut all_adoptable = BTreeMap::new();
    for (workload, rollout) in workloads.iter().zip(simulated) {
        if !workload.is_plain_or_first_component() || workload.owner_relation == OwnerRelation::ShrunkPod {
            continue; // This workload's Pods are counted with another entry of `workloads`.
        }
        let (object, old) = (workload.name().clone(), Arc::clone(workload.written_object()));
        let Some(SimulatedRollout { outcome, rules_fixable_by_adoption: adoptable, side_effects }) = rollout else {
            all_stored
                .push(WorkloadUnderBothPolicies { object, stored: UnderBothPolicies { new: Arc::clone(&old), old } });
            continue;
        };
        let stays_without_maxmemory = outcome.still_lacks_directive("maxmemory");
        let Outcome { denied, patched, stored, .. } = outcome;
        if !adoptable.is_empty() {
            all_adoptable.insert(object.clone(), adoptable);
        }
        if denied.is_empty() && !side_effects.is_empty() {
            all_side_effects.insert(object.clone(), side_effects);
        }
        // A denied update leaves the stored object unchanged.
        let new = if denied.is_empty() { stored } else { Arc::clone(&old) };
        all_stored.push(WorkloadUnderBothPolicies { object: object.clone(), stored: UnderBothPolicies { old, new } });
        rollouts.push(NextRollout {
            workload: object,
            denied: denied.into_iter().collect(),
            patched: patched.into_iter().collect(),
            stays_without_maxmemory,
            exceeds_nodes: None,
        });
    }
    RolloutPredictions { rollouts, stored: all_stored, adoptable: all_adoptable, side_effects: all_side_effects }
}

/// Sets `exceeds_nodes` on each rollout whose Pods would no longer fit on the largest node.
fn flag_rollouts_exceeding_nodes(
    rollouts: &mut [NextRollout],
    stored: &[WorkloadUnderBothPolicies],
    largest_node_bytes: u64,
    set: &ManifestSet,
) {
    let outgrown = stored.iter().filter_map(|workload| {
        Some((&workload.object, workload.pod_memory_request_if_new_policy_raises_it_above(largest_node_bytes, set)?))
    });
    let outgrown: HashMap<&ObjectRef, u64> = outgrown.collect();
    for rollout in rollouts {
        rollout.exceeds_nodes = outgrown.get(&rollout.workload).copied();
    }
}

/// Adds to a report the rules that would deny or patch each workload if it were created anew.
fn add_creations_to_report(
    report: &mut RunReport,
    workloads: &[ManifestWorkload],
    creations: Vec<Option<CreationOutcome>>,
) {
    let refusals = report.refusals.get_or_insert_default();
    for (workload, creation) in workloads.iter().zip(creations) {
        let Some(creation) = creation else { continue };
        if workload.owner_relation == OwnerRelation::ShrunkPod {
            continue;
        }
        if !creation.denied.is_empty() {
            refusals.push(DeniedCreation { workload: workload.name().clone(), rules: creation.denied.clone() });
        }
        report.creations.insert(workload.name().clone(), creation);
    }
}

/// Lists the namespaces of a report, each with its mode and the workloads that admission would deny.
pub(super) fn list_namespace_modes(
    policies: &Policies,
    installed: Option<&InstalledWebhookSettings>,
    report: &RunReport,
) -> Vec<NamespaceMode> {
    let mut denied: Vec<ObjectRef> = report.refusals.iter().flatten().map(|refusal| refusal.workload.clone()).collect();
    for rollout in report.rollouts.iter().filter(|rollout| !rollout.denied.is_empty()) {
        denied.push(rollout.workload.clone());
    }
    let mut by_namespace: BTreeMap<String, BTreeSet<ObjectRef>> = BTreeMap::new();
    for reported in &report.workloads {
        by_namespace.entry(reported.workload.object.namespace.clone()).or_default();
    }
    for workload in denied {
        by_namespace.entry(workload.namespace.clone()).or_default().insert(workload);
    }
    // A server that was only queried at an address is in no namespace.
    by_namespace.retain(|namespace, _| !namespace.is_empty() && !report.excluded.contains_key(namespace));
    NamespaceMode::list_for_namespaces(policies, installed, by_namespace)
}

/// The predicted rollouts with the memory that they add to each namespace. The stored objects are no longer kept.
struct RolloutMemoryForecast {
    prediction: RolloutPredictions,
    namespaces: Vec<NamespaceMemoryImpact>,
    lowered: BTreeSet<ObjectRef>,
}

impl RolloutMemoryForecast {
    fn new(mut prediction: RolloutPredictions, set: &ManifestSet, nodes: Option<NodeMemory>) -> Self {
        let stored: Vec<WorkloadUnderBothPolicies> =
            prediction.stored.drain(..).flat_map(|stored| stored.expand_into_components(set)).collect();
        if let Some(nodes) = nodes {
            flag_rollouts_exceeding_nodes(&mut prediction.rollouts, &stored, nodes.largest, set);
        }
        let lowered = stored
            .iter()
            .filter(|workload| workload.does_new_policy_lower_requests(set))
            .map(|workload| workload.object.clone())
            .collect();
        Self {
            prediction,
            namespaces: NamespaceMemoryImpact::list_for_namespaces_with_change_or_quota(&stored, set),
            lowered,
        }
    }

    fn add_to_report(self, report: &mut RunReport) {
        report.rollouts.extend(self.prediction.rollouts);
        report.adoptable.extend(self.prediction.adoptable);
        report.side_effects.extend(self.prediction.side_effects);
        report.namespaces.extend(self.namespaces);
        report.lowered.extend(self.lowered);
    }
}
