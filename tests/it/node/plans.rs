//! `writeTo: pods` on a real node: the server reports the maxmemory that no Pod template holds.

use serde_json::json;

use super::{Node, PATIENCE, shared};
use crate::support::control_plane::wait_until;
use crate::support::policy::{RULES_IN_CLUSTER_TESTS, only, policy_file};
use crate::support::webhook::{Serve, Webhook};

const CACHE: &str = include_str!("../../fixtures/node/cache.yaml");
const WRAPPED: &str = include_str!("../../fixtures/node/script-wrapped.yaml");

/// Waits for a ready Pod other than `replaced`, and returns its uid and its maxmemory in MiB.
#[track_caller]
fn next_server(node: &Node, namespace: &str, pod: &str, replaced: &str) -> (String, u64) {
    let uid = wait_until("a new Pod", PATIENCE, || {
        let uid = node.await_pod_ready(namespace, pod)["metadata"]["uid"].as_str().unwrap().to_owned();
        if uid == replaced { Err("the old one runs".to_owned()) } else { Ok(uid) }
    });
    (uid, node.config_get(namespace, pod, "maxmemory").parse::<u64>().unwrap() >> 20)
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn plan_sets_maxmemory_after_a_pod_eviction_and_a_limit_change() {
    let Some(node) = shared("a_planned_server_has_its_maxmemory") else { return };
    let cluster = &node.cluster;
    let policy = policy_file("write-to-pods", &only("baseline", &RULES_IN_CLUSTER_TESTS, "writeTo: pods"));
    let webhook = Webhook::start(cluster, "plans", Serve::policy(&policy));
    let namespace = webhook.namespace("plans");
    cluster.apply(&namespace, CACHE);
    cluster.apply(&namespace, &WRAPPED.replace("    maxmemory 900mb\n", ""));
    let (first, maxmemory) = next_server(node, &namespace, "cache-0", "");
    assert_eq!(maxmemory, 96);
    assert_eq!(next_server(node, &namespace, "wrapped-master-0", "").1, 192, "by the overlay");
    let template = cluster.get("statefulset", &namespace, "cache")["spec"]["template"]["spec"].to_string();
    assert!(!template.contains("maxmemory"), "{template}");

    let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "cache-0"}});
    let path = format!("/api/v1/namespaces/{namespace}/pods/cache-0/eviction");
    cluster.kubectl(&["create", "--raw", &path, "-f", "-"], &eviction.to_string()).done();
    let (evicted, maxmemory) = next_server(node, &namespace, "cache-0", &first);
    assert_eq!(maxmemory, 96);

    let larger = CACHE.replace("memory: 128Mi", "memory: 256Mi");
    cluster.apply(&namespace, &larger);
    let (raised, maxmemory) = next_server(node, &namespace, "cache-0", &evicted);
    assert_eq!(maxmemory, 192);

    webhook.unregister();
    webhook.await_silence(&namespace);
    cluster.apply(&namespace, &larger);
    assert_eq!(cluster.get("statefulset", &namespace, "cache")["metadata"]["generation"], 2);
    assert_eq!(next_server(node, &namespace, "cache-0", ""), (raised, 192));
}
