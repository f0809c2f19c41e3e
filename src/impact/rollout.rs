//! Simulates a workload's next rollout, that is, a change of its Pod template as by `kubectl rollout restart`.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::fresh_namespace::FirstCreateInventory;
use super::side_effects::OwnedValueSideEffects;
use crate::engine::{
    Outcome, Simulation, WorkloadCache, with_adopt_annotation, with_pod_restart_change, without_recorded_limits,
};
use crate::kubernetes::capacity::strip_fields_irrelevant_to_quota;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Search, Seen, SharedList};
use crate::manifests::ManifestWorkload;
use crate::policy::{Policies, ShownAdvice, Target, WebhookNamespaceSelectors};

/// The predicted result of a workload's next rollout.
pub(crate) struct SimulatedRollout {
    /// The outcome of admission. The stored workload in it keeps only the fields that are needed to count its Pods.
    pub(crate) outcome: Outcome,
    /// The further rules that the rollout would fix if the workload had the annotation `plimsoll.dev/adopt`.
    pub(crate) rules_fixable_by_adoption: Vec<String>,
    pub(crate) side_effects: OwnedValueSideEffects,
}

/// The predicted results of a stored workload's next rollout and of its creation.
pub(crate) struct AdmissionForecast {
    /// The predicted next rollout; `None` for a bare Pod, and for all components of a custom resource but the first.
    pub(crate) rollout: Option<SimulatedRollout>,
    pub(crate) creation: Option<CreationOutcome>,
}

/// An inventory with the running Pods of a workload, which an audit keeps apart from its other objects.
pub(crate) struct WithPods<'a> {
    pub(crate) pods: &'a [Arc<Value>],
    pub(crate) inner: &'a dyn Inventory,
}

impl Inventory for WithPods<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        if let Lookup::Object(name) = lookup
            && let Some(pod) = self.pods.iter().find(|pod| ObjectRef::of(pod) == *name)
        {
            return Seen::Found(std::slice::from_ref(pod));
        }
        self.inner.look(lookup)
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        self.inner.search(list, search)
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.inner.shared_list(list)
    }
}

/// Simulates the next rollout and the creation of a stored workload. Both simulations share the models that they read.
pub(crate) fn forecast_admission_of_rollout_and_recreation(
    policies: &Policies,
    namespace_selectors: &WebhookNamespaceSelectors,
    workload: &ManifestWorkload,
    pods: &[Arc<Value>],
    shown: ShownAdvice,
) -> AdmissionForecast {
    let cache = WorkloadCache::default();
    AdmissionForecast {
        rollout: simulate_next_rollout(policies, namespace_selectors, workload, pods, &cache, shown),
        creation: simulate_recreation_if_webhook_is_called(policies, namespace_selectors, workload, &cache),
    }
}

/// The rules that would deny or patch a workload if it were created anew.
#[derive(Debug)]
pub(crate) struct CreationOutcome {
    pub(crate) denied: BTreeSet<String>,
    pub(crate) patched: BTreeSet<String>,
}

/// Simulates creating a stored workload anew, without its existing Pods and claims. Returns `None` if the webhook would
/// not be called, and for all components of a resource but the first.
pub(crate) fn simulate_recreation_if_webhook_is_called(
    policies: &Policies,
    namespace_selectors: &WebhookNamespaceSelectors,
    workload: &ManifestWorkload,
    cache: &WorkloadCache,
) -> Option<CreationOutcome> {
    if !workload.is_plain_or_first_component()
        || namespace_selectors.explain_why_webhook_skips_namespace(policies, &workload.name().namespace).is_some()
    {
        return None;
    }
    let namespace = FirstCreateInventory::new(workload.inventory_without_operator_objects(), workload.written_object());
    let Outcome { denied, patched, .. } =
        Simulation::without_warnings(policies, &namespace, list_model_lookups_unless_operator_component(workload))
            .with_cache(cache)
            .simulate_request(&without_recorded_limits(workload.written_object()), None);
    Some(CreationOutcome { denied, patched })
}

fn list_model_lookups_unless_operator_component<'a>(workload: &'a ManifestWorkload) -> &'a [Lookup] {
    if workload.component().is_some() { &[] } else { &workload.workload.references }
}

fn simulate_next_rollout(
    policies: &Policies,
    namespace_selectors: &WebhookNamespaceSelectors,
    workload: &ManifestWorkload,
    pods: &[Arc<Value>],
    cache: &WorkloadCache,
    shown: ShownAdvice,
) -> Option<SimulatedRollout> {
    if !workload.is_plain_or_first_component() {
        return None;
    }
    let stored = workload.written_object();
    let restarted = Arc::new(with_pod_restart_change(stored)?);
    if namespace_selectors.explain_why_webhook_skips_namespace(policies, &workload.name().namespace).is_some() {
        let outcome = Outcome { stored: Arc::clone(stored), ..Outcome::default() };
        return Some(SimulatedRollout {
            outcome,
            rules_fixable_by_adoption: Vec::new(),
            side_effects: OwnedValueSideEffects::default(),
        });
    }
    let inventory = WithPods { pods, inner: workload.inventory_without_operator_objects() };
    let simulation =
        Simulation::without_warnings(policies, &inventory, list_model_lookups_unless_operator_component(workload))
            .with_cache(cache);
    let mut outcome = simulation.simulate_request(&restarted, Some(stored));
    let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
    let mut adoptable = outcome.take_rules_fixable_by_adoption(policies, policy, stored);
    // The table of an audit says only whether adoption would add a maxmemory.
    let is_enough_for_table = outcome.denied.is_empty() && !outcome.lacks_maxmemory_despite(&adoptable);
    if outcome.keeps_request && (shown == ShownAdvice::All || !is_enough_for_table) {
        // Quotas and autoscalers may withhold a higher memory request even after adoption, so the update of the adopted
        // workload is simulated too.
        let (adopted, adopted_old) = (with_adopt_annotation(&restarted), with_adopt_annotation(stored));
        if outcome.denied.is_empty() {
            // The rollout is not denied, and further fixes can't cause a denial, so only the mutation is simulated.
            adoptable = simulation
                .list_rules_fixed_by_update(&adopted, &adopted_old)
                .difference(&outcome.patched)
                .cloned()
                .collect();
        } else {
            let adopted_outcome = simulation.simulate_request(&adopted, Some(&adopted_old));
            if adopted_outcome.denied.is_empty() {
                adoptable = adopted_outcome.patched.difference(&outcome.patched).cloned().collect();
            }
        }
    }
    let side_effects = OwnedValueSideEffects::from_owned_values_diff(stored, &outcome.stored);
    if workload.component().is_none() {
        let mut counted = Arc::unwrap_or_clone(outcome.stored);
        strip_fields_irrelevant_to_quota(&mut counted);
        outcome.stored = Arc::new(counted);
    }
    Some(SimulatedRollout { outcome, rules_fixable_by_adoption: adoptable, side_effects })
}
