//! A pin only holds back newer rules, wherever it is written, and `fix -` demands the newest.

use std::process::Command;

use plimsoll::policy::Policies;
use serde_json::{Value, json};

use crate::released::RELEASED_RULESETS;
use crate::support::command::{fix_stream, piped, plimsoll, root};
use crate::support::control_plane::run;
use crate::support::fixtures::list_manifests;
use crate::support::namespace::{Namespace, without_record};
use crate::support::policy::only;
use crate::support::releases::documents;
use crate::support::repository::{REDIS, Repository};
use crate::support::settings::{NEWEST_RULESET, TestSettings};

/// Inputs on which the released rulesets differed.
const CASES: &str = "tests/fixtures/rule-cases";

/// The only rule that a pin of 0.11 lacks.
const NEW_RULE: &str = "service-selects-other-pods";

fn list_pins() -> impl Iterator<Item = &'static str> {
    RELEASED_RULESETS.into_iter().chain([NEWEST_RULESET, "latest", ""])
}

fn policy(pin: &str) -> Value {
    let spec = json!({"extends": "production", "ruleset": pin});
    json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "a"}, "spec": spec})
}

#[test]
fn a_pin_changes_only_the_findings_of_newer_rules() {
    for profile in ["--profile=baseline", "--profile=bounded"] {
        let check = |options: &[&str]| {
            let answer = plimsoll(&[&["check", CASES, profile, "--fail-on=deny", "-o", "json"], options].concat());
            let mut findings = answer.json()["findings"].as_array().unwrap().clone();
            findings.retain(|finding| finding["rule"] != NEW_RULE);
            (answer.code, findings)
        };
        let unpinned = check(&[]);
        assert!(unpinned.1.len() > 200, "{:?}", unpinned.1);
        for pin in list_pins() {
            assert!(check(&["--ruleset", pin]) == unpinned, "{profile} under `{pin}`");
        }
    }
}

/// Creates every case under these options of `serve`, and returns each stored object with its denial and its warnings.
fn admit_cases(options: &[&str]) -> Vec<(Value, Option<String>, Vec<String>)> {
    let container = json!({"command": ["plimsoll", "serve"], "args": options});
    let webhook = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
    let policies = Policies::parse(&[("webhook.json".to_owned(), webhook.to_string())]).unwrap();
    let mut answers = Vec::new();
    for file in list_manifests(&root().join(CASES)) {
        let mut namespace = Namespace { policies: policies.clone(), ..Namespace::new(TestSettings::recommended()) };
        let mut objects = documents(&std::fs::read_to_string(file).unwrap());
        objects.sort_by_key(|object| object["kind"] != "ConfigMap");
        for object in objects.iter().filter(|object| object.is_object()) {
            let (stored, verdict) = namespace.apply(object, None);
            // The record has a digest of the settings, and so of the pin.
            answers.push((without_record(&stored), verdict.denial, verdict.warnings));
        }
    }
    answers
}

#[test]
fn the_webhook_denies_and_patches_alike_under_each_pin() {
    for profile in ["--profile=baseline", "--profile=bounded"] {
        let unpinned = admit_cases(&[profile]);
        assert!(unpinned.iter().any(|(_, denial, _)| denial.is_some()));
        assert!(unpinned.iter().any(|(stored, ..)| stored.to_string().contains("plimsoll.dev/applied")));
        for pin in list_pins() {
            for (pinned, unpinned) in admit_cases(&[profile, &format!("--ruleset={pin}")]).iter().zip(&unpinned) {
                assert_eq!(pinned, unpinned, "{profile} under `{pin}`");
            }
        }
    }
}

