//! Simulates the admission of one object in the API server's order: the mutating webhook, then the validating webhook.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::assess::assessment::Assessment;
use super::findings::evaluate::Scope;
use super::request::kind::reason_kind_is_never_patched;
use super::request::maker::usual_user;
use super::request::sender::Sender;
use super::resolve::{Resolution, Step, WorkloadCache};
use super::verdict::{Hook, Judged, Operation, Request, Verdict};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Search, Snapshot, is_kruise_in_place_update};
use crate::patch::{ownership, plan};
use crate::policy::{Action, Mode, Policies, Policy};
use crate::rules::{self, Finding, SettingGroup, setting_group_of_rule};

/// The result of a simulated admission. The sets contain rule ids.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) denied: BTreeSet<String>,
    pub(crate) warned: BTreeSet<String>,
    pub(crate) patched: BTreeSet<String>,
    /// True if the fixes did not converge, so nothing is patched.
    pub(crate) unsettled: bool,
    /// The object as it would be stored if nothing were denied, with its plan expanded.
    pub(crate) stored: Arc<Value>,
    /// The findings whose fix adds a directive, and is withheld because the workload lacks `plimsoll.dev/adopt`.
    pub(crate) withheld: Vec<Finding>,
    /// True if a memory request is not raised because the workload lacks `plimsoll.dev/adopt`.
    pub(crate) keeps_request: bool,
}

impl Outcome {
    /// Returns true if `directive` was missing and the mutation added it.
    pub(crate) fn has_added_directive(&self, directive: &str) -> bool {
        self.patched.iter().any(|rule| rules::rule_adds_directive(rule, directive))
    }

    /// Returns true if a warning or a denial reports that `directive` is still missing.
    pub(crate) fn still_lacks_directive(&self, directive: &str) -> bool {
        self.warned.union(&self.denied).any(|rule| rules::rule_adds_directive(rule, directive))
    }

    /// Returns true if maxmemory would still be missing after the fixes of `further_rules`.
    pub(crate) fn lacks_maxmemory_despite(&self, further_rules: &[String]) -> bool {
        self.still_lacks_directive("maxmemory") && !further_rules.iter().any(|rule| rules::rule_adds_maxmemory(rule))
    }

    /// Empties `withheld`, and returns the ids of the rules that this update of `old` would fix if the workload had the
    /// annotation `plimsoll.dev/adopt`.
    pub(crate) fn take_rules_fixable_by_adoption(
        &mut self,
        policies: &Policies,
        policy: &Policy,
        old: &Value,
    ) -> Vec<String> {
        let withheld = std::mem::take(&mut self.withheld);
        if withheld.is_empty()
            || policies.effective_mode_of_policy(policy) != Mode::Enforce
            || reason_kind_is_never_patched(&ObjectRef::of(old)).is_some()
            || is_kruise_in_place_update(old, &self.stored)
        {
            return Vec::new();
        }
        let owned = ownership::owned_values(old);
        let mut adoptable = BTreeSet::new();
        for finding in withheld {
            let mut assessment = Assessment::new(policy, finding);
            assessment.mark_fix_as_safe();
            assessment.withhold_if_delivery_forbidden(&owned);
            if assessment.should_apply_fix(policies) {
                adoptable.insert(assessment.finding.rule.to_string());
            }
        }
        if self.denied.is_subset(&adoptable) { adoptable.into_iter().collect() } else { Vec::new() }
    }
}

/// Simulates creating `object`, or updating `old` to `object`.
pub(crate) fn simulate_admission(
    policies: &Policies,
    object: &Arc<Value>,
    old: Option<&Arc<Value>>,
    inventory: &dyn Inventory,
) -> Outcome {
    Simulation { scope: Scope::All, ..Simulation::without_warnings(policies, inventory, &[]) }
        .simulate_request(object, old)
}

/// Simulates requests for one workload. The requests share cached models but no look-up results, because each request
/// must see only the objects that the webhook would fetch.
pub(crate) struct Simulation<'a> {
    policies: &'a Policies,
    inventory: &'a dyn Inventory,
    /// The look-ups that the workload is known to need. They are fetched first, which saves reading the workload twice.
    references: &'a [Lookup],
    scope: Scope<'static>,
    cache: WorkloadCache,
}

impl<'a> Simulation<'a> {
    /// Returns a simulation that reports only patched, denied and withheld findings, and omits other warnings.
    pub(crate) fn without_warnings(
        policies: &'a Policies,
        inventory: &'a dyn Inventory,
        lookups_to_prefetch: &'a [Lookup],
    ) -> Self {
        Self {
            policies,
            inventory,
            references: lookups_to_prefetch,
            scope: Scope::Outcome(&[]),
            cache: WorkloadCache::default(),
        }
    }

    /// Returns this simulation with a cache of models that other simulations of the workload have filled.
    pub(crate) fn with_cache(self, cache: &WorkloadCache) -> Self {
        Self { cache: cache.clone(), ..self }
    }

    /// Simulates only the mutating webhook on an update, and returns the ids of the rules that it fixes.
    pub(crate) fn list_rules_fixed_by_update(&self, object: &Arc<Value>, old: &Arc<Value>) -> BTreeSet<String> {
        self.simulate_mutation(object, Some(old)).verdict.fixed.iter().map(ToString::to_string).collect()
    }

