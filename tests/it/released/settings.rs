//! A repository with the `plimsoll.toml` and the baseline of a release keeps the effect of each key.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::{RELEASE_0_2, RELEASE_0_4, RELEASE_0_6, RELEASE_0_7, file_of, items, read_json};
use crate::support::command::root;
use crate::support::control_plane::run;
use crate::support::repository::Repository;

fn name_of(object: &Value) -> String {
    format!("{}/{}", object["namespace"].as_str().unwrap(), object["name"].as_str().unwrap())
}

/// Describes a finding as `runs.json` does.
fn describe(finding: &Value) -> String {
    let [rule, action] = ["rule", "action"].map(|field| finding[field].as_str().unwrap());
    let suppressed = if finding["suppressedBy"].is_null() { "" } else { " suppressed" };
    format!("{} {rule} {action}{suppressed}", name_of(&finding["workload"]))
}

fn copy_folder(from: &Path, to: &Path) {
    run(Command::new("cp").arg("-R").arg(from.join(".")).arg(to), "").done();
}

/// Without any one of the keys, one of the recorded runs has another result.
#[test]
fn released_settings_and_baselines_keep_their_effect() {
    assert_runs_as_released(RELEASE_0_2, 6);
    assert_runs_as_released(RELEASE_0_4, 2);
    assert_runs_as_released(RELEASE_0_6, 2);
    assert_runs_as_released(RELEASE_0_7, 1);
}

#[track_caller]
fn assert_runs_as_released(release: &str, count: usize) {
    let Some(repository) = Repository::with_tools("released::settings", &[]) else { return };
    copy_folder(&root().join(file_of(release, "repository")), &repository.root());
    let runs = read_json(file_of(release, "runs.json"));
    assert_eq!(items(&runs).len(), count);
    for recorded in items(&runs) {
        let arguments = recorded["arguments"].as_str().unwrap();
        // Such a run failed by the default threshold of then.
        let threshold = if recorded["code"] == 12 { "--threshold low" } else { "" };
        let answer = repository.check(&format!("{arguments} {threshold} -o json"));
        assert_eq!(answer.code, recorded["code"], "check {arguments}: {}{}", answer.out, answer.err);
        let report: Value = serde_json::from_str(&answer.out).unwrap_or_default();
        let workloads: Value = items(&report["workloads"]).iter().map(|one| name_of(&one["object"])).collect();
        assert_eq!(workloads, recorded["workloads"], "check {arguments}");
        // Newer rules may add findings.
        let found: Vec<String> = items(&report["findings"]).iter().map(describe).collect();
        for finding in items(&recorded["findings"]) {
            assert!(found.iter().any(|found| finding == found), "check {arguments} has lost {finding}: {found:#?}");
        }
    }
}
