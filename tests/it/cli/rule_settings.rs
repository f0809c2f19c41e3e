//! The rules as commands list, fold and compare them.

use std::fs;

use crate::support::command::{Answer, piped, plimsoll};
use crate::support::policy::{file_with_only, only, policy_file};

const OPEN: &str = "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: shop, labels: {team: web}}, spec: {containers: \
                    [{name: redis, image: 'redis:5.0.14', args: [--appendfsync, 'no', --requirepass, '']}]}}";

fn action_of(rule: &str, answer: &Answer) -> Option<String> {
    let report = answer.json();
    let finding = report["findings"].as_array()?.iter().find(|finding| finding["rule"] == rule)?;
    Some(finding["action"].as_str()?.to_owned())
}

#[test]
fn minor_audit_findings_are_collapsed_unless_requested_or_failing() {
    let policy = file_with_only("baseline", &["cpu-request-low"]);
    let folded = piped(&["check", "-", "--policy", &policy], OPEN).out;
    assert!(folded.contains("cpu-request-low (1)") && !folded.contains("has no CPU request"), "{folded}");
    let all = piped(&["check", "-", "--policy", &policy, "--all"], OPEN).out;
    let failing = piped(&["check", "-", "--policy", &policy, "--threshold", "low"], OPEN).out;
    assert!(all.contains("has no CPU request") && failing.contains("has no CPU request"), "{all}{failing}");
}

#[test]
fn a_policy_test_compares_every_rule_under_any_pin() {
    let folder = tempfile::tempdir().unwrap();
    let case = folder.path().join("cases/open");
    fs::create_dir_all(&case).unwrap();
    fs::write(folder.path().join("policy.yaml"), only("production", &["cpu-request-low"], "")).unwrap();
    fs::write(case.join("pod.yaml"), OPEN).unwrap();
    for pin in ["", "ruleset: '0.1'\n"] {
        for (rules, code) in [("", 1), ("cpu-request-low", 0)] {
            let expected = format!("{pin}workloads: [{{kind: Pod, namespace: shop, name: a, warned: [{rules}]}}]");
            fs::write(case.join("expect.yaml"), expected).unwrap();
            let answer = plimsoll(&["policy", "test", folder.path().to_str().unwrap()]);
            assert_eq!(answer.code, code, "{pin}{rules}: {}{}", answer.out, answer.err);
        }
    }
}

#[test]
fn custom_rules_read_images_labels_and_directives_but_no_password() {
    let manifest = OPEN.replace("''", "hunter2");
    for (index, (expression, holds)) in [
        ("workload.containers.all(c, c.image.startsWith('redis:7'))", false),
        ("workload.labels['team'] == 'web' && !('tier' in workload.pod_labels)", true),
        ("workload.directives['appendfsync'] != 'no'", false),
        ("workload.directives.maxclients == null", true),
        ("has(workload.directives.requirepass) && !workload.directives.requirepass.contains('hunter')", true),
    ]
    .into_iter()
    .enumerate()
    {
        let policy = format!(
            "{{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {{name: p}}, \
             spec: {{customRules: [{{name: own, message: m, expression: \"{expression}\"}}]}}}}"
        );
        let policy = policy_file(&format!("maps-{index}"), &policy);
        let answer = piped(&["check", "-", "-o", "json", "--policy", &policy], manifest.as_str());
        assert_eq!(action_of("custom/p/own", &answer).is_none(), holds, "{expression}");
        assert!(!answer.out.contains("could not be answered"), "{expression}: {}", answer.out);
    }
}

#[test]
fn rules_list_filters_by_group_and_shows_profile_actions() {
    let listed = plimsoll(&["rules", "--group", "cpu"]).out;
    assert!(listed.contains("cpu-request-low  low, unsafe fix\n"), "{listed}");
    assert!(
        listed.contains("baseline: audit; production: warn; cache: audit; resilient: warn; bounded: warn"),
        "{listed}"
    );
    assert!(!listed.contains("maxmemory-missing"), "{listed}");
    assert_eq!(plimsoll(&["rules", "--group", "cpus"]).code, 2);
}
