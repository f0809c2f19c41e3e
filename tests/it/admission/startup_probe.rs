//! The startupProbe that `liveness-fails-while-loading` adds: when it is added, and that it never restarts or blocks a Redis.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::policy::policies_with_only;
use crate::support::statefulset::statefulset;

const RULES: [&str; 3] = ["liveness-fails-while-loading", "probe-timeout-short", "probe-delay-short"];

fn manifest(script: &str) -> Value {
    let set = statefulset("cart").args(&["--maxmemory", "6gb", "--appendonly", "yes"]);
    set.container("livenessProbe", json!({"exec": {"command": ["sh", "-c", script]}})).build()
}

fn demanding() -> Value {
    manifest("timeout 1 redis-cli ping | grep -q PONG")
}

fn namespace(spec: &str) -> Namespace {
    let mut namespace = Namespace::with_only("production", &[]);
    namespace.policies = policies_with_only("production", &RULES, spec);
    namespace
}

fn server(set: &Value) -> &Value {
    &set["spec"]["template"]["spec"]["containers"][0]
}

fn with_image(mut set: Value) -> Value {
    set["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.11");
    set
}

#[test]
fn startup_probe_is_added_only_to_new_servers() {
    let running = Arc::new(demanding());
    assert_eq!(server(&namespace("").apply(&with_image(demanding()), Some(&running)).0).get("startupProbe"), None);
    let (stored, _) = namespace("").apply(&demanding(), None);
    let command = ["sh", "-c", "timeout 5 redis-cli ping | grep -q PONG"];
    let expected = json!({"exec": {"command": command}, "timeoutSeconds": 6, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 180});
    assert_eq!(server(&stored)["startupProbe"], expected);
}

#[test]
fn startup_probe_survives_reapply_and_rollout_under_any_mode() {
    let (stored, _) = namespace("").apply(&demanding(), None);
    for spec in ["", "mode: warn"] {
        let (again, _) = namespace(spec).apply(&demanding(), Some(&stored));
        assert_eq!(again["spec"], stored["spec"], "{spec}");
    }
    for spec in ["", "mode: warn"] {
        let (rolled, _) = namespace(spec).apply(&with_image(demanding()), Some(&stored));
        assert_eq!(server(&rolled)["startupProbe"], server(&stored)["startupProbe"], "{spec}");
    }
}

#[test]
fn startup_probe_is_updated_or_removed_when_the_liveness_command_changes() {
    let (stored, _) = namespace("").apply(&demanding(), None);
    let moved = manifest("redis-cli -h localhost ping | grep -q PONG");
    let (rolled, _) = namespace("").apply(&moved, Some(&stored));
    assert_eq!(server(&rolled)["startupProbe"]["exec"], server(&moved)["livenessProbe"]["exec"]);
    let (rolled, _) = namespace("mode: warn").apply(&moved, Some(&stored));
    assert_eq!(server(&rolled).get("startupProbe"), None);
}

#[test]
fn user_handler_merged_into_the_startup_probe_replaces_the_owned_handler() {
    let (stored, _) = namespace("").apply(&demanding(), None);
    let mut merged = (*stored).clone();
    merged["spec"]["template"]["spec"]["containers"][0]["startupProbe"]["tcpSocket"] = json!({"port": 6379});
    let (rolled, _) = namespace("").apply(&merged, Some(&stored));
    let probe = &server(&rolled)["startupProbe"];
    assert!(probe.get("exec").is_none() && probe.get("tcpSocket").is_some(), "{probe}");
}
