//! The verdict of the mutating webhook on a workload or an operator's resource.
//!
//! An update may hold our own patch already: another mutating webhook came after us, and the API server asks again. The mark
//! in a request proves nothing, so the values that it claims are removed and the update is answered as it was the first time.
//! If that answer owns the same values, it applies again. A manifest that was copied from a stored object is read likewise.

use std::sync::Arc;

use serde_json::Value;

use super::overridden::warn_of_overridden;
use super::patched::{Mutation, patched};
use super::template::patch_template;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::message;
use crate::engine::message::changes::sum_up_fixes;
use crate::engine::message::warning::{Applied, warn_briefly, warn_of_fixed, warn_of_unfixed};
use crate::engine::operator::rollout::FieldChanges;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Hook, Judged, Request, Verdict};
use crate::patch::ownership::receipt::has_receipt;
use crate::patch::ownership::{self, Record, Update};
use crate::patch::{self, Entry, Mark, resource};
use crate::policy::{Action, Mode, Policies};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::ruleset::denies_alone;
use crate::rules::{self, Cost, Edit, MAXMEMORY_POLICY, Remark, Violation};

/// The patch of a workload, which may hold that patch already.
pub(crate) fn patch_once(policies: &Policies, review: Review) -> Verdict {
    let Some(again) = answer_again(policies, &review) else { return patch_workload(policies, review) };
    // The mark does not say how the first request spelled a value. An object that needs no change is left so.
    let is_settled = !again.patch.is_empty() && {
        let as_received = patch_workload(policies, review);
        as_received.patch.is_empty() && !as_received.unsettled
    };
    if is_settled { Verdict::default() } else { again }
}

/// The answer to an update that brings our patch along; nothing for any other request. Who asks has been warned before.
fn answer_again(policies: &Policies, review: &Review) -> Option<Verdict> {
    let (request, stored) = (review.request, review.past.object.as_deref()?);
    let before = match review.operator {
        Some(operator) => resource::take_out_resubmitted(operator, &request.object, stored)?,
        None if is_taken_over_copy(stored, &request.object) => return None,
        None => ownership::take_out_resubmitted(&request.object, stored)?,
    };
    let object = Arc::new(before.object);
    let first = Request { object: Arc::clone(&object), ..request.clone() };
    let options = ReviewOptions {
        scope: Scope::All,
        now: review.now,
        is_dry_run: false,
        is_lone_edit: false,
        prior: PriorSource::Inventory,
    };
    let cached = CachedReads { intent: Some(review.intent.clone()), ..CachedReads::default() };
    let answer = patch_workload(policies, Review::read(Hook::Mutate, &first, review.surroundings, options, cached));
    let mut patched = (*object).clone();
    json_patch::patch(&mut patched, &answer.patch).ok()?;
    let owned =
        if review.operator.is_some() { resource::still_owned(&patched) } else { ownership::still_owned(&patched) };
    let is_owned = before.keys.iter().all(|key| owned.entries.contains_key(key));
    let keeps_pods = review.operator.is_none() && ownership::same_template(&patched, stored);
    // The mark in a copy is outdated from its first apply on, and must not cause a second rollout.
    if !keeps_pods && matches!(review.update, Some(Update::Unchanged(_))) {
        return None;
    }
    let is_applied_again = keeps_pods && Record::revision_returned_to(stored, &request.object).is_none();
    (is_owned || is_applied_again)
        .then(|| Verdict { patch: patch::diff(&request.object, &patched), ..Verdict::default() })
}

/// Returns true for a copied manifest whose first apply made its directives the user's. Our own answer would have a receipt.
fn is_taken_over_copy(stored: &Value, received: &Value) -> bool {
    let (marked, claimed) = (Mark::of(stored), ownership::still_owned(received));
    let is_taken_over = claimed.entries.iter().any(|(key, entry)| {
        entry.is_directive()
            && marked.entries.get(key) == Some(&Entry::awaited())
            && ownership::holds(stored, &claimed, key)
    });
    is_taken_over && !has_receipt(stored, received)
}

