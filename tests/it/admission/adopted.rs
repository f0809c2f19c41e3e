//! Servers that `plimsoll adopt --now` has bounded: their replacement Pods and their next rollouts.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Snapshot;
use serde_json::{Value, json};

use crate::released::{RELEASE_0_3, file_of, read_json};
use crate::support::namespace::Namespace;
use crate::support::operators::edited;
use crate::support::plans::{admit, as_run, child_of, writing_to};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, headless_service, in_namespace, read_memory, statefulset};

const NOW: &str = "2030-01-31T00:00:00Z";
const LAST_MONTH: &str = "2030-01-01T00:00:00Z";

fn unlimited() -> StatefulSet {
    statefulset("cart").namespace("shop").container("resources", json!({}))
}

fn with_volume() -> StatefulSet {
    unlimited().claim("data", "/data", "8Gi")
}

/// Returns a set whose server was given 116mb for a limit of 256Mi.
fn adopted(set: StatefulSet, time: &str, data_mib: u64) -> Value {
    let measured = json!({"v": 1, "time": time, "data": {"redis": data_mib << 20}, "limits": {"redis": 256 << 20},
        "set": [{"pod": "cart-0", "container": "redis", "run": "1", "bytes": 116 << 20}]});
    let mut set = set.build();
    set["metadata"]["annotations"] =
        json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": measured.to_string()});
    set
}

fn shop() -> Namespace {
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.policies = namespace.policies.at(NOW.parse().unwrap());
    namespace.snapshot.insert_object(Arc::new(in_namespace(headless_service("cart"), "shop")));
    namespace.snapshot.insert_object(measured_pod());
    namespace
}

/// Returns the Pod that has run since before each measurement.
fn measured_pod() -> Arc<Value> {
    let status = json!({"name": "redis", "state": {"running": {"startedAt": "2029-01-01T00:00:00Z"}}});
    let mut pod = unlimited().build_pod();
    pod["metadata"]["name"] = "cart-0".into();
    pod["spec"]["nodeName"] = "a".into();
    pod["status"] = json!({"phase": "Running", "containerStatuses": [status]});
    Arc::new(pod)
}

fn replace_pod(mut namespace: Namespace, set: &Value) -> Value {
    namespace.snapshot.insert_object(Arc::new(set.clone()));
    let mut pod = child_of(set);
    pod["metadata"]["ownerReferences"][0]["name"] = set["metadata"]["name"].clone();
    admit(&namespace, &pod)
}

struct Rollout {
    stored: Arc<Value>,
    warnings: String,
}

impl Rollout {
    fn memory(&self) -> [&str; 3] {
        read_memory(&self.stored["spec"]["template"])
    }
}

/// Applies `manifest` with another image. The update must be admitted.
#[track_caller]
fn roll_out(namespace: &mut Namespace, old: &Value, manifest: &Value, image: &str) -> Rollout {
    let (old, mut new) = (Arc::new(old.clone()), manifest.clone());
    new["spec"]["template"]["spec"]["containers"][0]["image"] = image.into();
    let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(new.clone()), Some(&old)));
    let (stored, validated) = namespace.apply(&new, Some(&old));
    assert_eq!(validated.denial, None);
    Rollout { stored, warnings: [mutated.warnings, validated.warnings].concat().join("\n") }
}

#[track_caller]
fn first_rollout(mut namespace: Namespace, set: &Value) -> Rollout {
    roll_out(&mut namespace, set, set, "redis:7.4.11")
}

#[test]
fn replacement_pod_gets_the_maxmemory_and_keeps_its_resources() {
    assert_eq!(read_memory(&replace_pod(shop(), &adopted(with_volume(), LAST_MONTH, 20))), ["-", "-", "116mb"]);
    let limited = adopted(unlimited().limit("256Mi").request("64Mi"), NOW, 20);
    assert_eq!(read_memory(&replace_pod(shop(), &limited)), ["256Mi", "64Mi", "116mb"]);
    let lowered = adopted(unlimited().limit("128Mi"), NOW, 20);
    assert_eq!(read_memory(&replace_pod(shop(), &lowered)), ["128Mi", "128Mi", "96mb"]);
}

#[test]
fn replacement_pod_is_unchanged_if_the_maxmemory_is_unwanted_or_does_not_fit() {
    let usual = adopted(unlimited(), NOW, 20);
    for set in [
        edited(&usual, "metadata: {annotations: {plimsoll.dev/adopt: 'false'}}"),
        edited(&usual, "metadata: {annotations: {plimsoll.dev/opt-out: 'true'}}"),
        edited(&usual, "metadata: {annotations: {plimsoll.dev/measured: '{'}}"),
        adopted(unlimited().args(&["--maxmemory", "1gb"]), NOW, 20),
        adopted(with_volume().limit("128Mi"), NOW, 100),
        adopted(with_volume(), NOW, 500),
    ] {
        assert_eq!(replace_pod(shop(), &set)["spec"], set["spec"]["template"]["spec"], "{set}");
    }
}

