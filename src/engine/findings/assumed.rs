//! Findings that rest on assumptions: they say so, and are never denied.

use crate::engine::assess::assessment::Assessment;
use crate::policy::Policy;
use crate::rules::ruleset::follows_links;
use crate::rules::{Remark, Ruleset, Violation};
use crate::workload::{Workload, describe_assumptions};

/// Runs `check` on a workload. A finding that the proven facts don't give is marked with the assumptions.
pub(super) fn mark_assumed<'p>(
    policy: &'p Policy,
    workload: &Workload,
    check: impl Fn(&Workload) -> Vec<Violation>,
) -> Vec<Assessment<'p>> {
    let mut findings: Vec<_> = check(workload).into_iter().map(|finding| Assessment::new(policy, finding)).collect();
    let Some(proven) = workload.without_assumptions() else { return findings };
    let proven = check(&proven);
    if workload.rests_on_link() && !follows_links(policy.ruleset) {
        // Older rulesets keep the fixes that they gave without the link.
        for assessment in &mut findings {
            match proven.iter().find(|other| other.needs.is_none() && other.is_same(&assessment.violation)) {
                Some(other) => *assessment = Assessment::new(policy, other.clone()),
                None => assessment.violation.since = Some(Ruleset::first_with(follows_links)),
            }
        }
    }
    let assuming = describe_assumptions(workload.assumed_facts().flat_map(|assumed| &assumed.assumptions));
    for Assessment { violation, assumed, .. } in findings.iter_mut().filter(|one| one.violation.needs.is_none()) {
        // A policy may deny by severity, so that has to be proven too.
        if !proven
            .iter()
            .any(|other| other.needs.is_none() && other.is_same(violation) && other.severity >= violation.severity)
        {
            violation.remarks.push(Remark::Assumption(assuming.clone()));
            *assumed = workload.assumed_facts().next().map(|assumed| assumed.unknown.fact);
        }
    }
    findings
}
