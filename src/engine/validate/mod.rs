//! Denials and warnings: the policy's action, capped by mode and door, then the ratchet.

mod action;
mod caps;
mod missed_mutation;
mod neighbours;
pub(super) mod next_rollout;
pub(super) mod ratchet;

use std::collections::BTreeSet;

use serde_json::Value;

use self::action::{action_at_admission, action_without_fix, is_denied_when_new};
use self::missed_mutation::{explain_unmutated, is_unmutated};
use self::neighbours::{hidden_directives, neighbour_findings};
use self::next_rollout::warn_of_next_rollouts;
use self::ratchet::{Before, Findings, Rollout};
use super::capacity::Capacity;
use super::capacity::shortage::warn_of_shortage;
use super::findings::derivation::derivation_for;
use super::findings::evaluate::evaluate;
use super::message;
use super::message::quotes::Quotes;
use super::request::kind::RequestKind;
use super::request::needs::Needs;
use super::request::review::Review;
use super::verdict::{Hook, Judged, Verdict};
use crate::kubernetes::ObjectRef;
use crate::patch::ownership;
use crate::policy::{Action, Exception, Policies, Policy, Target};
use crate::rules::{Context, Door, Finding};
use crate::workload::Workload;

/// Findings that one denial lists.
const MAX_DENIAL_LINES: usize = 50;

pub(crate) fn validate(policies: &Policies, review: &Review) -> Verdict {
    let mut extra = Vec::new();
    let findings = match review.kind {
        RequestKind::Workload | RequestKind::Child | RequestKind::Scale | RequestKind::Resize => {
            workload_findings(policies, review)
        }
        RequestKind::ConfigMap => {
            extra = hidden_directives(review);
            neighbour_findings(policies, review)
        }
        RequestKind::Service | RequestKind::Claim => neighbour_findings(policies, review),
        RequestKind::Other => return Verdict::default(),
    };
    let mut judged = Vec::new();
    let quotes = Quotes::of(review);
    let is_unmutated = is_unmutated(review);
    let mut is_softened = false;
    for (policy, mut finding) in findings.now {
        let mode = policies.mode(policy).cap();
        let action = action_at_admission(policy, review, &finding, &findings.before).min(mode);
        is_softened |= action < Action::Deny && mode == Action::Deny && is_denied_when_new(policy, review, &finding);
        if mode != Action::Deny || policy.action(&finding.rule, finding.severity).0 != Action::Mutate {
            forget_withheld(&mut finding); // Nobody wants it done.
        }
        if is_unmutated {
            explain_unmutated(policies, policy, review, &mut finding);
        }
        if action > Action::Off {
            quotes.hide(&mut finding);
            let suppressed_by = policies.excepted(policy, &finding).map(Exception::title);
            judged.push(Judged::new(finding, action, suppressed_by));
        }
    }
    extra.extend(warn_of_shortage(policies, review));
    if review.kind == RequestKind::ConfigMap {
        extra.extend(warn_of_next_rollouts(policies, review, &judged));
    }
    let left = review.past.left.as_ref().filter(|_| is_softened || judged.iter().any(is_withheld));
    if let Some(left) = left.filter(|_| is_softened) {
        extra.push(format!("{left}: what is denied of a new {} is only warned of", review.request.target.kind));
    }
    let mut verdict = verdict(judged, extra, &review.request.target);
    verdict.audit_annotations.extend(left.map(|left| ("existing".to_owned(), left.clone())));
    if review.has_unread {
        tell_of_unread(policies, review, &mut verdict);
    }
    verdict
}

