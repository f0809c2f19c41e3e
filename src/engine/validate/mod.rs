//! Denials and warnings: the policy's action, capped by mode and door, then the ratchet.

pub(super) mod action;
pub(super) mod answer;
pub(super) mod caps;
pub(super) mod dry_run;
mod missed_mutation;
pub(super) mod missed_update;
mod neighbours;
pub(super) mod next_rollout;
pub(super) mod ratchet;
mod requests;
mod stored_config;

use serde_json::Value;

use self::action::{action_at_admission, action_without_fix, is_denied_when_new};
use self::answer::build_verdict;
use self::dry_run::defer_denials;
use self::missed_mutation::{explain_unmutated, is_unmutated};
use self::missed_update::refuse_dropped_values;
use self::neighbours::{hidden_directives, neighbour_findings};
use self::next_rollout::warn_of_next_rollouts;
use self::ratchet::{Before, Findings, RolloutHistory, model_at_last_rollout};
use self::requests::explain_kept_requests;
use self::stored_config::explain_stored_config;
use super::capacity::Capacity;
use super::capacity::shortage::warn_of_shortage;
use super::findings::charts::ChartWording;
use super::findings::derivation::derivation_for;
use super::findings::evaluate::evaluate;
use super::message;
use super::message::quotes::Quotes;
use super::request::kind::RequestKind;
use super::request::needs::LookupNeeds;
use super::request::review::Review;
use super::verdict::{Hook, Judged, Verdict};
use crate::patch::ownership;
use crate::policy::{Action, Exception, Policies, Policy, Target};
use crate::rules::{Context, Door, Finding, Scene};
use crate::workload::Workload;

pub(crate) fn validate(policies: &Policies, review: &Review) -> Verdict {
    let findings = match review.kind {
        RequestKind::Workload | RequestKind::Child | RequestKind::Scale | RequestKind::Resize => {
            workload_findings(policies, review)
        }
        RequestKind::ConfigMap | RequestKind::Service | RequestKind::Claim => neighbour_findings(policies, review),
        RequestKind::Other => return Verdict::default(),
    };
    let waiver = explain_waived_denial(policies, review, &findings);
    let mut judged = judge_findings(policies, review, findings);
    let deferred = defer_denials(policies, review, &mut judged);
    let existing = review.past.leftover.clone().filter(|_| waiver.is_some() || judged.iter().any(is_withheld));
    let mut warnings = warn_of_side_effects(policies, review, &judged);
    warnings.extend(waiver.into_iter().chain(deferred));
    let mut verdict = build_verdict(judged, warnings, &review.request.target);
    if let Some(denial) = &mut verdict.denial
        && let Some(note) = explain_stored_config(review, &verdict.judged)
    {
        *denial = format!("{denial}\n{note}");
    }
    verdict.audit_annotations.extend(existing.map(|leftover| ("existing".to_owned(), leftover)));
    if review.has_unread {
        warn_of_unread(policies, review, &mut verdict);
    }
    refuse_dropped_values(policies, review, verdict)
}

/// The findings that are not off, each with its action.
fn judge_findings(policies: &Policies, review: &Review, findings: Findings) -> Vec<Judged> {
    let quotes = Quotes::of(review);
    let is_unmutated = !findings.now.is_empty() && is_unmutated(review);
    let mut judged = Vec::new();
    for (policy, mut finding) in findings.now {
        let cap = policies.mode(policy).cap();
        let action = action_at_admission(policy, review, &finding, &findings.before).min(cap);
        if action == Action::Off {
            continue;
        }
        if cap != Action::Deny || policy.action(&finding.rule, finding.severity).0 != Action::Mutate {
            forget_withheld(&mut finding); // The policy does not ask for the fix.
        }
        if is_unmutated {
            explain_unmutated(policies, policy, review, &mut finding);
        }
        quotes.hide(&mut finding);
        let suppressed_by = policies.excepted(policy, &finding).map(Exception::title);
        judged.push(Judged::new(finding, action, suppressed_by));
    }
    judged
}

/// The warning for a create that would be denied if no Pods or claims were left of the workload.
fn explain_waived_denial(policies: &Policies, review: &Review, findings: &Findings) -> Option<String> {
    let leftover = review.past.leftover.as_ref()?;
    for (policy, finding) in &findings.now {
        if policies.mode(policy).cap() == Action::Deny
            && is_denied_when_new(policy, review, finding)
            && action_at_admission(policy, review, finding, &findings.before) < Action::Deny
        {
            return Some(format!(
                "{leftover}: findings that would deny a new {} are only warnings",
                review.request.target.kind
            ));
        }
    }
    None
}

