//! The verdict of the validating webhook on a resource.

use std::collections::BTreeSet;

use serde_json::Value;

use super::found::Found;
use super::mutate::answer_again;
use super::part::{Part, read_parts};
use super::rollout::plan;
use super::state::State;
use crate::engine::message::quotes::Quotes;
use crate::engine::request::brought_back::is_restored_by_velero;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::maker::Maker;
use crate::engine::request::needs::LookupNeeds;
use crate::engine::validate::action::action_without_fix;
use crate::engine::validate::answer::build_verdict;
use crate::engine::validate::caps::strongest_action;
use crate::engine::validate::dry_run::{describe_deferred, hide_objects};
use crate::engine::validate::missed_update::answer_dropped;
use crate::engine::validate::ratchet::Before;
use crate::engine::verdict::{Hook, Judged, Request, Verdict};
use crate::patch::resource::{Marked, exposes_mark, holds};
use crate::policy::{Action, Exception};
use crate::rules::Finding;

pub(super) fn validate(state: &State, request: &Request, parts: &[Part], is_dry_run: bool) -> Verdict {
    let resource = &*request.object;
    let mut found = state.survey(resource, parts, &Marked::of(resource));
    explain_unmutated(state, resource, &mut found);
    let mut judged = judge_findings(state, request, parts, found);
    let deferred = if is_dry_run { defer_denials(state, request, &mut judged) } else { None };
    // Components that share a field would repeat each other.
    let mut distinct: Vec<Judged> = Vec::new();
    for one in &judged {
        if !distinct.iter().any(|other| is_repeated(one, other)) {
            distinct.push(one.clone());
        }
    }
    let more: Vec<_> = state.warn_of_early_raise(resource).into_iter().chain(deferred).collect();
    let mut verdict = Verdict { judged, ..build_verdict(distinct, more, &request.target) };
    verdict.audit_annotations.extend(state.past.leftover.clone().map(|leftover| ("existing".to_owned(), leftover)));
    let is_mutated = Maker::of(resource, &request.user).is_none();
    match parts.first().filter(|_| is_mutated).map(|part| state.policies.mode(state.policy_of(resource, part))) {
        Some(mode) => answer_dropped(mode, request, list_dropped(state, resource), verdict),
        None => verdict,
    }
}

fn is_repeated(one: &Judged, other: &Judged) -> bool {
    let key = |judged: &Judged| {
        let Finding { rule, at, gap, fix, fact, .. } = &judged.finding;
        let advice = fix.as_ref().map(|fix| fix.description.clone());
        (rule.clone(), at.clone(), gap.to_bits(), *fact, advice, judged.action, judged.suppressed_by.is_some())
    };
    key(one) == key(other)
}

/// Gives each finding its action: the policy's, capped by the mode and by what ran before.
pub(super) fn judge_findings(state: &State, request: &Request, parts: &[Part], found: Vec<Found>) -> Vec<Judged> {
    let before = find_before(state, parts, &found);
    let models = parts.iter().map(|part| &part.model);
    let quotes = Quotes::of_surroundings(&request.object, models, state.surroundings.inventory);
    let is_never_denied = state.past.is_unseen
        || is_restored_by_velero(request)
        || Maker::of(&request.object, &request.user).is_some()
        || parts.iter().any(|part| state.orphan(part).is_some());
    let mut judged = Vec::new();
    for Found { policy, mut finding, is_excused, .. } in found {
        let mut action =
            action_without_fix(policy, &finding).min(strongest_action(RequestKind::Workload, request, &finding));
        if let Some(unseen) = &finding.needs {
            if !LookupNeeds::of_hook(Hook::Validate, state.policies, policy, request).include_unseen(unseen) {
                continue;
            }
            action = if state.stored.is_none() { Action::Warn } else { action };
        }
        if is_never_denied || is_excused || before.holds(&finding) {
            action = action.min(Action::Warn);
        }
        action = action.min(state.policies.mode(policy).cap());
        let is_asked_for = state.enforces(policy) && policy.action(&finding.rule, finding.severity).0 == Action::Mutate;
        if let Some(fix) = finding.fix.as_mut().filter(|_| !is_asked_for) {
            fix.withheld = None;
        }
        if action != Action::Off {
            quotes.hide(&mut finding);
            let suppressed_by = state.policies.excepted(policy, &finding).map(Exception::title);
            judged.push(Judged::new(finding, action, suppressed_by));
        }
    }
    judged
}

