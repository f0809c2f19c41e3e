//! Detects a workload that was created without the mutating webhook, which the API server skips if the call fails.
//! Every mutated Pod template gets a record, so a workload without a record was not mutated. For an operator's
//! resource, the mutation is computed again.
//!
//! Once stored, such a workload looks as if it ran before Plimsoll was installed, and so may contain more data than a
//! maxmemory allows. Its next rollout therefore follows the policy's `existing` setting, and the warning explains how
//! to get the fix at that rollout.

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::operator::rollout::FieldChanges;
use crate::engine::request::kind::{RequestKind, reason_kind_is_never_patched};
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::patch::ownership::Record;
use crate::patch::resource::FieldMark;
use crate::policy::Policies;
use crate::rules::{self, Existing, FixSafety, Withheld};

const NO_ANSWER_REASON: &str = "the mutating webhook gave no answer";

/// Adds a withhold reason to each fix that the mutating webhook should have applied to a new object, but didn't. A
/// workload that takes over running Pods is skipped: it stays like those Pods, with or without a mark.
pub(super) fn add_withhold_reasons_for_missed_mutation(
    policies: &Policies,
    review: &Review,
    assessments: &mut [Assessment],
) {
    if review.must_stay_as_sent() {
        return;
    }
    let request = review.request;
    let is_new =
        review.kind == RequestKind::Workload && request.operation == Operation::Create && review.prior.object.is_none();
    if !is_new || !assessments.iter().any(|assessment| assessment.should_apply_fix(policies)) {
        return;
    }
    if let Some(operator) = review.operator {
        let Some(changes) = FieldChanges::new(&review.assessor(policies), operator, review.received()) else { return };
        let missing_fields = FieldMark::from_marked_object(review.received()).waiting;
        for assessment in assessments
            .iter_mut()
            .filter(|assessment| changes.applied.iter().any(|fixed| fixed.finding.is_same(&assessment.finding)))
        {
            let is_pruned = missing_fields.keys().any(|field| assessment.fix_writes_operator_field(field));
            assessment.withhold_fix_as_risky(
                if is_pruned { "the operator's CRD has no such field" } else { NO_ANSWER_REASON },
                false,
            );
        }
        return;
    }
    // A Pod never gets a mark, so a missing record proves nothing.
    if request.target.kind == "Pod" || Record::from_mark(&review.received().mark.content).is_some() {
        return;
    }
    for assessment in assessments.iter_mut().filter(|assessment| assessment.should_apply_fix(policies)) {
        let needs_adoption = rules::entry(&assessment.finding.rule)
            .is_some_and(|entry| entry.info.fix == FixSafety::SafeOnCreate)
            && assessment.policy.derivation.existing != Existing::AtRollout;
        assessment.add_withhold_reason(WithholdReason::MissedMutation(
            match reason_kind_is_never_patched(&request.target) {
                Some(why) => Withheld { why, is_adoptable: false },
                None => Withheld { why: NO_ANSWER_REASON.to_owned(), is_adoptable: needs_adoption },
            },
        ));
    }
}
