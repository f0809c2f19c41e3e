//! Under each ruleset of a release, and under none, every finding keeps its action and every run its exit code.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::Value;

use super::{
    RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7, RELEASE_0_8, RELEASE_0_9, file_of, items, read,
};
use crate::support::command::plimsoll;
use crate::support::policy::{only, policy_file};

/// Recorded findings that were wrong. These hardened images refuse every client that has no password.
const CORRECTED: [&str; 2] = ["shop/likes auth-missing ", "shop/tags auth-missing "];

/// One run of `check` in `rulesets.json`.
#[derive(Debug, Deserialize)]
struct Run {
    /// The file or folder that is checked.
    path: String,
    ruleset: Option<String>,
    profile: String,
    /// The only rules that are on, so that no other decides the exit code.
    only: Option<Vec<String>>,
    flags: Vec<String>,
    code: i32,
    findings: BTreeSet<String>,
}

impl Run {
    fn policy_flags(&self) -> Vec<String> {
        let Some(rules) = &self.only else {
            let mut flags = vec![format!("--profile={}", self.profile)];
            flags.extend(self.ruleset.iter().map(|ruleset| format!("--ruleset={ruleset}")));
            return flags;
        };
        let rules: Vec<&str> = rules.iter().map(String::as_str).collect();
        let spec = self.ruleset.as_ref().map(|ruleset| format!("ruleset: '{ruleset}'")).unwrap_or_default();
        let name = format!("released-{}-{}", rules.join("-"), self.ruleset.as_deref().unwrap_or("none"));
        vec![format!("--policy={}", policy_file(&name, &only(&self.profile, &rules, &spec)))]
    }
}

/// Describes the findings of a report as `rulesets.json` does.
fn describe_findings(report: &Value) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for finding in items(&report["findings"]) {
        let text = |pointer: &str| finding.pointer(pointer).unwrap().as_str().unwrap();
        let weight = if items(&report["advisory"]).contains(&finding["fingerprint"]) { " advisory" } else { "" };
        let workload = format!("{}/{}", text("/workload/namespace"), text("/workload/name"));
        lines.insert(format!("{workload} {} {}{weight}", text("/rule"), text("/action")));
    }
    lines
}

#[track_caller]
fn assert_runs_as_released(release: &str, ruleset: Option<&str>, count: usize) {
    let mut runs: Vec<Run> = serde_json::from_str(&read(file_of(release, "rulesets.json"))).unwrap();
    runs.retain(|run| run.ruleset.as_deref() == ruleset);
    assert_eq!(runs.len(), count);
    for run in runs {
        let path = file_of(release, &run.path);
        let policy = run.policy_flags();
        let mut arguments = vec!["check", &path, "--no-config", "-o", "json"];
        arguments.extend(policy.iter().chain(&run.flags).map(String::as_str));
        let answer = plimsoll(&arguments);
        let command = arguments.join(" ");
        let findings = describe_findings(&answer.json());
        let lost: Vec<&String> = run
            .findings
            .difference(&findings)
            .filter(|lost| !CORRECTED.iter().any(|wrong| lost.starts_with(wrong)))
            .collect();
        assert!(lost.is_empty(), "{command} has lost {lost:?}: {findings:#?}");
        for added in findings.difference(&run.findings) {
            assert!(!added.ends_with(" deny") && !added.ends_with(" mutate"), "{command} has gained {added}");
        }
        assert_eq!(answer.code, run.code, "{command}: {findings:#?}");
    }
}

#[test]
fn actions_and_exit_codes_match_releases_without_a_ruleset() {
    assert_runs_as_released(RELEASE_0_3, None, 25);
    assert_runs_as_released(RELEASE_0_4, None, 2);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_1() {
    assert_runs_as_released(RELEASE_0_3, Some("0.1"), 25);
    assert_runs_as_released(RELEASE_0_4, Some("0.1"), 2);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_2() {
    assert_runs_as_released(RELEASE_0_3, Some("0.2"), 25);
    assert_runs_as_released(RELEASE_0_4, Some("0.2"), 2);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_3() {
    assert_runs_as_released(RELEASE_0_3, Some("0.3"), 25);
    assert_runs_as_released(RELEASE_0_4, Some("0.3"), 21);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_4() {
    assert_runs_as_released(RELEASE_0_4, Some("0.4"), 28);
    assert_runs_as_released(RELEASE_0_5, Some("0.4"), 2);
    assert_runs_as_released(RELEASE_0_6, Some("0.4"), 7);
}

#[test]
fn actions_and_exit_codes_match_releases_under_nonexistent_ruleset_0_5() {
    assert_runs_as_released(RELEASE_0_5, Some("0.5"), 2);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_6() {
    assert_runs_as_released(RELEASE_0_6, Some("0.6"), 16);
    assert_runs_as_released(RELEASE_0_7, Some("0.6"), 10);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_7() {
    assert_runs_as_released(RELEASE_0_7, Some("0.7"), 10);
    assert_runs_as_released(RELEASE_0_8, Some("0.7"), 6);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_8() {
    assert_runs_as_released(RELEASE_0_8, Some("0.8"), 6);
    assert_runs_as_released(RELEASE_0_9, Some("0.8"), 12);
}

#[test]
fn actions_and_exit_codes_match_releases_under_ruleset_0_9() {
    assert_runs_as_released(RELEASE_0_9, Some("0.9"), 12);
}
