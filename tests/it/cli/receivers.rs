//! What GitHub, GitLab, Jenkins and spreadsheets demand of the formats.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};
use crate::support::policy::file_with_only;
use crate::support::statefulset::statefulset;

const LEDGER: &str = "tests/fixtures/check/ledger.yaml";

fn results(log: &Value) -> &[Value] {
    log["runs"][0]["results"].as_array().unwrap()
}

#[test]
fn every_location_of_an_audit_has_a_file_and_a_line() {
    let log = plimsoll(&["audit", "--from-dump", "tests/fixtures/stored", "-o", "sarif"]).json();
    let mut related = 0;
    for result in results(&log) {
        let others = result["relatedLocations"].as_array().map_or(&[][..], Vec::as_slice);
        related += others.len();
        for location in others.iter().chain(result["locations"].as_array().unwrap()) {
            let physical = &location["physicalLocation"];
            assert!(physical["artifactLocation"]["uri"].is_string() && physical["region"]["startLine"].is_u64());
        }
        let fingerprints = &result["partialFingerprints"];
        assert_eq!(fingerprints["primaryLocationLineHash"], fingerprints["plimsoll/v1"]);
    }
    assert!(related > 0);
    let of_file = plimsoll(&["check", LEDGER, "-o", "sarif"]).json();
    assert!(results(&of_file)[0]["partialFingerprints"]["primaryLocationLineHash"].is_null(), "the upload computes it");
}

#[test]
fn sarif_omits_suppressed_unknown_and_fixed_findings_by_default() {
    let mut ignored = statefulset("ignored").build();
    ignored["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "maxmemory-missing"});
    let sets = json!([ignored, statefulset("unknown").args(&["/conf/redis.conf"]).build()]).to_string();
    let check = ["check", "-", "-o", "sarif", "--policy", &file_with_only("baseline", &["maxmemory-missing"])];
    assert_eq!(results(&piped(&check, sets.clone()).json()).len(), 0);
    assert_eq!(results(&piped(&[&check[..], &["--sarif-all"]].concat(), sets).json()).len(), 2);
    let [monday, friday] = ["monday", "friday"].map(|day| format!("tests/fixtures/reports/{day}.json"));
    let log = plimsoll(&["report", "diff", &monday, &friday, "-o", "sarif"]).json();
    let states: BTreeSet<&str> = results(&log).iter().map(|result| result["baselineState"].as_str().unwrap()).collect();
    assert_eq!(states, ["new", "unchanged"].into());
}

#[test]
fn names_cannot_inject_sarif_links_or_csv_formulas() {
    let set = statefulset("a;=1+1;b").container("name", json!("[read this](https://example.com) {0}")).build();
    let check = |format| piped(&["check", "-", "-o", format], set.to_string());
    let log = check("sarif").json();
    let mut texts = results(&log).iter().map(|result| result["message"]["text"].as_str().unwrap());
    assert!(texts.any(|text| text.contains(r"\[read this\](https://example.com) {{0}}")), "{log:#}");
    let table = check("csv").out;
    assert!(table.contains("1+1") && !table.split([';', ',']).any(|cell| cell.starts_with('=')), "{table}");
}

#[test]
fn markdown_is_truncated_to_the_github_comment_limit() {
    let folder = tempfile::tempdir().unwrap();
    let save = |name: &str, count: usize| {
        let sets: Vec<Value> = (0..count).map(|number| statefulset(&format!("cache-{number}")).build()).collect();
        let file = folder.path().join(name);
        fs::write(&file, piped(&["check", "-", "-o", "json"], json!(sets).to_string()).out).unwrap();
        file.to_str().unwrap().to_owned()
    };
    let (old, new) = (save("old", 1), save("new", 200));
    for arguments in [&["report", "diff", &old, &new][..], &["report", "diff", &new, &old], &["report", &new]] {
        let comment = plimsoll(&[arguments, &["-o", "markdown"]].concat()).out;
        assert!(comment.len() < 65_536 && comment.contains("There is no room here for"), "{}", comment.len());
        assert!(comment.contains("| high |"));
    }
}

#[test]
fn junit_has_at_least_one_test_case_and_no_duplicates() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["dev", "prod"] {
        fs::create_dir(folder.path().join(name)).unwrap();
        fs::copy(root().join(LEDGER), folder.path().join(name).join("ledger.yaml")).unwrap();
    }
    let xml = plimsoll(&["check", "-o", "junit", folder.path().to_str().unwrap()]).out;
    let cases: Vec<&str> = xml.split("<testcase ").skip(1).map(|case| case.split(" file=").next().unwrap()).collect();
    assert!(cases.len() > 2 && cases.iter().collect::<BTreeSet<_>>().len() == cases.len(), "{xml}");
    let empty = piped(
        &["check", "-", "-o", "junit"],
        statefulset("web").image("nginx").container("name", json!("web")).build().to_string(),
    )
    .out;
    assert!(empty.contains("tests=\"1\" failures=\"0\"") && empty.contains("<testcase "), "{empty}");
}

#[test]
fn gitlab_gets_paths_from_the_root_of_the_repository() {
    let repository = tempfile::tempdir().unwrap();
    let top = repository.path().canonicalize().unwrap();
    for folder in [".git", "deploy", "ci"] {
        fs::create_dir(top.join(folder)).unwrap();
    }
    fs::copy(root().join(LEDGER), top.join("deploy/ledger.yaml")).unwrap();
    for (folder, path) in
        [("", top.join("deploy").to_str().unwrap()), ("", "./ci/../deploy"), ("ci", "../deploy"), ("deploy", ".")]
    {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        let output = command.current_dir(top.join(folder)).env_clear().args(["check", path, "-o", "gitlab"]).output();
        let issues: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
        assert_eq!(issues[0]["location"]["path"], "deploy/ledger.yaml", "{path}");
    }
}
