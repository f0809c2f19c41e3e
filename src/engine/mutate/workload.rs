//! Computes the mutating webhook's verdict for a workload or an operator's resource.

use std::sync::Arc;

use json_patch::PatchOperation;

use super::patched::Mutation;
use super::resubmitted::{are_claimed_values_plimsolls, without_values_new_in_received_mark};
use super::template::patch_pod_template;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::history::History;
use crate::engine::message::mutation::build_verdict_for_mutation;
use crate::engine::operator::rollout::FieldChanges;
use crate::engine::request::options::{CachedReads, PriorSource};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Request, Verdict};
use crate::patch;
use crate::patch::ownership::Update;
use crate::policy::Policies;

/// Returns the verdict for a workload. If the API server reinvokes the webhook, the workload already contains
/// Plimsoll's patch.
pub(super) fn mutate_workload(policies: &Policies, mut review: Review) -> Verdict {
    let reinvocation_patch = answer_reinvocation(policies, &review);
    if reinvocation_patch.as_ref().is_some_and(Vec::is_empty) {
        return Verdict::default();
    }
    let update = review.update.take();
    match (reinvocation_patch, compute_workload_mutation(policies, &review, update)) {
        // The mark does not record how the first request spelled a value, so an object that needs no change is not
        // patched.
        (Some(_), Some(mutation)) if mutation.to_json_patch(&review.request.object).is_empty() => Verdict::default(),
        // The response to the first invocation already included the warnings.
        (Some(patch), _) => Verdict { patch, ..Verdict::default() },
        (None, Some(mutation)) => build_verdict_for_mutation(policies, &review, mutation),
        (None, None) => Verdict { unsettled: true, ..Verdict::default() },
    }
}

/// Returns the patch for an update that [already contains Plimsoll's patch](super::resubmitted); `None` for any other
/// request.
fn answer_reinvocation(policies: &Policies, review: &Review) -> Option<Vec<PatchOperation>> {
    let without_claimed = without_values_new_in_received_mark(review)?;
    let first_request = Request { object: Arc::new(without_claimed.object), ..review.request.clone() };
    let cached = CachedReads { intent: Some(review.intent.clone()), ..CachedReads::default() };
    let mut first_review = review.repeat_as_mutation(&first_request, review.client, PriorSource::Inventory, cached);
    let update = first_review.update.take();
    let mut repatched = (*first_request.object).clone();
    if let Some(mutation) = compute_workload_mutation(policies, &first_review, update) {
        json_patch::patch(&mut repatched, &mutation.to_json_patch(&first_request.object)).ok()?;
    }
    are_claimed_values_plimsolls(review, &without_claimed.keys, &repatched)
        .then(|| patch::diff(&review.request.object, &repatched))
}

/// Computes the changes to a workload or an operator's resource; `None` if the fixes do not converge.
fn compute_workload_mutation<'p>(
    policies: &'p Policies,
    review: &Review,
    update: Option<Update>,
) -> Option<Mutation<'p>> {
    let Some(operator) = review.operator else { return patch_pod_template(policies, review, update) };
    let assessor = review.assessor(policies);
    let stored = assessor.history.stored.map(|stored| review.intent.stored_with_mark_after_user_takeover(stored));
    let assessor = Assessor { scope: Scope::Builtin, history: History { stored, ..assessor.history }, ..assessor };
    FieldChanges::new(&assessor, operator, review.received()).map(FieldChanges::into_mutation)
}
