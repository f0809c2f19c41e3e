//! The law of the gate: `check --before` passes each piece of advice, or fails only for something that the advice names.

use std::collections::{BTreeMap, BTreeSet};

use super::inputs::{Input, Setting, list_examples, list_files};
use super::outcome::{State, averts};
use super::settings::{LAW_SETTINGS, TestSettings};
use super::walk::{apply, shape_of};
use crate::change::{RandomFieldDetector, judge_edit, list_new_findings};
use crate::engine::{FixTrust, FixableFinding, Judged};
use crate::policy::Policies;
use crate::purpose::Purpose;
use crate::rules::{self, Finding, Severity};

/// The words with which advice names the step for a rule that fails the gate.
const STEPS: [(&str, &str); 5] = [
    ("memory-limit-below-data", "used_memory"),
    ("data-left-behind", "starts empty"),
    ("data-left-behind", "any rollout loses the keys"),
    ("auth-missing", "set a password"),
    ("immutable-field-changed", "volumeClaimTemplates"),
];

/// The rule that fails every restart of a Cluster without a volume, whichever advice causes the restart.
const FAILS_ANY_RESTART: &str = "cluster-loses-slots";

/// The rules whose example under *Fixed* fails the gate for another reason than their advice.
const EXCUSED: [(&str, &str); 8] = [
    ("config-not-accepted", "the old server never starts, so its other faults show for the first time"),
    ("pod-cannot-start", "the old Pod never starts, so its volume is judged for the first time"),
    ("purpose-not-readable", "the example declares a queue, and keeps no files"),
    ("governing-service-not-headless", "the example is a single Pod, whose advice is to leave a deployed Service"),
    ("exporter-missing", "the example is a bare Pod"),
    ("no-failover", "the example is another workload, reduced to its topology"),
    ("operator-field-ignored", "the example is a Cluster without volumes, which no restart keeps"),
    ("replication-cannot-authenticate", "the example is a Cluster without volumes, which no restart keeps"),
];

/// Lists the findings for which the gate fails the step from one state to another.
fn list_failures(before: &State, after: &State, policies: &Policies) -> Vec<Finding> {
    let (olds, news) = (before.set.redis_workloads(), after.set.redis_workloads());
    let mut found: Vec<Judged> = Vec::new();
    for old in &olds {
        let Some(new) = news.iter().find(|new| new.workload.object == old.workload.object) else { continue };
        found.extend(
            judge_edit(old, new, &RandomFieldDetector::default(), policies).into_iter().flat_map(|edit| edit.harms),
        );
        found.extend(list_new_findings(old, new, policies));
    }
    // These ask for consent to any restart or first bound of a declared queue or store, whichever advice brings it.
    found.retain(|found| !found.finding.needs_consent);
    found.retain(|found| found.suppressed_by.is_none() && found.finding.severity >= Severity::Medium);
    found.into_iter().map(|found| found.finding).collect()
}

/// Returns true if the advice that `check` prints for a finding names a failure, or the step for it.
fn names(before: &State, advised: &FixableFinding, failure: &Finding) -> bool {
    let fix = before.find(&advised.finding).and_then(|printed| printed.finding.fix.as_ref());
    let has_step = |words: &str| fix.is_some_and(|fix| fix.description.contains(words));
    let mut clauses = fix.iter().flat_map(|fix| fix.description.split("; "));
    advised.possible_follow_up_rules.contains(&failure.rule)
        || clauses.any(|clause| clause.ends_with(" may get worse") && clause.contains(failure.rule.as_str()))
        || STEPS.iter().any(|(rule, words)| failure.rule == *rule && has_step(words))
}

#[derive(Default)]
struct Tally {
    repeats_for_each_setting: bool,
    /// The kinds of advice and of server that were followed already.
    seen: BTreeSet<String>,
    /// One example for each pair of an advising and a failing rule.
    faults: BTreeMap<String, String>,
}

