//! A workload that is created past the mutating webhook, which the API server skips where it gets no answer. Each Pod template
//! that is mutated gets a record, so one without was not. For an operator's resource the mutation is computed again.
//!
//! Later it looks like one that ran before Plimsoll was installed, which may hold more data than a maxmemory allows. So
//! its next rollout follows the policy's `existing`, and its creator learns how to have it fixed then.

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::hold::Hold;
use crate::engine::operator::rollout::FieldChanges;
use crate::engine::request::kind::{RequestKind, why_never_patched};
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::patch::ownership::Record;
use crate::patch::resource::Marked;
use crate::policy::Policies;
use crate::rules::{self, Existing, FixSafety, Withheld};

const NO_ANSWER: &str = "the mutating webhook gave no answer";

/// Says of the fixes of a new object why they were not applied, where they would have been. One that takes over Pods is left
/// as these are, with or without a mark.
pub(super) fn explain_unmutated(policies: &Policies, review: &Review, found: &mut [Assessment]) {
    let request = review.request;
    let is_new =
        review.kind == RequestKind::Workload && request.operation == Operation::Create && review.past.object.is_none();
    if !is_new || !found.iter().any(|one| one.is_due(policies)) {
        return;
    }
    if let Some(operator) = review.operator {
        let Some(plan) = FieldChanges::new(&review.assessor(policies), operator, review.received()) else { return };
        let lost = Marked::from_parsed(review.received()).waiting;
        for one in
            found.iter_mut().filter(|one| plan.applied.iter().any(|fixed| fixed.violation.is_same(&one.violation)))
        {
            let is_pruned = lost.keys().any(|field| one.writes_to(field));
            one.withhold(if is_pruned { "the operator's CRD has no such field" } else { NO_ANSWER }, false);
        }
        return;
    }
    // A Pod is never marked.
    if request.target.kind == "Pod" || Record::from_mark(&review.received().mark.content).is_some() {
        return;
    }
    for one in found.iter_mut().filter(|one| one.is_due(policies)) {
        let is_kept = rules::entry(&one.violation.rule).is_some_and(|entry| entry.info.fix == FixSafety::SafeOnCreate)
            && one.policy.derivation.existing != Existing::AtRollout;
        one.hold(Hold::NotMutated(match why_never_patched(&request.target) {
            Some(why) => Withheld { why, is_adoptable: false },
            None => Withheld { why: NO_ANSWER.to_owned(), is_adoptable: is_kept },
        }));
    }
}