/// Says that not all workloads around an object were judged. It comes first, since the last warnings may not fit.
fn tell_of_unread(policies: &Policies, review: &Review, verdict: &mut Verdict) {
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

fn verdict(judged: Vec<Judged>, extra: Vec<String>, target: &ObjectRef) -> Verdict {
    let counts = |judged: &&Judged| judged.suppressed_by.is_none();
    let of = |action: Action| judged.iter().filter(counts).filter(move |judged| judged.action == action);
    let listed = of(Action::Deny).take(MAX_DENIAL_LINES);
    let mut denied: Vec<String> = listed.map(|judged| message::denial_line(&judged.finding, target)).collect();
    let more = of(Action::Deny).count() - denied.len();
    denied.extend((more > 0).then(|| format!("and {more} more")));
    let warned: Vec<&Finding> = of(Action::Warn).map(|judged| &judged.finding).collect();
    let mut warnings = message::warnings(&warned, target);
    warnings.extend(extra);
    let mut verdict = Verdict { warnings: message::fit(warnings), ..Verdict::default() };
    if !denied.is_empty() {
        verdict.denial = Some(denied.join("\n"));
    }
    let mut entries: Vec<String> = judged
        .iter()
        .filter(counts)
        .map(|judged| format!("{}={}", judged.finding.rule, judged.action.name()))
        .collect();
    entries.sort_unstable();
    entries.dedup();
    if !entries.is_empty() {
        verdict.audit_annotations.insert("findings".to_owned(), entries.join(","));
    }
    let by =
        judged.iter().filter_map(|judged| Some(format!("{}={}", judged.finding.rule, judged.suppressed_by.as_ref()?)));
    let excepted: BTreeSet<String> = by.collect();
    if !excepted.is_empty() {
        verdict.audit_annotations.insert("excepted".to_owned(), excepted.into_iter().collect::<Vec<_>>().join(","));
    }
    verdict.judged = judged;
    verdict
}

fn workload_findings<'a>(policies: &'a Policies, review: &Review) -> Findings<'a> {
    let Some(new) = &review.new else { return Findings::default() };
    let request = review.request;
    let policy = policies.of(&Target::workload(new, &request.object));
    let context = read_context(review, policy, &request.object, review.old.as_deref());
    let mut now = evaluate(policy, &context, new);
    if review.kind == RequestKind::Workload {
        let capacity =
            Capacity { policies, policy, inventory: review.surroundings.inventory, stored: request.old.as_deref() };
        capacity.withhold(&mut now, &request.object, new);
    }
    // What no active rule needs was not looked up, so nobody has to hear that it could not be seen.
    let needs = Needs::of_hook(Hook::Validate, policies, policy, request);
    now.retain(|finding| finding.needs.as_ref().is_none_or(|unseen| needs.include_unseen(unseen)));
    let before = find_before(policy, review, &now);
    Findings { now: now.into_iter().map(|finding| (policy, finding)).collect(), before }
}

/// What was wrong with a workload before an update: as the objects are, and where that may deny something as they were.
fn find_before(policy: &Policy, review: &Review, now: &[Finding]) -> Before {
    let (Some(stored), Some(old), Some(new)) = (&review.past.object, &review.old, &review.new) else {
        return Before::default();
    };
    if now.is_empty() || review.past.is_forgeable {
        return Before::default();
    }
    let find =
        |object: &Value, workload: &Workload| evaluate(policy, &read_context(review, policy, object, None), workload);
    let mut old = Workload::clone(old);
    old.fill_unknown(new);
    let mut before = Before { found: find(stored, &old), ..Before::default() };
    let is_denied = |finding: &Finding| action_without_fix(policy, finding) == Action::Deny;
    if review.kind != RequestKind::Workload || !now.iter().any(is_denied) {
        return before;
    }
    let Some(rollout) = Rollout::of(review) else { return before };
    before.at_rollout = rollout.model_at_rollout(&old).map(|workload| find(stored, &workload));
    if now.iter().any(|finding| is_denied(finding) && !before.holds(finding)) {
        for (object, workload) in rollout.returned_models() {
            before.returned.extend(find(&object, &workload));
        }
    }
    before
}

/// What the rules are told besides a workload under review.
fn read_context<'a>(review: &Review, policy: &Policy, object: &Value, old: Option<&'a Workload>) -> Context<'a> {
    Context::new(Door::Admission, review.lifecycle, derivation_for(policy, object))
        .owned(ownership::owned_values(object))
        .old(old)
        .data(review.past.left.clone())
}
