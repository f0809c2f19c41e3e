//! A rollout under a tight quota, with real Redis Pods: the same manifest with its requests raised, and through Plimsoll.

use super::guard::guard;
use super::{Node, PATIENCE, shared};
use crate::support::control_plane::wait_until;

const CACHE: &str = include_str!("../../fixtures/node/cache.yaml");

/// Two replicas of 32Mi under a quota that does not hold two of 128Mi.
#[track_caller]
fn start(node: &Node, name: &str) -> String {
    let namespace = node.cluster.namespace(name);
    node.cluster.kubectl(&["create", "quota", "team", "--hard=requests.memory=150Mi", "-n", &namespace], "").done();
    node.cluster.apply(&namespace, &CACHE.replace("replicas: 1", "replicas: 2"));
    node.await_pod_ready(&namespace, "cache-1");
    namespace
}

fn request(node: &Node, namespace: &str, pod: &str) -> Result<String, String> {
    let pod = node.cluster.try_get("pod", namespace, pod)?;
    Ok(pod["spec"]["containers"][0]["resources"]["requests"]["memory"].to_string())
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn raised_requests_cost_a_replica_under_a_tight_quota() {
    let Some(node) = shared("raised_requests_cost_a_replica_under_a_tight_quota") else { return };
    let namespace = start(node, "quota-without");
    node.cluster.kubectl(&["set", "resources", "sts/cache", "--requests=memory=128Mi", "-n", &namespace], "").done();
    wait_until("the quota to refuse the new Pod", PATIENCE, || {
        let events = serde_json::Value::from(node.cluster.list("events", &namespace)?).to_string();
        if events.contains("exceeded quota: team") { Ok(()) } else { Err("no event says so".to_owned()) }
    });
    assert!(request(node, &namespace, "cache-1").is_err(), "it was killed, and can't come back");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn rollout_under_a_tight_quota_keeps_its_requests_and_replicas() {
    let Some(node) = shared("rollout_under_a_tight_quota_keeps_its_requests_and_replicas") else { return };
    let namespace = start(node, "quota-through");
    guard(node).cover(&namespace);
    node.cluster.kubectl(&["annotate", "sts/cache", "-n", &namespace, "plimsoll.dev/adopt=true"], "").done();
    let ran = node.cluster.kubectl(&["rollout", "restart", "sts/cache", "-n", &namespace], "");
    assert!(ran.ok && ran.stderr.contains("ResourceQuota team allows 150Mi"), "{}{}", ran.stdout, ran.stderr);
    let bound = format!("--timeout={}s", PATIENCE.as_secs());
    node.cluster.kubectl(&["rollout", "status", "sts/cache", "-n", &namespace, &bound], "").done();
    for pod in ["cache-0", "cache-1"] {
        assert_eq!(request(node, &namespace, pod).unwrap(), "\"32Mi\"");
        assert_eq!(node.redis_cli(&namespace, pod, &["ping"], "").done().trim(), "PONG");
    }
}