impl Tally {
    fn follow_alternatives(&mut self, input: &Input, setting: &Setting) {
        let policies = &setting.policies;
        let before = State::of(setting.declare(input.objects.clone()), policies);
        let scope = if self.repeats_for_each_setting { setting.name.as_str() } else { "" };
        let workloads = before.set.redis_workloads();
        for workload in &workloads {
            let kind = (&workload.name().kind, workload.workload.topology);
            for advised in workload.list_fixable_findings(policies, FixTrust::Conditional) {
                if advised.action.is_none() {
                    continue;
                }
                for alternative in advised.suggestions() {
                    if !self.seen.insert(format!("{scope} {kind:?} {}", shape_of(&advised, alternative))) {
                        continue;
                    }
                    let Some(objects) = apply(&workloads, workload, &advised, alternative, policies) else { continue };
                    for failure in list_failures(&before, &State::of(objects, policies), policies) {
                        let is_expected = failure.rule == FAILS_ANY_RESTART || averts(alternative, &failure.rule);
                        if !is_expected && !names(&before, &advised, &failure) {
                            let place = format!("{} under {}: {}", input.name, setting.name, alternative.description);
                            self.add_fault(&advised, &failure, &place);
                        }
                    }
                }
            }
        }
    }

    /// Takes a rule's example under *Fixed* for its advice, where that leaves a decision to the user.
    fn follow_decision(&mut self, fails: &Input, fixed: &Input, setting: &Setting) {
        let policies = &setting.policies;
        let [before, after] = [fails, fixed].map(|input| State::of(input.objects.clone(), policies));
        for workload in before.set.redis_workloads() {
            for advised in workload.list_fixable_findings(policies, FixTrust::Conditional) {
                if advised.finding.rule.as_str() != fails.name || !advised.alternatives.is_empty() {
                    continue;
                }
                self.seen.insert(fails.name.clone());
                for failure in list_failures(&before, &after, policies) {
                    if !names(&before, &advised, &failure) {
                        self.add_fault(&advised, &failure, &setting.name);
                    }
                }
            }
        }
    }

    fn add_fault(&mut self, advised: &FixableFinding, failure: &Finding, place: &str) {
        let kind = format!("{} fails for {}", advised.finding.rule, failure.rule);
        self.faults.entry(kind).or_insert(format!("{place}: {}", failure.message()));
    }
}

/// Follows each kind of suggestion once, or once under each setting.
fn assert_gate_passes_suggestions(repeats_for_each_setting: bool) {
    let mut tally = Tally { repeats_for_each_setting, ..Tally::default() };
    let purposes = [None, Some(Purpose::Cache), Some(Purpose::Queue), Some(Purpose::Store)];
    let settings: Vec<Setting> = LAW_SETTINGS
        .into_iter()
        .chain([TestSettings::profile("resilient")])
        .flat_map(|settings| purposes.map(|purpose| Setting::new(settings, purpose)))
        .collect();
    let sources = [
        (list_files("tests/fixtures/advice"), 4),
        (list_files("tests/data/gate/first-limit"), 4),
        (list_examples("Fails"), 2),
        (list_files("tests/fixtures"), 1),
    ];
    for (inputs, count) in sources {
        for (index, input) in inputs.iter().enumerate() {
            for setting in super::sample(&settings, index, count) {
                tally.follow_alternatives(input, setting);
            }
        }
    }
    println!("followed {} alternatives", tally.seen.len());
    assert!(tally.faults.is_empty(), "{:#?}", tally.faults);
    assert!(tally.seen.len() >= 300, "only {} alternatives were followed", tally.seen.len());
}

#[test]
fn change_gate_passes_each_kind_of_suggestion() {
    assert_gate_passes_suggestions(false);
}

#[test]
#[ignore = "long: each kind of suggestion under each profile and purpose"]
fn change_gate_passes_suggestions_under_each_setting() {
    assert_gate_passes_suggestions(true);
}

#[test]
fn change_gate_passes_the_fixed_example_of_each_rule() {
    let mut tally = Tally::default();
    let settings = LAW_SETTINGS.map(|settings| Setting::new(settings, None));
    for (fails, fixed) in list_examples("Fails").iter().zip(&list_examples("Fixed")) {
        // The examples of these rules are changes themselves.
        if rules::entry(&fails.name).is_some_and(|entry| entry.info.change_harm.is_none()) {
            for setting in &settings {
                tally.follow_decision(fails, fixed, setting);
            }
        }
    }
    println!("followed the examples of {} rules", tally.seen.len());
    let mut faults = tally.faults.clone();
    faults.retain(|kind, _| EXCUSED.iter().all(|(rule, _)| !kind.starts_with(&format!("{rule} "))));
    assert!(faults.is_empty(), "{faults:#?}");
    assert!(tally.seen.contains("image-gone") && tally.seen.len() >= 30, "{:?}", tally.seen);
    let mut needless = EXCUSED.to_vec();
    needless.retain(|(rule, _)| tally.faults.keys().all(|kind| !kind.starts_with(&format!("{rule} "))));
    assert!(needless.is_empty(), "these excuses are not needed: {needless:?}");
}
