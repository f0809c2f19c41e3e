//! Avoids denying a workload that is created over existing data, and so gets fewer fixes than a new workload. A denial
//! for those missing fixes would leave no Redis at all after `kubectl replace --force`. A volume that only might
//! contain data is no excuse, or else a new server on a `hostPath` would run without a maxmemory.

use super::action::action_for_unfixed_finding;
use super::answer::select_findings_with_action;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::findings::evaluate::Scope;
use crate::engine::message::warning::{object_name_or_kind, pack_items_into_warnings};
use crate::engine::mutate::mutate;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Hook, Judged, Operation};
use crate::kubernetes::quote_for_shell;
use crate::policy::{Action, Policies};
use crate::rules;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Lifecycle, ruleset};

/// Adds `WithholdReason::ExistingData` to each finding that would have been fixed if the workload were entirely new.
pub(super) fn add_withhold_reasons_for_existing_data(
    policies: &Policies,
    review: &Review,
    assessments: &mut [Assessment],
) {
    let is_over_old_data = review.kind == RequestKind::Workload
        && review.request.operation == Operation::Create
        && review.prior.lifecycle == Lifecycle::MayHoldData;
    if !is_over_old_data
        || !assessments.iter().any(|assessment| {
            assessment.is_policy_action_mutate() && action_for_unfixed_finding(assessment) == Action::Deny
        })
    {
        return;
    }
    let ruleset = review.policy_of_workload_or_namespace(policies).ruleset;
    if review.prior.recovery_under(ruleset).is_none()
        && ruleset::should_deny_new_server_if_maxmemory_cannot_be_set(ruleset)
    {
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
    for assessment in assessments {
        let mut fixed = as_new.judged.iter().filter(|judged| judged.action == Action::Mutate);
        if fixed.any(|judged| judged.finding.rule == assessment.violation.rule) {
            assessment.add_withhold_reason(WithholdReason::ExistingData);
        }
    }
}

/// Warns of a server that is created over existing data and stays without a maxmemory.
pub(crate) fn warn_of_unbounded_server(policies: &Policies, review: &Review, judged: &[Judged]) -> Vec<String> {
    let Some(policy) = review.policy(policies) else { return Vec::new() };
    let is_recreated = review.prior.leftover.is_some() || review.prior.recovery_under(policy.ruleset).is_some();
    // `adopt` can't change the servers of an operator.
    if !is_recreated || review.operator.is_some() || !ruleset::should_bound_servers_over_old_volumes(policy.ruleset) {
        return Vec::new();
    }
    let lacks_maxmemory = select_findings_with_action(judged, Action::Warn, review)
        .iter()
        .any(|finding| rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive == Some(MAXMEMORY)));
    if !lacks_maxmemory {
        return Vec::new();
    }
    let target = &review.request.target;
    let workload = quote_for_shell(&format!("{}/{}", target.kind.to_lowercase(), target.name));
    let namespace = quote_for_shell(&target.namespace);
    let clauses = vec![
        format!("{} may hold data, so it stays without a maxmemory and can be OOMKilled", object_name_or_kind(target)),
        format!("once it runs, bound it with `plimsoll adopt {workload} -n {namespace} --apply --now`"),
    ];
    pack_items_into_warnings("Plimsoll", clauses, "; ", "")
}
