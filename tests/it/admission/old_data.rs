//! Data that a server loads at its start: no first limit is set over it, and no lower limit is called fixed.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Lookup, Seen};
use plimsoll::policy::Action;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, warns_of};
use crate::support::statefulset::{StatefulSet, statefulset};

const LOWERED: &str = "memory-limit-below-data";
const RULES: [&str; 4] = ["memory-limit-missing", "maxmemory-missing", "maxmemory-above-ratio", LOWERED];

fn unlimited() -> StatefulSet {
    statefulset("store").namespace("shop").container("resources", json!({"requests": {"memory": "64Mi"}}))
}

fn gets_limit(set: &Value, claim: Option<Value>) -> bool {
    let mut namespace = Namespace::with_only("baseline", &RULES);
    if let Some(claim) = claim {
        namespace.snapshot.insert_object(Arc::new(claim));
    }
    let (stored, _) = namespace.apply(set, None);
    stored.pointer("/spec/template/spec/containers/0/resources/limits/memory").is_some()
}

#[test]
fn pvc_with_volume_name_or_selector_withholds_a_first_limit() {
    let set = unlimited().claim("data", "/data", "1Gi").build();
    let by_binder = json!({"pv.kubernetes.io/bound-by-controller": "yes"});
    let mut exported = by_binder.clone();
    exported["kubectl.kubernetes.io/last-applied-configuration"] = json!(r#"{"spec":{"volumeName":"old"}}"#);
    let (named, selecting) = (json!({"volumeName": "old"}), json!({"selector": {"matchLabels": {"for": "store"}}}));
    for (spec, annotations, is_new) in [
        (&named, &json!({}), false),
        (&named, &by_binder, true),
        (&named, &exported, false),
        (&selecting, &by_binder, false),
        (&json!({"selector": {}}), &json!({}), true),
    ] {
        let metadata = json!({"name": "data-store-0", "namespace": "shop", "annotations": annotations});
        let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec});
        assert_eq!(gets_limit(&set, Some(claim)), is_new, "{spec} {annotations}");
    }
    for spec in [named, selecting] {
        let mut set = set.clone();
        json_patch::merge(&mut set["spec"]["volumeClaimTemplates"][0]["spec"], &spec);
        assert!(!gets_limit(&set, None), "{spec}");
    }
}

#[test]
fn data_volume_that_may_hold_old_data_withholds_a_first_limit() {
    let ephemeral = |spec: Value| json!({"ephemeral": {"volumeClaimTemplate": {"spec": spec}}});
    let on_node = json!({"hostPath": {"path": "/mnt"}});
    for (path, source, is_new) in [
        ("/data", on_node.clone(), false),
        ("/data", json!({"nfs": {"server": "files", "path": "/redis"}}), false),
        ("/data", json!({"csi": {"driver": "file.csi.azure.com"}}), false),
        ("/data", ephemeral(json!({"dataSource": {"kind": "VolumeSnapshot", "name": "nightly"}})), false),
        ("/data", ephemeral(json!({})), true),
        ("/data", json!({"emptyDir": {}}), true),
        ("/etc/localtime", on_node.clone(), true),
    ] {
        assert_eq!(gets_limit(&unlimited().volume("data", path, source.clone()).build(), None), is_new, "{source}");
    }
    let judged = Namespace::with_only("baseline", &RULES).judge(&unlimited().volume("data", "/data", on_node).build());
    assert!(judged.iter().all(|judged| judged.action == Action::Mutate), "a file is fixed by its author: {judged:?}");
}

fn store(limit: &str, args: &[&str]) -> StatefulSet {
    statefulset("store").namespace("shop").limit(limit).args(args).claim("data", "/data", "1Gi")
}

/// Returns the set with a new Pod that does not get ready.
fn stuck(set: &Value) -> Arc<Value> {
    let mut set = set.clone();
    set["status"] = json!({"observedGeneration": 2, "replicas": 1, "updatedReplicas": 1});
    Arc::new(set)
}

#[test]
fn limit_below_existing_data_is_reported_and_not_called_fixed() {
    for profile in ["baseline", "production"] {
        let mut namespace = Namespace::with_only(profile, &RULES);
        let (first, _) = namespace.apply(&store("256Mi", &[]).build(), None);
        let lower = store("128Mi", &[]).build();
        let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(lower.clone()), Some(&first)));
        let (_, validated) = namespace.apply(&lower, Some(&first));
        assert_eq!(validated.denial.is_some(), profile == "production");
        let told = [mutated.warnings, validated.warnings, Vec::from_iter(validated.denial)].concat().join("\n");
        for words in [
            "up to 192mb of data can't be loaded under the limit 128Mi",
            "keep the limit 256Mi in the manifest or the Helm values; or first lower maxmemory to 96mb in a rollout",
            "then lower the limit",
        ] {
            assert_eq!(told.matches(words).count(), 1, "{profile}: {told}");
        }
        assert_eq!(told.contains("maxmemory falls from 192mb to 96mb"), profile == "baseline", "{told}");
        assert!(!told.contains("fixed") && !told.contains("without maxmemory"), "{told}");
    }
}

