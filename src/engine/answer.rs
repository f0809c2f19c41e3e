//! The last step from a review to the answer that a door sends.

use std::sync::Arc;

use serde_json::Value;

use super::planned;
use super::request::kind::RequestKind;
use super::request::review::Review;
use super::verdict::{Answer, Hook};
use crate::kubernetes::field;
use crate::patch::ownership::receipt::{issue_receipt, keep_receipt, keeps_ownership};
use crate::patch::resource::{exposes_mark, hide_mark};
use crate::patch::{self, MARK_ANNOTATION, plan};
use crate::policy::Policies;

/// Decides a review. Each patch of a marked workload passes here and gets its receipt, whichever way it was made.
pub(super) fn answer_review(policies: &Policies, review: Review, sent: &Arc<Value>) -> Answer {
    if review.hook == Hook::Validate {
        return review.answer(policies);
    }
    let ran_redis = !review.old.is_empty() || review.has_owned_values();
    let is_guarded = review.kind == RequestKind::Workload && review.is_worded() && ran_redis;
    let runs_redis = !review.new.is_empty();
    let operator = review.operator;
    let stored = review.past.object.clone();
    let mut verdict = planned::decide(policies, review, sent);
    let Some(stored) = stored else { return verdict.into() };
    if !is_guarded || verdict.patch.is_empty() || field(&stored, "/metadata/annotations", MARK_ANNOTATION).is_none() {
        return verdict.into();
    }
    let mut object = Arc::clone(sent);
    if json_patch::patch(Arc::make_mut(&mut object), &verdict.patch).is_err() {
        return verdict.into();
    }
    if keeps_ownership(&stored, &plan::unfolded(&object)) {
        keep_receipt(&stored, Arc::make_mut(&mut object));
    } else if runs_redis {
        issue_receipt(&stored, Arc::make_mut(&mut object));
    }
    if let Some(operator) = operator
        && !exposes_mark(operator, &stored)
    {
        hide_mark(operator, Arc::make_mut(&mut object));
    }
    verdict.patch = patch::diff(sent, &object);
    verdict.into()
}