fn patch_workload(policies: &Policies, review: Review) -> Verdict {
    let Review { request, operator, .. } = review;
    // A plan is no drift, so nothing has to be written into Git.
    let gitops =
        if review.writes_to_pods(policies) { None } else { review.new.first().and_then(|part| part.model.gitops) };
    let may_warn = review.policy(policies).is_some_and(|policy| policies.mode(policy) != Mode::Observe);
    let is_brief = review.answers_briefly(policies);
    let opening = if denies_alone(review.answering_policy(policies).ruleset) { "Plimsoll changed" } else { "changed:" };
    let intent = review.intent.clone();
    let is_worded = review.is_worded();
    let mutation = match operator {
        Some(operator) => {
            let assessor = Assessor { scope: Scope::Builtin, ..review.assessor(policies) };
            let assessor = Assessor { stored: assessor.stored.map(|stored| intent.before(stored)), ..assessor };
            FieldChanges::new(&assessor, operator, &request.object).map(FieldChanges::into_mutation)
        }
        None => patch_template(policies, review),
    };
    let Some(Mutation { object, mut fixed, mut left, warnings }) = mutation else {
        return Verdict { unsettled: true, ..Verdict::default() };
    };
    let Some(object) = object else { return Verdict::default() };
    if is_brief {
        // The validation only names the others.
        left.retain(|assessment| is_reported(policies, assessment, &fixed));
    }
    drop_repeated_cost(policies, &mut fixed, &left, is_brief);
    correct_default_capacity(&mut fixed);
    let mut verdict = patched(patch::diff(&request.object, &object), &fixed);
    if is_worded && is_brief {
        verdict.warnings = sum_up_fixes(opening, &fixed, &request.target, gitops);
    } else if is_worded {
        for violation in &fixed {
            let leaves_finding =
                left.iter().any(|other| other.added_directive().is_none() && comes_with(other, violation));
            verdict.warnings.extend(warn_of_fixed(violation, Applied { gitops, leaves_finding }));
        }
    }
    verdict.warnings.extend(warnings);
    for assessment in left {
        if is_reported(policies, &assessment, &fixed) {
            let violation = assessment.into_violation();
            verdict.warnings.extend(if is_brief {
                warn_briefly(&violation, &request.target, None, &|_| {})
            } else {
                warn_of_unfixed(&violation, &request.target, &|_| {})
            });
            verdict.judged.push(Judged::new(violation.into_finding(), Action::Warn, None));
        }
    }
    if may_warn && is_worded {
        verdict.warnings.extend(warn_of_overridden(request, &intent, &object, &fixed));
    }
    Verdict { warnings: message::fit(verdict.warnings), ..verdict }
}

/// Leaves it to the finding on a missing eviction policy to say what a full server does, where the user hears of that one.
fn drop_repeated_cost(policies: &Policies, fixed: &mut [Violation], left: &[Assessment], is_brief: bool) {
    let mut told = Vec::new();
    for assessment in left {
        if assessment.added_directive() == Some(MAXMEMORY_POLICY) && assessment.exception(policies).is_none() {
            told.push(assessment.violation.subject.clone());
        }
    }
    for violation in fixed.iter().filter(|violation| adds(violation, MAXMEMORY_POLICY)) {
        // A list of changes does not say what `noeviction` does.
        if !is_brief || !violation.remarks.contains(&Remark::Cost(Cost::RefusesWrites)) {
            told.push(violation.subject.clone());
        }
    }
    for violation in fixed.iter_mut().filter(|violation| told.contains(&violation.subject)) {
        if adds(violation, MAXMEMORY) || adds(violation, MAXMEMORY_POLICY) {
            violation.remarks.retain(|remark| *remark != Remark::Cost(Cost::RefusesWrites));
        }
    }
}

/// Makes the cost of a default limit name the maxmemory that was written. A later fix, such as `save ""`, may have raised it.
fn correct_default_capacity(fixed: &mut [Violation]) {
    let mut written = Vec::new();
    for edit in fixed.iter().flat_map(|violation| &violation.fix).flat_map(|fix| &fix.edits) {
        if let Edit::Directive { container, name, value, .. } = edit
            && name == MAXMEMORY
        {
            written.extend(size::of_directive(value).map(|bytes| (container.clone(), bytes)));
        }
    }
    for (container, bytes) in written {
        for violation in fixed.iter_mut().filter(|violation| violation.subject == container) {
            for remark in &mut violation.remarks {
                if let Remark::Cost(Cost::DefaultLimit { holds, .. }) = remark {
                    *holds = bytes;
                }
            }
        }
    }
}

fn adds(fixed: &Violation, directive: &str) -> bool {
    rules::entry(&fixed.rule).is_some_and(|entry| entry.info.adds_directive == Some(directive))
}

/// Returns true if a finding matters with the directive that a fix has added.
fn comes_with(left: &Assessment, fixed: &Violation) -> bool {
    left.violation.subject == fixed.subject && left.reported_with().is_some_and(|directive| adds(fixed, directive))
}

/// Returns true for such a finding if the policy only audits it.
fn is_reported(policies: &Policies, left: &Assessment, fixed: &[Violation]) -> bool {
    fixed.iter().any(|violation| comes_with(left, violation))
        && left.policy.action_on(&left.violation).0 == Action::Audit
        && left.exception(policies).is_none()
}