#[test]
fn a_lower_limit_by_delete_and_create_warns() {
    let mut namespace = Namespace::with_only("production", &RULES);
    let (first, _) = namespace.apply(&store("256Mi", &[]).build(), None);
    let metadata = |name: &str| json!({"name": name, "namespace": "shop"});
    let spec = json!({"volumeName": "old"});
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata("data-store-0"), "spec": spec});
    let mut pod = first["spec"]["template"].clone();
    json_patch::merge(&mut pod, &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata("store-0")}));
    pod["metadata"]["deletionTimestamp"] = json!("2026-01-01T12:00:00Z");
    let labels = first["spec"]["selector"]["matchLabels"].as_object().unwrap().iter();
    let labels = labels.map(|(key, value)| (key.clone(), value.as_str().unwrap().to_owned())).collect();
    namespace.snapshot.insert(Lookup::Pods("shop".to_owned(), labels), Seen::Found(vec![Arc::new(pod.clone())]));
    for object in [claim, pod] {
        namespace.snapshot.insert_object(Arc::new(object));
    }
    for (limit, is_too_low) in [("128Mi", true), ("256Mi", false)] {
        let again = store(limit, &[]).build();
        let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(again.clone()), None));
        let (_, validated) = namespace.apply(&again, None);
        assert_eq!(validated.denial, None);
        let told = [mutated.warnings, validated.warnings].concat().join("\n");
        assert_eq!(told.contains("up to 192mb of data can't be loaded"), is_too_low, "{told}");
        assert_eq!(told.contains("maxmemory 192mb (maxmemory-missing)"), !is_too_low, "{told}");
    }
}

#[test]
fn two_step_shrink_and_return_from_a_stuck_rollout_are_admitted() {
    for (limit, maxmemory) in [("128Mi", "96mb"), ("64Mi", "48mb")] {
        let mut namespace = Namespace::with_only("production", &RULES);
        let (mut stored, _) = namespace.apply(&store("256Mi", &[]).build(), None);
        for next in [store("256Mi", &["--maxmemory", maxmemory]), store(limit, &[]), store("1Gi", &[])] {
            let (next, verdict) = namespace.apply(&next.build(), Some(&stored));
            assert!(verdict.denial.is_none() && !warns_of(&verdict, LOWERED), "{verdict:?}");
            stored = next;
        }
        let earlier = store(limit, &[]).build();
        assert!(namespace.apply(&earlier, Some(&stored)).1.denial.unwrap().contains(LOWERED));
        let (_, back) = namespace.apply(&stuck(&earlier), Some(&stuck(&stored)));
        assert!(back.denial.is_none() && warns_of(&back, LOWERED), "{back:?}");
    }
}

#[test]
fn undoing_a_raised_limit_passes_if_its_rollout_is_stuck() {
    let mut namespace = Namespace::with_only("production", &RULES);
    let (first, _) = namespace.apply(&store("128Mi", &[]).build(), None);
    let (raised, _) = namespace.apply(&store("1Gi", &[]).build(), Some(&first));
    let raised = stuck(&raised);
    let mut undone = (*raised).clone();
    undone["spec"]["template"] = first["spec"]["template"].clone();
    let (stored, verdict) = namespace.apply(&undone, Some(&raised));
    assert!(verdict.denial.is_none() && warns_of(&verdict, LOWERED), "{verdict:?}");
    assert_eq!(stored["spec"], first["spec"]);
}

#[test]
fn limit_below_data_denies_only_servers_that_load_data() {
    let bare = |limit: &str, args: &[&str]| statefulset("store").namespace("shop").limit(limit).args(args);
    let nfs = json!({"nfs": {"server": "files", "path": "/redis"}});
    let sets = |limit: &str, maxmemory: &str| {
        [
            (bare(limit, &["--maxmemory", maxmemory]), false),
            (store(limit, &["--maxmemory", maxmemory, "--save", ""]), false),
            (bare(limit, &["--maxmemory", maxmemory]).volume("data", "/data", nfs.clone()), true),
            (bare(limit, &["--maxmemory", maxmemory, "--replicaof", "master", "6379"]), true),
        ]
    };
    for ((old, _), (new, is_denied)) in sets("256Mi", "192mb").into_iter().zip(sets("128Mi", "96mb")) {
        let (stored, verdict) =
            Namespace::with_only("production", &RULES).apply(&new.build(), Some(&Arc::new(old.build())));
        assert_eq!((verdict.denial.is_some(), warns_of(&verdict, LOWERED)), (is_denied, false), "{stored}");
    }
}

#[test]
fn lowered_custom_resource_limit_is_denied_unless_it_may_be_a_rollback() {
    let failover = |limit: &str, generation: u64| {
        let claim = json!({"metadata": {"name": "data"}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}});
        json!({
            "apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover",
            "metadata": {"name": "store", "namespace": "shop", "generation": generation},
            "spec": {"redis": {"storage": {"persistentVolumeClaim": claim}, "resources": {"limits": {"memory": limit}}}},
        })
    };
    for generation in [1, 2] {
        let mut namespace = Namespace::with_only("production", &RULES);
        let (first, _) = namespace.apply(&failover("256Mi", generation), None);
        let (_, verdict) = namespace.apply(&failover("128Mi", generation), Some(&first));
        assert_eq!(warns_of(&verdict, LOWERED), generation == 2, "{verdict:?}");
        assert_eq!(verdict.denial.is_some_and(|denial| denial.contains(LOWERED)), generation == 1);
    }
}
