//! What the fuzz targets share: a webhook in process, whose answers are held to what has to be true of every object.

#[expect(dead_code, reason = "the tests use all of it")]
#[path = "../../tests/it/support/settings.rs"]
mod settings;

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::MemoryLookups;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use self::settings::TestSettings;

/// A password in a ConfigMap that is looked up: no answer may hold it.
const SECRET: &str = "canary7";

/// More than any review may take, on a slow machine and with coverage.
const DEADLINE: Duration = Duration::from_secs(60);

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().enable_time().build().expect("a runtime"));

/// One container, with the ConfigMap `config` at /etc/redis.
pub fn statefulset(container: Value) -> Value {
    let mut container = container;
    container["name"] = json!("redis");
    container["resources"] = json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "1Gi"}});
    container["volumeMounts"] = json!([{"name": "config", "mountPath": "/etc/redis"}]);
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {"serviceName": "cache", "replicas": 3, "selector": {"matchLabels": {"app": "cache"}}, "template": {
            "metadata": {"labels": {"app": "cache"}},
            "spec": {"containers": [container], "volumes": [{"name": "config", "configMap": {"name": "config"}}]},
        }},
    })
}

/// Reviews the creation of an object at both hooks, beside a ConfigMap whose redis.conf begins so.
///
/// # Panics
/// Where an answer is not what it has to be. So does the engine, and the fuzzer ends at any panic.
pub fn review(object: Value, redis_conf: &str) {
    admit(&reviewer(redis_conf), object, None);
}

/// Reviews the creation of an object, then an update of what was stored, then one that changes nothing.
///
/// # Panics
/// Likewise.
pub fn review_update(old: Value, new: Value, redis_conf: &str) {
    let reviewer = reviewer(redis_conf);
    let stored = admit(&reviewer, old, None);
    let updated = admit(&reviewer, new, Some(&stored));
    let again = answer(&reviewer, Hook::Mutate, &updated, Some(&updated));
    assert!(patched(updated.clone(), &again) == updated, "what does not change is patched: {again}");
    let verdict = answer(&reviewer, Hook::Validate, &updated, Some(&updated));
    assert!(verdict["response"]["allowed"] == true, "what does not change is denied: {verdict}");
}

fn reviewer(redis_conf: &str) -> Reviewer {
    let config = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": "shop"},
        "data": {"redis.conf": format!("{redis_conf}\nrequirepass {SECRET}\nmasterauth {SECRET}\n")},
    });
    Reviewer::new(TestSettings::recommended().policies(), Arc::new(MemoryLookups::new(vec![Arc::new(config)])))
}

/// The object as it is stored in place of `old`, once both hooks have seen it.
fn admit(reviewer: &Reviewer, object: Value, old: Option<&Value>) -> Value {
    let first = answer(reviewer, Hook::Mutate, &object, old);
    let stored = patched(object, &first);
    let again = answer(reviewer, Hook::Mutate, &stored, old);
    assert!(patched(stored.clone(), &again) == stored, "patched twice is not patched once: {first} then {again}");
    answer(reviewer, Hook::Validate, &stored, old);
    stored
}

fn answer(reviewer: &Reviewer, hook: Hook, object: &Value, old: Option<&Value>) -> Value {
    let metadata = &object["metadata"];
    let body = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
        "uid": "u", "operation": if old.is_some() { "UPDATE" } else { "CREATE" },
        "namespace": "shop", "name": metadata["name"].as_str().unwrap_or_default(),
        "kind": {"group": "apps", "version": "v1", "kind": object["kind"].as_str().unwrap_or_default()},
        "userInfo": {"username": "somebody"}, "object": object, "oldObject": old,
    }});
    let answer = RUNTIME.block_on(reviewer.answer(hook, body.to_string().as_bytes(), DEADLINE));
    let answer = String::from_utf8(answer.expect("a review that is well formed is answered")).expect("JSON is UTF-8");
    assert!(!answer.contains(SECRET), "it quotes what was looked up: {answer}");
    let answer: Value = serde_json::from_str(&answer).expect("the answer is JSON");
    assert!(answer["response"]["allowed"].is_boolean(), "{answer}");
    answer
}

/// The object as the API server would store it.
fn patched(mut object: Value, answer: &Value) -> Value {
    let Some(patch) = answer["response"]["patch"].as_str() else { return object };
    let patch = STANDARD.decode(patch).expect("a patch is base64");
    let patch: json_patch::Patch = serde_json::from_slice(&patch).expect("a patch is JSON Patch");
    json_patch::patch(&mut object, &patch).expect("a patch fits its object");
    object
}
