//! Findings that rest on assumptions: they say so, and are never denied.

use crate::engine::assess::assessment::Assessment;
use crate::policy::Policy;
use crate::rules::ruleset::{follows_links, reads_beside_secrets};
use crate::rules::{OwnedValues, Remark, Ruleset, Violation};
use crate::workload::{Workload, describe_assumptions};

/// Runs `check` on a workload. Under an older ruleset, a finding that only a file beside a projected Secret shows is dated,
/// unless its fix keeps an `owned` directive.
pub(super) fn run_check<'p>(
    policy: &'p Policy,
    workload: &Workload,
    owned: &OwnedValues,
    check: impl Fn(&Workload) -> Vec<Violation>,
) -> Vec<Assessment<'p>> {
    let mut findings = mark_assumed(policy, workload, &check);
    let hidden = if reads_beside_secrets(policy.ruleset) { None } else { workload.hidden_by_secrets() };
    let Some(hidden) = hidden else { return findings };
    let earlier = mark_assumed(policy, &hidden, &check);
    for one in findings.iter_mut().filter(|one| one.violation.needs.is_none()) {
        let is_owned = one.added_directive().is_some_and(|name| owned.contains(&one.violation.subject, name));
        match earlier.iter().find(|other| other.violation.needs.is_none() && other.violation.is_same(&one.violation)) {
            Some(other) => one.clone_from(other),
            None if is_owned => {}
            None => one.violation.since = Some(Ruleset::first_with(reads_beside_secrets)),
        }
    }
    findings
}

/// Runs `check` on a workload. A finding that the proven facts don't give is marked with the assumptions.
fn mark_assumed<'p>(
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
