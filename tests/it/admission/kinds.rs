//! Workloads of Argo, OpenKruise and OpenShift at admission, with their Pods.

use std::sync::Arc;

use plimsoll::engine::{Hook, Request};
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, warns_of};
use crate::support::statefulset::statefulset;

const ABOVE: &str = "maxmemory-above-ratio";
const RULES: [&str; 3] = ["maxmemory-missing", ABOVE, "probe-timeout-short"];
const ROLLOUT: (&str, &str) = ("argoproj.io/v1alpha1", "Rollout");
const KRUISE_SET: (&str, &str) = ("apps.kruise.io/v1beta1", "StatefulSet");
const CLONE_SET: (&str, &str) = ("apps.kruise.io/v1alpha1", "CloneSet");
const CONFIG: (&str, &str) = ("apps.openshift.io/v1", "DeploymentConfig");
const REPLICA_SET: (&str, &str) = ("apps/v1", "ReplicaSet");
const CONTAINER: &str = "/spec/template/spec/containers/0";

fn workload((version, kind): (&str, &str), args: &[&str]) -> Value {
    let mut object = statefulset("cart").namespace("shop").args(args).limit("1Gi").build_as(kind);
    object["apiVersion"] = json!(version);
    object
}

fn owned(mut object: Value, owner: &Value) -> Value {
    let reference = json!({
        "apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"], "controller": true,
    });
    object["metadata"]["ownerReferences"] = json!([reference]);
    object
}

fn pod(owner: &Value, maxmemory: &str, limit: &str) -> Value {
    owned(statefulset("cart-0").namespace("shop").args(&["--maxmemory", maxmemory]).limit(limit).build_pod(), owner)
}

#[test]
fn pods_of_third_party_kinds_get_maxmemory_for_their_limit_and_no_denial() {
    let between = [Some(REPLICA_SET), None, None, Some(("v1", "ReplicationController"))];
    for (kind, between) in [ROLLOUT, KRUISE_SET, CLONE_SET, CONFIG].into_iter().zip(between) {
        let mut namespace = Namespace::with_only("production", &RULES);
        let (mut owner, _) = namespace.apply(&workload(kind, &[]), None);
        assert_eq!(owner.pointer(CONTAINER).unwrap()["args"], json!(["--maxmemory", "768mb"]), "{kind:?}");
        if let Some(between) = between {
            let child = owned(workload(between, &["--maxmemory", "4gb"]), &owner);
            let (stored, verdict) = namespace.apply(&child, None);
            assert_eq!((&*stored, verdict.denial), (&child, None), "{kind:?}");
            owner = stored;
        }
        let (stored, _) = namespace.apply(&pod(&owner, "768mb", "512Mi"), None);
        assert_eq!(stored["spec"]["containers"][0]["args"][1], "384mb", "{kind:?}");
        let (_, verdict) = namespace.apply(&pod(&owner, "4gb", "256Mi"), None);
        assert!(verdict.denial.is_none() && warns_of(&verdict, ABOVE), "{kind:?}: {verdict:?}");
    }
}

#[test]
fn a_pod_of_a_rollout_follows_the_mark_of_the_referenced_deployment() {
    let mut namespace = Namespace::with_only("baseline", &RULES);
    namespace.apply(&workload(("apps/v1", "Deployment"), &[]), None);
    let mut rollout = workload(ROLLOUT, &[]);
    rollout["spec"] = json!({"workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "cart"}});
    assert_eq!(*namespace.apply(&rollout, None).0, rollout);
    let (replicas, _) = namespace.apply(&owned(workload(REPLICA_SET, &[]), &rollout), None);
    let (stored, _) = namespace.apply(&pod(&replicas, "768mb", "512Mi"), None);
    assert_eq!(stored["spec"]["containers"][0]["args"][1], "384mb");
}

#[test]
fn an_update_in_place_gets_no_fix() {
    for (strategy, is_fixed) in [("InPlaceOnly", false), ("InPlaceIfPossible", false), ("ReCreate", true)] {
        let mut stored = workload(CLONE_SET, &[]);
        stored["spec"]["updateStrategy"] = json!({"type": strategy});
        stored.pointer_mut(CONTAINER).unwrap()["livenessProbe"] = json!({"tcpSocket": {"port": 6379}});
        let mut new = stored.clone();
        new.pointer_mut(CONTAINER).unwrap()["image"] = json!("redis:7.4.11");
        let (after, verdict) = Namespace::with_only("production", &RULES).apply(&new, Some(&Arc::new(stored)));
        assert_eq!((after["spec"] != new["spec"], verdict.denial), (is_fixed, None), "{strategy}");
    }
}

#[test]
fn openshifts_image_trigger_is_not_denied() {
    let filled = Arc::new(workload(CONFIG, &["--maxmemory", "4gb"]));
    let mut blank = (*filled).clone();
    blank.pointer_mut(CONTAINER).unwrap()["image"] = json!(" ");
    let request = Namespace::request(&filled, Some(&Arc::new(blank)));
    let user = "system:serviceaccount:openshift-infra:image-trigger-controller".to_owned();
    let verdict = Namespace::with_only("production", &RULES).decide(Hook::Validate, &Request { user, ..request });
    assert!(verdict.denial.is_none() && warns_of(&verdict, ABOVE), "{verdict:?}");
}