    fn start(&self, hook: Hook, request: Request, seen: Snapshot) -> Resolution {
        let sender = Sender::of_next_deploy(&request.object).map(Arc::new);
        let mut resolution = Resolution::new(self.policies.clone(), hook, request, seen).with_cache(self.cache.clone());
        (resolution.scope, resolution.sender) = (self.scope, sender);
        resolution
    }

    /// Answers look-ups. A workload gets only the Services, budgets and autoscalers that may be its own.
    fn answer(&self, resolution: &mut Resolution, lookups: &[Lookup], object: &Value, old: Option<&Arc<Value>>) {
        for lookup in lookups {
            if let Some(search) = Search::for_neighbours(lookup, object, old.map(|old| &**old)) {
                let found = self.inventory.search(lookup, &search);
                resolution.record(lookup.clone(), found.map(|objects| objects.into_iter().cloned().collect()));
            } else if let Some(list) = self.inventory.shared_list(lookup) {
                resolution.record_shared(lookup.clone(), list);
            } else {
                resolution.record(lookup.clone(), self.inventory.answer(lookup));
            }
        }
    }

    fn finish(&self, resolution: &mut Resolution, object: &Value, old: Option<&Arc<Value>>) -> Verdict {
        loop {
            match resolution.advance() {
                Step::Done(verdict) => return *verdict,
                Step::LookUp(lookups) => self.answer(resolution, &lookups, object, old),
            }
        }
    }

    fn simulate_mutation(&self, object: &Arc<Value>, old: Option<&Arc<Value>>) -> SimulatedMutation {
        // A real request has no planned values in its Pod template, and the policy may refuse to plan them again.
        let object = &if old.is_some() {
            plan::store_as_plan_if_expanded(object)
        } else {
            plan::without_expanded_plan_values(object)
        };
        let request = Request {
            operation: if old.is_some() { Operation::Update } else { Operation::Create },
            subresource: None,
            target: ObjectRef::of(object),
            object: Arc::clone(object),
            old: old.map(plan::store_as_plan_if_expanded),
            user: usual_user(object).unwrap_or_else(|| "kubernetes-admin".to_owned()),
        };
        let mut seen = Snapshot::new();
        if let Some(budget) = self.inventory.budget() {
            seen.draw_on(budget.clone()); // The simulation counts against the budget of the calling review.
        }
        let mut mutation = self.start(Hook::Mutate, request.clone(), seen);
        self.answer(&mut mutation, self.references, object, old);
        let verdict = self.finish(&mut mutation, object, old);
        SimulatedMutation { request, verdict, seen: mutation.into_seen() }
    }

    /// Simulates creating `object`, or updating `old` to `object`.
    pub(crate) fn simulate_request(&self, object: &Arc<Value>, old: Option<&Arc<Value>>) -> Outcome {
        let SimulatedMutation { mut request, verdict: mutated, seen } = self.simulate_mutation(object, old);
        if !mutated.patch.is_empty() {
            // A patch that fails leaves the object as it was.
            let _ = json_patch::patch(Arc::make_mut(&mut request.object), &mutated.patch);
        }
        let stored = plan::expand_plan_if_present(&request.object);
        // The validation reuses the look-up results and models of the mutation.
        let verdict = self.finish(&mut self.start(Hook::Validate, request, seen), object, old);
        let findings = verdict.judged.iter().map(|judged| &judged.finding);
        let mut withheld: Vec<Finding> = findings.filter(|finding| awaits_adoption(finding)).cloned().collect();
        let keeps_request =
            withheld.iter().any(|finding| setting_group_of_rule(&finding.rule) == Some(SettingGroup::Request));
        withheld.retain(|finding| rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive.is_some()));
        Outcome {
            denied: list_rules_with_action(&verdict.judged, Action::Deny),
            warned: list_rules_with_action(&verdict.judged, Action::Warn),
            patched: mutated.fixed.iter().map(ToString::to_string).collect(),
            unsettled: mutated.unsettled,
            stored,
            keeps_request,
            withheld,
        }
    }
}

/// The mutating webhook's answer to a simulated request.
struct SimulatedMutation {
    request: Request,
    verdict: Verdict,
    seen: Snapshot,
}

/// Returns a copy of a workload with the annotation `plimsoll.dev/adopt`.
pub(crate) fn with_adopt_annotation(object: &Value) -> Arc<Value> {
    let mut object = object.clone();
    json_patch::merge(&mut object, &serde_json::json!({"metadata": {"annotations": {rules::ADOPT: "true"}}}));
    Arc::new(object)
}

/// Returns a workload without the limits that `adopt` has recorded, which the user's manifest lacks too.
pub(crate) fn without_recorded_limits(object: &Arc<Value>) -> Arc<Value> {
    let mut object = Arc::clone(object);
    if rules::Measurement::read_from_annotation(&object).is_some_and(|measurement| !measurement.limits.is_empty()) {
        let removal = serde_json::json!({"metadata": {"annotations": {rules::MEASURED_ANNOTATION: null}}});
        json_patch::merge(Arc::make_mut(&mut object), &removal);
    }
    object
}

fn awaits_adoption(finding: &Finding) -> bool {
    finding.fix.as_ref().and_then(|fix| fix.withheld.as_ref()).is_some_and(|withheld| withheld.is_adoptable)
}

/// Returns the ids of the rules that have an unsuppressed finding with `action`.
fn list_rules_with_action(judged: &[Judged], action: Action) -> BTreeSet<String> {
    judged.iter().filter(|judged| judged.counts_as(action)).map(|judged| judged.finding.rule.to_string()).collect()
}
