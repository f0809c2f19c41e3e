//! Detects the findings that depend on assumptions. Such a finding states its assumptions, and never causes a denial.

use crate::engine::assess::assessment::Assessment;
use crate::policy::Policy;
use crate::rules::ruleset::{should_enforce_findings_behind_symlinks, should_read_projected_volumes_with_secrets};
use crate::rules::{OwnedValues, Ruleset, Violation, ViolationRemark};
use crate::workload::{Workload, format_assuming_that_phrase};

/// Runs `check` on a workload. Older rulesets did not read a file that shares a projected volume with a Secret. Under
/// such a ruleset, a finding that depends on that file gets the newer ruleset as its `since`, unless its fix keeps an
/// `owned` directive.
pub(super) fn run_check_with_ruleset_compatibility<'p>(
    policy: &'p Policy,
    workload: &Workload,
    owned: &OwnedValues,
    check: impl Fn(&Workload) -> Vec<Violation>,
) -> Vec<Assessment<'p>> {
    let mut findings = run_check_and_flag_unproven_findings(policy, workload, &check);
    let hidden = if should_read_projected_volumes_with_secrets(policy.ruleset) {
        None
    } else {
        workload.to_model_with_secret_volumes_unknown()
    };
    let Some(hidden) = hidden else { return findings };
    let under_old_ruleset = run_check_and_flag_unproven_findings(policy, &hidden, &check);
    for assessment in findings.iter_mut().filter(|assessment| assessment.violation.needs.is_none()) {
        let is_owned =
            assessment.missing_directive().is_some_and(|name| owned.contains(&assessment.violation.subject, name));
        match under_old_ruleset
            .iter()
            .find(|other| other.violation.needs.is_none() && other.violation.is_same(&assessment.violation))
        {
            Some(other) => assessment.clone_from(other),
            None if is_owned => {}
            None => {
                assessment.violation.since =
                    Some(Ruleset::oldest_that_enables(should_read_projected_volumes_with_secrets));
            }
        }
    }
    findings
}

/// Runs `check` on a workload with and without its assumed facts. A finding that the proven facts alone do not produce
/// gets a remark that lists the assumptions.
fn run_check_and_flag_unproven_findings<'p>(
    policy: &'p Policy,
    workload: &Workload,
    check: impl Fn(&Workload) -> Vec<Violation>,
) -> Vec<Assessment<'p>> {
    let mut findings: Vec<_> = check(workload).into_iter().map(|finding| Assessment::new(policy, finding)).collect();
    let Some(proven) = workload.to_model_with_assumed_facts_unknown() else { return findings };
    let proven = check(&proven);
    if workload.has_fact_assuming_symlink_is_copy() && !should_enforce_findings_behind_symlinks(policy.ruleset) {
        // Older rulesets do not read a configuration behind a symbolic link, so they keep the fixes found without it.
        for assessment in &mut findings {
            match proven.iter().find(|other| other.needs.is_none() && other.is_same(&assessment.violation)) {
                Some(other) => *assessment = Assessment::new(policy, other.clone()),
                None => {
                    assessment.violation.since =
                        Some(Ruleset::oldest_that_enables(should_enforce_findings_behind_symlinks));
                }
            }
        }
    }
    let assuming = format_assuming_that_phrase(workload.list_assumed_facts().flat_map(|assumed| &assumed.assumptions));
    for Assessment { violation, assumed_fact: assumed, .. } in
        findings.iter_mut().filter(|assessment| assessment.violation.needs.is_none())
    {
        // A policy may deny by severity, so the proven facts must give at least the same severity.
        if !proven
            .iter()
            .any(|other| other.needs.is_none() && other.is_same(violation) && other.severity >= violation.severity)
        {
            violation.remarks.push(ViolationRemark::Assumption(assuming.clone()));
            *assumed = workload.list_assumed_facts().next().map(|assumed| assumed.unknown.fact);
        }
    }
    findings
}