/// Warnings that belong to no finding: what a ConfigMap does to later rollouts, or a workload to its quota.
fn warn_of_side_effects(policies: &Policies, review: &Review, judged: &[Judged]) -> Vec<String> {
    if review.kind == RequestKind::ConfigMap {
        [hidden_directives(review), warn_of_next_rollouts(policies, review, judged)].concat()
    } else {
        warn_of_shortage(policies, review)
    }
}

/// Says that not all workloads around an object were judged. It comes first, since the last warnings may not fit.
fn warn_of_unread(policies: &Policies, review: &Review, verdict: &mut Verdict) {
    verdict.audit_annotations.insert("unchecked".to_owned(), "workloads".to_owned());
    let policy = policies.of(&Target::namespace(&review.request.target.namespace));
    // A claim or Service of which no workload is known is likely a stranger's.
    let concerns_redis = review.kind == RequestKind::ConfigMap || !review.related.is_empty();
    if concerns_redis && policies.mode(policy).cap() >= Action::Warn {
        verdict
            .warnings
            .insert(0, "it was not checked with all workloads that may use it; run `plimsoll audit`".to_owned());
        verdict.warnings = message::fit(std::mem::take(&mut verdict.warnings));
    }
}

/// Whether a fix is left out for the sake of data that may be running.
fn is_withheld(judged: &Judged) -> bool {
    judged.finding.fix.as_ref().is_some_and(|fix| fix.withheld.is_some())
}

fn forget_withheld(finding: &mut Finding) {
    if let Some(fix) = &mut finding.fix {
        fix.withheld = None;
    }
}

fn workload_findings<'a>(policies: &'a Policies, review: &Review) -> Findings<'a> {
    let Some(new) = &review.new else { return Findings::default() };
    let request = review.request;
    let policy = policies.of(&Target::workload(new, &request.object));
    // The same apply may have changed a ConfigMap a moment ago; its dry run has not.
    let stored = review.past.object.as_ref().zip(review.old.as_ref());
    let stored = stored.filter(|(stored, _)| !review.is_dry_run && !ownership::same_template(stored, &request.object));
    let at_rollout = stored.and_then(|(stored, old)| model_at_last_rollout(stored, old));
    let context = read_context(review, policy, &request.object, at_rollout.as_ref().or(review.old.as_deref()));
    let mut now = evaluate(policy, &Scene::new(&context, new, &request.object, review.surroundings.inventory));
    let excused = explain_kept_requests(policy, review, &mut now);
    if review.kind == RequestKind::Workload {
        let capacity =
            Capacity { policies, policy, inventory: review.surroundings.inventory, stored: request.old.as_deref() };
        capacity.withhold(&mut now, &request.object, new);
    }
    // What no active rule needs was not looked up, so nobody has to hear that it could not be seen.
    let needs = LookupNeeds::of_hook(Hook::Validate, policies, policy, request);
    now.retain(|finding| finding.needs.as_ref().is_none_or(|unseen| needs.include_unseen(unseen)));
    ChartWording::new(&context, new, &request.object).rewrite(&mut now);
    let mut before = find_before(policy, review, &now);
    before.returned.extend(excused);
    Findings { now: now.into_iter().map(|finding| (policy, finding)).collect(), before }
}

/// The findings on the stored workload, which an update may keep. They are found with today's ConfigMaps. Where the update may be
/// denied, they are also found with the settings of its last rollout, and of a revision that it returns to.
fn find_before(policy: &Policy, review: &Review, now: &[Finding]) -> Before {
    let (Some(stored), Some(old), Some(new)) = (&review.past.object, &review.old, &review.new) else {
        return Before::default();
    };
    if now.is_empty() || review.past.is_forgeable {
        return Before::default();
    }
    let find = |object: &Value, workload: &Workload| {
        evaluate(
            policy,
            &Scene::new(&read_context(review, policy, object, None), workload, object, review.surroundings.inventory),
        )
    };
    let mut old = Workload::clone(old);
    old.fill_unknown(new);
    let mut before = Before { found: find(stored, &old), ..Before::default() };
    let is_denied = |finding: &Finding| action_without_fix(policy, finding) == Action::Deny;
    if review.kind != RequestKind::Workload || !now.iter().any(is_denied) {
        return before;
    }
    let Some(rollout) = RolloutHistory::of(review) else { return before };
    before.at_rollout = rollout.model_at_rollout(&old).map(|workload| find(stored, &workload));
    if now.iter().any(|finding| is_denied(finding) && !before.holds(finding)) {
        for (object, workload) in rollout.returned_models() {
            before.returned.extend(find(&object, &workload));
        }
    }
    before
}

/// The context that rules get with a workload under review.
fn read_context<'a>(review: &Review, policy: &Policy, object: &Value, old: Option<&'a Workload>) -> Context<'a> {
    Context::new(Door::Admission, review.lifecycle, derivation_for(policy, object))
        .owned(ownership::owned_values(object))
        .old(old)
        .data_holder(review.past.leftover.clone())
}
