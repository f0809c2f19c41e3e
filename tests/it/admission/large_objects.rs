//! An object that is too large to review is refused only if it shows a server.

use std::sync::Arc;
use std::time::Duration;

use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;
use serde_json::{Value, json};

use crate::support::statefulset::{config_map, headless_service, statefulset};

const OVER_BUDGET: &str = "takes more memory than one review may";

/// Returns the response of a hook under the default profile.
async fn review(hook: Hook, object: &Value, old: Option<&Value>) -> Value {
    let api_version = object["apiVersion"].as_str().unwrap();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let operation = if old.is_some() { "UPDATE" } else { "CREATE" };
    let request = json!({
        "uid": "u", "kind": {"group": group, "version": version, "kind": object["kind"]}, "namespace": "shop",
        "operation": operation, "object": object, "oldObject": old,
    });
    let body = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}).to_string();
    let reviewer = Reviewer::new(Policies::profile("bounded").unwrap(), Arc::new(MemoryLookups::default()));
    let answer = reviewer.answer(hook, body.as_bytes(), Duration::from_mins(1)).await.unwrap();
    serde_json::from_slice::<Value>(&answer).unwrap()["response"].take()
}

/// Returns an object as it is, and with `padding` in a field of the map at the pointer `at`.
fn grow(small: Value, at: &str, field: &str, padding: Value) -> [Value; 2] {
    let mut large = small.clone();
    large.pointer_mut(at).unwrap()[field] = padding;
    [small, large]
}

/// The range includes the port of Redis.
fn ports(field: &str) -> Value {
    (1..=8000).map(|port| json!({field: port})).collect()
}

fn keys_with(key: &str) -> Value {
    let mut keys: Value = (0..16_000).map(|at| (format!("key_{at}"), json!("1"))).collect();
    keys[key] = json!("6379");
    keys
}

/// Lists a workload of each shape with this image, both small and with thousands of ports.
fn workloads(image: &str) -> Vec<[Value; 2]> {
    let env = json!([{"name": "REDIS_HOST", "value": "redis"}]);
    let base = statefulset("turn").image(image).container("name", json!("app")).container("env", env);
    let mut workloads = vec![grow(base.clone().build_pod(), "/spec/containers/0", "ports", ports("containerPort"))];
    for (version, kind) in [("apps/v1", "Deployment"), ("apps/v1", "ReplicaSet"), ("argoproj.io/v1alpha1", "Rollout")] {
        let mut small = base.clone().build_as(kind);
        small["apiVersion"] = json!(version);
        workloads.push(grow(small, "/spec/template/spec/containers/0", "ports", ports("containerPort")));
    }
    workloads
}

#[tokio::test]
async fn large_object_without_a_server_gets_only_a_warning() {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "redis"}});
    let mut objects = workloads("coturn/coturn:4");
    objects.push(grow(headless_service("redis"), "/spec", "ports", ports("port")));
    objects.push(grow(config_map("settings", ""), "", "data", keys_with("redis_port")));
    objects.push(grow(claim, "/metadata", "annotations", keys_with("a")));
    for [small, large] in &objects {
        for hook in [Hook::Mutate, Hook::Validate] {
            for old in [None, Some(small)] {
                let answer = review(hook, large, old).await;
                assert_eq!(answer["allowed"], true, "{small}: {answer}");
                assert!(answer["warnings"].to_string().contains(OVER_BUDGET), "{small}: {answer}");
            }
        }
    }
}

#[tokio::test]
async fn large_object_with_a_server_is_still_refused() {
    let mut objects = workloads("redis:7.4");
    objects.push(grow(config_map("settings", ""), "", "data", keys_with("redis.conf")));
    for [small, large] in &objects {
        for old in [None, Some(small)] {
            let answer = review(Hook::Validate, large, old).await;
            assert!(answer["status"]["message"].to_string().contains(OVER_BUDGET), "{small}: {answer}");
        }
    }
}
