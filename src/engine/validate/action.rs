//! What comes of a finding: the action of the policy, capped by the door, then by the ratchet.

use super::caps::strongest_action;
use super::ratchet::Before;
use crate::engine::request::brought_back::BroughtBack;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::policy::{Action, Policy, Replaces};
use crate::rules::{Applicability, Finding};

/// The policy's action, capped by the door and by the ratchet. Off for what is not this request's doing.
pub(super) fn action_at_admission(policy: &Policy, review: &Review, finding: &Finding, before: &Before) -> Action {
    let is_created = review.request.operation == Operation::Create;
    let is_workload = review.kind == RequestKind::Workload;
    let is_old = before.holds(finding);
    if is_old && review.kind.is_judged_by_workloads() {
        return Action::Off;
    }
    let strongest = strongest_action(review.kind, review.request, finding);
    let mut action = action_without_fix(policy, finding).min(strongest);
    if finding.needs.is_some() && is_created && is_workload {
        action = Action::Warn;
    }
    if BroughtBack::of_request(review.request).is_some() {
        action = action.min(Action::Warn);
    }
    if is_old || review.past.is_unseen { action.min(Action::Warn) } else { action }
}

/// Whether a finding on a workload that is created would be denied if nothing of it ran yet.
pub(super) fn is_denied_when_new(policy: &Policy, review: &Review, finding: &Finding) -> bool {
    action_without_fix(policy, finding).min(strongest_action(review.kind, review.request, finding)) == Action::Deny
}

/// The policy's action for a remaining finding: a fixable one follows `otherwise`.
pub(crate) fn action_without_fix(policy: &Policy, finding: &Finding) -> Action {
    if finding.needs.is_some() {
        return Action::Audit;
    }
    let action = action_of_policy(policy, finding);
    if finding.is_assumed() { action.min(Action::Warn) } else { action }
}

fn action_of_policy(policy: &Policy, finding: &Finding) -> Action {
    let (action, otherwise) = policy.action(&finding.rule, finding.severity);
    if action != Action::Mutate {
        return action;
    }
    if finding.fix.as_ref().is_some_and(|fix| fix.no_room.is_some()) {
        return otherwise.min(Action::Warn); // The user can't write either what the namespace does not hold.
    }
    let replaces = finding.fix.as_ref().is_some_and(|fix| fix.replaces) && is_safe(finding);
    if replaces && policy.replaces == Replaces::Deny { Action::Deny } else { otherwise }
}

pub(super) fn is_safe(finding: &Finding) -> bool {
    finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
}
