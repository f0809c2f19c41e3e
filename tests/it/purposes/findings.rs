//! The findings and fixes that depend on a purpose.

use std::fs;

use serde_json::{Value, json};

use super::{arguments, check, declared, finding, fix, labelled, run, server};
use crate::support::command::root;
use crate::support::policy::{only, policy_file};
use crate::support::releases::documents;
use crate::support::statefulset::statefulset;

fn fixture(name: &str) -> Vec<Value> {
    documents(&fs::read_to_string(root().join(format!("tests/fixtures/purposes/{name}.yaml"))).unwrap())
}

fn fixed(options: &str, workload: &Value) -> String {
    arguments(&documents(&fix(options, std::slice::from_ref(workload)).out)[0])
}

fn advice(report: &Value, rule: &str) -> String {
    finding(report, rule)["fix"]["description"].as_str().unwrap().to_owned()
}

#[test]
fn the_purpose_chooses_the_eviction_under_every_profile() {
    for profile in ["baseline", "production", "cache", "resilient"] {
        for purpose in ["cache", "queue", "store", "misspelt"] {
            let workload = declared(purpose, server(""));
            let written = fixed(&format!("--profile {profile}"), &workload);
            let evicts = purpose == "cache";
            assert_eq!(written.matches("allkeys-lru").count(), usize::from(evicts), "{profile} {purpose}: {written}");
            assert!(written.contains("--maxmemory ") && !written.contains("appendonly"), "{written}");
            assert!(purpose != "queue" || !written.contains("--save"), "{written}");
        }
    }
}

#[test]
fn explicit_eviction_policy_and_policy_default_override_the_purpose() {
    assert!(!fixed("", &declared("cache", server("--maxmemory-policy noeviction"))).contains("allkeys"));
    let rule = "maxmemory-policy-missing: {action: mutate, params: {default: allkeys-lfu}}";
    let text = only("baseline", &["cache-never-evicts", "maxmemory-policy-missing"], "");
    let policy = policy_file("purpose-lfu", &format!("{text}    {rule}\n"));
    assert_eq!(
        fixed(&format!("--policy {policy}"), &declared("cache", server(""))),
        "redis-server --maxmemory-policy allkeys-lfu"
    );
}

#[test]
fn eviction_is_unsafe_for_argo_cd() {
    let argo = labelled("argocd-redis", server(""));
    assert!(!fixed("", &argo).contains("allkeys"));
    assert!(fixed("--unsafe", &argo).contains("allkeys-lru"));
    assert!(advice(&check("baseline", &[argo]), "cache-never-evicts").contains("revoked tokens"));
}

#[test]
fn safe_fixes_never_activate_eviction_on_a_queue() {
    let mut broker = fixture("policy-wakes").remove(0);
    let buffer = "--client-output-buffer-limit pubsub 12mb 3mb 60";
    assert_eq!(fixed("", &broker), format!("{} {buffer}", arguments(&broker)));
    let repaired = fixed("--unsafe", &broker);
    assert!(
        repaired.contains("noeviction") && repaired.contains("55mb") && !repaired.contains("allkeys"),
        "{repaired}"
    );
    // Without a maxmemory, a first limit would have the server killed.
    broker["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": "1Gi"}});
    assert!(!fix("", &[broker]).out.contains("limits"));
}

#[test]
fn cache_gets_no_finding_on_durability() {
    let unsaved = server("--save ''");
    assert!(finding(&check("production", std::slice::from_ref(&unsaved)), "persistence-off").is_object());
    assert!(finding(&check("production", &[declared("cache", unsaved)]), "persistence-off").is_null());
    let ephemeral = server("--appendonly yes");
    assert_eq!(finding(&check("production", std::slice::from_ref(&ephemeral)), "storage-ephemeral")["action"], "deny");
    let cache = [declared("cache", ephemeral)];
    for profile in ["baseline", "production"] {
        assert!(finding(&check(profile, &cache), "storage-ephemeral").is_null(), "{profile}");
    }
}

