//! Pods that run without their workload, and the workload that is made again around them.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Lookup, ObjectRef, Seen, Snapshot};
use serde_json::{Value, json};

use super::{MARK, RULES, cache, configure, maxmemory, namespace, request};
use crate::support::namespace::{Namespace, warns_of};
use crate::support::policy::policies_with_only;

/// The Pod and the revision that a set leaves behind when it is deleted alone, as its controller made them.
fn orphans(stored: &Value) -> [Value; 2] {
    let labels = &stored["spec"]["template"]["metadata"]["labels"];
    let mut template = stored["spec"]["template"].clone();
    template["$patch"] = json!("replace");
    let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "cache-0", "namespace": "shop", "labels": labels}});
    pod["metadata"]["labels"]["controller-revision-hash"] = json!("cache-5d4f");
    let revision = json!({
        "apiVersion": "apps/v1", "kind": "ControllerRevision", "revision": 1,
        "metadata": {
            "name": "cache-5d4f", "namespace": "shop", "labels": labels, "annotations": stored["metadata"]["annotations"],
        },
        "data": {"spec": {"template": template}},
    });
    [pod, revision]
}

/// Deletes the set and leaves its Pods, which `change` may change with their revision.
fn orphan(namespace: &mut Namespace, stored: &Value, change: impl FnOnce(&mut [Value; 2])) {
    let mut orphans = orphans(stored);
    change(&mut orphans);
    for object in orphans {
        namespace.snapshot.insert_object(Arc::new(object));
    }
}

#[test]
fn statefulset_recreated_over_orphaned_pods_keeps_its_owned_values() {
    let mut namespace = namespace("production");
    configure(&mut namespace, "appendonly yes\n");
    let (stored, _) = namespace.apply(&cache(&[]).build(), None);
    assert_eq!((maxmemory(&stored), request(&stored)), ("192mb", &json!("256Mi")));
    orphan(&mut namespace, &stored, |_| {});
    let (again, verdict) = namespace.apply(&cache(&[]).build(), None);
    assert_eq!(again["spec"], stored["spec"]);
    assert_eq!(again["metadata"]["annotations"][MARK], stored["metadata"]["annotations"][MARK]);
    assert_eq!(verdict.denial, None);
    // With another storage, which is why people do it, and a rollout at once.
    let mut larger = cache(&[]).image("redis:8").build();
    larger["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] = json!("8Gi");
    let (larger, _) = namespace.apply(&larger, None);
    assert_eq!((maxmemory(&larger), request(&larger)), ("192mb", &json!("256Mi")));
}

#[test]
fn statefulset_recreated_over_unmanaged_pods_is_not_patched() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    let old = cache(&[]).build();
    orphan(&mut namespace, &old, |_| {});
    assert_eq!(*namespace.apply(&old, None).0, old);
}

#[test]
fn terminating_or_still_owned_pods_do_not_count_as_orphans() {
    let gone: [fn(&mut [Value; 2]); 2] = [
        |[pod, _]| pod["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z"),
        // Not yet seen by the garbage collector.
        |[pod, _]| {
            let owner = json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cache", "controller": true}]);
            pod["metadata"]["ownerReferences"] = owner;
        },
    ];
    for change in gone {
        let mut namespace = namespace("baseline");
        configure(&mut namespace, "appendonly yes\n");
        let old = cache(&[]).build();
        orphan(&mut namespace, &old, change);
        assert_eq!(maxmemory(&namespace.apply(&old, None).0), "192mb");
    }
}

#[test]
fn recreated_statefulset_is_excused_only_for_findings_of_its_orphaned_revision() {
    let mut namespace = namespace("production");
    configure(&mut namespace, "appendonly yes\n");
    let large = cache(&["--maxmemory", "250mb"]).build();
    assert!(namespace.apply(&large, None).1.denial.is_some());
    orphan(&mut namespace, &large, |_| {});
    let verdict = namespace.apply(&large, None).1;
    assert!(verdict.denial.is_none() && warns_of(&verdict, "maxmemory-above-ratio"), "{verdict:?}");
    assert!(verdict.warnings.iter().any(|told| told.starts_with("Pod cache-0 runs: ")), "{:?}", verdict.warnings);
    assert_eq!(verdict.audit_annotations["existing"], "Pod cache-0 runs");
    let worse = cache(&["--maxmemory", "300mb"]).build();
    assert!(namespace.apply(&worse, None).1.denial.is_some(), "it is news");
    // A Pod alone, which anybody can make, or a revision of somebody else.
    let forged: [fn(&mut [Value; 2]); 2] = [
        |[pod, _]| drop(pod["metadata"]["labels"].as_object_mut().unwrap().remove("controller-revision-hash")),
        |[_, revision]| {
            let owner = json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "other", "controller": true}]);
            revision["metadata"]["ownerReferences"] = owner;
        },
    ];
    for change in forged {
        orphan(&mut namespace, &large, change);
        assert!(namespace.apply(&large, None).1.denial.is_some());
    }
    // What can't be a name no API server can be asked for.
    let impossible = Lookup::Object(ObjectRef::new("apps/v1", "ControllerRevision", "shop", "A"));
    namespace.snapshot.insert(impossible, Seen::Unknown("a name".to_owned()));
    orphan(&mut namespace, &large, |[pod, _]| pod["metadata"]["labels"]["controller-revision-hash"] = json!("A"));
    assert!(namespace.apply(&large, None).1.denial.is_some());
}