#[test]
fn a_measurement_of_an_earlier_release_reaches_replacement_pods() {
    let set = read_json(file_of(RELEASE_0_3, "adopted.json"));
    assert_eq!(read_memory(&replace_pod(shop(), &set))[2], "96mb");
}

#[test]
fn rollout_brings_limit_request_and_maxmemory_and_later_ones_keep_them() {
    for manifest in [with_volume(), with_volume().request("32Mi")] {
        let set = adopted(manifest.clone(), NOW, 20);
        let mut namespace = shop();
        assert_eq!(roll_out(&mut namespace, &set, &set, "redis:7.4").stored["spec"], set["spec"]);
        let first = roll_out(&mut namespace, &set, &set, "redis:7.4.10");
        assert_eq!(first.memory(), ["256Mi", "256Mi", "116mb"], "{}", first.warnings);
        assert!(
            first.warnings.contains("refuses writes") && first.warnings.contains("purpose=cache"),
            "{}",
            first.warnings
        );
        // The second is `kubectl replace`, which drops the annotations.
        for later in [set, manifest.build()] {
            assert_eq!(
                roll_out(&mut namespace, &first.stored, &later, "redis:7.4.10").stored["spec"],
                first.stored["spec"]
            );
            assert_eq!(roll_out(&mut namespace, &first.stored, &later, "redis:7.4.11").memory(), first.memory());
        }
    }
}

#[test]
fn a_written_limit_replaces_the_recorded_one() {
    let first = first_rollout(shop(), &adopted(with_volume(), NOW, 20));
    let larger = adopted(with_volume().limit("1Gi"), NOW, 20);
    assert_eq!(roll_out(&mut shop(), &first.stored, &larger, "redis:7.4.11").memory(), ["1Gi", "1Gi", "481mb"]);
}

#[test]
fn an_old_measurement_gives_no_limit_to_a_server_that_loads_data() {
    let rollout = first_rollout(shop(), &adopted(with_volume(), LAST_MONTH, 20));
    assert_eq!(rollout.memory(), ["-", "-", "116mb"]);
    assert!(rollout.warnings.contains("measured 30 days ago"), "{}", rollout.warnings);
    assert_eq!(first_rollout(shop(), &adopted(unlimited(), LAST_MONTH, 20)).memory(), ["256Mi", "256Mi", "116mb"]);

    let measured_again = adopted(with_volume(), NOW, 20);
    let next = roll_out(&mut shop(), &rollout.stored, &measured_again, "redis:7.4.12");
    assert_eq!(next.memory(), ["256Mi", "256Mi", "116mb"]);
}

#[test]
fn data_that_outgrew_the_record_gets_no_bounds() {
    assert_eq!(first_rollout(shop(), &adopted(with_volume(), NOW, 500)).memory(), ["-"; 3]);
}

#[test]
fn a_quota_without_room_leaves_only_the_maxmemory() {
    let mut namespace = shop();
    let hard = json!({"requests.memory": "100Mi"});
    namespace.snapshot = Snapshot::complete(&[Arc::new(json!({"apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "small", "namespace": "shop"}, "spec": {"hard": hard},
        "status": {"hard": hard, "used": {"requests.memory": "32Mi"}}}))]);
    namespace.snapshot.insert_object(measured_pod());
    let rollout = first_rollout(namespace, &adopted(with_volume().request("32Mi"), NOW, 20));
    assert_eq!(rollout.memory(), ["-", "32Mi", "116mb"], "{}", rollout.warnings);
}

#[test]
fn a_plan_carries_the_same_bounds() {
    let mut namespace = shop();
    namespace.policies = writing_to(TestSettings::recommended(), "pods").at(NOW.parse().unwrap());
    let set = adopted(with_volume(), NOW, 20);
    let stored = roll_out(&mut namespace, &set, &set, "redis:7.4.11").stored;
    assert_eq!(read_memory(&as_run(&namespace, &stored)["spec"]["template"]), ["256Mi", "256Mi", "116mb"]);
}

#[test]
fn only_a_declared_cache_begins_to_evict() {
    let evicts = |rollout: &Rollout| rollout.stored["spec"].to_string().contains("allkeys-lru");
    let set = adopted(unlimited(), NOW, 20);
    let first = first_rollout(shop(), &set);
    assert!(!evicts(&first));
    let cache = edited(&set, "metadata: {annotations: {plimsoll.dev/purpose: cache}}");
    for old in [&set, &first.stored] {
        let rollout = roll_out(&mut shop(), old, &cache, "redis:7.4.12");
        assert!(evicts(&rollout), "{}", rollout.warnings);
    }
}
