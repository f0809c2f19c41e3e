//! Quotas as a real API server enforces them: what we raise fits, so that no rollout loses a replica.

use serde_json::Value;

use super::manifests::{Release, list};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::webhook::{baseline, with_controllers};

/// Two replicas of this request and image, whose Pods are made at once: nothing here gets them ready.
fn release(request: &'static str, image: &'static str) -> String {
    let release = Release { request, image, limit: "256Mi", ..Release::new("cache") };
    let mut set = release.set();
    set["spec"]["replicas"] = 2.into();
    set["spec"]["podManagementPolicy"] = "Parallel".into();
    list(&[release.service(), set])
}

fn bound(cluster: &ControlPlane, namespace: &str, memory: &str) {
    let hard = format!("--hard=requests.memory={memory}");
    cluster.kubectl(&["create", "quota", "team", &hard, "-n", namespace], "").done();
    wait_until("the quota to be counted", PATIENCE, || {
        let status = cluster.get("quota", namespace, "team")["status"].clone();
        if status["used"]["requests.memory"].is_string() { Ok(()) } else { Err(status.to_string()) }
    });
}

/// The images of the Pods of the release, by their order.
fn images(cluster: &ControlPlane, namespace: &str) -> Vec<String> {
    let pods = cluster.list("pods", namespace).unwrap();
    let images = pods.iter().map(|pod| pod["spec"]["containers"][0]["image"].clone());
    images.map(|image| image.as_str().unwrap().to_owned()).collect()
}

#[track_caller]
fn await_images(cluster: &ControlPlane, namespace: &str, expected: &[&str]) {
    wait_until("the Pods", PATIENCE, || {
        let found = images(cluster, namespace);
        if found == expected { Ok(()) } else { Err(format!("{found:?}")) }
    });
}

/// What happened when the requests of a running release were raised at a rollout, whoever raised them.
#[test]
fn request_raised_above_the_quota_loses_a_replica_without_the_webhook() {
    let Some(cluster) = with_controllers("request_raised_above_the_quota_loses_a_replica_without_the_webhook") else {
        return;
    };
    let namespace = cluster.namespace("quota-raised");
    bound(cluster, &namespace, "300Mi");
    cluster.apply(&namespace, &release("64Mi", "redis:7.4.1"));
    await_images(cluster, &namespace, &["redis:7.4.1", "redis:7.4.1"]);
    cluster.apply(&namespace, &release("256Mi", "redis:7.4.2"));
    wait_until("the quota to refuse the Pod", PATIENCE, || {
        let events = Value::from(cluster.list("events", &namespace)?).to_string();
        if events.contains("exceeded quota: team") { Ok(()) } else { Err("no event says so".to_owned()) }
    });
    assert_eq!(images(cluster, &namespace), ["redis:7.4.1"], "cache-1 is gone and can't come back");
}

#[test]
fn rollout_raises_requests_only_if_they_fit_the_quota() {
    let Some(webhook) = baseline("rollout_raises_requests_only_if_they_fit_the_quota") else { return };
    let cluster = webhook.cluster;
    let namespace = cluster.namespace("quota-rollout");
    bound(cluster, &namespace, "300Mi");
    cluster.apply(&namespace, &release("64Mi", "redis:7.4.1"));
    await_images(cluster, &namespace, &["redis:7.4.1", "redis:7.4.1"]);
    webhook.cover(&namespace);
    cluster.kubectl(&["annotate", "statefulset", "cache", "-n", &namespace, "plimsoll.dev/adopt=true"], "").done();
    let applied = cluster.apply(&namespace, &release("64Mi", "redis:7.4.2"));
    let told = "not fixed: ResourceQuota team allows 300Mi of requests.memory, and 2 Pods of 256Mi do not fit";
    assert!(applied.stderr.contains(told), "{}", applied.stderr);
    await_images(cluster, &namespace, &["redis:7.4.1", "redis:7.4.2"]);
    // With room for both, the next rollout raises them.
    let more = r#"{"spec": {"hard": {"requests.memory": "600Mi"}}}"#;
    cluster.kubectl(&["patch", "quota", "team", "-n", &namespace, "-p", more], "").done();
    let request = |ran: String| {
        let set: Value = serde_json::from_str(&ran).unwrap();
        set["items"][1]["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"].clone()
    };
    let next = release("64Mi", "redis:7.4.3");
    wait_until("the quota of now", PATIENCE, || {
        let args = ["apply", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let request = request(cluster.kubectl(&args, &next).done());
        if request == "256Mi" { Ok(()) } else { Err(request.to_string()) }
    });
}

/// Nothing but an event tells it otherwise.
#[test]
fn scaling_above_the_quota_warns_with_remaining_and_requested_memory() {
    let Some(webhook) = baseline("scaling_above_the_quota_warns_with_remaining_and_requested_memory") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("quota-scaled");
    bound(cluster, &namespace, "600Mi");
    cluster.apply(&namespace, &release("256Mi", "redis:7.4.1"));
    await_images(cluster, &namespace, &["redis:7.4.1", "redis:7.4.1"]);
    let expected = "Warning: Plimsoll: not all 4 Pods can run now: ResourceQuota team has 88Mi of requests.memory left, and this asks for \
                    512Mi more";
    wait_until("the webhook to see the quota", PATIENCE, || {
        let ran =
            cluster.kubectl(&["scale", "statefulset/cache", "--replicas=4", "--dry-run=server", "-n", &namespace], "");
        if ran.stderr.contains(expected) { Ok(()) } else { Err(ran.stderr) }
    });
    let scaled = cluster.kubectl(&["scale", "statefulset/cache", "--replicas=4", "-n", &namespace], "");
    assert!(scaled.ok && scaled.stderr.contains(expected), "{}", scaled.stderr);
    let fewer = cluster.kubectl(&["scale", "statefulset/cache", "--replicas=1", "-n", &namespace], "");
    assert!(fewer.ok && !fewer.stderr.contains("Warning"), "{}", fewer.stderr);
}

#[test]
fn new_workload_starts_all_pods_when_raised_requests_would_exceed_the_quota() {
    let Some(webhook) = baseline("new_workload_starts_all_pods_when_raised_requests_would_exceed_the_quota") else {
        return;
    };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("quota-create");
    bound(cluster, &namespace, "300Mi");
    let manifest = release("64Mi", "redis:7.4.1");
    wait_until("the webhook to see the quota", PATIENCE, || {
        let ran = cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &manifest);
        if ran.stderr.contains("ResourceQuota team") { Ok(()) } else { Err(ran.stderr) }
    });
    cluster.apply(&namespace, &manifest);
    await_images(cluster, &namespace, &["redis:7.4.1", "redis:7.4.1"]);
}
