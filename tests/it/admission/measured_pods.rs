//! When a measurement still holds: for the first limit of an adopted server, and for a lower limit.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Lookup, ObjectRef, Seen};
use serde_json::{Value, json};

use crate::support::command::piped;
use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, headless_service, in_namespace, read_memory, statefulset};

const NOW: &str = "2030-01-31T12:00:00Z";
const JUST_NOW: &str = "2030-01-31T11:01:00Z";
const AN_HOUR_AGO: &str = "2030-01-31T11:00:00Z";
const LONG_AGO: &str = "2020-01-01T00:00:00Z";
const MEASURED: &str = "plimsoll.dev/measured";

fn store() -> StatefulSet {
    statefulset("cart").namespace("shop").container("resources", json!({})).claim("data", "/data", "8Gi")
}

fn shop(pods: &[Value]) -> Namespace {
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.policies = namespace.policies.at(NOW.parse().unwrap());
    namespace.snapshot.insert_object(Arc::new(in_namespace(headless_service("cart"), "shop")));
    for pod in pods {
        namespace.snapshot.insert_object(Arc::new(pod.clone()));
    }
    namespace
}

/// Returns a workload that was adopted for a limit of 512Mi, with a maxmemory set on `pods`.
fn adopted(set: StatefulSet, time: &str, pods: &[&str]) -> Value {
    let records: Vec<Value> =
        pods.iter().map(|pod| json!({"pod": pod, "container": "redis", "run": pod, "bytes": 238 << 20})).collect();
    let measured =
        json!({"v": 1, "time": time, "data": {"redis": 11 << 20}, "limits": {"redis": 512 << 20}, "set": records});
    let mut object = set.build();
    object["metadata"]["annotations"] = json!({"plimsoll.dev/adopt": "true", MEASURED: measured.to_string()});
    object
}

fn pod(set: StatefulSet, name: &str, started: &str) -> Value {
    let mut pod = set.build_pod();
    pod["metadata"]["name"] = name.into();
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart", "controller": true}]);
    pod["spec"]["nodeName"] = "a".into();
    pod["status"] = json!({"phase": "Running",
        "containerStatuses": [{"name": "redis", "state": {"running": {"startedAt": started}}}]});
    pod
}

fn replacement(name: &str) -> Value {
    pod(store().args(&["--maxmemory", "238mb"]), name, NOW)
}

/// Changes the image. Returns the stored object and the first warning.
#[track_caller]
fn roll_out(namespace: &mut Namespace, old: &Value, image: &str) -> (Arc<Value>, String) {
    let (mut new, old) = (old.clone(), Arc::new(old.clone()));
    new["spec"]["template"]["spec"]["containers"][0]["image"] = image.into();
    let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(new.clone()), Some(&old)));
    let (stored, validated) = namespace.apply(&new, Some(&old));
    assert_eq!(validated.denial, None);
    (stored, mutated.warnings.first().cloned().unwrap_or_default())
}

#[track_caller]
fn assert_no_limit(namespace: &mut Namespace, old: &Value, reason: &str) -> Arc<Value> {
    let (stored, first) = roll_out(namespace, old, "redis:7.4.11");
    assert_eq!(read_memory(&stored["spec"]["template"]), ["-", "-", "238mb"], "{reason}");
    let command = "`plimsoll adopt sts/cart -n shop --live-secrets --apply --now`";
    assert!(first.contains(reason) && first.contains(command), "{first}");
    stored
}

#[test]
fn a_first_limit_comes_while_every_pod_has_kept_its_maxmemory() {
    let old = pod(store(), "cart-0", LONG_AGO);
    for (set, pods) in [
        (adopted(store(), AN_HOUR_AGO, &["cart-0"]), vec![old.clone()]),
        (adopted(store(), AN_HOUR_AGO, &["cart-0"]), vec![replacement("cart-0")]),
        (adopted(store().replicas(2), AN_HOUR_AGO, &["cart-0"]), vec![old, replacement("cart-1")]),
        (adopted(store(), JUST_NOW, &[]), Vec::new()),
    ] {
        let (stored, first) = roll_out(&mut shop(&pods), &set, "redis:7.4.11");
        assert_eq!(read_memory(&stored["spec"]["template"]), ["512Mi", "512Mi", "238mb"], "{first}");
        assert!(!first.contains("no memory limit"), "{first}");
    }
}

