//! Detects the findings that depend on assumptions. Such a finding states its assumptions, and never causes a denial.

use crate::engine::assess::assessment::Assessment;
use crate::policy::Policy;
use crate::rules::{Finding, ViolationRemark};
use crate::workload::{Workload, format_assuming_that_phrase};

/// Runs `check` on a workload with and without its assumed facts. A finding that the proven facts alone do not produce
/// gets a remark that lists the assumptions.
pub(super) fn run_check_and_flag_unproven_findings<'p>(
    policy: &'p Policy,
    workload: &Workload,
    check: impl Fn(&Workload) -> Vec<Finding>,
) -> Vec<Assessment<'p>> {
    let mut findings: Vec<_> = check(workload).into_iter().map(|finding| Assessment::new(policy, finding)).collect();
    let Some(proven) = workload.to_model_with_assumed_facts_unknown() else { return findings };
    let proven = check(&proven);
    let assuming = format_assuming_that_phrase(workload.list_assumed_facts().flat_map(|assumed| &assumed.assumptions));
    for Assessment { finding, .. } in findings.iter_mut().filter(|assessment| assessment.finding.needs.is_none()) {
        // A policy may deny by severity, so the proven facts must give at least the same severity.
        if !proven
            .iter()
            .any(|other| other.needs.is_none() && other.is_same(finding) && other.severity >= finding.severity)
        {
            finding.remarks.push(ViolationRemark::Assumption(assuming.clone()));
            finding.assumed_fact = workload.list_assumed_facts().next().map(|assumed| assumed.unknown.fact);
        }
    }
    findings
}
