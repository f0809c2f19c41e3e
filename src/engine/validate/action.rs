//! Decides the action for a finding: the policy's action, limited by the kind of request and then by the ratchet.

use super::bad_config_map::{
    can_deny_config_map, is_config_map_edit_that_prevents_start, is_in_reviewed_config_map, may_come_with_newer_image,
};
use super::caps::strongest_allowed_action;
use super::ratchet::PriorFindings;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::request::copy_origin::CopyOrigin;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::related::is_in_non_governing_service;
use crate::engine::request::review::Review;
use crate::engine::resize::may_be_resize_by_autoscaler;
use crate::engine::verdict::Operation;
use crate::policy::{Action, OnRecovery, Replaces};
use crate::rules::Finding;

/// Returns the policy's action, limited by the kind of request and by the ratchet. A ConfigMap, Service or claim gets
/// `Off` for a finding that its workloads already had before the request.
pub(super) fn action_at_admission(review: &Review, assessment: &Assessment, prior_findings: &PriorFindings) -> Action {
    let is_new_workload = review.request.operation == Operation::Create && review.kind == RequestKind::Workload;
    let existed_before = prior_findings.contains_same_or_worse(&assessment.finding)
        || (assessment.withhold_reasons.contains(&WithholdReason::RanWithSameRequest) && !review.prior.is_forgeable);
    if existed_before && review.kind.is_judged_by_effect_on_workloads() {
        return Action::Off;
    }
    if assessment.finding.needs.is_some() && (is_new_workload || is_in_reviewed_config_map(review, assessment)) {
        return Action::Warn;
    }
    let action = action_if_workload_had_never_run(review, assessment);
    let lacks_only_patch = review.must_stay_as_sent() && assessment.is_policy_action_mutate();
    let is_exempt_as_recovery =
        (assessment.policy.on_recovery == OnRecovery::Warn || lacks_only_patch) && review.prior.recovery.is_some();
    let may_have_run = existed_before
        || is_exempt_as_recovery
        || review.prior.may_have_unknown_pods
        || CopyOrigin::from_request(review.request).is_some();
    if may_have_run { action.min(Action::Warn) } else { action }
}

/// Returns the action that a finding would get if its workload had never run: the policy's action, limited only by the
/// kind of request.
pub(super) fn action_if_workload_had_never_run(review: &Review, assessment: &Assessment) -> Action {
    let mut action = action_for_unfixed_finding(assessment);
    if action == Action::Warn && is_config_map_edit_that_prevents_start(review, assessment) {
        return Action::Deny;
    }
    if may_come_with_newer_image(review, assessment) {
        return action.min(Action::Warn);
    }
    if !can_deny_config_map(review, assessment) {
        action = action.min(strongest_allowed_action(review.kind, review.request, &assessment.finding));
    }
    // A Service is never denied, so a finding in a Service doesn't deny the workload either. The answer then doesn't
    // depend on which of the two is applied second.
    let is_of_service = review
        .new
        .get(assessment.component_index)
        .is_some_and(|component| is_in_non_governing_service(&assessment.finding, &component.model));
    if is_of_service || may_be_resize_by_autoscaler(review) { action.min(Action::Warn) } else { action }
}

/// Returns the policy's action for a finding that was not fixed. If that action is `mutate`, the policy's fallback
/// `otherwise` applies.
pub(super) fn action_for_unfixed_finding(assessment: &Assessment) -> Action {
    if assessment.finding.needs.is_some() {
        return Action::Audit;
    }
    let action = policy_action_or_fallback(assessment);
    if assessment.finding.assumed_fact.is_some() || assessment.withhold_reasons.contains(&WithholdReason::ExistingData)
    {
        action.min(Action::Warn)
    } else {
        action
    }
}

fn policy_action_or_fallback(assessment: &Assessment) -> Action {
    let Assessment { policy, finding, .. } = assessment;
    let (action, otherwise) = policy.action_and_fallback_for(finding);
    if action != Action::Mutate {
        return action;
    }
    if assessment.capacity_shortage_reason().is_some() {
        // The namespace has no capacity for the fix, so the user can't apply it by hand either.
        return otherwise.min(Action::Warn);
    }
    let replaces = finding.fix.as_ref().is_some_and(|fix| fix.replaces) && assessment.has_safe_fix();
    if replaces && policy.replaces == Replaces::Deny { Action::Deny } else { otherwise }
}

pub(super) fn select_denied_findings(assessments: Vec<Assessment>) -> Vec<Finding> {
    assessments
        .into_iter()
        .filter(|assessment| action_for_unfixed_finding(assessment) == Action::Deny)
        .map(Assessment::into_finding)
        .collect()
}
