//! Snapshots of `check` and `audit` in every format. Each has the whole output under one ruleset, and then the lines in which
//! each older ruleset differs from the one above.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;

use regex::Regex;
use similar::TextDiff;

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
const RULESETS: [&str; 5] = ["0.4", "0.3", "0.2", "0.1", "none"];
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

/// Runs a command under a ruleset, and returns its outputs by their names.
fn run(repository: &Repository, arguments: &str, ruleset: &str) -> BTreeMap<&'static str, String> {
    let spec = if ruleset == "none" { String::new() } else { format!("ruleset: '{ruleset}'") };
    // The webhook never runs this rule, so only `--fail-on` counts the denial.
    repository.write("policy.yaml", &format!("{}    exporter-missing: deny\n", only("production", &RULES, &spec)));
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
    let runs = RULESETS.map(|ruleset| run(repository, &format!("{command} {input}"), ruleset));
    for (name, whole) in &runs[0] {
        let mut output = format!("==== ruleset {}\n{whole}", RULESETS[0]);
        for (pair, ruleset) in runs.windows(2).zip(&RULESETS[1..]) {
            let lines = TextDiff::from_lines(&pair[0][name], &pair[1][name]);
            write!(output, "==== ruleset {ruleset}\n{}", lines.unified_diff().context_radius(0)).unwrap();
        }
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
