//! `plimsoll report`: what was saved is shown again; what is new fails a pipeline, and nothing is called fixed that is not
//! known to be.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::command::{Answer, conforms, piped, plimsoll, root};
use crate::support::policy::file_with_only;
use crate::support::said;
use crate::support::statefulset::{StatefulSet, headless_service, statefulset};

/// All other rules are off.
const RULES: [&str; 2] = ["maxmemory-missing", "governing-service-missing"];

/// A server without a maxmemory, whose Service is there.
fn unbounded(name: &str) -> StatefulSet {
    statefulset(name).args(&[])
}

fn bounded(name: &str) -> StatefulSet {
    statefulset(name).args(&["--maxmemory", "512mb"])
}

/// Saves what `check` finds on these objects.
fn save(folder: &Path, name: &str, objects: &[Value]) -> String {
    let path = folder.join(name).to_str().unwrap().to_owned();
    let stream: String = objects.iter().map(|object| format!("---\n{object}\n")).collect();
    let answer =
        piped(&["check", "-", "--policy", &file_with_only("baseline", &RULES), "-o", &format!("json={path}")], stream);
    assert_eq!(answer.out, "", "{}", answer.err);
    path
}

/// What has become of each finding, with the name of its workload.
fn diff(old: &str, new: &str) -> (Vec<(String, String)>, Answer) {
    let answer = plimsoll(&["report", "diff", old, new, "-o", "json"]);
    let json = answer.json();
    conforms(&json, "report-diff.schema.json");
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let findings = json["findings"].as_array().unwrap().iter();
    let mut all: Vec<_> =
        findings.map(|one| (text(&one["status"]), text(&one["finding"]["workload"]["name"]))).collect();
    all.sort();
    (all, answer)
}

fn expected(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(status, name)| ((*status).to_owned(), (*name).to_owned())).collect()
}

#[test]
fn only_new_findings_fail_a_pipeline() {
    let folder = tempfile::tempdir().unwrap();
    let save = |name: &str, objects: &[Value]| save(folder.path(), name, objects);
    let services = [headless_service("a"), headless_service("b")];
    let one = save("one", &[&services[..], &[unbounded("a").build(), bounded("b").build()]].concat());
    let two = save("two", &[&services[..], &[bounded("a").build(), unbounded("b").build()]].concat());
    let (same, answer) = diff(&one, &one);
    assert_eq!((same, answer.code), (expected(&[("unchanged", "a")]), 0));
    let (changed, answer) = diff(&one, &two);
    assert_eq!((changed, answer.code), (expected(&[("fixed", "a"), ("new", "b")]), 14));
    let code = |arguments: &[&str]| plimsoll(&[&["report", "diff", &one, &two], arguments].concat()).code;
    assert_eq!((code(&["--fail-on", "deny"]), code(&["--threshold", "high"])), (0, 14));
}

#[test]
fn a_new_limit_is_fixed_although_the_configuration_has_become_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let policy = file_with_only("baseline", &["memory-limit-missing"]);
    let save = |name: &str, set: StatefulSet| {
        let path = folder.path().join(name).to_str().unwrap().to_owned();
        let stream = format!("---\n{}\n---\n{}\n", set.build(), headless_service("a"));
        piped(&["check", "-", "--policy", &policy, "-o", &format!("json={path}")], stream);
        path
    };
    let before = save("before", statefulset("a").container("resources", json!({})));
    for (limit, status) in [("1Gi", "fixed"), ("${LIMIT}", "unseen")] {
        let after = save(status, statefulset("a").limit(limit).args(&["/conf/redis.conf"]));
        assert_eq!(diff(&before, &after).0, expected(&[(status, "a")]));
    }
}

#[test]
fn diff_distinguishes_unseen_gone_and_suppressed_from_fixed() {
    let folder = tempfile::tempdir().unwrap();
    let save = |name: &str, object: Value| save(folder.path(), name, &[object, headless_service("a")]);
    let before = save("before", unbounded("a").build());
    let hidden = save("hidden", statefulset("a").args(&["/conf/redis.conf"]).build());
    assert_eq!(diff(&before, &hidden).0, expected(&[("unseen", "a")]));
    let here = save("here", unbounded("a").namespace("a").build());
    let elsewhere = save("elsewhere", bounded("a").namespace("b").build());
    assert!(diff(&here, &elsewhere).0.contains(&("gone".to_owned(), "a".to_owned())));
    let mut ignored = unbounded("a").build();
    ignored["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "maxmemory-missing"});
    let ignored = save("ignored", ignored);
    assert_eq!(diff(&before, &ignored).0, expected(&[("suppressed", "a")]));
    let (back, answer) = diff(&ignored, &before);
    assert_eq!((back, answer.code), (expected(&[("new", "a")]), 14), "it counts again");
}

/// The same workload in two folders has the same findings twice.
#[test]
fn duplicate_finding_in_a_second_folder_is_new() {
    let folder = tempfile::tempdir().unwrap();
    let manifest = |name: &str| {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, unbounded("a").build().to_string()).unwrap();
    };
    let check = |name: &str| {
        let saved = folder.path().join(name).to_str().unwrap().to_owned();
        let manifests = folder.path().join("manifests");
        let policy = file_with_only("baseline", &["maxmemory-missing"]);
        let output = format!("json={saved}");
        plimsoll(&["check", manifests.to_str().unwrap(), "--policy", &policy, "-o", &output]);
        saved
    };
    manifest("manifests/dev/a.yaml");
    let one = check("one");
    manifest("manifests/prod/a.yaml");
    let two = check("two");
    assert_eq!(diff(&one, &two).0, expected(&[("new", "a"), ("unchanged", "a")]));
    assert_eq!(diff(&two, &one).0, expected(&[("gone", "a"), ("unchanged", "a")]));
}

