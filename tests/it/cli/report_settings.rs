//! Every run and every saved report says what it was judged by, and a saved report fails as its run did.

use std::fs;

use serde_json::json;

use crate::support::command::{conforms, plimsoll, root};
use crate::support::repository::{REDIS, Repository, answer};
use crate::support::settings::NEWEST_RULESET;
use crate::support::statefulset::statefulset;

const SETTINGS: &str = "profile = 'resilient'\n";

fn fixture(name: &str) -> String {
    fs::read_to_string(root().join("tests/fixtures/fleet").join(name)).unwrap()
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in\n{text}");
}

#[test]
fn each_judging_command_names_its_settings_and_their_origins() {
    let ruleset = format!("ruleset {NEWEST_RULESET}");
    let settings = format!("{SETTINGS}ruleset = '{NEWEST_RULESET}'\n");
    let repository = Repository::new(&[("redis.yaml", REDIS), ("plimsoll.toml", &settings)]);
    for command in ["check redis.yaml", "audit --from-dump redis.yaml", "fix redis.yaml --diff", "try redis.yaml"] {
        for (options, words) in [
            ("", format!("profile resilient and {ruleset} from plimsoll.toml")),
            ("--no-config", format!("profile bounded and {ruleset} by default")),
            ("--profile cache", format!("profile cache from the command line, and {ruleset} from plimsoll.toml")),
        ] {
            let said = repository.plimsoll(&format!("{command} {options}"));
            assert_has(&(said.out + &said.err), &words);
        }
    }
    let mut check = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
    let out = answer(check.arg("check").env("PLIMSOLL_RULESET", NEWEST_RULESET)).out;
    assert_has(&out, &format!("{ruleset} from PLIMSOLL_RULESET."));
}

#[test]
fn the_audit_takes_the_settings_of_the_webhook() {
    let webhook = plimsoll(&["generate", "manifests", "--mode=observe", "--profile=production"]);
    let repository = Repository::new(&[("redis.yaml", &fixture("losing-queue.yaml")), ("webhook.yaml", &webhook.out)]);
    for (options, same_as, words) in [
        ("", "--profile production", "from the cluster's webhook"),
        ("--profile bounded", "", "profile bounded from the command line"),
    ] {
        let beside = format!("audit {options} --from-dump redis.yaml webhook.yaml");
        assert_has(&repository.plimsoll(&beside).out, words);
        let findings = |command: &str| repository.plimsoll(&format!("{command} -o json")).json()["findings"].take();
        assert_eq!(findings(&beside), findings(&format!("audit {same_as} --from-dump redis.yaml")), "{words}");
    }
}

#[test]
fn diff_warns_if_the_reports_used_different_settings() {
    let repository = Repository::new(&[("redis.yaml", REDIS), ("plimsoll.toml", SETTINGS)]);
    for (name, options) in [("a", ""), ("b", "--no-config"), ("c", "--no-config --profile resilient")] {
        repository.plimsoll(&format!("audit {options} -o json={name}.json --from-dump redis.yaml"));
    }
    conforms(&repository.plimsoll("report a.json -o json").json(), "check.schema.json");
    assert_has(&repository.plimsoll("report a.json -o html").out, "Judged by profile resilient from plimsoll.toml");
    assert!(repository.plimsoll("report diff a.json b.json").out.starts_with("Warning: the reports were judged by"));
    for format in ["html", "markdown"] {
        assert_has(&repository.plimsoll(&format!("report diff a.json b.json -o {format}")).out, "different settings");
    }
    assert_has(&repository.plimsoll("report diff a.json b.json -o json").err, "different settings");
    assert!(!repository.plimsoll("report diff a.json c.json").out.contains("Warning"));
}

