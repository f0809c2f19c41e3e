//! A workload that is created past the mutating webhook, which the API server skips where it gets no answer. Each workload that
//! is mutated gets a mark, so one without was not.
//!
//! Later it looks like one that ran before Plimsoll was installed, which may hold more data than a maxmemory allows. So
//! its next rollout follows the policy's `existing`, and its creator learns how to have it fixed then.

use crate::engine::findings::fixes::{is_delivered_here, may_apply_fix, touches_others};
use crate::engine::request::kind::{RequestKind, why_never_patched};
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::patch::ownership::{self, Record};
use crate::policy::{Mode, Policies, Policy};
use crate::rules::{self, Existing, Finding, FixSafety, Withheld};

/// Whether a request creates a workload that no mutating webhook has answered. One that takes over Pods is left as these are,
/// with or without a mark.
pub(crate) fn is_unmutated(review: &Review) -> bool {
    review.kind == RequestKind::Workload
        && review.request.operation == Operation::Create
        && review.request.target.kind != "Pod" // It is never marked.
        && review.past.object.is_none()
        && Record::of(&review.request.object).is_none()
}

/// Says of a fix why it was not applied, where it would have been.
pub(crate) fn explain_unmutated(policies: &Policies, policy: &Policy, review: &Review, finding: &mut Finding) {
    let owned = ownership::owned_values(&review.request.object);
    let is_wanted = policies.mode(policy) == Mode::Enforce
        && may_apply_fix(policies, policy, finding)
        && !touches_others(finding)
        && is_delivered_here(policy, &owned, finding);
    if !is_wanted {
        return;
    }
    let is_kept = rules::entry(&finding.rule).is_some_and(|entry| entry.info.fix == FixSafety::SafeOnCreate)
        && policy.derivation.existing != Existing::AtRollout;
    if let Some(fix) = &mut finding.fix {
        fix.withheld = Some(match why_never_patched(&review.request.target) {
            Some(why) => Withheld { why, is_adoptable: false },
            None => Withheld { why: "the mutating webhook gave no answer".to_owned(), is_adoptable: is_kept },
        });
    }
}
