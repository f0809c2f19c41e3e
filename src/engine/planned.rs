//! The edge of the engine for [plans](crate::patch::plan): a request is unfolded before it is read, and the result of a
//! mutation is folded before it is sent.
//!
//! A Pod template changes its way only when it changes anyway. Until then it keeps the stored plan, or the lack of one,
//! whatever the policy says and the request brings.

use std::sync::Arc;

use serde_json::Value;

use super::message;
use super::request::exempt::is_exempt;
use super::request::intent::Intent;
use super::request::kind::{RequestKind, why_never_patched};
use super::request::marks::RequestMarks;
use super::request::review::Review;
use super::request::sender::{Sender, read_last_applied};
use super::verdict::{FIXED, Hook, Operation, Request, Verdict};
use crate::kubernetes::{Inventory, Kind, KindRole, Lookup, ObjectRef, Seen, Snapshot, is_updated_in_place};
use crate::patch::ownership::{MarkContent, ParsedMark, same_template};
use crate::patch::plan::{self, PLAN, has_plan, is_unfolded, unfolded, without_plan};
use crate::patch::{self, Mark};
use crate::policy::{Mode, Policies};

const UNPLANNED: &str =
    "no plan can hold Plimsoll's values for this workload, so they are written into its Pod template";
const TEMPLATE_ANNOTATIONS: &str = "/spec/template/metadata/annotations";
const NULL_ANNOTATIONS: &str = "remove the empty `annotations:` from the Pod template: while Plimsoll is off or down, an \
    apply would delete the plan with it, and restart the Pods without Plimsoll's values";

/// Unfolds the objects of a request.
pub(super) fn unfold_request(hook: Hook, sent: &Request) -> Request {
    let object = match (hook, &sent.old) {
        (Hook::Mutate, _) if sent.target.kind == "Pod" => {
            let is_created = sent.operation == Operation::Create && sent.subresource.is_none();
            let pod = if is_created { plan::unfold_pod(&sent.object) } else { None };
            pod.map_or_else(|| Arc::clone(&sent.object), Arc::new)
        }
        // Like the mark, the plan of an update is read from the stored object. A rollout gets a new one.
        (Hook::Mutate, Some(stored)) if has_plan(stored) || has_plan(&sent.object) => {
            let mut written = without_plan(&sent.object);
            if same_template(&written, &without_plan(stored)) {
                // The request may bring our first answer, to a template that another webhook has changed back since.
                MarkContent::read(stored).write(&mut written);
                unfolded(&Arc::new(plan::with_plan_of(written, stored)))
            } else {
                Arc::new(written)
            }
        }
        _ => unfolded(&sent.object),
    };
    Request { object, old: sent.old.as_ref().map(unfolded), ..sent.clone() }
}

/// Unfolds the workloads that a look-up has found. Revisions are unfolded where they are read.
pub(super) fn unfold_found(seen: &mut Snapshot, lookup: Lookup) {
    let Some(objects) = seen.look(&lookup).found() else { return };
    if objects.iter().any(is_planned_workload) {
        let objects = objects.iter().map(unfolded).collect();
        seen.insert(lookup, Seen::Found(objects));
    }
}

/// Reads the wishes of an update. Beside a plan no patch touches the Pod template, so all of that is the user's manifest.
pub(super) fn read_intent(sent: &Request, request: &Request, marks: &RequestMarks, sender: Option<&Sender>) -> Intent {
    let Some(stored) = sent.old.as_deref().filter(|stored| has_plan(stored) || has_plan(&sent.object)) else {
        return Intent::read(request, marks, sender);
    };
    // Without a plan it may be a revision from before the plans, or hold the patch that ends them.
    let is_users = has_plan(&sent.object) || {
        let mark = ParsedMark::read(&sent.object);
        mark.owned.entries.is_empty() && mark.content.listed != Mark::of(stored)
    };
    Intent::read_planned(request, marks, is_users.then(|| without_plan(&sent.object)))
}