#[test]
fn saved_report_reproduces_the_exit_code_and_failures_of_its_run() {
    let repository = Repository::new(&[("redis.yaml", &fixture("saved-gate.yaml"))]);
    repository.write("web.yaml", &statefulset("web").image("nginx").build().to_string());
    repository.plimsoll("check web.yaml -o json=old.json");
    for gate in ["--fail-on deny", "--fail-on warn", "--threshold medium", "--threshold high"] {
        let options = format!("--profile production {gate}");
        let run = repository.check(&format!("redis.yaml {options} -o json=new.json -o junit"));
        let diff = repository.plimsoll(&format!("report diff old.json new.json {gate} -n auth -o junit"));
        assert_eq!(diff.code, run.code, "{options}: {}", diff.err);
        assert_eq!(diff.out.matches("<failure").count(), run.out.matches("<failure").count(), "{options}");
        assert_eq!(repository.plimsoll("report new.json -o junit").out, run.out, "{options}");
        assert_eq!(repository.plimsoll("report diff old.json new.json").code, run.code, "{options}");
    }
    assert_eq!(repository.check("redis.yaml --profile production --fail-on deny").code, 12);
}

#[test]
fn diff_fails_for_unjudged_objects() {
    let other = fs::read_to_string(root().join("tests/fixtures/cases/operators/other-operator.yaml")).unwrap();
    let repository = Repository::new(&[("other.yaml", &other)]);
    assert_eq!(repository.check("other.yaml --strict -o json=new.json").code, 1);
    assert_eq!(repository.plimsoll("report diff new.json new.json").code, 1);
}

#[test]
fn text_and_page_count_refusals_and_servers_that_can_lose_data() {
    let caches: Vec<_> =
        (0..10).map(|number| statefulset(&format!("cache-{number}")).namespace("kube-system").build()).collect();
    let mut caches = json!(caches);
    for cache in caches.as_array_mut().unwrap() {
        cache["metadata"]["annotations"] = json!({"plimsoll.dev/purpose": "cache"});
    }
    let repository = Repository::new(&[
        ("dump/queue.yaml", &fixture("losing-queue.yaml")),
        ("dump/cart.yaml", &fixture("patched-and-denied.yaml")),
        ("dump/caches.json", &caches.to_string()),
        ("plimsoll.toml", SETTINGS),
    ]);
    let text = repository.plimsoll("audit -A -o text -o json=saved.json --from-dump dump").out;
    let [saved, page] =
        ["text", "html"].map(|format| repository.plimsoll(&format!("report saved.json -o {format}")).out);
    for out in [&text, &saved, &page] {
        assert_has(out, "Of 12 workloads, 2 would be refused if created today");
        assert_has(out, "auth-missing (2): shop/cart, shop/sidekiq-redis");
    }
    let totals = text.lines().find(|line| line.contains(" 1 can lose data, ")).unwrap();
    assert_has(&saved, totals);
    assert_has(text.lines().find(|line| line.contains("deploy/sidekiq-redis")).unwrap(), "can lose data");
    assert_has(&page, "<strong>1</strong> <span>can lose data</span>");
    assert_has(&page, "<small>can lose data, no password</small>");
    assert_has(&page, "can't create it again: Flux with <code>force: true</code>");
    assert_has(&repository.plimsoll("report saved.json -n kube-system").out, "Of 10 workloads, 0 would be refused");
    let caveat = "The profile baseline misses some servers that can lose data";
    for out in [text, repository.plimsoll("audit -A --no-config --from-dump dump").out] {
        assert!(!out.contains(caveat), "{out}");
    }
    let lenient = repository.plimsoll("audit -A --profile baseline -o text -o json=saved.json --from-dump dump");
    assert_has(&lenient.out, caveat);
    assert_has(&repository.plimsoll("report saved.json").out, caveat);
}

#[test]
fn policy_check_warns_if_another_policy_disables_a_custom_rule() {
    let checked = plimsoll(&["policy", "check", "tests/fixtures/installation/two-policies.yaml"]);
    assert_eq!(checked.code, 0);
    assert_has(
        &checked.out,
        "policy payments replaces policy company in namespace payments, which turns off owner-label",
    );
}
