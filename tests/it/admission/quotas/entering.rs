//! Pods that a quota does not count yet: those of a new DaemonSet, of a workload at zero, and without any resources.

use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use serde_json::{Value, json};

use super::{applied, baseline, quota, rolled_out, set, stored};
use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::read_memory;

fn scoped(hard: &Value, used: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team", "namespace": "shop"},
        "spec": {"hard": hard, "scopes": ["NotBestEffort"]}, "status": {"hard": hard, "used": used}})
}

fn best_effort(replicas: u64) -> Value {
    set(replicas, "1Gi", "1Gi").container("resources", json!({})).build()
}

/// Returns the limit, the request and the maxmemory of a new workload under the defaults, and its denial.
fn create(object: &Value, surroundings: &[Value]) -> ([String; 3], Option<String>) {
    let surroundings: Vec<Arc<Value>> = surroundings.iter().cloned().map(Arc::new).collect();
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.snapshot = Snapshot::complete(&surroundings);
    let (patched, verdict) = namespace.apply(object, None);
    (read_memory(&patched["spec"]["template"]).map(str::to_owned), verdict.denial)
}

#[track_caller]
fn assert_refused(object: &Value, quota: Value, reason: &str) {
    let (memory, denial) = create(object, &[quota]);
    assert_eq!(memory, ["-"; 3]);
    assert!(denial.as_ref().is_some_and(|denial| denial.contains(reason)), "{denial:?}");
}

#[track_caller]
fn assert_bounded(object: &Value, surroundings: &[Value]) {
    let ([limit, _, maxmemory], denial) = create(object, surroundings);
    assert_eq!((limit.as_str(), denial), ("512Mi", None));
    assert_ne!(maxmemory, "-");
}

#[test]
fn new_daemon_set_keeps_its_request_whatever_status_it_brings() {
    for scheduled in [0, 1] {
        let mut object = set(1, "256Mi", "1Gi").build_as("DaemonSet");
        object["status"] = json!({"desiredNumberScheduled": scheduled});
        let ([_, request, _], denial) = create(&object, &[quota("1500Mi", "0")]);
        assert_eq!((request.as_str(), denial), ("256Mi", None), "{scheduled}");
    }
}

#[test]
fn daemon_set_is_raised_only_while_the_count_of_its_nodes_holds() {
    let manifest = set(1, "256Mi", "1Gi").build_as("DaemonSet");
    for (scheduled, selector, expected) in [(2, None, "1Gi"), (0, None, "256Mi"), (2, Some("large"), "256Mi")] {
        let mut old = stored(manifest.clone());
        old["status"]["desiredNumberScheduled"] = json!(scheduled);
        let mut object = rolled_out(manifest.clone());
        if let Some(pool) = selector {
            object["spec"]["template"]["spec"]["nodeSelector"] = json!({"pool": pool});
        }
        assert_eq!(applied(&baseline(), &object, Some(&old), &[quota("4Gi", "0")]).0, expected, "{object}");
    }
}

#[test]
fn workload_at_zero_keeps_room_for_its_first_pod() {
    let object = set(0, "256Mi", "1Gi").build();
    assert_eq!(create(&object, &[quota("800Mi", "0")]).0[1], "256Mi");
    assert_eq!(create(&object, &[quota("1Gi", "0")]).0[1], "1Gi");
}

#[test]
fn new_server_is_refused_if_its_first_limit_moves_it_into_a_quota_that_refuses_it() {
    for resource in ["cpu", "requests.cpu", "limits.cpu"] {
        let reason = format!("ResourceQuota team would then require {resource} of each container");
        assert_refused(&best_effort(1), scoped(&json!({resource: "8"}), &json!({resource: "0"})), &reason);
    }
    for resource in ["pods", "count/pods"] {
        let pods = scoped(&json!({resource: "3"}), &json!({resource: "2"}));
        assert_refused(&best_effort(2), pods.clone(), "it has room for 1, and this needs 2");
        assert_bounded(&best_effort(1), &[pods]);
    }
    let memory = scoped(&json!({"limits.memory": "8Gi"}), &json!({"limits.memory": "0"}));
    let mut with_init = best_effort(1);
    with_init["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "wait", "image": "busybox"}]);
    assert_refused(&with_init, memory.clone(), "would then require limits.memory of each container");
    assert_bounded(&best_effort(1), &[memory]);
    let small = scoped(&json!({"limits.memory": "300Mi"}), &json!({"limits.memory": "0"}));
    assert_refused(&best_effort(1), small, "ResourceQuota team allows 300Mi of limits.memory");
}

#[test]
fn first_limit_is_set_if_it_moves_the_pod_into_no_quota() {
    let mut cpu = scoped(&json!({"requests.cpu": "8"}), &json!({"requests.cpu": "0"}));
    let with_cpu = set(1, "1Gi", "1Gi").container("resources", json!({"requests": {"cpu": "100m"}})).build();
    assert_bounded(&with_cpu, std::slice::from_ref(&cpu));
    let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "a", "namespace": "shop"},
        "spec": {"limits": [{"type": "Container", "defaultRequest": {"cpu": "100m"}}]}});
    assert_bounded(&best_effort(1), &[cpu.clone(), range]);
    cpu["spec"]["scopes"] = json!(["NotBestEffort", "Terminating"]);
    assert_bounded(&best_effort(1), &[cpu]);
}