/// Answers a Pod that gets its plan as it is. Its webhook fails open, so no look-up may hold that answer up.
pub(super) fn decide_unread(sent: &Request, request: &Request) -> Option<Verdict> {
    let pod = &*request.object;
    if request.target.kind != "Pod" || !is_unfolded(pod) || plan::is_resized(pod) {
        return None;
    }
    Some(Verdict { patch: patch::diff(&sent.object, &plan::finish_pod(pod.clone())), ..Verdict::default() })
}

/// Decides a mutation, and returns a patch that applies to the object as it was `sent`.
pub(super) fn decide(policies: &Policies, review: Review, sent: &Arc<Value>) -> Verdict {
    let (request, before) = (review.request, review.past.object.clone());
    let to_pods = review.writes_to_pods(policies);
    let has_to_fold = to_pods || !Arc::ptr_eq(sent, &request.object) || before.as_deref().is_some_and(is_unfolded);
    // A simulation on an unfolded object wants an unfolded result.
    if !has_to_fold || is_unfolded(sent) {
        return review.decide(policies);
    }
    let is_pod = request.target.kind == "Pod";
    let is_patched = review.kind == RequestKind::Workload && why_never_patched(&request.target).is_none();
    if !is_pod && (!is_patched || is_exempt(policies, &review)) {
        return review.decide(policies);
    }
    // Under `enforce` a new workload does not keep a plan that it brings: its annotations may contradict each other.
    let is_enforced = review.policy(policies).is_some_and(|policy| policies.mode(policy) == Mode::Enforce);
    let may_stay = review.is_undecided() || (before.is_none() && !(is_enforced && has_plan(sent)));
    let mut verdict = review.decide(policies);
    let mut mutated = Value::clone(&request.object);
    if verdict.unsettled || json_patch::patch(&mut mutated, &verdict.patch).is_err() {
        return Verdict { unsettled: true, ..Verdict::default() };
    }
    let kept = before.as_deref().and_then(|before| plan::fold_as(&mutated, sent, before));
    let stored = match (kept, before.as_deref()) {
        _ if is_pod => plan::finish_pod(mutated),
        (Some(kept), _) => kept,
        (None, _) if verdict.patch.is_empty() && may_stay => return verdict,
        (None, before) if goes_into_plan(to_pods, &mutated, before) => fold(mutated, sent, &mut verdict),
        (None, _) => plan::without_note(mutated),
    };
    Verdict { patch: patch::diff(sent, &stored), ..verdict }
}

/// Returns true if the owned values go into a new plan. `to_pods` is the wish of the policy.
fn goes_into_plan(to_pods: bool, mutated: &Value, before: Option<&Value>) -> bool {
    match before {
        Some(before) if same_template(before, mutated) || is_updated_in_place(before, mutated) => is_unfolded(before),
        _ => to_pods,
    }
}

/// Folds a workload, and tells its user where the values are.
fn fold(mutated: Value, sent: &Value, verdict: &mut Verdict) -> Value {
    let folded = plan::fold(&mutated, sent);
    if folded.is_none() {
        verdict.warnings.push(UNPLANNED.to_owned());
    } else if verdict.audit_annotations.contains_key(FIXED) {
        verdict
            .warnings
            .push(format!("each Pod gets Plimsoll's values when it is created, from the annotation {PLAN}"));
    }
    let last_applied = read_last_applied(sent).unwrap_or_default();
    if folded.as_ref().is_some_and(has_plan) && last_applied.pointer(TEMPLATE_ANNOTATIONS) == Some(&Value::Null) {
        verdict.warnings.push(NULL_ANNOTATIONS.to_owned());
    }
    verdict.warnings = message::fit(std::mem::take(&mut verdict.warnings));
    folded.unwrap_or_else(|| plan::without_note(mutated))
}

fn is_planned_workload(object: &Arc<Value>) -> bool {
    has_plan(object) && Kind::of(&ObjectRef::of(object)).is_some_and(|kind| kind.role == KindRole::Workload)
}
