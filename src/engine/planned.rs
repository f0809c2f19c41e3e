//! Converts [plans](crate::patch::plan) at the engine's boundary. A request's plan is expanded into the Pod template
//! before the review, and the owned values are stored as a plan again before the patch is sent.
//!
//! A workload switches between a plan and values in its Pod template only when the template changes anyway. Until then
//! the workload keeps its stored plan, or stays without a plan, regardless of the policy and the request.

use std::sync::Arc;

use serde_json::Value;

use super::message;
use super::request::exempt::is_user_exempt;
use super::request::intent::Intent;
use super::request::kind::{RequestKind, reason_kind_is_never_patched};
use super::request::marks::RequestMarks;
use super::request::review::Review;
use super::request::sender::{Sender, read_last_applied_configuration};
use super::verdict::{Hook, Operation, Request, Verdict};
use crate::kubernetes::{
    Inventory, Kind, KindRole, Lookup, ObjectRef, Seen, SharedList, Snapshot, is_kruise_in_place_update,
};
use crate::patch::ownership::{MarkContent, ParsedMark, have_same_pod_template};
use crate::patch::plan::{self, PLAN, expand_plan_if_present, has_expanded_plan, has_plan, without_plan};
use crate::patch::{self, Mark};
use crate::policy::{Mode, Policies};
use crate::rules::maxmemory::size::MAXMEMORY;

const NO_PLAN_WARNING: &str =
    "no plan can hold Plimsoll's values for this workload, so they are written into its Pod template";
const TEMPLATE_ANNOTATIONS: &str = "/spec/template/metadata/annotations";
const NULL_ANNOTATIONS_WARNING: &str = "remove the empty `annotations:` from the Pod template: while Plimsoll is off or down, an \
    apply would delete the plan with it, and restart the Pods without Plimsoll's values";

/// Returns a copy of `request_as_sent` in which the plans of the received and the stored object are expanded.
pub(super) fn expand_plans_in_request(hook: Hook, request_as_sent: &Request) -> Request {
    let object = match (hook, &request_as_sent.old) {
        (Hook::Mutate, _) if request_as_sent.target.kind == "Pod" => {
            let is_created = request_as_sent.operation == Operation::Create && request_as_sent.subresource.is_none();
            let pod = if is_created { plan::expand_plan_into_pod(&request_as_sent.object) } else { None };
            pod.map_or_else(|| Arc::clone(&request_as_sent.object), Arc::new)
        }
        // Like the mark, the plan of an update is read from the stored object. A rollout gets a new plan.
        (Hook::Mutate, Some(stored)) if has_plan(stored) || has_plan(&request_as_sent.object) => {
            let mut written = without_plan(&request_as_sent.object);
            if have_same_pod_template(&written, &without_plan(stored)) {
                // On reinvocation the request may contain the mark of Plimsoll's first patch, although another webhook
                // has since reverted the template.
                MarkContent::read(stored).write_to_object(&mut written);
                expand_plan_if_present(&Arc::new(plan::with_plan_copied_from(written, stored)))
            } else {
                Arc::new(written)
            }
        }
        _ => expand_plan_if_present(&request_as_sent.object),
    };
    Request { object, old: request_as_sent.old.as_ref().map(expand_plan_if_present), ..request_as_sent.clone() }
}

/// Expands the plans of the workloads that `lookup` found. ReplicaSets and `ControllerRevisions` are expanded by the
/// code that reads them.
pub(super) fn expand_plans_in_lookup_result(seen: &mut Snapshot, lookup: Lookup) {
    if let Some(objects) = seen.look(&lookup).found().and_then(expand_plans_of_workloads) {
        seen.insert(lookup, Seen::Found(objects));
    }
}

/// Does the same for a shared list, once for all who read it.
pub(super) fn expand_plans_in_shared_list(list: &Arc<SharedList>) -> Arc<SharedList> {
    struct Expanded(Option<Arc<SharedList>>);
    let expanded = list.index(|objects| Expanded(expand_plans_of_workloads(objects).map(SharedList::new)));
    Arc::clone(expanded.0.as_ref().unwrap_or(list))
}

/// Returns `None` if no workload among `objects` has a plan.
fn expand_plans_of_workloads(objects: &[Arc<Value>]) -> Option<Vec<Arc<Value>>> {
    objects.iter().any(is_workload_with_plan).then(|| objects.iter().map(expand_plan_if_present).collect())
}

/// Reads the [`Intent`] of an update. Plimsoll doesn't patch the Pod template of a workload with a plan, so the whole
/// template counts as the user's manifest.
pub(super) fn read_intent(
    request_as_sent: &Request,
    expanded_request: &Request,
    marks: &RequestMarks,
    sender: Option<&Sender>,
) -> Intent {
    let Some(stored) =
        request_as_sent.old.as_deref().filter(|stored| has_plan(stored) || has_plan(&request_as_sent.object))
    else {
        return Intent::read(expanded_request, marks, sender, None);
    };
    // An object without a plan may be a revision from before the workload had a plan, or may contain Plimsoll's patch
    // that removes the plan.
    let is_users_manifest = has_plan(&request_as_sent.object) || {
        let mark = ParsedMark::read(&request_as_sent.object);
        mark.owned.entries.is_empty() && mark.content.listed != Mark::of(stored)
    };
    let manifest = is_users_manifest.then(|| without_plan(&request_as_sent.object));
    let mut intent = Intent::read(expanded_request, marks, None, manifest);
    intent.is_planned = true;
    intent
}