/// Lists the findings on the stored resource, which an update may keep. A component that is added, such as embedded Sentinels,
/// may have what the same field gave others.
fn find_before(state: &State, parts: &[Part], now: &[Found]) -> Before {
    let Some(stored) = state.stored.filter(|_| !now.is_empty()) else { return Before::default() };
    let mut old = state.old.clone();
    for old in &mut old {
        if let Some(new) = parts.iter().find(|new| new.name() == old.name()) {
            old.model.fill_unknown(&new.model);
        }
    }
    let fresh = State { past: state.past.clone(), ..State::new(state.policies, state.surroundings, state.writer) };
    let found: Vec<Finding> =
        fresh.survey(stored, &old, &Marked::of(stored)).into_iter().map(|one| one.finding).collect();
    let mut returned = Vec::new();
    for Found { part, finding, .. } in now {
        let is_added = parts.get(*part).is_some_and(|part| state.old_part(part.name()).is_none());
        if is_added
            && found.iter().any(|old| old.rule == finding.rule && old.at == finding.at && finding.gap <= old.gap)
        {
            returned.push(finding.clone());
        }
    }
    Before { found, at_rollout: None, returned }
}

/// Says why the fixes of a new resource were not applied, where they would have been.
fn explain_unmutated(state: &State, resource: &Value, found: &mut [Found]) {
    if state.stored.is_some() || !found.iter().any(|one| one.is_due(state.policies)) {
        return;
    }
    let Some(plan) = plan(state, resource) else { return };
    let lost = Marked::of(resource).waiting;
    for one in found.iter_mut().filter(|one| plan.applied.iter().any(|fixed| fixed.finding.is_same(&one.finding))) {
        let is_pruned = lost.keys().any(|field| one.writes_to(field));
        let why =
            if is_pruned { "the operator's CRD has no such field" } else { "the mutating webhook gave no answer" };
        one.withhold(why.to_owned());
    }
}

/// Turns the denials that depend on other objects into warnings: the same apply may change those first.
fn defer_denials(state: &State, request: &Request, judged: &mut [Judged]) -> Option<String> {
    let is_denied = |judged: &Judged| judged.action == Action::Deny && judged.suppressed_by.is_none();
    if !judged.iter().any(is_denied) {
        return None;
    }
    let hidden = hide_objects(state.surroundings.inventory, &request.target.namespace);
    let alone = State::new(state.policies, state.surroundings.with(&hidden), state.writer);
    let parts = read_parts(&request.object, alone.surroundings);
    let mut certain = alone.survey(&request.object, &parts, &Marked::of(&request.object));
    certain.retain(|one| one.finding.needs.is_none() && !one.finding.is_assumed());
    let mut rules = BTreeSet::new();
    for judged in judged.iter_mut().filter(|judged| is_denied(judged)) {
        if !certain.iter().any(|one| one.finding.is_same(&judged.finding)) {
            judged.action = Action::Warn;
            rules.insert(judged.finding.rule.to_string());
        }
    }
    describe_deferred(rules)
}

/// Lists what a mutation would keep and the update lacks. Then the mutating webhook gave no answer.
fn list_dropped(state: &State, resource: &Value) -> Vec<String> {
    let Some(stored) = state.stored else { return Vec::new() };
    let mut lacking = Marked::of(stored).owned;
    let mut dropped = Vec::new();
    if !lacking.is_empty() && exposes_mark(state.writer, resource) && !exposes_mark(state.writer, stored) {
        dropped.push("ignoreAnnotations".to_owned());
    }
    let brought = Marked::of(resource).owned;
    lacking.retain(|field, entry| !holds(resource, field, entry) && !brought.contains_key(field));
    if lacking.is_empty() {
        return dropped;
    }
    let mutated = answer_again(state, resource).or_else(|| Some(plan(state, resource)?.object));
    let kept = mutated.map(|mutated| Marked::of(&mutated).owned).unwrap_or_default();
    dropped.extend(lacking.keys().filter(|field| kept.contains_key(field)).map(|field| field.name().to_owned()));
    dropped
}
