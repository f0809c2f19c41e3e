//! What comes of a finding: the action of the policy, capped by the door, then by the ratchet.

use super::bad_config_map::{is_edit_that_stops_start, is_in_config_map, may_be_refused};
use super::caps::strongest_action;
use super::ratchet::Before;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::hold::Hold;
use crate::engine::request::brought_back::BroughtBack;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::related::is_in_unnamed_service;
use crate::engine::request::review::Review;
use crate::engine::verdict::Operation;
use crate::policy::{Action, OnRecovery, Replaces};

/// The policy's action, capped by the door and by the ratchet. Off for what is not this request's doing.
pub(super) fn action_at_admission(review: &Review, one: &Assessment, before: &Before) -> Action {
    let is_new_workload = review.request.operation == Operation::Create && review.kind == RequestKind::Workload;
    let is_old = before.holds(&one.violation) || (one.holds.contains(&Hold::RanAsItIs) && !review.past.is_forgeable);
    if is_old && review.kind.is_judged_by_workloads() {
        return Action::Off;
    }
    if one.violation.needs.is_some() && (is_new_workload || is_in_config_map(review, one)) {
        return Action::Warn;
    }
    let action = action_when_new(review, one);
    let is_spared = one.policy.on_recovery == OnRecovery::Warn && review.past.recovery.is_some();
    let may_have_run =
        is_old || is_spared || review.past.is_unseen || BroughtBack::of_request(review.request).is_some();
    if may_have_run { action.min(Action::Warn) } else { action }
}

/// The policy's action, capped by the door: what a finding gets if nothing of its workload ran yet.
pub(super) fn action_when_new(review: &Review, one: &Assessment) -> Action {
    let mut action = action_without_fix(one);
    if action == Action::Warn && is_edit_that_stops_start(review, one) {
        return Action::Deny;
    }
    if !may_be_refused(review, one) {
        action = action.min(strongest_action(review.kind, review.request, &one.violation));
    }
    // A Service is never denied, so the answer is the same whichever of the two objects comes second.
    let is_of_service = review.new.get(one.part).is_some_and(|part| is_in_unnamed_service(&one.violation, &part.model));
    if is_of_service { action.min(Action::Warn) } else { action }
}

/// The policy's action for a remaining finding: a fixable one follows `otherwise`.
pub(super) fn action_without_fix(one: &Assessment) -> Action {
    if one.violation.needs.is_some() {
        return Action::Audit;
    }
    let action = action_of_policy(one);
    if one.assumed.is_some() || one.holds.contains(&Hold::OldData) { action.min(Action::Warn) } else { action }
}

fn action_of_policy(one: &Assessment) -> Action {
    let Assessment { policy, violation, .. } = one;
    let (action, otherwise) = policy.action_on(violation);
    if action != Action::Mutate {
        return action;
    }
    if one.no_room().is_some() {
        return otherwise.min(Action::Warn); // The user can't write either what the namespace does not hold.
    }
    let replaces = violation.fix.as_ref().is_some_and(|fix| fix.replaces) && one.is_safe();
    if replaces && policy.replaces == Replaces::Deny { Action::Deny } else { otherwise }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{ObjectRef, Place, Pointer};
    use crate::policy::{Policies, Target};
    use crate::rules::{Identity, Ruleset, Severity, Violation};

    #[test]
    fn a_case_of_a_later_ruleset_warns_until_that_is_named() {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let at = Place::new(workload.clone(), Pointer::root());
        let identity = Identity { rule: "config-not-accepted".into(), workload, subject: "redis".to_owned() };
        let violation = Violation::new(identity, Severity::High, at, String::new().into());
        for (since, named, action, waits_for) in [
            (Ruleset::V0_4, None, Action::Warn, Some(Ruleset::V0_4)),
            (Ruleset::V0_4, Some(Ruleset::V0_3), Action::Warn, Some(Ruleset::V0_4)),
            (Ruleset::V0_4, Some(Ruleset::V0_4), Action::Deny, None),
            (Ruleset::V0_3, Some(Ruleset::V0_3), Action::Deny, None),
        ] {
            let policies = Policies::pinned_profile("baseline", named).unwrap();
            let policy = policies.of(&Target::namespace("shop"));
            let assessment = Assessment::new(policy, violation.clone().since(since));
            assert_eq!(action_without_fix(&assessment), action, "{since} under {named:?}");
            assert_eq!(policy.ruleset_to_count(&assessment.violation), waits_for, "{since} under {named:?}");
        }
    }
}