/// A Deployment of the same Pods.
fn deployment(args: &[&str]) -> Value {
    let mut deployment = cache(args).build_as("Deployment");
    deployment["spec"].as_object_mut().unwrap().remove("volumeClaimTemplates");
    deployment
}

/// Deletes a Deployment and leaves its Pod and ReplicaSet, which comes back. Who edits the namespace can write the same.
fn orphan_deployment(namespace: &mut Namespace, stored: &Value) -> Value {
    let mut template = stored["spec"]["template"].clone();
    template["metadata"]["labels"]["pod-template-hash"] = json!("7c9");
    let labels = template["metadata"]["labels"].clone();
    let owner = json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "cache-7c9", "controller": true}]);
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {
        "name": "cache-7c9-x2", "namespace": "shop", "labels": labels, "ownerReferences": owner,
    }});
    let annotations = &stored["metadata"]["annotations"];
    let set = json!({
        "apiVersion": "apps/v1", "kind": "ReplicaSet",
        "metadata": {"name": "cache-7c9", "namespace": "shop", "labels": labels, "annotations": annotations},
        "spec": {"template": template},
    });
    let by_labels = Lookup::Pods("shop".into(), vec![("app".into(), "cache".into())]);
    namespace.snapshot.insert(by_labels, Seen::Found(vec![Arc::new(pod)]));
    namespace.snapshot.insert_object(Arc::new(set.clone()));
    set
}

#[test]
fn recreated_deployment_recovers_owned_values_from_its_orphaned_replica_set() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    let (stored, _) = namespace.apply(&deployment(&[]), None);
    assert_eq!(maxmemory(&stored), "192mb");
    let mut set = orphan_deployment(&mut namespace, &stored);
    // By now another ratio would give less.
    namespace.policies = policies_with_only("baseline", &RULES, "maxmemory: {ratio: 0.5}");
    assert_eq!(namespace.apply(&deployment(&[]), None).0["spec"], stored["spec"]);
    // The ReplicaSet of a Deployment that is being deleted goes with it.
    set["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "Deployment", "name": "cache", "controller": true}]);
    namespace.snapshot.insert_object(Arc::new(set));
    assert_eq!(maxmemory(&namespace.apply(&deployment(&[]), None).0), "128mb");
}

#[test]
fn orphaned_replica_set_does_not_waive_a_denial() {
    let mut namespace = namespace("production");
    configure(&mut namespace, "appendonly yes\n");
    let large = deployment(&["--maxmemory", "250mb"]);
    let refused = namespace.apply(&large, None).1.denial.unwrap();
    orphan_deployment(&mut namespace, &large);
    assert!(namespace.apply(&large, None).1.denial.is_some_and(|denial| denial.contains(&refused)));
    // Nor does what its mark says of rollouts that never were.
    let record = json!({"template": "0", "seen": [{"pod": "0", "redis/maxmemory": "4gb"}]});
    let mut marked = deployment(&[]);
    marked["metadata"]["annotations"] = json!({MARK: json!({"v": 1, "revisions": record}).to_string()});
    orphan_deployment(&mut namespace, &marked);
    let (again, _) = namespace.apply(&deployment(&[]), None);
    assert!(!again["metadata"]["annotations"][MARK].to_string().contains("4gb"), "{again}");
}

#[test]
fn unreadable_pods_downgrade_a_denial_to_a_warning() {
    let mut namespace = namespace("production");
    namespace.snapshot = Snapshot::new();
    configure(&mut namespace, "appendonly yes\n");
    let large = Arc::new(cache(&["--maxmemory", "250mb"]).build());
    let verdict = namespace.decide(Hook::Validate, &Namespace::request(&large, None));
    assert!(verdict.denial.is_none() && warns_of(&verdict, "maxmemory-above-ratio"), "{verdict:?}");
    assert_eq!(verdict.audit_annotations["existing"], "its Pods could not be read");
}