#[test]
fn saved_report_renders_like_the_original_run() {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("saved.json").to_str().unwrap().to_owned();
    let output = format!("json={saved}");
    for format in ["sarif", "junit", "markdown", "csv", "html", "github", "gitlab"] {
        let now = plimsoll(&["check", "tests/fixtures/check", "-o", &output, "-o", format]);
        assert_eq!(plimsoll(&["report", &saved, "-o", format]).out, now.out, "{format}");
    }
    let json = plimsoll(&["report", &saved, "-o", "json"]).out;
    assert_eq!(json, fs::read_to_string(&saved).unwrap());
}

#[test]
fn invalid_report_file_exits_2() {
    let folder = tempfile::tempdir().unwrap();
    let newer = folder.path().join("newer.json");
    fs::write(&newer, r#"{"version": 2, "anything": []}"#).unwrap();
    for (file, said) in [
        ("nowhere.json", "nowhere.json: "),
        ("README.md", "README.md is not a report of `plimsoll check` or `plimsoll audit` with `-o json`"),
        (newer.to_str().unwrap(), "has version 2 of the format; this Plimsoll reads version 1"),
    ] {
        let answer = plimsoll(&["report", file]);
        assert_eq!((answer.code, &*answer.out), (2, ""), "{file}");
        assert!(answer.err.contains(said), "{}", answer.err);
    }
    assert_eq!(plimsoll(&["report"]).code, 2);
    assert_eq!(plimsoll(&["report", "README.md", "--by", "owner"]).code, 2);
}

/// The reports that docs/report.md shows.
#[test]
fn example_reports_match_the_schema() {
    for name in ["monday.json", "friday.json"] {
        let text = fs::read_to_string(root().join("tests/fixtures/reports").join(name)).unwrap();
        conforms(&serde_json::from_str(&text).unwrap(), "check.schema.json");
    }
}

#[test]
fn live_finding_is_fixed_only_if_the_server_was_queried_again() {
    let folder = tempfile::tempdir().unwrap();
    let audit = |name: &str, megabytes: Option<u64>| {
        let path = folder.path().join(name).to_str().unwrap().to_owned();
        let server = megabytes.map(|megabytes| said::serve(json!({"info": {"maxmemory": megabytes << 20}})));
        let live = server.map(|address| format!("--live-address=shop/cart={address}"));
        let mut words = vec!["audit", "--from-dump", "tests/fixtures/stored", "-o", "json", "--output-file", &path];
        words.extend(live.as_deref());
        assert_eq!(plimsoll(&words).out, "");
        path
    };
    let drifted = audit("drifted", Some(100));
    for (megabytes, status) in [(Some(768), "fixed"), (None, "unseen")] {
        let mut changes = diff(&drifted, &audit(status, megabytes)).0;
        changes.retain(|(status, _)| status != "unchanged");
        assert_eq!(changes, expected(&[(status, "cart")]));
    }
}

#[test]
fn diff_as_gitlab_junit_or_csv_lists_only_new_findings() {
    let folder = tempfile::tempdir().unwrap();
    let one = save(folder.path(), "one", &[unbounded("a").build()]);
    let two = save(folder.path(), "two", &[unbounded("a").build(), headless_service("b"), unbounded("b").build()]);
    for format in ["gitlab", "junit", "csv"] {
        let out = plimsoll(&["report", "diff", &one, &two, "-o", format]).out;
        assert!(out.contains(RULES[0]) && !out.contains(RULES[1]) && !out.contains("nothing found"), "{format}: {out}");
    }
    assert!(plimsoll(&["report", "diff", &one, &two, "-o", "html"]).out.contains("Over time"));
}

#[test]
fn zero_replica_workload_is_not_counted_as_uncapped() {
    let folder = tempfile::tempdir().unwrap();
    let saved = save(folder.path(), "one", &[unbounded("a").build(), unbounded("b").replicas(0).build()]);
    assert!(plimsoll(&["report", &saved, "-o", "html"]).out.contains("1 of 2 workloads has no memory cap"));
}
