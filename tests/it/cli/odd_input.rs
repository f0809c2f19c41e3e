//! Input that must not be misread, or be printed as it is.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::{fix_stream, piped};
use crate::support::namespace::Namespace;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

/// Commands of GitHub's runner and of Azure Pipelines.
const COMMANDS: &str = "::error::a ##[error]b ##vso[task.complete]c";

fn find_ci_command(text: &str) -> Option<&str> {
    let mut lines = text.split(['\n', '\r']);
    lines.find(|line| line.trim_start().starts_with("::") || line.contains("##[") || line.contains("##vso["))
}

fn workload_with_commands() -> Value {
    let name = format!("{COMMANDS}\n {COMMANDS}");
    let mut set = statefulset(&name).namespace(COMMANDS).args(&["--syslog-ident", &name]).build();
    set["spec"]["template"]["spec"]["containers"][0]["name"] = json!(name);
    set
}

#[test]
fn no_name_or_value_becomes_a_command_of_a_ci_runner() {
    let set = workload_with_commands();
    let stored = Namespace::new(TestSettings::recommended()).apply(&set, None).0;
    let repository = Repository::new(&[("stored.json", &stored.to_string())]);
    repository.write(&format!("{COMMANDS}.yaml"), &serde_saphyr::to_string(&set).unwrap());
    repository.write(&format!("a\n{COMMANDS}.yaml"), &format!("kind: [\n{COMMANDS}"));
    let formats = ["text --details", "short", "json", "sarif", "junit", "markdown", "csv", "html", "gitlab"];
    let checks = formats.map(|format| format!("check . -o {format}"));
    let others = [
        "audit --from-dump stored.json",
        "inspect .",
        "try .",
        "why -A -f stored.json",
        "generate values -A -f stored.json",
        "policy impact production .",
        "fix . --diff --new",
        "fix . --new --suggested --details",
        "init",
    ];
    for command in checks.iter().map(String::as_str).chain(others) {
        let answer = repository.plimsoll(command);
        let printed = format!("{}\n{}", answer.out, answer.err);
        assert!(printed.contains("vso"), "{command}: {printed}");
        assert_eq!(find_ci_command(&printed), None, "{command}");
    }
    repository.plimsoll("check . -o junit=report.xml -o html=report.html");
    for name in ["report.xml", "report.html"] {
        assert_eq!(find_ci_command(&fs::read_to_string(repository.root().join(name)).unwrap()), None, "{name}");
    }
    let wrong = format!("a\n{COMMANDS}");
    for arguments in [&[&*wrong][..], &["check", &wrong], &["explain", &wrong], &["check", "-o", &wrong]] {
        assert_eq!(find_ci_command(&piped(arguments, "").err), None, "{arguments:?}");
    }
}

#[test]
fn data_keeps_a_text_that_looks_like_a_command() {
    let set = workload_with_commands();
    let report = piped(&["check", "-", "-o", "json"], set.to_string()).json();
    assert!(report["findings"].to_string().contains(COMMANDS));
    assert!(fix_stream(&[], set.to_string()).out.contains(COMMANDS));
    let stored = Namespace::new(TestSettings::recommended()).apply(&set, None).0;
    let values = documents(&piped(&["generate", "values", "-"], stored.to_string()).out);
    let args = "/spec/template/spec/containers/0/args";
    assert_eq!(values.last().unwrap().pointer(args), stored.pointer(args));

    let manifest = format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec:\n  containers:\n  - name: redis\n    image: redis:7.4\n    \
         workingDir: >-\n      ::error::a\n    args: [--save, '']\n    resources: {{limits: {{memory: 1Gi}}}}\n    tty: false\n# {COMMANDS}\n"
    );
    let repository = Repository::new(&[("a.yaml", &manifest), ("b.yaml", &manifest.replace("name: a", "name: b"))]);
    let repository = repository.committed();
    let diff = repository.plimsoll("fix a.yaml --diff --new").out;
    assert_eq!(find_ci_command(&diff), None);
    repository.write("fix.patch", &diff);
    repository.shell("git apply fix.patch && plimsoll fix b.yaml --new");
    let [applied, fixed] = ["a.yaml", "b.yaml"].map(|name| fs::read_to_string(repository.root().join(name)).unwrap());
    assert_eq!(applied.replace("name: a", "name: b"), fixed);
}

#[test]
fn newline_in_a_name_cannot_inject_a_workflow_command() {
    let manifest = r#"{apiVersion: apps/v1, kind: Deployment, metadata: {name: "a\n::error::b"}, spec: {template: {spec: {
        containers: [{name: "c\n::error::d", image: "redis:7.4.11", resources: {limits: {memory: 1Gi}}}]}}}}"#;
    for command in [&["try", "-"][..], &["policy", "impact", "production", "-"]] {
        let answer = piped(command, manifest);
        assert!(answer.out.contains("a ::error::b"), "{}{}", answer.out, answer.err);
        assert!(!answer.out.contains("\n::") && !answer.err.contains("\n::"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn size_rejects_info_output_from_two_servers() {
    let answer = piped(&["size", "--info", "-"], "# Memory\nused_memory:5000000000\n# Memory\nused_memory:120000000\n");
    assert!(answer.code == 2 && answer.err.contains("more than one server"), "{}{}", answer.out, answer.err);
}
