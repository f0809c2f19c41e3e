//! A ConfigMap that shares a projected volume with other sources.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

fn namespace(conf: &str) -> Namespace {
    let mut namespace = Namespace::with_only("baseline", &["maxmemory-missing", "config-not-accepted"]);
    namespace.snapshot.insert_object(Arc::new(in_namespace(config_map("cart", conf), "shop")));
    namespace
}

fn beside(source: &Value) -> Value {
    let volume = json!({"projected": {"sources": [{"configMap": {"name": "cart"}}, source]}});
    statefulset("cart").namespace("shop").args(&["/conf/redis.conf"]).volume("conf", "/conf", volume).build()
}

fn secret_at(path: &str) -> Value {
    json!({"secret": {"name": "users", "items": [{"key": "users", "path": path}]}})
}

fn is_bounded(set: &Value) -> bool {
    set["spec"]["template"]["spec"]["containers"][0]["args"] == json!(["/conf/redis.conf", "--maxmemory", "768mb"])
}

fn restarted(set: &Value) -> Value {
    let mut set = set.clone();
    set["spec"]["template"]["metadata"]["annotations"] = json!({"restarted": "now"});
    set
}

#[test]
fn projected_source_makes_config_unknown_only_if_it_may_supply_the_file() {
    let labels = json!({"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}});
    for (source, is_seen) in [
        (secret_at("users.acl"), true),
        (secret_at("redis.conf.d/users"), true),
        (json!({"serviceAccountToken": {"path": "token"}}), true),
        (json!({"clusterTrustBundle": {"name": "roots", "path": "ca.crt"}}), true),
        (json!({"downwardAPI": {"items": [labels]}}), true),
        (secret_at("redis.conf"), false),
        (secret_at("./redis.conf"), false),
        (secret_at("${FILE}"), false),
        (json!({"secret": {"name": "users"}}), false),
    ] {
        let (stored, _) = namespace("dir /data\n").apply(&beside(&source), None);
        assert_eq!(is_bounded(&stored), is_seen, "{source}");
        let (_, verdict) = namespace("maxmemory 1Gi\n").apply(&beside(&source), None);
        assert_eq!(verdict.denial.is_some(), is_seen, "{source}: {verdict:?}");
    }
}

#[test]
fn config_file_shadowed_by_a_projected_token_causes_no_denial() {
    let set = beside(&json!({"serviceAccountToken": {"path": "redis.conf"}}));
    assert_eq!(namespace("maxmemory 1Gi\n").apply(&set, None).1.denial, None);
}

#[test]
fn rollout_neither_adds_nor_removes_maxmemory_on_a_running_server() {
    let set = beside(&secret_at("users.acl"));
    let unbounded = Arc::new(set.clone());
    for next in [set.clone(), restarted(&set)] {
        let (stored, verdict) = namespace("dir /data\n").apply(&next, Some(&unbounded));
        assert_eq!((&stored["spec"], verdict.denial), (&next["spec"], None));
    }
    let (bounded, _) = namespace("dir /data\n").apply(&set, None);
    let (stored, _) = namespace("dir /data\n").apply(&restarted(&set), Some(&bounded));
    assert!(is_bounded(&stored), "{stored}");
}