/// Returns a server whose Service also selects the Pods of an application.
fn with_wide_service() -> String {
    let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: shop}, spec: {template: \
               {metadata: {labels: {app: cache}}, spec: {containers: [{name: web, image: 'nginx:1.27'}]}}}}";
    let service = "{apiVersion: v1, kind: Service, metadata: {name: all, namespace: shop}, \
                   spec: {selector: {app: cache}, ports: [{port: 6379}]}}";
    format!("{}---\n{web}\n---\n{service}\n", REDIS.replace("{name: cache}\n", "{name: cache, namespace: shop}\n"))
}

/// Returns a repository in which only the new rule finds something, with this pin in plimsoll.toml.
fn pinned_repository(pin: &str) -> Repository {
    Repository::new(&[
        ("redis.yaml", &with_wide_service()),
        ("policy.yaml", &only("bounded", &[NEW_RULE], "")),
        ("plimsoll.toml", &format!("ruleset = '{pin}'\n")),
    ])
}

#[test]
fn a_newer_rule_is_reported_but_fails_no_run() {
    for (pin, is_held) in [("0.11", true), (NEWEST_RULESET, false)] {
        let checked = pinned_repository(pin).check("redis.yaml --policy policy.yaml --threshold info -o json");
        let finding = checked.json()["findings"][0].take();
        assert_eq!(finding["rule"], NEW_RULE);
        assert_eq!((checked.code == 0, finding["advisory"] == true), (is_held, is_held), "{pin}");
    }
}

#[test]
fn a_policy_test_may_still_expect_a_deleted_rule() {
    for (patched, code) in [("total-buffer-not-sized", 0), ("total-buffer-not-sized, maxmemory-missing", 1)] {
        let repository = Repository::new(&[
            ("own/policy.yaml", &only("bounded", &["maxmemory-missing"], "")),
            ("own/cases/a/redis.yaml", &with_wide_service()),
            (
                "own/cases/a/expect.yaml",
                &format!("workloads: [{{kind: Deployment, namespace: shop, name: cache, patched: [{patched}]}}]"),
            ),
        ]);
        let tested = repository.plimsoll("policy test own");
        assert_eq!(tested.code, code, "{}{}", tested.out, tested.err);
    }
}

#[test]
fn a_settings_file_and_a_policy_load_with_each_pin() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    let findings = |options: &str| repository.check(&format!("redis.yaml -o json {options}")).json()["findings"].take();
    let unpinned = findings("--profile production");
    assert_ne!(unpinned, findings(""));
    for pin in list_pins() {
        repository.write("plimsoll.toml", &format!("profile = 'production'\nruleset = '{pin}'\n"));
        repository.write("policy.yaml", &policy(pin).to_string());
        assert_eq!(findings(""), unpinned, "plimsoll.toml with `{pin}`");
        assert_eq!(findings("--no-config --policy policy.yaml"), unpinned, "a policy with `{pin}`");
    }
}

#[test]
fn a_bare_number_in_the_settings_file_is_read_as_it_is_written() {
    let repository = Repository::new(&[("redis.yaml", REDIS), ("plimsoll.toml", "ruleset = 0.10 # pinned\n")]);
    assert!(repository.check(".").err.contains("ruleset 0.10 acts as 0.11"));
}

#[test]
fn a_pin_that_acts_as_another_warns_once_and_fails_nothing() {
    for (pin, warnings) in [("9.9", 1), ("0.0", 1), ("0.2", 1), ("0.9", 1), ("0.11", 0), (NEWEST_RULESET, 0)] {
        let settings = format!("ruleset = '{pin}'\n");
        let files = [("redis.yaml", REDIS), ("policy.yaml", &policy(pin).to_string()), ("plimsoll.toml", &settings)];
        let repository = Repository::new(&files);
        for command in [
            "check redis.yaml --no-exit-codes",
            "check redis.yaml --no-exit-codes --policy policy.yaml",
            "audit --from-dump redis.yaml --no-exit-codes",
            "policy check policy.yaml",
            "generate audit --ruleset PIN",
            "serve --print-config --ruleset PIN",
        ] {
            let ran = repository.plimsoll(&command.replace("PIN", pin));
            let text = ran.out + &ran.err;
            assert_eq!((ran.code, text.matches("acts as").count()), (0, warnings), "{command} under {pin}: {text}");
        }
        let reviewed = Policies::profile("baseline").unwrap().review(&policy(pin));
        assert_eq!((reviewed.diagnostics.len(), reviewed.warnings.len()), (0, warnings));
    }
}