#[test]
fn a_server_that_may_have_grown_gets_no_first_limit() {
    let set = adopted(store(), JUST_NOW, &["cart-0"]);
    let mut waiting = pod(store(), "cart-0", LONG_AGO);
    waiting["status"]["containerStatuses"][0]["state"] = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let higher = pod(store().args(&["--maxmemory", "2gb"]), "cart-0", NOW);
    for restarted in [pod(store(), "cart-0", NOW), pod(store(), "cart-0", JUST_NOW), waiting, higher] {
        assert_no_limit(&mut shop(&[restarted]), &set, "Pod cart-0 has restarted");
    }
    assert_no_limit(&mut shop(&[]), &set, "Pod cart-0 is gone");
    assert_no_limit(&mut shop(&[]), &adopted(store(), AN_HOUR_AGO, &[]), "over an hour ago");
    let pods = ["cart-0", "cart-1"].map(|name| pod(store(), name, LONG_AGO));
    assert_no_limit(&mut shop(&pods), &adopted(store().replicas(2), AN_HOUR_AGO, &["cart-0"]), "over an hour ago");
}

#[test]
fn a_pod_that_could_not_be_read_is_no_evidence() {
    let mut namespace = shop(&[]);
    let lookup = Lookup::Object(ObjectRef::of(&replacement("cart-0")));
    namespace.snapshot.insert(lookup, Seen::Unknown("a timeout".to_owned()));
    assert_no_limit(&mut namespace, &adopted(store(), JUST_NOW, &["cart-0"]), "could not be read");
}

#[test]
fn the_rollout_that_withheld_the_limit_does_not_earn_it() {
    let mut namespace = shop(&[pod(store(), "cart-0", NOW)]);
    let first = assert_no_limit(&mut namespace, &adopted(store(), JUST_NOW, &["cart-0"]), "has restarted");
    let (second, warning) = roll_out(&mut shop(&[replacement("cart-0")]), &first, "redis:7.4.12");
    assert_eq!(read_memory(&second["spec"]["template"]), ["-", "-", "238mb"], "{warning}");
}

#[test]
fn the_audit_says_when_to_measure_again() {
    let now = jiff::Timestamp::now().to_string();
    for (started, is_doubted) in [(LONG_AGO, false), (now.as_str(), true)] {
        let dump = json!([adopted(store(), &now, &["cart-0"]), pod(store(), "cart-0", started)]).to_string();
        let out = piped(&["audit", "-o", "json", "--from-dump", "-"], dump).out;
        assert_eq!(out.contains("no memory limit, because Pod cart-0 has restarted"), is_doubted, "{out}");
    }
}

fn with_peak(object: &Value, time: &str, mib: u64) -> Value {
    let measured = json!({"v": 1, "time": time, "data": {}, "peak": {"time": time, "bytes": {"redis": mib << 20}}});
    let mut object = object.clone();
    object["metadata"]["annotations"][MEASURED] = measured.to_string().into();
    object
}

/// Returns a manifest with 256Mi, and the workload after a raise from that to 512Mi.
fn raised(namespace: &mut Namespace) -> (Value, Arc<Value>) {
    let manifest = store().limit("256Mi").build();
    let (created, _) = namespace.apply(&manifest, None);
    (manifest, namespace.apply(&store().limit("512Mi").build(), Some(&created)).0)
}

#[test]
fn a_recent_peak_that_fits_admits_a_lower_limit() {
    let command = "`plimsoll adopt sts/cart -n shop --live-secrets --apply`";
    for (time, mib, denial) in
        [(JUST_NOW, 40, None), (AN_HOUR_AGO, 40, Some(command)), (JUST_NOW, 117, Some("peak of 117mb does not fit"))]
    {
        let mut namespace = shop(&[]);
        let (manifest, stored) = raised(&mut namespace);
        let (_, verdict) = namespace.apply(&manifest, Some(&Arc::new(with_peak(&stored, time, mib))));
        match denial {
            Some(words) => assert!(verdict.denial.as_ref().is_some_and(|text| text.contains(words)), "{verdict:?}"),
            None => assert_eq!(verdict.denial, None),
        }
    }
}

#[test]
fn an_update_cannot_bring_its_own_peak() {
    let mut namespace = shop(&[]);
    let (manifest, stored) = raised(&mut namespace);
    let (_, verdict) = namespace.apply(&with_peak(&manifest, JUST_NOW, 1), Some(&stored));
    assert!(verdict.denial.unwrap().contains("memory-limit-below-data"));
}
