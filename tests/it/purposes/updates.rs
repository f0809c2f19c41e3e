//! A purpose that changes while the server runs.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Seen, Snapshot};
use serde_json::{Value, json};

use super::{arguments, declared, labelled, server};
use crate::support::namespace::{Namespace, first_lookups, warns_of};
use crate::support::policy::policies_with_only;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{config_map, in_namespace};

const RULES: [&str; 5] =
    ["maxmemory-missing", "maxmemory-policy-missing", "cache-never-evicts", "eviction-drops-data", "queue-not-durable"];

fn with_image(image: &str, mut workload: Value) -> Value {
    workload["spec"]["template"]["spec"]["containers"][0]["image"] = json!(image);
    workload
}

#[test]
fn declared_cache_gets_eviction_at_the_next_rollout_and_loses_it_on_rollback() {
    let mut namespace = Namespace::with_only("baseline", &RULES);
    let cache = declared("cache", server(""));
    let (created, _) = namespace.apply(&server(""), None);
    let (annotated, _) = namespace.apply(&cache, Some(&created));
    assert_eq!(annotated["spec"], created["spec"]);
    let (rolled, _) = namespace.apply(&with_image("redis:7.4.9", cache.clone()), Some(&annotated));
    assert!(arguments(&rolled).contains("allkeys-lru") && arguments(&rolled).contains("768mb"));
    let mut undo = Value::clone(&rolled);
    undo["spec"] = created["spec"].clone();
    for back in [undo, cache, with_image("redis:7.4.10", server(""))] {
        assert_eq!(arguments(&namespace.apply(&back, Some(&rolled)).0), arguments(&created));
    }
}

#[test]
fn declaring_a_running_queue_is_not_denied_and_ends_its_eviction_at_the_next_rollout() {
    let mut namespace = Namespace::with_only("production", &RULES);
    let queue = declared("queue", server(""));
    let (created, _) = namespace.apply(&declared("cache", server("")), None);
    let (annotated, verdict) = namespace.apply(&queue, Some(&created));
    assert_eq!(annotated["spec"], created["spec"]);
    assert!(verdict.denial.is_none() && warns_of(&verdict, "eviction-drops-data"), "{verdict:?}");
    let (rolled, verdict) = namespace.apply(&with_image("redis:7.4.9", queue), Some(&annotated));
    assert_eq!(verdict.denial, None);
    assert_eq!(arguments(&rolled), "redis-server --maxmemory 768mb");
}

#[test]
fn declaring_a_purpose_neither_adds_nor_removes_maxmemory_on_update() {
    let mut namespace = Namespace::with_only("baseline", &RULES);
    let cache = with_image("redis:7.4.9", declared("cache", server("")));
    assert_eq!(arguments(&namespace.apply(&cache, Some(&Arc::new(server("")))).0), "redis-server");
    let evicting = server("--maxmemory-policy allkeys-lru");
    let (created, _) = namespace.apply(&evicting, None);
    let queue = with_image("redis:7.4.9", declared("queue", evicting));
    assert!(arguments(&namespace.apply(&queue, Some(&created)).0).contains("768mb"));
}

#[test]
fn config_map_gets_no_maxmemory_that_would_activate_eviction_on_a_queue() {
    for (purpose, is_bounded) in [("cache", true), ("queue", false)] {
        let mut namespace = Namespace::new(TestSettings::profile("baseline"));
        namespace.policies = policies_with_only("baseline", &RULES, "delivery: configmap");
        let mut workload = declared(purpose, server("/conf/redis.conf"));
        let pod = &mut workload["spec"]["template"]["spec"];
        pod["volumes"] = json!([{"name": "conf", "configMap": {"name": "conf"}}]);
        pod["containers"][0]["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
        namespace.snapshot.insert_workloads("shop", &Seen::Found(vec![Arc::new(in_namespace(workload, "shop"))]));
        let (stored, _) =
            namespace.apply(&in_namespace(config_map("conf", "maxmemory-policy allkeys-lru\n"), "shop"), None);
        assert_eq!(stored["data"].to_string().contains("768mb"), is_bounded, "{purpose}");
    }
}

#[test]
fn the_webhook_looks_up_nothing_for_a_purpose() {
    let policies = policies_with_only("production", &RULES, "");
    for hook in [Hook::Mutate, Hook::Validate] {
        let [unknown, inferred] = ["shop", "harbor"].map(|name| {
            let request = Namespace::request(&Arc::new(labelled(name, server(""))), None);
            first_lookups(&policies, hook, request, Snapshot::new())
        });
        assert_eq!(unknown, inferred);
    }
}
