//! Restores: workloads that come back with what was ours, over claims that hold data.

use serde_json::{Value, json};

use super::{container, denied, ours, too_much};
use crate::cluster::manifests::{Release, list};
use crate::cluster::webhook::production;
use crate::support::control_plane::ControlPlane;

/// A set with a claim, as a backup stores it.
fn with_claim(args: &Value) -> Release {
    Release { args: args.clone(), ..Release::new("ledger") }
}

fn claiming(release: &Release) -> Value {
    let mut set = release.set();
    set["spec"]["volumeClaimTemplates"] = json!([{
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}},
    }]);
    set["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    set
}

/// The stored object as a backup brings it back: without what the API server alone writes.
fn restored(mut object: Value) -> Value {
    let metadata = object["metadata"].as_object_mut().unwrap();
    for field in ["uid", "resourceVersion", "creationTimestamp", "generation", "managedFields"] {
        metadata.remove(field);
    }
    object.as_object_mut().unwrap().remove("status");
    object
}

/// Deletes the set and its Pods; its claim stays.
#[track_caller]
fn lose(cluster: &ControlPlane, namespace: &str) {
    cluster.kubectl(&["delete", "statefulset/ledger", "-n", namespace, "--cascade=foreground"], "").done();
    let claims = cluster.kubectl(&["get", "pvc", "-n", namespace, "-o", "name"], "").done();
    assert_eq!(claims.trim(), "persistentvolumeclaim/data-ledger-0");
}

#[test]
fn restore_keeps_owned_values_and_a_restored_claim_gets_a_maxmemory() {
    let Some(webhook) = production("restore_keeps_owned_values_and_a_restored_claim_gets_a_maxmemory") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("restored");
    let release = with_claim(&Release::new("ledger").args);
    cluster.apply(&namespace, &list(&[release.service(), claiming(&release)]));
    cluster.bind_claim(&namespace, "data-ledger-0");
    let stored = cluster.get("statefulset", &namespace, "ledger");
    lose(cluster, &namespace);
    let told = cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &restored(stored.clone()).to_string());
    assert!(told.ok && !told.stderr.contains("Warning"), "{}", told.stderr);
    let again = cluster.get("statefulset", &namespace, "ledger");
    assert_eq!(again["spec"], stored["spec"]);
    let mark = |object: &Value| object["metadata"]["annotations"]["plimsoll.dev/applied"].clone();
    assert!(mark(&again).is_string());
    assert_eq!(mark(&again), mark(&stored));
    lose(cluster, &namespace);
    let restore = ["label", "pvc/data-ledger-0", "velero.io/restore-name=nightly", "-n", &namespace];
    cluster.kubectl(&restore, "").done();
    let told = cluster.apply(&namespace, &claiming(&release).to_string()).stderr;
    assert_eq!(container(cluster, "statefulset", &namespace, "ledger")["args"], ours("768mb"));
    assert!(told.contains("if its volume holds over 768mb, it is full from the start"), "{told}");
}

/// A claim is no proof that it ran so: anybody can make one.
#[test]
fn restore_of_a_noncompliant_workload_is_denied() {
    let Some(webhook) = production("restore_of_a_noncompliant_workload_is_denied") else { return };
    let cluster = webhook.cluster;
    let namespace = cluster.namespace("restored-wrong");
    let release = with_claim(&too_much());
    cluster.apply(&namespace, &list(&[release.service(), claiming(&release)]));
    cluster.bind_claim(&namespace, "data-ledger-0");
    let stored = restored(cluster.get("statefulset", &namespace, "ledger"));
    lose(cluster, &namespace);
    webhook.cover(&namespace);
    let told = denied(cluster, &namespace, &stored, &[]);
    assert!(told.contains("maxmemory-above-ratio: "), "{told}");
}
