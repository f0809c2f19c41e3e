//! Avoids denying a workload that is created over existing data, and so gets fewer fixes than a new workload. A denial
//! for those missing fixes would leave no Redis at all after `kubectl replace --force`. A volume that only might
//! contain data is no excuse, or else a new server on a `hostPath` would run without a maxmemory.

use super::action::action_for_unfixed_finding;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::mutate::mutate;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::options::{CachedReads, PriorSource};
use crate::engine::request::review::Review;
use crate::engine::request::sender::Client;
use crate::engine::verdict::Operation;
use crate::policy::{Action, Policies};
use crate::rules::{Lifecycle, is_about_memory};

/// Adds `WithholdReason::ExistingData` to each finding that would have been fixed if the workload were entirely new,
/// or could get the default limit.
pub(super) fn add_withhold_reasons_for_existing_data(
    policies: &Policies,
    review: &Review,
    assessments: &mut [Assessment],
) {
    if review.prior.recovery.is_some() && assessments.iter().any(|assessment| assessment.finding.needs_own_limit) {
        for assessment in assessments.iter_mut() {
            if assessment.is_policy_action_mutate() && is_about_memory(&assessment.finding.rule) {
                assessment.add_withhold_reason(WithholdReason::ExistingData);
            }
        }
    }
    let is_over_old_data = review.kind == RequestKind::Workload
        && review.request.operation == Operation::Create
        && review.prior.lifecycle == Lifecycle::MayHoldData
        && review.prior.recovery.is_some();
    if !is_over_old_data
        || !assessments.iter().any(|assessment| {
            assessment.is_policy_action_mutate() && action_for_unfixed_finding(assessment) == Action::Deny
        })
    {
        return;
    }
    let cached = CachedReads { marks: Some(review.marks.clone()), ..CachedReads::default() };
    let mutation = review.repeat_as_mutation(review.request, Client::Other, PriorSource::NewWorkload, cached);
    let as_new = mutate(policies, mutation);
    for assessment in assessments {
        let mut fixed = as_new.judged.iter().filter(|judged| judged.action == Action::Mutate);
        if fixed.any(|judged| judged.finding.rule == assessment.finding.rule) {
            assessment.add_withhold_reason(WithholdReason::ExistingData);
        }
    }
}
