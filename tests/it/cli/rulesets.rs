//! Rules of ruleset 0.2 as users meet them: capped until asked for, folded in text, and left out of older policy tests.

use std::fs;

use crate::support::command::{Answer, piped, plimsoll, root};
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;

const OPEN: &str = "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: shop, labels: {team: web}}, spec: {containers: \
                    [{name: redis, image: 'redis:5.0.14', args: [--appendfsync, 'no', --requirepass, '']}]}}";

fn action_of(rule: &str, answer: &Answer) -> Option<String> {
    let report = answer.json();
    let finding = report["findings"].as_array()?.iter().find(|finding| finding["rule"] == rule)?;
    Some(finding["action"].as_str()?.to_owned())
}

#[test]
fn a_new_rule_denies_only_under_its_ruleset() {
    for (options, action) in [(&[][..], "warn"), (&["--ruleset", "0.1"], "audit"), (&["--ruleset", "0.2"], "deny")] {
        let answer = piped(&[&["check", "-", "-o", "json", "--profile", "production"], options].concat(), OPEN);
        assert_eq!(action_of("auth-missing", &answer).as_deref(), Some(action), "{options:?}");
    }
}

#[test]
fn minor_audit_findings_are_collapsed_unless_requested_or_failing() {
    let policy = file_with_only("baseline", &["cpu-request-low"]);
    let folded = piped(&["check", "-", "--policy", &policy, "--threshold", "medium"], OPEN).out;
    assert!(folded.contains("cpu-request-low (1)") && !folded.contains("has no CPU request"), "{folded}");
    let all = piped(&["check", "-", "--policy", &policy, "--threshold", "medium", "--all"], OPEN).out;
    let failing = piped(&["check", "-", "--policy", &policy], OPEN).out;
    assert!(all.contains("has no CPU request") && failing.contains("has no CPU request"), "{all}{failing}");
}

