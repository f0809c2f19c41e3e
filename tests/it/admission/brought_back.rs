//! Objects that backup and sync tools create: they get what they ran with, and are warned of at most.

use std::sync::Arc;

use plimsoll::engine::{Hook, Request};
use plimsoll::policy::{Action, Policies};
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, warns_of};
use crate::support::releases::working_setup;
use crate::support::statefulset::{read_memory, statefulset};

const RULES: [&str; 4] =
    ["maxmemory-missing", "maxmemory-above-ratio", "memory-request-below-limit", "storage-ephemeral"];

fn production() -> Namespace {
    Namespace::with_only("production", &RULES)
}

fn with_labels(object: &Value, labels: Value) -> Value {
    let mut object = object.clone();
    object["metadata"]["labels"] = labels;
    object
}

/// The claim, the Pod and the set of a restore, in a namespace that holds the claim.
fn restore(namespace: &mut Namespace) -> (Value, Value) {
    let [claim, pod, set] = <[Value; 3]>::try_from(working_setup("velero-restore/restore")).unwrap();
    namespace.snapshot.insert_object(Arc::new(claim));
    (pod, set)
}

#[test]
fn restored_pod_is_admitted_unpatched_with_warnings() {
    let mut namespace = production();
    let (mut pod, _) = restore(&mut namespace);
    pod["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("64Mi");
    let of_another_tool = json!({"controller-revision-hash": "queue-7c9d8f6b5", "backup.example/restore-id": "7"});
    for pod in [with_labels(&pod, of_another_tool), pod.clone()] {
        let (stored, verdict) = namespace.apply(&pod, None);
        assert_eq!((&*stored, &verdict.denial), (&pod, &None));
        assert!(warns_of(&verdict, "maxmemory-missing"), "{:#?}", verdict.warnings);
        assert_eq!(verdict.audit_annotations["existing"], "it is restored from a backup");
        let checked = namespace.judge(&pod);
        assert!(!checked.is_empty() && checked.iter().all(|judged| judged.action == Action::Warn), "{checked:#?}");
    }
    for labels in [json!({"controller-revision-hash": "queue-7c9d8f6b5"}), json!({"backup.example/restore": "yes"})] {
        let (stored, verdict) = namespace.apply(&with_labels(&pod, labels), None);
        assert_eq!((read_memory(&stored), verdict.denial), (["1Gi", "1Gi", "768mb"], None));
    }
}

#[test]
fn exception_for_a_statefulset_covers_its_pod() {
    let mut namespace = production();
    let text = include_str!("../../fixtures/harm/velero-restore.policy.yaml");
    let policies = Policies::parse(&[("policy.yaml".to_owned(), text.to_owned())]).unwrap();
    namespace.policies = policies.at("2026-12-25T00:00:00Z".parse().unwrap());
    let (pod, set) = restore(&mut namespace);
    let mut unlabelled = with_labels(&pod, json!({}));
    for object in [&set, &pod, &unlabelled] {
        let (_, verdict) = namespace.apply(object, None);
        assert_eq!(verdict.denial, None);
        assert_eq!(verdict.audit_annotations["excepted"], "maxmemory-missing=RedisPolicyException platform/queue");
    }
    unlabelled["metadata"]["name"] = json!("queue-other-0");
    assert!(!namespace.apply(&unlabelled, None).1.audit_annotations.contains_key("excepted"));
}

#[test]
fn a_restored_replica_set_is_not_refused() {
    let mut namespace = production();
    let old = working_setup("velero-old-replicaset").remove(0);
    let mut current = old.clone();
    current["spec"]["replicas"] = json!(1);
    for restored in [&old, &current, &with_labels(&old, json!({}))] {
        let (stored, verdict) = namespace.apply(restored, None);
        assert_eq!((&*stored, &verdict.denial), (restored, &None));
        assert!(namespace.judge(restored).iter().all(|judged| judged.action < Action::Deny));
    }
    assert!(namespace.apply(&with_labels(&current, json!({})), None).1.denial.is_some(), "a new one that starts Pods");
}

#[test]
fn restore_label_exempts_a_workload_only_for_the_velero_service_account() {
    let wrong = statefulset("cart").namespace("shop").args(&["--save", "", "--maxmemory", "1gb"]);
    let labelled = wrong.clone().label("velero.io/restore-name", "nightly-1");
    let is_denied = |object: &Value, user: &str| {
        let request = Request { user: user.to_owned(), ..Namespace::request(&Arc::new(object.clone()), None) };
        production().decide(Hook::Validate, &request).denial.is_some()
    };
    for object in [labelled.clone().build(), labelled.build_as("Deployment")] {
        assert!(!is_denied(&object, "system:serviceaccount:velero:velero-server"));
        assert!(is_denied(&object, "jane") && is_denied(&object, "system:serviceaccount:shop:velero"));
    }
    assert!(is_denied(&wrong.build(), "system:serviceaccount:velero:velero"));
}

#[test]
fn synced_pod_gets_the_same_maxmemory_over_its_old_claim() {
    let [claim, pod] = <[Value; 2]>::try_from(working_setup("vcluster-pod-after-drain")).unwrap();
    let mut namespace = production();
    let (first, _) = namespace.apply(&pod, None);
    assert_eq!(first["spec"]["containers"][0]["args"].as_array().unwrap()[4..], ["--maxmemory", "768mb"]);
    namespace.snapshot.insert_object(Arc::new(claim));
    let (again, verdict) = namespace.apply(&pod, None);
    assert_eq!((again, verdict.denial), (first, None));
    let checked = namespace.judge(&pod);
    assert!(!checked.is_empty() && checked.iter().all(|judged| judged.action == Action::Mutate), "{checked:#?}");

    let mut wrong = pod.clone();
    wrong["spec"]["containers"][0]["args"] = json!(["--maxmemory", "1gb"]);
    for synced in [with_labels(&wrong, json!({"k3k.io/clusterName": "team"})), wrong.clone()] {
        let (_, verdict) = namespace.apply(&synced, None);
        assert!(verdict.denial.is_none() && warns_of(&verdict, "maxmemory-above-ratio"), "{verdict:#?}");
    }
    assert!(namespace.apply(&with_labels(&wrong, json!({})), None).1.denial.is_some());
}