#[test]
fn an_invalid_pin_is_refused_with_an_example() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    for written in ["'v0.3'", "'0.3.0'", "3", "[0.3]"] {
        repository.write("plimsoll.toml", &format!("ruleset = {written}\n"));
        for options in [String::new(), format!("--no-config --ruleset {}", written.trim_matches('\''))] {
            let refused = repository.check(&format!(". {options}"));
            assert!(refused.code == 2 && refused.err.contains(&format!("such as {NEWEST_RULESET}")), "{}", refused.err);
        }
    }
}

#[test]
fn generators_write_the_number_of_latest_and_no_pin_by_default() {
    for what in ["manifests --mode observe", "audit"] {
        let generate = |options: &str| Repository::new(&[]).plimsoll(&format!("generate {what} {options}")).out;
        assert!(generate("--ruleset latest").contains(&format!("--ruleset={NEWEST_RULESET}")));
        assert!(generate("").contains("kind: Deployment") && !generate("").contains("--ruleset"));
    }
}

#[test]
fn a_stream_is_fixed_only_if_the_command_line_has_the_newest_number() {
    assert_eq!(fix_stream(&[], REDIS).code, 0);
    assert_ne!(piped(&["fix", "-", "--diff"], REDIS).code, 2, "nobody deploys a diff");
    let step = format!("`--ruleset {NEWEST_RULESET}`");
    for options in [&[][..], &["--ruleset=0.11"], &["--ruleset=latest"], &["--ruleset="], &["--ruleset=9.9"]] {
        let stopped = piped(&[&["fix", "-"], options].concat(), REDIS);
        assert_eq!((stopped.code, stopped.out.as_str()), (2, ""), "{options:?}");
        for words in [&step, "helm get manifest", "used_memory"] {
            assert!(stopped.err.contains(words), "{options:?}: {}", stopped.err);
        }
    }

    // Somebody raises these for `check`, without a look at the deploy.
    let repository = Repository::new(&[("plimsoll.toml", &format!("ruleset = '{NEWEST_RULESET}'\n"))]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(["fix", "-"]).current_dir(repository.root()).env("PLIMSOLL_RULESET", NEWEST_RULESET);
    let stopped = run(&mut command, REDIS);
    assert!(!stopped.ok && stopped.stdout.is_empty() && stopped.stderr.contains(&step), "{}", stopped.stderr);
}

#[test]
fn the_command_that_check_prints_for_a_stream_runs() {
    let unbounded = REDIS.replace(", --maxmemory, 192mb", "");
    for options in [&[][..], &["--ruleset=0.11"]] {
        let printed = piped(&[&["check", "-"], options].concat(), unbounded.as_str()).out;
        let command = printed.split('`').find_map(|part| part.strip_prefix("plimsoll fix -")).unwrap();
        let words: Vec<&str> = ["fix", "-"].into_iter().chain(command.split_whitespace()).collect();
        let ran = piped(&words, unbounded.as_str());
        assert!(ran.out.contains("--maxmemory"), "{command}: {}", ran.err);
    }
}

#[test]
fn test_settings_are_those_of_init() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    repository.plimsoll("init");
    let written = std::fs::read_to_string(repository.root().join("plimsoll.toml")).unwrap();
    let mut written: toml::Table = written.parse().unwrap();
    written.remove("threshold"); // It changes only the exit code.
    assert_eq!(written.remove("ruleset"), Some(NEWEST_RULESET.into()));
    assert_eq!(written, TestSettings::recommended().toml().parse().unwrap());
}
