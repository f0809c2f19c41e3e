//! Each input in `tests/fixtures/rule-cases` keeps the findings and actions that `findings.json` lists for it.

use std::collections::BTreeMap;

use crate::support::command::{plimsoll, root};
use crate::support::fixtures::list_manifests;

#[test]
fn each_case_has_its_recorded_findings() {
    let recorded: BTreeMap<String, Vec<String>> =
        serde_json::from_str(include_str!("../../fixtures/rule-cases/findings.json")).unwrap();
    let files = list_manifests(&root().join("tests/fixtures/rule-cases"));
    assert_eq!(files.len(), recorded.len());
    for file in files {
        let report =
            plimsoll(&["check", file.to_str().unwrap(), "--profile=resilient", "--default-memory=none", "-o", "json"])
                .json();
        let mut found = Vec::new();
        for finding in report["findings"].as_array().unwrap() {
            let fields = [&finding["workload"]["name"], &finding["rule"], &finding["action"]];
            found.push(fields.map(|field| field.as_str().unwrap()).join(" "));
        }
        let case = file.file_stem().unwrap().to_str().unwrap();
        assert!(!recorded[case].is_empty(), "{case} expects nothing");
        for expected in &recorded[case] {
            assert!(found.contains(expected), "{case} has lost {expected}: {found:#?}");
        }
    }
}
