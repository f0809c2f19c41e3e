//! Each written value says what it costs, once, in `fix` as in the webhook.

use std::fs;

use crate::support::command::{piped, root};

const STOPS_WORKERS: &str = "writes are refused once maxmemory is full, and a queue's workers stop until you raise it";

fn read(name: &str) -> String {
    fs::read_to_string(root().join(format!("tests/fixtures/costs/{name}.yaml"))).unwrap()
}

/// Returns all that a command says of a manifest, on one line.
fn run(command: &[&str], manifest: &str, profile: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("redis.yaml");
    fs::write(&file, manifest).unwrap();
    let answer = piped(&[command, &[file.to_str().unwrap(), "--profile", profile]].concat(), "");
    format!("{} {}", answer.out, answer.err).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Expects a cost once from `fix`, and once from the webhook, which has fewer words for it.
#[track_caller]
fn assert_said(manifest: &str, profile: &str, [in_fix, in_warning]: [&str; 2]) {
    for (command, cost) in [(&["fix", "--new", "--unsafe"][..], in_fix), (&["try"], in_warning)] {
        let said = run(command, manifest, profile);
        assert_eq!(said.matches(cost).count(), 1, "{command:?}: {said}");
    }
}

#[test]
fn first_maxmemory_cost_depends_on_the_eviction_policy() {
    let queue = |policy: &str| read("policy-wakes").replace("allkeys-lru", policy);
    assert_said(&read("buffers"), "baseline", [STOPS_WORKERS; 2]);
    assert_said(&queue("noeviction"), "baseline", [STOPS_WORKERS, "refuses writes, which stops a queue's workers"]);
    for (policy, cost) in [
        ("allkeys-lfu", "then evicts any key: queues can lose jobs"),
        ("volatile-ttl", "then evicts keys that have a TTL"),
    ] {
        assert_eq!(run(&["try"], &queue(policy), "baseline").matches(cost).count(), 1, "{policy}");
        let said = run(&["fix", "--new"], &queue(policy).replace("celery-broker", "events"), "baseline");
        assert!(said.matches(cost).count() == 1 && !said.contains(STOPS_WORKERS), "{said}");
    }
}

#[test]
fn a_written_eviction_policy_replaces_the_cost_of_refused_writes() {
    assert_said(&read("buffers"), "cache", ["evicts any key: queues can lose jobs"; 2]);
    assert!(!run(&["fix", "--new"], &read("buffers"), "cache").contains(STOPS_WORKERS));
}

#[test]
fn limit_derived_from_the_request_states_its_cost() {
    assert_said(&read("request-only"), "baseline", ["the request was no ceiling", "can't grow beyond its new limit"]);
}

#[test]
fn output_buffer_limit_costs_mention_dropped_subscribers_and_replicas() {
    assert_said(&read("buffers"), "resilient", ["is disconnected and loses messages"; 2]);
    assert!(!run(&["fix", "--new"], &read("buffers"), "resilient").contains("its sync"), "it has no replica");
    let replica = read("buffers").replace("args: [", "args: [--replicaof, master, '6379', ");
    assert_said(&replica, "resilient", ["a replica may never finish its sync", "a replica can't sync above"]);
    let said = run(&["fix", "--new"], &replica.replace("limits: {", "limits: {cpu: 100m, "), "resilient");
    assert!(said.contains("of writes a second at the CPU limit 100m, it starts over"), "{said}");
}

#[test]
fn disabling_snapshots_states_its_cost() {
    let manifest = "apiVersion: v1\nkind: Pod\nmetadata: {name: cache}\nspec:\n  containers:\n  \
                    - {name: redis, image: 'redis:7.4.11', resources: {limits: {memory: 1Gi}}}\n";
    assert_said(manifest, "baseline", ["no snapshots are made"; 2]);
    assert!(run(&["fix", "--new"], manifest, "baseline").contains("remove this when you add a volume"));
}

#[test]
fn queue_under_the_cache_profile_is_advised_another_profile() {
    let said = run(&["check"], &read("queue-under-cache"), "cache");
    assert!(said.contains("annotate it with `plimsoll.dev/purpose: queue`"), "{said}");
    assert!(said.contains("or use another profile") && !said.contains("allkeys-lru"), "{said}");
    let said = run(&["check"], &read("queue-under-cache").replace("bullmq-redis", "events"), "cache");
    assert!(said.contains("queues can lose jobs); a queue needs another profile, or an exception"), "{said}");
}

#[test]
fn a_long_warning_loses_its_reasons_and_keeps_its_advice_and_cost() {
    let manifest = read("policy-wakes").replace("- name: redis", &format!("- name: {}", "r".repeat(63)));
    let said = run(&["try"], &manifest, "resilient");
    let advice = "add `--maxmemory 55mb` to args (its maxmemory-policy then evicts any key: queues can lose jobs)";
    assert!(said.contains(advice), "{said}");
    assert!(!said.contains("leaves room for a fork"), "{said}");
}

fn read_fixture(path: &str) -> String {
    fs::read_to_string(root().join("tests/fixtures").join(path)).unwrap()
}

/// Returns the advice that `check` gives for a rule.
fn find_advice(manifest: &str, profile: &str, rule: &str) -> String {
    let report = piped(&["check", "-", "--profile", profile, "-o", "json"], manifest).json();
    let finding = report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).unwrap();
    finding["fix"]["description"].as_str().unwrap().to_owned()
}

#[test]
fn advice_names_a_present_finding_that_it_makes_worse() {
    let never_forks = read_fixture("advice/11-limit-advice.yaml");
    let advice = find_advice(&never_forks, "resilient", "persistence-off");
    assert!(advice.ends_with("; maxmemory-above-ratio may get worse"), "{advice}");
    let advice = find_advice(&never_forks, "resilient", "maxmemory-above-ratio");
    assert!(!advice.contains("may get worse"), "{advice}");

    let advice = find_advice(&read_fixture("crashes/disk-full.yaml"), "bounded", "maxmemory-far-below-limit");
    assert!(advice.ends_with("; volume-too-small may get worse"), "{advice}");
}

#[test]
fn advice_about_pods_warns_if_any_rollout_loses_the_keys() {
    const RISK: &str = "note that any rollout loses the keys";
    let all_at_once = read_fixture("changes/all-at-once.yaml");
    for rule in ["cpu-request-low", "maxmemory-policy-missing", "spread-missing"] {
        assert!(find_advice(&all_at_once, "baseline", rule).starts_with(RISK), "{rule}");
    }
    assert!(!find_advice(&all_at_once, "baseline", "pdb-missing").contains(RISK));

    let one_by_one = all_at_once.replace("maxUnavailable: 100%", "maxUnavailable: 1");
    assert!(!find_advice(&one_by_one, "baseline", "spread-missing").contains(RISK));
}
