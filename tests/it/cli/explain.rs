//! `plimsoll explain` and `plimsoll rules`.

use serde_json::json;

use crate::support::command::{piped, plimsoll};
use crate::support::repository::{REDIS, Repository};
use crate::support::settings::NEWEST_RULESET;

#[test]
fn every_rule_has_an_explain_page_and_a_list_entry() {
    let table = plimsoll(&["rules"]);
    assert_eq!(table.code, 0);
    let rules = plimsoll::rules::all();
    for rule in &rules {
        let page = plimsoll(&["explain", rule.id]);
        assert_eq!((page.code, page.err.as_str()), (0, ""));
        assert!(page.out.starts_with(&format!("# {}\n", rule.id)), "{}", page.out);
        assert!(page.out.contains("\n## Why it matters\n") && page.out.contains("\n## Fails\n```"), "{}", page.out);
        let line = table.out.lines().skip_while(|line| line.split_whitespace().next() != Some(rule.id)).nth(1);
        assert!(line.is_some_and(|line| line.contains(rule.summary.trim())), "{}", rule.id);
    }
    assert!(table.out.contains("production: mutate or deny"));
}

#[test]
fn a_page_names_the_action_of_every_profile() {
    let page = plimsoll(&["explain", "auth-missing"]).out;
    let actions = "actions: baseline warn, production deny, cache warn, resilient deny, bounded warn";
    assert!(page.contains(&format!("{actions}\n\n## What it checks\n")), "{page}");
}

/// Whoever sees an id in a finding asks for its page, whether a rule made the finding or not.
#[test]
fn every_notice_has_an_explain_page() {
    for notice in plimsoll::rules::NOTICES {
        let page = plimsoll(&["explain", notice.id]);
        assert_eq!((page.code, page.err.as_str()), (0, ""));
        assert!(page.out.starts_with(&format!("# {}\n", notice.id)), "{}", page.out);
        assert!(page.out.contains("\n## What to do\n"), "{}", page.out);
    }
    let custom = plimsoll(&["explain", "custom/payments/no-lru"]);
    assert_eq!((custom.code, custom.out.as_str()), (2, ""));
    assert!(custom.err.contains("spec.customRules of RedisPolicy payments"), "{}", custom.err);
}

#[test]
fn rules_as_json_have_the_actions_of_each_profile() {
    let json = plimsoll(&["rules", "-o", "json"]).json();
    assert_eq!(json["rules"].as_array().unwrap().len(), plimsoll::rules::all().len());
    let rule = json["rules"].as_array().unwrap().iter().find(|rule| rule["id"] == "maxmemory-missing").unwrap();
    assert_eq!(rule["severity"], "high");
    assert_eq!(rule["actions"]["baseline"], json!({"action": "mutate", "otherwise": "warn"}));
    assert_eq!(rule["actions"]["production"], json!({"action": "mutate", "otherwise": "deny"}));
    assert_eq!(rule["actions"]["bounded"], json!({"action": "mutate", "otherwise": "deny"}));
}

#[test]
fn unknown_rule_exits_2_with_a_suggestion() {
    let answer = plimsoll(&["explain", "maxmemory-mising"]);
    assert_eq!((answer.code, answer.out.as_str()), (2, ""));
    assert!(
        answer.err.contains("there is no rule `maxmemory-mising`; did you mean maxmemory-missing"),
        "{}",
        answer.err
    );
    let answer = plimsoll(&["explain", "zzz"]);
    assert_eq!(answer.code, 2);
    assert!(!answer.err.contains("did you mean") && answer.err.contains("`plimsoll rules`"), "{}", answer.err);
}

#[test]
fn explain_examples_are_manifests_that_fail_and_pass_as_labelled() {
    for rule in plimsoll::rules::all() {
        let page = plimsoll(&["explain", rule.id]).out;
        for key in ["set:", "pod:", "live:"] {
            let mut words = page.split("```yaml\n").skip(1).flat_map(|rest| rest.split("```").take(1));
            assert!(!words.any(|block| block.split([' ', '\n', '{']).any(|word| word == key)), "{}: {key}", rule.id);
        }
    }
    // Each of these is written with `pod:` or `set:`.
    for rule in ["data-on-memory-volume", "spread-missing", "termination-grace-short"] {
        let page = plimsoll(&["explain", rule]).out;
        for (heading, is_found) in [("Fails", true), ("Fixed", false)] {
            let example = page.split_once(&format!("## {heading}\n```yaml\n")).unwrap().1.split("```").next().unwrap();
            let report = piped(&["check", "-", "-o", "json"], example).json();
            assert_eq!(report["summary"]["workloads"], 1, "{example}");
            assert_eq!(report["summary"]["byRule"].get(rule).is_some(), is_found, "{example}");
        }
    }
    assert!(plimsoll(&["explain", "live-paused"]).out.contains("cache-0> INFO\nlatest_fork_usec:1400000\n"));
}

#[test]
fn profile_pages_match_the_actions_of_check() {
    let server =
        REDIS.replace("--save, ''", "--appendonly, 'yes'").replace(", --maxmemory, 192mb", "").replace("256Mi", "1Gi");
    let overview = plimsoll(&["explain", "profiles"]).out;
    for profile in ["baseline", "production", "cache", "resilient"] {
        assert!(overview.contains(&format!("## {profile}\n")), "{overview}");
        let page = plimsoll(&["explain", profile]).out;
        let maxmemory = page.split_once("1Gi gets a maxmemory of ").unwrap().1.split('.').next().unwrap();
        let checked = piped(&["check", "-", "--profile", profile, "-o", "json"], server.as_str());
        assert!(checked.out.contains(&format!("--maxmemory {maxmemory}`")), "{profile}: {}", checked.out);
        let (fixed, refused) = page.split_once("## May be refused").unwrap();
        for finding in checked.json()["findings"].as_array().unwrap() {
            let rule = finding["rule"].as_str().unwrap();
            assert!(finding["action"] != "mutate" || fixed.contains(rule), "{rule}: {page}");
            assert!(finding["action"] != "deny" || refused.contains(rule), "{rule}: {page}");
        }
        assert_eq!(refused.contains("storage-ephemeral"), matches!(profile, "production" | "resilient"), "{page}");
    }
    assert!(plimsoll(&["explain", "resilent"]).err.contains("did you mean resilient"));
}

#[test]
fn each_name_of_a_ruleset_explains_the_pin() {
    let page = plimsoll(&["explain", "rulesets"]).out;
    assert!(page.contains(NEWEST_RULESET) && page.contains("plimsoll audit -A"), "{page}");
    for name in ["latest", "0.2", NEWEST_RULESET] {
        assert_eq!(plimsoll(&["explain", name]).out, page, "{name}");
    }
}

#[test]
fn ignore_entry_from_an_explain_page_suppresses_its_rule() {
    let rule = "image-known-rce";
    let page = plimsoll(&["explain", rule]).out;
    let entry = page.split_once("```toml\n").unwrap().1.split("```").next().unwrap();
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    assert_eq!(repository.places(".", rule).len(), 1);
    repository.write("plimsoll.toml", &entry.replace("FILE", "redis.yaml"));
    assert!(repository.places(".", rule).is_empty());
    assert!(!plimsoll(&["explain", "live-paused"]).out.contains("[[ignore]]"), "no file has this finding");
}
