//! The ways to name a ruleset: a number, `latest`, and mistakes.

use plimsoll::policy::Policies;
use serde_json::{Value, json};

use crate::support::repository::{REDIS, Repository};
use crate::support::settings::NEWEST_RULESET;
use crate::support::terminal::at_terminal;

const CHECK: &str = "check redis.yaml --profile resilient -o json";

fn policy(ruleset: &str) -> Value {
    let spec = json!({"extends": "baseline", "ruleset": ruleset});
    json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "a"}, "spec": spec})
}

fn with_policy(ruleset: &str) -> Repository {
    Repository::new(&[("redis.yaml", REDIS), ("policy.yaml", &policy(ruleset).to_string())])
}

#[test]
fn latest_and_a_bare_number_name_the_same_rules_as_the_flag() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    let findings = |options: &str| repository.plimsoll(&format!("{CHECK} {options}")).json()["findings"].take();
    assert_ne!(findings("--ruleset latest"), findings("--ruleset 0.3"));
    // As a float, 0.10 would be the oldest ruleset.
    for (written, flag) in
        [("'latest'", NEWEST_RULESET), (NEWEST_RULESET, "latest"), ("0.3 # pinned", "0.3"), ("0.10", "0.10")]
    {
        repository.write("plimsoll.toml", &format!("ruleset = {written}\n"));
        assert_eq!(findings(""), findings(&format!("--no-config --ruleset {flag}")), "{written}");
    }
}

#[test]
fn generators_write_the_number_of_latest() {
    for what in ["manifests --mode observe", "audit"] {
        let generated = Repository::new(&[]).plimsoll(&format!("generate {what} --ruleset latest"));
        assert!(generated.out.contains(&format!("--ruleset={NEWEST_RULESET}")), "{}", generated.err);
    }
}

#[test]
fn the_webhook_and_policies_refuse_latest_with_the_reason() {
    for command in ["serve --print-config --ruleset latest", "policy check policy.yaml"] {
        let refused = with_policy("latest").plimsoll(command);
        let text = refused.out + &refused.err;
        assert!(
            refused.code == 2 && text.contains("an upgrade would start to deny") && text.contains(NEWEST_RULESET),
            "{text}"
        );
    }
}

#[test]
fn invalid_ruleset_error_lists_the_valid_ones() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    for written in ["'v0.3'", "'0.3.0'", "3", "[0.3]"] {
        repository.write("plimsoll.toml", &format!("ruleset = {written}\n"));
        for options in [String::new(), format!("--no-config --ruleset {}", written.trim_matches('\''))] {
            let refused = repository.check(&format!(". {options}"));
            assert!(refused.code == 2 && refused.err.contains("the rulesets are 0.1, 0.2, 0.3"), "{}", refused.err);
            assert!(refused.err.contains(&format!("should use {NEWEST_RULESET}")), "{}", refused.err);
        }
    }
}

#[test]
fn an_unknown_number_warns_once_and_fails_nothing() {
    for (number, warnings) in [("9.9", 1), ("0.5", 1), ("0.0", 1), ("0.1", 0), (NEWEST_RULESET, 0)] {
        for command in [
            "check redis.yaml --fail-on deny --ruleset NUMBER",
            "check redis.yaml --fail-on deny --policy policy.yaml",
            "policy check policy.yaml",
            "generate audit --ruleset NUMBER",
            "serve --print-config --ruleset NUMBER",
        ] {
            let ran = with_policy(number).plimsoll(&command.replace("NUMBER", number));
            let text = ran.out + &ran.err;
            assert_eq!(ran.code, 0, "{command}: {text}");
            assert_eq!(text.matches(&format!("ruleset {number} is unknown")).count(), warnings, "{command}: {text}");
        }
        let reviewed = Policies::profile("baseline").unwrap().review(&policy(number));
        assert_eq!((reviewed.diagnostics.len(), reviewed.warnings.len()), (0, warnings));
    }
}

#[test]
fn newer_ruleset_note_is_shown_only_on_a_terminal() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    let note = format!("the newest is {NEWEST_RULESET}");
    for command in ["check .", "fix . --diff", "audit --from-dump redis.yaml"] {
        for (options, notes) in [("", 0), ("--profile bounded", 1), ("--ruleset 0.3", 1), ("--ruleset latest", 0)] {
            let command = format!("{command} {options}");
            let screen = at_terminal(&repository, &command, b"");
            assert_eq!(screen.text.matches(&note).count(), notes, "{command}: {}", screen.text);
            let script = repository.plimsoll(&command);
            assert!(script.code == screen.code && !script.err.contains(&note), "{}", script.err);
        }
    }
}
