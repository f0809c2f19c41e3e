//! Simulates the admission of one object in the API server's order: the mutating webhook, then the validating webhook.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::assess::assessment::Assessment;
use super::findings::evaluate::Scope;
use super::request::kind::why_never_patched;
use super::request::maker::usual_user;
use super::resolve::{Resolution, WorkloadCache};
use super::verdict::{FIXED, Hook, Judged, Operation, Request};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Snapshot, is_updated_in_place};
use crate::patch::{ownership, plan};
use crate::policy::{Action, Mode, Policies, Policy};
use crate::rules::{self, Finding, SettingGroup, settings_of};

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
    pub(crate) fn is_given(&self, directive: &str) -> bool {
        reports_missing(&self.patched, directive)
    }

    /// Returns true if a warning or a denial reports that `directive` is still missing.
    pub(crate) fn is_left_without(&self, directive: &str) -> bool {
        reports_missing(&self.warned, directive) || reports_missing(&self.denied, directive)
    }

    /// Empties `withheld`, and returns the ids of the rules that this update of `old` would fix if the workload had the
    /// annotation `plimsoll.dev/adopt`.
    pub(crate) fn take_adoptable(&mut self, policies: &Policies, policy: &Policy, old: &Value) -> Vec<String> {
        let withheld = std::mem::take(&mut self.withheld);
        if withheld.is_empty()
            || policies.mode(policy) != Mode::Enforce
            || why_never_patched(&ObjectRef::of(old)).is_some()
            || is_updated_in_place(old, &self.stored)
        {
            return Vec::new();
        }
        let owned = ownership::owned_values(old);
        let mut adoptable = BTreeSet::new();
        for finding in withheld {
            let mut assessment = Assessment::new(policy, finding.into());
            assessment.trust();
            assessment.check_delivery(&owned);
            if assessment.is_due(policies) {
                adoptable.insert(assessment.violation.rule.to_string());
            }
        }
        if self.denied.is_subset(&adoptable) { adoptable.into_iter().collect() } else { Vec::new() }
    }
}

/// Returns true if any rule in `ids` reports that `directive` is missing.
fn reports_missing(ids: &BTreeSet<String>, directive: &str) -> bool {
    let mut entries = ids.iter().filter_map(|id| rules::entry(id));
    entries.any(|entry| entry.info.adds_directive == Some(directive))
}

/// Simulates creating `object`, or updating `old` to `object`.
pub(crate) fn ask(
    policies: &Policies,
    object: &Arc<Value>,
    old: Option<&Arc<Value>>,
    inventory: &dyn Inventory,
) -> Outcome {
    Simulation { scope: Scope::All, ..Simulation::of_outcomes(policies, inventory, &[]) }.ask(object, old)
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
    pub(crate) fn of_outcomes(policies: &'a Policies, inventory: &'a dyn Inventory, references: &'a [Lookup]) -> Self {
        Self { policies, inventory, references, scope: Scope::Outcome(&[]), cache: WorkloadCache::default() }
    }

    /// Simulates creating `object`, or updating `old` to `object`.
    pub(crate) fn ask(&self, object: &Arc<Value>, old: Option<&Arc<Value>>) -> Outcome {
        let Self { policies, inventory, scope, .. } = *self;
        // A real request has no planned values in its Pod template, and the policy may refuse to plan them again.
        let object = &if old.is_some() { plan::folded(object) } else { plan::as_written(object) };
        let mut request = Request {
            operation: if old.is_some() { Operation::Update } else { Operation::Create },
            subresource: None,
            target: ObjectRef::of(object),
            object: Arc::clone(object),
            old: old.map(plan::folded),
            user: usual_user(object).unwrap_or_else(|| "kubernetes-admin".to_owned()),
        };
        let mut fetch = |lookup: &Lookup| inventory.answer(lookup);
        let mut seen = Snapshot::new();
        if let Some(budget) = inventory.budget() {
            seen.draw_on(budget.clone()); // The simulation counts against the budget of the calling review.
        }
        let mutation = Resolution::new(policies.clone(), Hook::Mutate, request.clone(), seen);
        let mut mutation = mutation.with_cache(self.cache.clone()).with_scope(scope);
        for lookup in self.references {
            mutation.record(lookup.clone(), fetch(lookup));
        }
        let mutated = mutation.finish(&mut fetch);
        let fixed = mutated.audit_annotations.get(FIXED).map(String::as_str).unwrap_or_default();
        let patched = fixed.split(',').filter(|rule| !rule.is_empty()).map(str::to_owned).collect();
        if !mutated.patch.is_empty() {
            // A patch that fails leaves the object as it was.
            let _ = json_patch::patch(Arc::make_mut(&mut request.object), &mutated.patch);
        }
        let stored = plan::unfolded(&request.object);
        // The validation reuses the look-up results and models of the mutation.
        let validation = Resolution::new(policies.clone(), Hook::Validate, request, mutation.into_seen());
        let verdict = validation.with_cache(self.cache.clone()).with_scope(scope).finish(&mut fetch);
        Outcome {
            denied: list_rules(&verdict.judged, Action::Deny),
            warned: list_rules(&verdict.judged, Action::Warn),
            patched,
            unsettled: mutated.unsettled,
            stored,
            keeps_request: verdict.judged.iter().any(|judged| is_kept_request(&judged.finding)),
            withheld: verdict.judged.into_iter().map(|judged| judged.finding).filter(awaits_adoption).collect(),
        }
    }
}

/// Returns a copy of a workload with the annotation `plimsoll.dev/adopt`.
pub(crate) fn adopted(object: &Value) -> Arc<Value> {
    let mut object = object.clone();
    json_patch::merge(&mut object, &serde_json::json!({"metadata": {"annotations": {rules::ADOPT: "true"}}}));
    Arc::new(object)
}

fn is_kept_request(finding: &Finding) -> bool {
    finding.fix.as_ref().and_then(|fix| fix.withheld.as_ref()).is_some_and(|withheld| withheld.is_adoptable)
        && settings_of(&finding.rule) == Some(SettingGroup::Request)
}

fn awaits_adoption(finding: &Finding) -> bool {
    finding.fix.as_ref().and_then(|fix| fix.withheld.as_ref()).is_some_and(|withheld| withheld.is_adoptable)
        && rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive.is_some())
}

/// Returns the ids of the rules that have an unsuppressed finding with `action`.
fn list_rules(judged: &[Judged], action: Action) -> BTreeSet<String> {
    let counted = judged.iter().filter(|judged| judged.action == action && judged.suppressed_by.is_none());
    counted.map(|judged| judged.finding.rule.to_string()).collect()
}
