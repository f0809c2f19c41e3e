//! Workloads that are deleted alone and made again around their Pods: what the real controllers leave behind, and that
//! nothing restarts because of us.

use serde_json::Value;

use super::manifests::{Release, list};
use super::rollouts;
use super::webhook::{baseline, with_controllers};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};

const MARK: &str = "plimsoll.dev/applied";

/// The one Pod of a workload that stays, once it is there.
#[track_caller]
fn pod(cluster: &ControlPlane, namespace: &str) -> Value {
    wait_until("the Pod", PATIENCE, || match cluster.list("pods", namespace)?.as_slice() {
        [pod] if pod["metadata"]["deletionTimestamp"].is_null() => Ok(pod.clone()),
        pods => Err(format!("{pods:?}")),
    })
}

fn args(cluster: &ControlPlane, kind: &str, namespace: &str) -> String {
    cluster.get(kind, namespace, "cart")["spec"]["template"]["spec"]["containers"][0]["args"].to_string()
}

#[test]
fn recreating_a_workload_over_orphaned_pods_restarts_no_pod() {
    let Some(webhook) = baseline("recreating_a_workload_over_orphaned_pods_restarts_no_pod") else { return };
    let cluster = webhook.cluster;
    for (kind, revisions) in [("statefulset", "controllerrevisions"), ("deployment", "replicasets")] {
        let namespace = webhook.namespace(&format!("orphans-{kind}"));
        let release = Release::new("cart");
        let mut object = release.set();
        if kind == "deployment" {
            object["kind"] = "Deployment".into();
            object["spec"].as_object_mut().unwrap().remove("serviceName");
        }
        let manifest = list(&[release.service(), object]);
        cluster.apply(&namespace, &manifest);
        let before = (pod(cluster, &namespace)["metadata"]["uid"].clone(), args(cluster, kind, &namespace));
        assert!(before.1.contains("768mb"), "{}", before.1);

        cluster.kubectl(&["delete", kind, "cart", "-n", &namespace, "--cascade=orphan"], "").done();
        let left = cluster.kubectl(&["get", revisions, "-n", &namespace, "-o", "json"], "").done();
        let left: Value = serde_json::from_str(&left).unwrap();
        let left = &left["items"][0]["metadata"];
        assert!(left["annotations"][MARK].is_string() && left["ownerReferences"].is_null(), "{left}");

        cluster.apply(&namespace, &manifest);
        assert_eq!(rollouts(cluster, kind, &namespace, "cart"), 1, "{kind}: its revision is taken over");
        let after = (pod(cluster, &namespace)["metadata"]["uid"].clone(), args(cluster, kind, &namespace));
        assert_eq!(after, before, "{kind}");
    }
}

/// Why what a ReplicaSet had excuses nothing, and what a `ControllerRevision` had does.
#[test]
fn edit_role_can_create_replica_sets_but_not_controller_revisions() {
    let Some(cluster) = with_controllers("edit_role_can_create_replica_sets_but_not_controller_revisions") else {
        return;
    };
    let namespace = cluster.namespace("orphans-rights");
    let binding = ["create", "rolebinding", "editor", "--clusterrole=edit", "--user=editor", "-n", &namespace];
    cluster.kubectl(&binding, "").done();
    let may_create = |kind: &str| {
        let ran = cluster.kubectl(&["auth", "can-i", "create", kind, "-n", &namespace, "--as", "editor"], "");
        ran.stdout.trim() == "yes"
    };
    wait_until("the binding to hold", PATIENCE, || {
        if may_create("replicasets.apps") { Ok(()) } else { Err("not yet".to_owned()) }
    });
    assert!(!may_create("controllerrevisions.apps"));
}

#[test]
fn workload_recreated_after_cascading_deletion_is_patched_as_new() {
    let Some(webhook) = baseline("workload_recreated_after_cascading_deletion_is_patched_as_new") else { return };
    for kind in ["statefulset", "deployment"] {
        let namespace = webhook.namespace(&format!("renewed-{kind}"));
        let mut object = Release::new("cart").set();
        if kind == "deployment" {
            object["kind"] = "Deployment".into();
            object["spec"].as_object_mut().unwrap().remove("serviceName");
        }
        let manifest = list(&[object]);
        webhook.cluster.apply(&namespace, &manifest);
        pod(webhook.cluster, &namespace);
        for how in ["background", "foreground"] {
            let cascade = format!("--cascade={how}");
            webhook.cluster.kubectl(&["delete", kind, "cart", "-n", &namespace, &cascade], "").done();
            let told = webhook.cluster.apply(&namespace, &manifest).stderr;
            assert!(args(webhook.cluster, kind, &namespace).contains("768mb"), "{kind} {how}: {told}");
        }
    }
}
