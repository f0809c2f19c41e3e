//! Turns a decided mutation of a workload into its verdict, with the warnings in the style of the policy's ruleset.

use super::changes::sum_up_fixes;
use super::fit;
use super::overridden::warn_of_overridden;
use super::warning::{Applied, warn_briefly, warn_of_fixed, warn_of_unfixed};
use crate::engine::assess::assessment::Assessment;
use crate::engine::mutate::patched::{Mutation, patched};
use crate::engine::request::review::Review;
use crate::engine::verdict::{Judged, Verdict};
use crate::patch;
use crate::policy::{Action, Mode, Policies};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::ruleset::denies_alone;
use crate::rules::{self, Cost, Edit, MAXMEMORY_POLICY, Remark, Violation};

/// The warnings of a mutation about its findings.
struct FindingWarnings {
    fixed: Vec<String>,
    unfixed: Vec<String>,
}

/// Returns the verdict for a mutation. A simulation gets no warnings, because no user reads them.
pub(crate) fn format_mutation(policies: &Policies, review: &Review, mutation: Mutation) -> Verdict {
    let Mutation { object, mut fixed, left: mut unfixed, warnings: side_effects } = mutation;
    let Some(object) = object else { return Verdict::default() };
    let is_brief = review.answers_briefly(policies);
    if is_brief {
        // In the brief style, the validating webhook lists the other unfixed findings only by their rule ids.
        unfixed.retain(|assessment| is_reported(policies, assessment, &fixed));
    }
    drop_repeated_cost(policies, &mut fixed, &unfixed, is_brief);
    correct_default_capacity(&mut fixed);
    let mut reported = Vec::new();
    for assessment in &unfixed {
        if is_reported(policies, assessment, &fixed) {
            reported.push(assessment.clone().into_violation());
        }
    }

    let mut verdict = patched(patch::diff(&review.request.object, &object), &fixed);
    if !review.is_simulation() {
        let finding_warnings = if is_brief {
            format_briefly(policies, review, &fixed, &reported)
        } else {
            format_in_detail(policies, review, &fixed, &unfixed, &reported)
        };
        let mut warnings = [finding_warnings.fixed, side_effects, finding_warnings.unfixed].concat();
        if review.policy(policies).is_some_and(|policy| policies.mode(policy) != Mode::Observe) {
            warnings.extend(warn_of_overridden(review, &object, &fixed));
        }
        verdict.warnings = fit(warnings);
    }
    for violation in reported {
        verdict.judged.push(Judged::new(violation.into_finding(), Action::Warn, None));
    }
    verdict
}

/// Formats one list of all changes, one of their costs, and a short warning for each reported finding.
fn format_briefly(
    policies: &Policies,
    review: &Review,
    fixed: &[Violation],
    reported: &[Violation],
) -> FindingWarnings {
    let target = &review.request.target;
    let opening = if denies_alone(review.answering_policy(policies).ruleset) { "Plimsoll changed" } else { "changed:" };
    let mut unfixed = Vec::new();
    for violation in reported {
        unfixed.extend(warn_briefly(violation, target, None, &|_| {}));
    }
    FindingWarnings {
        fixed: sum_up_fixes(opening, fixed, target, find_drifting_gitops_tool(policies, review)),
        unfixed,
    }
}

/// Formats full warnings for each fix and each reported finding.
fn format_in_detail(
    policies: &Policies,
    review: &Review,
    fixed: &[Violation],
    unfixed: &[Assessment],
    reported: &[Violation],
) -> FindingWarnings {
    let gitops = find_drifting_gitops_tool(policies, review);
    let mut warnings = FindingWarnings { fixed: Vec::new(), unfixed: Vec::new() };
    for violation in fixed {
        let leaves_finding =
            unfixed.iter().any(|other| other.added_directive().is_none() && comes_with(other, violation));
        warnings.fixed.extend(warn_of_fixed(violation, Applied { gitops, leaves_finding }));
    }
    for violation in reported {
        warnings.unfixed.extend(warn_of_unfixed(violation, &review.request.target, &|_| {}));
    }
    warnings
}

/// Returns the GitOps tool that tracks the workload and may see the patch as drift. A plan causes no drift.
fn find_drifting_gitops_tool(policies: &Policies, review: &Review) -> Option<&'static str> {
    if review.writes_to_pods(policies) { None } else { review.new.first()?.model.gitops }
}

/// Removes the cost "refuses writes when full" from a fix if the message on the server's missing eviction policy
/// already mentions it.
fn drop_repeated_cost(policies: &Policies, fixed: &mut [Violation], unfixed: &[Assessment], is_brief: bool) {
    let mut covered_containers = Vec::new();
    for assessment in unfixed {
        if assessment.added_directive() == Some(MAXMEMORY_POLICY) && assessment.exception(policies).is_none() {
            covered_containers.push(assessment.violation.subject.clone());
        }
    }
    for violation in fixed.iter().filter(|violation| adds(violation, MAXMEMORY_POLICY)) {
        // The brief list of changes doesn't explain what `noeviction` does, so the cost must stay there.
        if !is_brief || !violation.remarks.contains(&Remark::Cost(Cost::RefusesWrites)) {
            covered_containers.push(violation.subject.clone());
        }
    }
    for violation in fixed.iter_mut().filter(|violation| covered_containers.contains(&violation.subject)) {
        if adds(violation, MAXMEMORY) || adds(violation, MAXMEMORY_POLICY) {
            violation.remarks.retain(|remark| *remark != Remark::Cost(Cost::RefusesWrites));
        }
    }
}

/// Updates the cost remark of a default memory limit to the maxmemory that was written. A later fix, such as `save ""`,
/// may have raised the maxmemory.
fn correct_default_capacity(fixed: &mut [Violation]) {
    let mut written = Vec::new();
    for edit in fixed.iter().flat_map(|violation| &violation.fix).flat_map(|fix| &fix.edits) {
        if let Edit::Directive { container, name, value, .. } = edit
            && name == MAXMEMORY
        {
            written.extend(size::of_directive(value).map(|bytes| (container.clone(), bytes)));
        }
    }
    for (container, bytes) in written {
        for violation in fixed.iter_mut().filter(|violation| violation.subject == container) {
            for remark in &mut violation.remarks {
                if let Remark::Cost(Cost::DefaultLimit { holds, .. }) = remark {
                    *holds = bytes;
                }
            }
        }
    }
}

fn adds(fixed: &Violation, directive: &str) -> bool {
    rules::entry(&fixed.rule).is_some_and(|entry| entry.info.adds_directive == Some(directive))
}

/// Returns true if `fixed` adds the directive that makes the finding `unfixed` relevant, in the same container.
fn comes_with(unfixed: &Assessment, fixed: &Violation) -> bool {
    unfixed.violation.subject == fixed.subject
        && unfixed.reported_with().is_some_and(|directive| adds(fixed, directive))
}

/// Returns true if the mutation warns of `unfixed`: an applied fix makes the finding relevant, the policy only audits
/// it, and no exception covers it.
fn is_reported(policies: &Policies, unfixed: &Assessment, fixed: &[Violation]) -> bool {
    fixed.iter().any(|violation| comes_with(unfixed, violation))
        && unfixed.policy.action_on(&unfixed.violation).0 == Action::Audit
        && unfixed.exception(policies).is_none()
}
