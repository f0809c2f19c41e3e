//! The same objects give the same findings at admission and in files, for every rule that runs at both.

use std::collections::BTreeSet;
use std::sync::Arc;

use plimsoll::engine::{self, Hook, Judged};
use plimsoll::kubernetes::{Inventory as _, ObjectRef, Snapshot};
use plimsoll::rules::Finding;
use plimsoll::workload::Workload;

use super::{RECOMMENDED, STRICT, for_each_workload, is_checked_at_admission};
use crate::support::namespace::{Namespace, resolve};

fn is_compared(finding: &Finding) -> bool {
    match finding.rule.as_str() {
        // Only rules that admission does not run read the budgets, so it neither looks them up nor misses them.
        "unknown-fact" => finding.subject != "disruption_budgets",
        // Files count the nodes of other workloads too, and are silent without their list. Admission judges one workload.
        "cluster-too-small" => false,
        // Admission looks only for the configuration file, since another webhook may still complete the Pod.
        "file-missing" => finding.message().contains("can't open its configuration"),
        rule => is_checked_at_admission(rule),
    }
}

fn describe(finding: &Finding, at_admission: &[Judged]) -> String {
    let identity = format!("{} {} {:?} {}", finding.rule, finding.subject, finding.at, finding.gap);
    // Files may lack a Service that the namespace has, so they say it in other words, and milder.
    if finding.rule == "governing-service-missing" {
        return identity;
    }
    // Admission leaves out names that the object under review does not spell.
    if at_admission.iter().any(|judged| judged.finding.is_same(finding) && judged.finding.message().contains('…')) {
        return format!("{identity} {}", finding.severity);
    }
    format!("{identity} {} {}", finding.severity, finding.message())
}

/// Returns true for a finding on the maxmemory that a manifest is going to get. The validating webhook judges only the one
/// that the mutation has given, so the patched object is compared in full.
fn foresees_patch(finding: &Finding, in_files: &[Judged]) -> bool {
    finding.rule == "burst-exceeds-headroom" && in_files.iter().any(|judged| judged.finding.rule == "maxmemory-missing")
}

#[test]
fn admission_and_file_checks_give_the_same_findings_for_the_same_objects() {
    let production = STRICT.policies();
    let recommended = RECOMMENDED.policies();
    let mut differences = Vec::new();
    for_each_workload(STRICT, |name, namespace, object| {
        let written = Arc::new(object.clone());
        let mut patched = object.clone();
        json_patch::patch(&mut patched, &namespace.decide(Hook::Mutate, &Namespace::request(&written, None)).patch)
            .unwrap();
        let patched = Arc::new(patched);
        for (policies, object) in [(&production, &written), (&production, &patched), (&recommended, &patched)] {
            let mut looked_up = Snapshot::new();
            let verdict = resolve(policies, Hook::Validate, Namespace::request(object, None), &mut |lookup| {
                looked_up.insert(lookup.clone(), namespace.snapshot.answer(lookup));
                namespace.snapshot.answer(lookup)
            });
            let at_admission: BTreeSet<String> = verdict
                .judged
                .iter()
                .filter(|judged| is_compared(&judged.finding))
                .map(|judged| describe(&judged.finding, &verdict.judged))
                .collect();
            let workload = Workload::read(object, &looked_up).unwrap();
            let judged = engine::judge(policies, &workload, object, &looked_up);
            let mut in_files = BTreeSet::new();
            for Judged { finding, .. } in &judged {
                if is_compared(finding) && !foresees_patch(finding, &judged) {
                    in_files.insert(describe(finding, &verdict.judged));
                }
            }
            for finding in at_admission.symmetric_difference(&in_files) {
                let door = if in_files.contains(finding) { "in files" } else { "at admission" };
                differences.push(format!("only {door}: {finding} ({name}: {})", ObjectRef::of(object)));
            }
        }
    });
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