/// Returns the verdict for a Pod whose plan applies unchanged; `None` for any other request. The Pod webhook fails
/// open, so no look-up may delay this answer.
pub(super) fn decide_planned_pod_without_lookups(
    request_as_sent: &Request,
    expanded_request: &Request,
) -> Option<Verdict> {
    let pod = &*expanded_request.object;
    if expanded_request.target.kind != "Pod" || !has_expanded_plan(pod) || plan::memory_limit_differs_from_plan(pod) {
        return None;
    }
    // Only its owner tells whether a server whose plan has no maxmemory was adopted since.
    if RequestKind::from_request(expanded_request) == RequestKind::Child
        && !Mark::of(pod).entries.keys().any(|key| key.path == MAXMEMORY)
    {
        return None;
    }
    Some(Verdict {
        patch: patch::diff(&request_as_sent.object, &plan::without_mark_and_plan_flag(pod.clone())),
        ..Verdict::default()
    })
}

/// Decides a mutation, and returns a patch that applies to the object as it was `sent`.
pub(super) fn decide_mutation_and_store_plan(policies: &Policies, review: Review, sent: &Arc<Value>) -> Verdict {
    let (request, before) = (review.request, review.prior.object.clone());
    let policy_wants_plan = review.should_write_plan(policies);
    let needs_plan_conversion =
        policy_wants_plan || !Arc::ptr_eq(sent, &request.object) || before.as_deref().is_some_and(has_expanded_plan);
    // A simulation that sends an object with an expanded plan expects the result in that form too.
    if !needs_plan_conversion || has_expanded_plan(sent) {
        return review.decide(policies);
    }
    let is_pod = request.target.kind == "Pod";
    let is_patched = review.kind == RequestKind::Workload && reason_kind_is_never_patched(&request.target).is_none();
    if !is_pod && (!is_patched || is_user_exempt(policies, &review)) {
        return review.decide(policies);
    }
    // Under `enforce`, a plan that arrives with a new workload is not kept, because the plan's annotations may
    // contradict each other.
    let is_enforced =
        review.policy(policies).is_some_and(|policy| policies.effective_mode_of_policy(policy) == Mode::Enforce);
    let may_stay_unchanged =
        review.needs_lookups_to_detect_redis() || (before.is_none() && !(is_enforced && has_plan(sent)));
    let mut verdict = review.decide(policies);
    let (false, Some(mutated)) = (verdict.unsettled, verdict.apply_to(&request.object)) else {
        return Verdict { unsettled: true, ..Verdict::default() };
    };
    let with_previous_plan =
        before.as_deref().and_then(|before| plan::move_owned_values_into_previous_plan(&mutated, sent, before));
    let stored = match (with_previous_plan, before.as_deref()) {
        _ if is_pod => plan::without_mark_and_plan_flag(mutated),
        (Some(with_previous_plan), _) => with_previous_plan,
        (None, _) if verdict.patch.is_empty() && may_stay_unchanged => return verdict,
        (None, before) if should_store_as_plan(policy_wants_plan, &mutated, before) => {
            store_as_plan_and_warn(mutated, sent, &mut verdict)
        }
        (None, _) => plan::without_expanded_plan_flag(mutated),
    };
    Verdict { patch: patch::diff(sent, &stored), ..verdict }
}

/// Returns true if the owned values go into a new plan. `policy_wants_plan` is true under `writeTo: pods`.
fn should_store_as_plan(policy_wants_plan: bool, mutated: &Value, prior_object: Option<&Value>) -> bool {
    match prior_object {
        Some(before) if have_same_pod_template(before, mutated) || is_kruise_in_place_update(before, mutated) => {
            has_expanded_plan(before)
        }
        _ => policy_wants_plan,
    }
}

/// Moves the owned values of `mutated` into a plan if possible, and adds warnings about where the values are stored.
fn store_as_plan_and_warn(mutated: Value, sent: &Value, verdict: &mut Verdict) -> Value {
    let planned = plan::move_owned_values_into_new_plan(&mutated, sent);
    if planned.is_none() {
        verdict.warnings.push(NO_PLAN_WARNING.to_owned());
    } else if !verdict.fixed.is_empty() {
        verdict
            .warnings
            .push(format!("each Pod gets Plimsoll's values when it is created, from the annotation {PLAN}"));
    }
    let last_applied = read_last_applied_configuration(sent).unwrap_or_default();
    if planned.as_ref().is_some_and(has_plan) && last_applied.pointer(TEMPLATE_ANNOTATIONS) == Some(&Value::Null) {
        verdict.warnings.push(NULL_ANNOTATIONS_WARNING.to_owned());
    }
    verdict.warnings = message::fit_warnings_to_api_limits(std::mem::take(&mut verdict.warnings));
    planned.unwrap_or_else(|| plan::without_expanded_plan_flag(mutated))
}

fn is_workload_with_plan(object: &Arc<Value>) -> bool {
    has_plan(object) && Kind::of(&ObjectRef::of(object)).is_some_and(|kind| kind.role == KindRole::Workload)
}
