//! A workload that is created over old data gets fewer fixes than a new one. Denying it for their lack would leave no Redis
//! at all after `kubectl replace --force`. A volume that only may hold data excuses nothing, or a new server on a `hostPath`
//! would run unbounded.

use super::action::action_without_fix;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::hold::Hold;
use crate::engine::findings::evaluate::Scope;
use crate::engine::mutate::mutate;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Hook, Operation};
use crate::policy::{Action, Policies};
use crate::rules::{Lifecycle, ruleset};

/// Marks the findings that would have been fixed if nothing of the workload were left.
pub(super) fn mark_withheld(policies: &Policies, review: &Review, found: &mut [Assessment]) {
    let is_over_old_data = review.kind == RequestKind::Workload
        && review.request.operation == Operation::Create
        && review.past.lifecycle == Lifecycle::MayHoldData;
    if !is_over_old_data || !found.iter().any(|one| one.is_asked_for() && action_without_fix(one) == Action::Deny) {
        return;
    }
    if review.past.recovery.is_none() && ruleset::bounds_every_new_server(review.answering_policy(policies).ruleset) {
        return;
    }
    let options = ReviewOptions {
        scope: Scope::All,
        now: review.now,
        is_dry_run: false,
        is_lone_edit: false,
        prior: PriorSource::NewWorkload,
    };
    let cached = CachedReads { marks: Some(review.marks.clone()), ..CachedReads::default() };
    let mutation = Review::read(Hook::Mutate, review.request, review.surroundings, options, cached);
    let as_new = mutate(policies, mutation);
    for one in found {
        let mut fixed = as_new.judged.iter().filter(|judged| judged.action == Action::Mutate);
        if fixed.any(|judged| judged.finding.rule == one.violation.rule) {
            one.hold(Hold::OldData);
        }
    }
}