#[test]
fn queue_advice_never_suggests_eviction_or_disabling_persistence() {
    for profile in ["baseline", "production"] {
        let report = check(profile, &fixture("queue"));
        assert!(advice(&report, "queue-not-durable").starts_with("if it is deployed, first drain the queue"));
        let text = report["findings"].to_string();
        assert!(!text.contains("allkeys") && !text.contains("save \\\""), "{text}");
    }
    let queue = fixture("queue-under-cache");
    let report = check("cache", &queue);
    assert_eq!(finding(&report, "maxmemory-policy-unfit")["action"], "deny");
    assert!(!advice(&report, "maxmemory-policy-unfit").contains("allkeys"));
    let report = check("cache", &[declared("queue", queue[0].clone())]);
    assert!(finding(&report, "maxmemory-policy-unfit").is_null() && finding(&report, "queue-not-durable").is_null());
    let unread = declared("queue", server("/etc/unseen.conf"));
    assert_eq!(finding(&check("production", &[unread]), "queue-not-durable")["action"], "warn");
    let snapshots = declared("queue", statefulset("redis").claim("data", "/data", "8Gi").build());
    assert_eq!(finding(&check("baseline", &[snapshots]), "queue-not-durable")["severity"], "medium");
}

#[test]
fn resilient_profile_checks_explicit_maxmemory_against_its_own_threshold() {
    let objects = fixture("resilient-silent");
    let message = finding(&check("resilient", &objects), "maxmemory-above-ratio")["message"].to_string();
    assert!(message.contains("768mb") && message.contains("481mb"), "{message}");
    assert!(finding(&check("production", &objects), "maxmemory-above-ratio").is_null());
    assert!(fixed("--profile resilient --unsafe", &objects[0]).contains("481mb"));
}

#[test]
fn subscribers_are_limited_by_default_but_not_under_baseline() {
    let small = statefulset("redis").limit("128Mi").args(&["redis-server"]).build();
    let rule = "subscriber-buffer-not-sized";
    let policy = policy_file("purpose-pubsub", &format!("{}    {rule}: mutate\n", only("baseline", &[rule], "")));
    assert!(!fixed("--profile baseline", &small).contains("pubsub"));
    for options in ["", &format!("--policy {policy}")] {
        assert!(fixed(options, &small).contains("pubsub"), "{options}");
    }
}

#[test]
fn explicit_noeviction_keeps_snapshots_enabled() {
    let workload = server("--maxmemory-policy noeviction");
    assert!(fixed("--profile baseline", &server("")).contains("--save"));
    assert!(!fixed("--profile baseline --unsafe", &workload).contains("--save"));
}

#[test]
fn a_claim_to_which_nothing_is_saved_is_reported_except_for_a_cache() {
    let workload = statefulset("redis").args(&["--save", ""]).claim("data", "/data", "8Gi").build();
    for (profile, workload, is_reported) in [
        ("baseline", workload.clone(), true),
        ("cache", workload.clone(), true),
        ("baseline", declared("cache", workload), false),
    ] {
        assert_eq!(finding(&check(profile, &[workload]), "claim-not-written").is_object(), is_reported, "{profile}");
    }
}

#[test]
fn sizes_for_a_purpose_need_no_fix_under_their_profile() {
    for profile in ["baseline", "production", "cache", "resilient"] {
        for (purpose, data) in [("cache", "6Gi"), ("cache", "20Mi"), ("queue", "20Mi"), ("store", "2Gi")] {
            let command = format!("size --data {data} --purpose {purpose} --profile {profile} -o manifest");
            let mut workload = documents(&run(&command, &[]).out).remove(0);
            workload["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4");
            assert_eq!(arguments(&workload).contains("allkeys-lru --appendonly no"), purpose == "cache");
            let after = fixed(&format!("--unsafe --profile {profile}"), &workload);
            assert_eq!(after, arguments(&workload));
            let rules = check(profile, &[workload])["summary"]["byRule"].to_string();
            assert!(
                !["memory", "queue", "evict", "burst"].iter().any(|word| rules.contains(word)),
                "{command}: {rules}"
            );
        }
    }
    let values = documents(&run("size --data 6Gi --purpose cache --chart bitnami-redis", &[]).out).remove(0);
    assert!(values["master"]["configuration"].as_str().unwrap().contains("appendonly no"));
    assert_eq!(values["master"]["persistence"]["enabled"], false);
    assert_eq!(run("size --data 1Gi --purpose queue --persistence none", &[]).code, 2);
}

#[test]
fn maxmemory_fix_for_argo_cd_warns_about_revoked_tokens() {
    let argo = labelled("argocd-redis-ha", server("--save '' --maxmemory 0 --maxmemory-policy volatile-lru"));
    let other = labelled("shop", argo.clone());
    for (workload, is_named) in [(declared("cache", argo.clone()), true), (argo, true), (other, false)] {
        let objects = [workload];
        for answer in [fix("", &objects), run("try -", &objects)] {
            let text = answer.out + &answer.err;
            assert!(text.contains("632mb"), "{text}");
            assert_eq!(text.contains("revoked"), is_named, "{text}");
        }
    }
}