#[test]
fn a_policy_test_compares_new_rules_only_where_it_names_them() {
    let folder = tempfile::tempdir().unwrap();
    let case = folder.path().join("cases/open");
    fs::create_dir_all(&case).unwrap();
    fs::write(folder.path().join("policy.yaml"), only("production", &["cpu-request-low"], "")).unwrap();
    fs::write(case.join("pod.yaml"), OPEN).unwrap();
    let workload = "workloads: [{kind: Pod, namespace: shop, name: a, warned: [RULES]}]";
    for (ruleset, rules, code) in [("", "", 0), ("", "cpu-request-low", 0), ("ruleset: '0.2'\n", "", 1)] {
        fs::write(case.join("expect.yaml"), format!("{ruleset}{}", workload.replace("RULES", rules))).unwrap();
        let answer = plimsoll(&["policy", "test", folder.path().to_str().unwrap()]);
        assert_eq!(answer.code, code, "{ruleset}{rules}: {}{}", answer.out, answer.err);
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

/// A server that leaves its container at once. Only ruleset 0.2 denies that.
const DAEMONIZED: &str = "tests/fixtures/rulesets/daemonized.yaml";

#[test]
fn fail_on_deny_says_what_the_helm_chart_would_deny() {
    let values = fs::read_to_string(root().join("deploy/chart/values.yaml")).unwrap();
    let values: serde_json::Value = serde_saphyr::from_str(&values).unwrap();
    let ruleset = values["ruleset"].as_str().unwrap();
    for format in ["text", "json", "github"] {
        let unnamed = plimsoll(&["check", DAEMONIZED, "--fail-on", "deny", "-o", format]);
        assert_eq!(unnamed.code, 0);
        let note = format!("ruleset {ruleset}, as the Helm chart installs it, would deny: server-leaves-container.");
        assert!(unnamed.err.contains(&note), "{}", unnamed.err);
        assert!(unnamed.err.contains("webhook's ruleset with `--ruleset`; the newest is 0.11"), "{}", unnamed.err);
    }
    let named = plimsoll(&["check", DAEMONIZED, "--fail-on", "deny", "--ruleset", ruleset]);
    assert_eq!((named.code, named.err.as_str()), (14, ""));
    for options in [&["--fail-on", "deny", "--ruleset", "0.1"][..], &["--fail-on", "warn"], &[]] {
        assert_eq!(plimsoll(&[&["check", DAEMONIZED], options].concat()).err, "", "{options:?}");
    }
}

#[test]
fn fail_on_deny_suggests_a_policy_only_for_unmatched_workloads() {
    for (namespace, is_told) in [("shop", false), ("other", true)] {
        let policy = policy_for(namespace);
        let answer = plimsoll(&["check", DAEMONIZED, "--fail-on", "deny", "--policy", &policy]);
        assert_eq!((answer.code, answer.err.contains("add a RedisPolicy")), (0, is_told), "{}", answer.err);
    }
}

fn policy_for(namespace: &str) -> String {
    let text = format!(
        "{{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {{name: p}}, \
         spec: {{match: {{namespaces: [{namespace}]}}}}}}"
    );
    policy_file(&format!("no-ruleset-{namespace}"), &text)
}

#[test]
fn finding_shows_its_action_under_a_newer_ruleset() {
    let policy = policy_for("shop");
    for (options, action) in [
        (&[][..], "warns; denies with --ruleset latest"),
        (&["--ruleset", "0.1"], "allows; denies with --ruleset latest"),
        (&["--ruleset", "0.2"], "denies"),
        (&["--policy", &policy], "warns; denies with spec.ruleset 0.11"),
        (&["--mode", "warn"], "warns"),
    ] {
        let text = plimsoll(&[&["check", DAEMONIZED], options].concat()).out;
        let line = text.lines().find(|line| line.contains("  server-leaves-container  ")).unwrap();
        assert!(line.ends_with(&format!("webhook: {action}")), "{options:?}: {line}");
    }
}

#[test]
fn rules_shows_the_actions_of_the_newest_ruleset_and_names_no_other() {
    let listed = plimsoll(&["rules"]).out;
    let actions = listed.lines().skip_while(|line| !line.starts_with("  auth-missing ")).nth(2).unwrap();
    assert_eq!(actions.trim(), "baseline: warn; production: deny; cache: warn; resilient: deny; bounded: warn");
    assert!(listed.contains("under `--ruleset latest`") && !listed.contains("ruleset 0."), "{listed}");
}

#[test]
fn the_name_of_a_resource_does_not_change_its_verdict() {
    let file = "tests/fixtures/rulesets/named-conflict.yaml";
    for ruleset in ["0.1", "0.2", "0.3", "0.4", "0.6", "0.7", "0.8", "0.9", "0.11"] {
        let report = plimsoll(&["check", file, "--ruleset", ruleset, "-o", "json"]).json();
        let mut denied = Vec::new();
        for finding in report["findings"].as_array().unwrap() {
            if finding["rule"] == "config-not-accepted" && finding["action"] == "deny" {
                denied.push(finding["workload"]["name"].as_str().unwrap());
            }
        }
        denied.sort_unstable();
        denied.dedup();
        assert_eq!(denied, ["cart", "conflict"], "ruleset {ruleset}");
    }
}

#[test]
fn test_settings_are_those_of_init_and_of_the_chart() {
    let repository = Repository::new(&[("redis.yaml", crate::support::repository::REDIS)]);
    repository.plimsoll("init");
    let written = std::fs::read_to_string(repository.root().join("plimsoll.toml")).unwrap();
    let mut written: toml::Table = written.parse().unwrap();
    written.remove("threshold"); // It changes only the exit code.
    assert_eq!(written, TestSettings::recommended().toml().parse().unwrap());
    let values = crate::support::releases::documents(include_str!("../../../deploy/chart/values.yaml")).remove(0);
    let TestSettings { profile, ruleset, .. } = TestSettings::chart_default();
    assert_eq!((values["profile"].as_str(), values["ruleset"].as_str()), (Some(profile), ruleset));
}
