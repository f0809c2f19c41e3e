//! Tests that AdmissionReviews captured from a real API server, and malformed bodies, each get a clear response.

use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use serde_json::{Value, json};

use super::reviewer::Reviewer;
use crate::admission::telemetry::metrics::Metrics;
use crate::engine::Hook;
use crate::kubernetes::{Lookup, LookupFuture, Lookups, MemoryLookups, Seen};
use crate::policy::Policies;

const TIMEOUT: Duration = Duration::from_secs(30);

fn read_captured_review(name: &str) -> Vec<u8> {
    let bytes = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/reviews").join(name)).unwrap();
    if !bytes.starts_with(&[0x1f, 0x8b]) {
        return bytes;
    }
    let mut decompressed = Vec::new();
    GzDecoder::new(bytes.as_slice()).read_to_end(&mut decompressed).unwrap();
    decompressed
}

fn list_captured_reviews() -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/reviews");
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = entries.filter(|name| name.contains(".json")).collect();
    names.sort();
    names
}

fn hook_for_file_name(name: &str) -> Hook {
    if name.contains("-validate") { Hook::Validate } else { Hook::Mutate }
}

struct Setup {
    reviewer: Reviewer,
    metrics: Arc<Metrics>,
}

fn setup(profile: &str, lookups: impl Lookups + 'static) -> Setup {
    let metrics = Arc::new(Metrics::new());
    let policies = Policies::profile(profile).unwrap();
    let reviewer = Reviewer::with_metrics(policies, Arc::new(lookups), Arc::clone(&metrics), 64 << 20);
    Setup { reviewer, metrics }
}

impl Setup {
    async fn answer(&self, hook: Hook, body: &[u8]) -> Value {
        let answer = self.reviewer.answer(hook, body, TIMEOUT).await.unwrap();
        let answer: Value = serde_json::from_slice(&answer).unwrap();
        assert_eq!(answer["apiVersion"], "admission.k8s.io/v1");
        assert_eq!(answer["kind"], "AdmissionReview");
        answer["response"].clone()
    }
}

fn review_body(operation: &str, object: &Value, old: &Value) -> Vec<u8> {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let (group, version) = text("/apiVersion").split_once('/').unwrap_or(("", "v1"));
    let request = json!({
        "uid": "u-1", "kind": {"group": group, "version": version, "kind": text("/kind")},
        "name": text("/metadata/name"), "namespace": text("/metadata/namespace"), "operation": operation,
        "userInfo": {"username": "jane"}, "object": object, "oldObject": old,
    });
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}).to_string().into_bytes()
}

fn stateful_set(containers: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": "shop", "name": "redis"},
        "spec": {"replicas": 3, "serviceName": "redis", "selector": {"matchLabels": {"app": "redis"}},
            "template": {"metadata": {"labels": {"app": "redis"}}, "spec": {"containers": containers}}}})
}

fn redis_containers(resources: &Value) -> Value {
    json!([{"name": "redis", "image": "redis:7.4", "resources": resources}])
}

#[tokio::test]
async fn answers_every_captured_review_with_its_uid() {
    let names = list_captured_reviews();
    assert!(names.len() > 25, "{names:?}");
    let setup = setup("baseline", MemoryLookups::default());
    for name in names {
        let body = read_captured_review(&name);
        let sent: Value = serde_json::from_slice(&body).unwrap();
        let response = setup.answer(hook_for_file_name(&name), &body).await;
        assert_eq!(response["uid"], sent["request"]["uid"], "{name}");
        assert_eq!(response["allowed"], true, "{name}: {response}");
        if sent["request"]["operation"] == "DELETE" || name.contains("gc-removes") || name.contains("scale") {
            assert_eq!(response.as_object().unwrap().len(), 2, "{name}: {response}");
        }
        assert_eq!(response.get("patch").is_some(), response.get("patchType").is_some(), "{name}");
        if hook_for_file_name(&name) == Hook::Validate {
            assert!(response.get("patch").is_none(), "{name}");
        }
    }
}

#[tokio::test]
async fn patch_of_the_captured_create_is_idempotent() {
    let setup = setup("baseline", MemoryLookups::default());
    let mut review: Value =
        serde_json::from_slice(&read_captured_review("statefulset-create-kubectl-apply-mutate.json")).unwrap();
    let response = setup.answer(Hook::Mutate, &serde_json::to_vec(&review).unwrap()).await;
    let patch = STANDARD.decode(response["patch"].as_str().expect("a patch")).unwrap();
    let patch: json_patch::Patch = serde_json::from_slice(&patch).unwrap();
    json_patch::patch(&mut review["request"]["object"], &patch).unwrap();
    let again = setup.answer(Hook::Mutate, &serde_json::to_vec(&review).unwrap()).await;
    assert_eq!(again.get("patch"), None);
}

