//! Turns a decided mutation of a workload into its verdict and warnings.

use super::changes::format_fix_summary;
use super::fit_warnings_to_api_limits;
use super::overridden::warn_of_overridden_user_changes;
use super::warning::format_brief_warnings;
use crate::engine::assess::assessment::Assessment;
use crate::engine::capacity::namespace::find_quota_on_requests;
use crate::engine::mutate::patched::{Mutation, verdict_from_patch};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Judged, Verdict};
use crate::patch;
use crate::policy::{Action, Mode, Policies};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Edit, Finding, FixSideEffect, MAXMEMORY_POLICY, ViolationRemark, rule_adds_directive};

/// Returns the verdict for a mutation. A simulation gets no warnings, because no user reads them.
pub(crate) fn build_verdict_for_mutation(policies: &Policies, review: &Review, mutation: Mutation) -> Verdict {
    let Mutation { object, mut fixed, mut unfixed, warnings: side_effects } = mutation;
    let Some(object) = object else { return Verdict::default() };
    // The validating webhook reports the other unfixed findings.
    unfixed.retain(|assessment| should_warn_of_finding_made_relevant_by_fix(policies, assessment, &fixed));
    drop_duplicate_refuses_writes_cost(&mut fixed, &unfixed);
    update_maxmemory_in_default_limit_cost(&mut fixed);
    let reported: Vec<Finding> = unfixed.into_iter().map(Assessment::into_finding).collect();

    let mut verdict = verdict_from_patch(patch::diff(&review.request.object, &object), &fixed);
    if !review.is_simulation() {
        let target = &review.request.target;
        let gitops = find_gitops_tool_that_may_see_drift(policies, review);
        let quota = find_quota_on_requests(&review.request.object, &target.namespace, review.surroundings.inventory);
        let mut warnings = review.assessor(policies).warn_of_doubted_limit(review.resource(), target);
        warnings.extend(format_fix_summary(&fixed, target, gitops, quota.as_deref()));
        warnings.extend(side_effects);
        for finding in &reported {
            warnings.extend(format_brief_warnings(finding, target));
        }
        if review.policy(policies).is_some_and(|policy| policies.effective_mode_of_policy(policy) != Mode::Observe) {
            warnings.extend(warn_of_overridden_user_changes(review, &object, &fixed));
        }
        verdict.warnings = fit_warnings_to_api_limits(warnings);
    }
    for finding in reported {
        verdict.judged.push(Judged::new(finding.into_plain_text(), Action::Warn, None));
    }
    verdict
}

/// Returns the GitOps tool that tracks the workload and may see the patch as drift. A plan causes no drift.
fn find_gitops_tool_that_may_see_drift(policies: &Policies, review: &Review) -> Option<&'static str> {
    if review.should_write_plan(policies) { None } else { review.new.first()?.model.gitops }
}

/// Removes the cost "refuses writes when full" from a fix if the message on the server's missing eviction policy
/// already mentions it.
fn drop_duplicate_refuses_writes_cost(fixed: &mut [Finding], unfixed: &[Assessment]) {
    let mut covered_containers = Vec::new();
    for assessment in unfixed {
        if assessment.missing_directive() == Some(MAXMEMORY_POLICY) {
            covered_containers.push(assessment.finding.subject.clone());
        }
    }
    for finding in fixed.iter().filter(|finding| rule_adds_directive(&finding.rule, MAXMEMORY_POLICY)) {
        // The list of changes doesn't explain what `noeviction` does, so the cost must stay there.
        if !finding.remarks.iter().any(is_refuses_writes_cost) {
            covered_containers.push(finding.subject.clone());
        }
    }
    for finding in fixed.iter_mut().filter(|finding| covered_containers.contains(&finding.subject)) {
        if rule_adds_directive(&finding.rule, MAXMEMORY) || rule_adds_directive(&finding.rule, MAXMEMORY_POLICY) {
            finding.remarks.retain(|remark| !is_refuses_writes_cost(remark));
        }
    }
}

fn is_refuses_writes_cost(remark: &ViolationRemark) -> bool {
    matches!(remark, ViolationRemark::Cost(FixSideEffect::RefusesWrites { .. }))
}

/// Updates the cost remark of a default memory limit to the maxmemory that was written. A later fix, such as `save ""`,
/// may have raised the maxmemory.
fn update_maxmemory_in_default_limit_cost(fixed: &mut [Finding]) {
    let mut written = Vec::new();
    for edit in fixed.iter().flat_map(|finding| &finding.fix).flat_map(|fix| &fix.edits) {
        if let Edit::Directive { container, name, value, .. } = edit
            && name == MAXMEMORY
        {
            written.extend(size::parse_redis_size(value).map(|bytes| (container.clone(), bytes)));
        }
    }
    for (container, bytes) in written {
        for finding in fixed.iter_mut().filter(|finding| finding.subject == container) {
            for remark in &mut finding.remarks {
                if let ViolationRemark::Cost(FixSideEffect::DefaultLimit { data_capacity: holds, .. }) = remark {
                    *holds = bytes;
                }
            }
        }
    }
}

/// Returns true if `fixed` adds the directive that makes the finding `unfixed` relevant, in the same container.
fn is_made_relevant_by_fix(unfixed: &Assessment, fixed: &Finding) -> bool {
    unfixed.finding.subject == fixed.subject
        && unfixed
            .directive_that_makes_finding_relevant()
            .is_some_and(|directive| rule_adds_directive(&fixed.rule, directive))
}

/// Returns true if the mutation warns of `unfixed`: an applied fix makes the finding relevant, the policy only audits
/// it, and no exception covers it.
fn should_warn_of_finding_made_relevant_by_fix(policies: &Policies, unfixed: &Assessment, fixed: &[Finding]) -> bool {
    fixed.iter().any(|finding| is_made_relevant_by_fix(unfixed, finding))
        && unfixed.policy.action_and_fallback_for(&unfixed.finding).0 == Action::Audit
        && unfixed.find_exception_title(policies).is_none()
}
