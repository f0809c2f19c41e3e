//! Snapshots of `check` and `audit` in every format.

use std::collections::BTreeMap;
use std::fs;

use regex::Regex;

use crate::support::command::Answer;
use crate::support::policy::only;
use crate::support::repository::Repository;

const FILES: [(&str, &str); 5] = [
    ("queue.yaml", include_str!("../../fixtures/outputs/queue.yaml")),
    ("base/redis.yaml", include_str!("../../fixtures/outputs/cache.yaml")),
    ("base/kustomization.yaml", "resources: [redis.yaml]"),
    ("dev/kustomization.yaml", "resources: [../base]"),
    ("prod/kustomization.yaml", "resources: [../base]"),
];
const FORMATS: [&str; 9] = ["short", "json", "sarif", "junit", "markdown", "csv", "html", "github", "gitlab"];
const RULES: [&str; 5] = [
    "maxmemory-missing",
    "maxmemory-policy-missing",
    "memory-request-below-limit",
    "root-cannot-start",
    "exporter-missing",
];
/// The parts that depend on the time, the version, the rules' pages or the page's assets, with their replacements.
const MASKS: [(&str, &str); 7] = [
    (r#""(time|semanticVersion)": "[^"]*""#, r#""$1": "…""#),
    (r#"(?s)"help": \{\n.*?\n *\}"#, r#""help": "…""#),
    (r"Plimsoll \d[\d.]*", "Plimsoll …"),
    ("<time.*?</time>", "<time/>"),
    ("(?s)<(style|script)>.*?</(style|script)>", "<$1/>"),
    ("sha256-[^']*", "sha256-…"),
    ("><(div|p|li|tr|h2|details)", ">\n<$1"),
];

/// Runs a command, and returns its outputs by their names.
fn run(repository: &Repository, arguments: &str) -> BTreeMap<&'static str, String> {
    // The webhook never runs this rule, so only `--fail-on` counts the denial.
    repository.write("policy.yaml", &format!("{}    exporter-missing: deny\n", only("production", &RULES, "")));
    let files = FORMATS.map(|format| format!("-o {format}={format}.out")).join(" ");
    let gated = format!("--fail-on deny -o text {files}");
    let mut outputs = BTreeMap::new();
    for (name, options) in [("text", ""), ("details", "--details"), ("gated", &gated)] {
        let Answer { code, out, err } = repository.plimsoll(&format!("{arguments} --policy policy.yaml {options}"));
        outputs.insert(name, format!("{out}{err}exit code {code}\n"));
    }
    let masks = MASKS.map(|(pattern, replacement)| (Regex::new(pattern).unwrap(), replacement));
    for format in FORMATS {
        let mut output = fs::read_to_string(repository.root().join(format!("{format}.out"))).unwrap();
        for (pattern, replacement) in &masks {
            output = pattern.replace_all(&output, *replacement).into_owned();
        }
        outputs.insert(format, output);
    }
    outputs
}

fn assert_all_formats(repository: &Repository, command: &str, input: &str) {
    for (name, output) in run(repository, &format!("{command} {input}")) {
        insta::assert_snapshot!(format!("{command}_{name}"), output);
    }
}

#[test]
fn check_prints_two_overlays_and_a_manifest() {
    let Some(repository) = Repository::with_tools("outputs::check", &FILES) else { return };
    assert_all_formats(&repository, "check", "dev prod queue.yaml");
}

#[test]
fn audit_prints_a_dump() {
    assert_all_formats(&Repository::new(&FILES), "audit", "--from-dump base/redis.yaml queue.yaml");
}
