//! The rules on replication, Sentinel and Cluster, through `check` and admission: `tests/fixtures/cases/replication`.

use std::fs;
use std::sync::Arc;

use serde_json::Value;

use crate::support::command::{piped, root};
use crate::support::namespace::{Namespace, warns_of};
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::releases::documents;

fn case(name: &str) -> String {
    fs::read_to_string(root().join("tests/fixtures/cases/replication").join(name).with_extension("yaml")).unwrap()
}

fn findings(policy: &str, manifests: &str) -> Vec<Value> {
    piped(&["check", "--policy", policy, "-o", "json", "-"], manifests).json()["findings"].as_array().unwrap().clone()
}

/// The workloads on which a rule reports.
fn reported(rule: &str, manifests: &str) -> Vec<String> {
    let mut found = findings(&file_with_only("production", &[rule]), manifests);
    found.retain(|finding| finding["rule"] == rule);
    found.iter().map(|finding| finding["workload"]["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn each_incident_is_reported_once() {
    for (name, rule, workload) in [
        ("cluster-loses-peers-at-restart", "cluster-loses-peers", "shard"),
        ("config-renamed-under-sentinel", "renamed-command-breaks-failover", "ledger"),
        ("empty-master-wipes-replicas", "empty-master-wipes-replicas", "rates-master"),
        ("masterauth-missing-on-master", "replication-cannot-authenticate", "session"),
        ("min-replicas-unreachable", "min-replicas-unreachable", "gate"),
        ("no-handover-on-stop", "no-handover-on-stop", "board"),
        ("replica-smaller-than-master", "replica-smaller-than-master", "tokens-replicas"),
        ("sentinel-auth-pass-missing", "replication-cannot-authenticate", "bids"),
        ("sentinel-identity-lost", "sentinel-identity-lost", "seat"),
        ("statefulset-splits-data", "servers-split-data", "valkey"),
    ] {
        assert_eq!(reported(rule, &case(name)), [workload], "{name}");
    }
}

#[test]
fn sentinels_may_monitor_the_service_of_one_pod() {
    let pinned = case("sentinel-monitors-cluster-ip");
    assert_eq!(reported("sentinel-monitors-service", &pinned), [""; 0]);
    let balanced = pinned.replace(", statefulset.kubernetes.io/pod-name: store-0", "");
    assert_eq!(reported("sentinel-monitors-service", &balanced), ["watch"]);
}

#[test]
fn admission_skips_min_replicas_unreachable_as_replicas_may_come_later() {
    let mut namespace = Namespace::with_only("production", &["min-replicas-unreachable"]);
    let [config_map, set, service] = <[Value; 3]>::try_from(documents(&case("min-replicas-unreachable"))).unwrap();
    namespace.snapshot.insert_object(Arc::new(config_map));
    namespace.snapshot.insert_object(Arc::new(service));
    let (_, verdict) = namespace.apply(&set, None);
    assert!(verdict.denial.is_none() && !warns_of(&verdict, "min-replicas-unreachable"), "{verdict:#?}");
}

#[test]
fn rule_alias_works_in_policies_and_annotations() {
    let manifests = case("statefulset-splits-data");
    let by_alias = only("production", &[], "").replace("servers-split-data: off", "deployment-splits-data: audit");
    let policy = policy_file("split-alias", &by_alias);
    let found = findings(&policy, &manifests);
    assert_eq!((&found[0]["rule"], &found[0]["action"]), (&"servers-split-data".into(), &"audit".into()));

    let annotation = "namespace: chat, annotations: {plimsoll.dev/ignore: deployment-splits-data}";
    let found = findings(&policy, &manifests.replacen("namespace: chat", annotation, 1));
    assert!(found.iter().all(|finding| !finding["suppressedBy"].is_null()), "{found:#?}");
}
