//! The verdict of the mutating webhook on a workload or an operator's resource.
//!
//! An update may hold our own patch already: another mutating webhook came after us, and the API server asks again. The mark
//! in a request proves nothing, so the values that it claims are removed and the update is answered as it was the first time.
//! If that answer owns the same values, it applies again. A manifest that was copied from a stored object is read likewise.

use std::sync::Arc;

use serde_json::Value;

use super::patched::Mutation;
use super::template::patch_template;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::message::mutation::format_mutation;
use crate::engine::operator::rollout::FieldChanges;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Hook, Request, Verdict};
use crate::patch::ownership::receipt::has_receipt;
use crate::patch::ownership::{self, MarkedObject, ParsedMark, Record, Update};
use crate::patch::{self, Entry, resource};
use crate::policy::Policies;

/// The patch of a workload, which may hold that patch already.
pub(crate) fn patch_once(policies: &Policies, mut review: Review) -> Verdict {
    let again = answer_again(policies, &review);
    if again.as_ref().is_some_and(|again| again.patch.is_empty()) {
        return Verdict::default();
    }
    let update = review.update.take();
    let mutation = patch_workload(policies, &review, update);
    match (again, mutation) {
        // The mark does not say how the first request spelled a value. An object that needs no change is left so.
        (Some(_), Some(mutation)) if mutation.diff(&review.request.object).is_empty() => Verdict::default(),
        (Some(again), _) => again,
        (None, Some(mutation)) => format_mutation(policies, &review, mutation),
        (None, None) => Verdict { unsettled: true, ..Verdict::default() },
    }
}

/// The answer to an update that brings our patch along; nothing for any other request. Who asks has been warned before.
fn answer_again(policies: &Policies, review: &Review) -> Option<Verdict> {
    let (request, stored) = (review.request, review.stored()?);
    let before = match review.operator {
        Some(operator) => resource::take_out_resubmitted(operator, review.received(), stored)?,
        None if is_taken_over_copy(stored, review.received()) => return None,
        None => ownership::remove_resubmitted(review.received(), stored.mark)?,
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
    let mut first = Review::read(Hook::Mutate, &first, review.surroundings, options, cached);
    let update = first.update.take();
    let operations = patch_workload(policies, &first, update).map(|mutation| mutation.diff(&object));
    let mut patched = (*object).clone();
    json_patch::patch(&mut patched, &operations.unwrap_or_default()).ok()?;
    let owned = resource::still_owned(ParsedMark::read(&patched).on(&patched), review.operator.is_some());
    let is_owned = before.keys.iter().all(|key| owned.entries.contains_key(key));
    let keeps_pods = review.operator.is_none() && ownership::same_template(&patched, stored.object);
    // The mark in a copy is outdated from its first apply on, and must not cause a second rollout.
    if !keeps_pods && matches!(review.update, Some(Update::Unchanged(_))) {
        return None;
    }
    let is_applied_again = keeps_pods && Record::revision_returned_to(stored, &request.object).is_none();
    (is_owned || is_applied_again)
        .then(|| Verdict { patch: patch::diff(&request.object, &patched), ..Verdict::default() })
}

/// Returns true for a copied manifest whose first apply made its directives the user's. Our own answer would have a receipt.
fn is_taken_over_copy(stored: MarkedObject, received: MarkedObject) -> bool {
    let claimed = &received.mark.owned;
    let is_taken_over = claimed.entries.iter().any(|(key, entry)| {
        entry.is_directive()
            && stored.listed().entries.get(key) == Some(&Entry::awaited())
            && ownership::holds(stored.object, claimed, key)
    });
    is_taken_over && !has_receipt(stored.object, received.mark)
}

/// Decides the changes to a workload or an operator's resource; `None` if the fixes do not settle.
fn patch_workload<'p>(policies: &'p Policies, review: &Review, update: Option<Update>) -> Option<Mutation<'p>> {
    let Some(operator) = review.operator else { return patch_template(policies, review, update) };
    let assessor = review.assessor(policies);
    let stored = assessor.stored.map(|stored| review.intent.before(stored));
    let assessor = Assessor { scope: Scope::Builtin, stored, ..assessor };
    FieldChanges::new(&assessor, operator, review.received()).map(FieldChanges::into_mutation)
}