#[tokio::test]
async fn judges_a_scale_by_the_stored_object() {
    let body = read_captured_review("statefulset-scale-hpa-like-patch-validate.json");
    let sent: Value = serde_json::from_slice(&body).unwrap();
    let (namespace, name) = (&sent["request"]["namespace"], &sent["request"]["name"]);
    let mut sentinels = stateful_set(&json!([{"name": "sentinel", "image": "redis:7.4",
        "command": ["redis-sentinel", "/etc/sentinel.conf"]}]));
    sentinels["metadata"] = json!({"namespace": namespace, "name": name});
    let setup = setup("baseline", MemoryLookups::new(vec![Arc::new(sentinels)]));
    setup.answer(Hook::Validate, &body).await;
    let metrics_text = setup.metrics.render();
    assert!(metrics_text.contains(r#"plimsoll_lookups_total{result="found"}"#), "{metrics_text}");
    let scale_to_zero = String::from_utf8(body).unwrap().replace(r#""spec":{"replicas":"#, r#""spec":{"was":"#);
    assert_eq!(setup.answer(Hook::Validate, scale_to_zero.as_bytes()).await["allowed"], true);
}

#[tokio::test]
async fn answers_malformed_objects_without_a_panic_or_timeout() {
    let setup = setup("production", MemoryLookups::default());
    let many_containers: Vec<Value> =
        (0..10_000).map(|index| json!({"name": format!("redis-{index}"), "image": "redis:7"})).collect();
    let mut absurd =
        stateful_set(&redis_containers(&json!({"requests": {"memory": "-1Gi"}, "limits": {"memory": "-2Gi"}})));
    absurd["spec"]["replicas"] = "x".into();
    let long_line_config_map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "redis"},
        "data": {"redis.conf": format!("maxmemory {}", "9".repeat(1024 * 1024))}});
    let wrong_types = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": 7, "spec": ["redis"]});
    let objects = [
        stateful_set(&many_containers.into()),
        stateful_set(&"redis".into()),
        stateful_set(&json!([null, 7, {"image": 6379, "args": {"redis": 1}, "resources": [1]}])),
        stateful_set(&redis_containers(
            &json!({"limits": {"memory": 1e300}, "requests": {"memory": "9".repeat(5000)}}),
        )),
        absurd,
        long_line_config_map,
        wrong_types,
        "redis".into(),
        json!(["redis"]),
    ];
    for object in &objects {
        for (operation, old) in [("CREATE", &Value::Null), ("UPDATE", object)] {
            for hook in [Hook::Mutate, Hook::Validate] {
                let response = setup.answer(hook, &review_body(operation, object, old)).await;
                assert_eq!(response["uid"], "u-1");
            }
        }
    }
    let metrics_text = setup.metrics.render();
    assert!(metrics_text.contains("plimsoll_panics_total 0"), "{metrics_text}");
    assert!(metrics_text.contains("plimsoll_timeouts_total 0"), "{metrics_text}");
}

#[tokio::test]
async fn rejects_deep_nesting_only_if_the_object_may_concern_redis() {
    let setup = setup("baseline", MemoryLookups::default());
    let error =
        setup.reviewer.answer(Hook::Validate, deeply_nested_review("redis").as_bytes(), TIMEOUT).await.unwrap_err();
    assert!(error.to_string().contains("recursion limit"), "{error}");
    assert_eq!(
        setup.answer(Hook::Validate, deeply_nested_review("web").as_bytes()).await,
        json!({"uid": "u-1", "allowed": true})
    );
}

/// Returns an AdmissionReview whose object has 1,000 nested arrays under `key`.
fn deeply_nested_review(key: &str) -> String {
    let deep = format!("{}{}", "[".repeat(1000), "]".repeat(1000));
    format!(
        r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","request":{{"uid":"u-1","operation":"CREATE","object":{{"{key}":{deep}}}}}}}"#
    )
}

/// A source of look-ups that always panics or always hangs.
enum FailingLookups {
    Panics,
    Hangs,
}

impl Lookups for FailingLookups {
    fn look(&self, _: Lookup) -> LookupFuture<'_> {
        match self {
            Self::Panics => Box::pin(async { panic!("a fault in a look-up") }),
            Self::Hangs => Box::pin(std::future::pending()),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn look_ups_that_hang_or_fail_make_a_create_try_again() {
    for lookups in [FailingLookups::Panics, FailingLookups::Hangs] {
        let setup = setup("production", lookups);
        let body = review_body(
            "CREATE",
            &stateful_set(&redis_containers(&json!({"limits": {"memory": "1Gi"}}))),
            &Value::Null,
        );
        let answer = setup.answer(Hook::Mutate, &body).await;
        assert_eq!((&answer["allowed"], &answer["status"]["code"]), (&json!(false), &json!(429)));
        assert!(answer["status"]["message"].as_str().unwrap().starts_with("try again: "), "{answer}");
        let metrics_text = setup.metrics.render();
        assert!(metrics_text.contains(r#"plimsoll_lookups_total{result="late"}"#), "{metrics_text}");
    }
}

/// A source of look-ups that records each look-up, and reports every object as absent.
#[derive(Default)]
struct RecordingLookups(std::sync::Mutex<Vec<Lookup>>);

impl Lookups for Arc<RecordingLookups> {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        self.0.lock().unwrap().push(lookup);
        Box::pin(std::future::ready(Seen::Absent))
    }
}

#[tokio::test]
async fn makes_no_look_ups_for_skipped_requests() {
    let recording = Arc::new(RecordingLookups::default());
    let setup = setup("baseline", Arc::clone(&recording));
    let mut web = stateful_set(&json!([{"name": "web", "image": "nginx"}]));
    web["metadata"]["name"] = "web".into();
    web["spec"] = json!({"template": {"spec": {"containers": [{"name": "web", "image": "nginx"}]}}});
    setup.answer(Hook::Mutate, &review_body("CREATE", &web, &Value::Null)).await;
    setup.answer(Hook::Mutate, &read_captured_review("statefulset-scale-kubectl-mutate.json")).await;
    setup.answer(Hook::Mutate, &read_captured_review("statefulset-delete-mutate.json")).await;
    assert!(recording.0.lock().unwrap().is_empty());
    setup
        .answer(Hook::Mutate, &review_body("CREATE", &stateful_set(&redis_containers(&json!({}))), &Value::Null))
        .await;
    assert!(!recording.0.lock().unwrap().is_empty());
}
