//! `delivery: configmap`: a derived maxmemory is written into the ConfigMap that one known workload reads.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Seen;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, without_record};
use crate::support::policy::policies_with_only;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

const MARK: &str = "plimsoll.dev/applied";

/// A namespace in which a workload without a maxmemory is fixed, else denied. All other rules are off.
fn namespace(spec: &str) -> Namespace {
    Namespace {
        policies: policies_with_only("production", &["maxmemory-missing"], spec),
        ..Namespace::new(TestSettings::profile("baseline"))
    }
}

fn set(name: &str, limit: &str) -> Value {
    let set = statefulset(name).namespace("shop").args(&["/conf/redis.conf"]).limit(limit);
    set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}})).build()
}

fn conf(text: &str) -> Value {
    in_namespace(config_map("conf", text), "shop")
}

fn stands(namespace: &mut Namespace, sets: &[Value]) {
    let sets = sets.iter().map(|set| Arc::new(set.clone())).collect();
    namespace.snapshot.insert_workloads("shop", &Seen::Found(sets));
}

fn text(config_map: &Value) -> &str {
    config_map["data"]["redis.conf"].as_str().unwrap()
}

/// At the workload's own CREATE nothing can be written into a ConfigMap: a human is told what to write where.
#[test]
fn missing_maxmemory_denial_names_the_config_map_to_edit() {
    for delivery in ["delivery: configmap", "delivery: deny"] {
        let mut namespace = namespace(delivery);
        namespace.snapshot.insert_object(Arc::new(conf("appendonly no")));
        let denial = namespace.apply(&set("cache", "1Gi"), None).1.denial.unwrap();
        let fix = "write `maxmemory 768mb` into redis.conf of ConfigMap shop/conf (0.75 of the limit 1Gi";
        assert!(denial.contains(fix), "{denial}");
    }
}

#[test]
fn cache_config_map_gets_maxmemory_and_an_eviction_policy() {
    let rules = ["maxmemory-missing", "maxmemory-policy-missing"];
    let policies = policies_with_only("cache", &rules, "delivery: configmap");
    let mut namespace = Namespace { policies, ..Namespace::new(TestSettings::profile("baseline")) };
    stands(&mut namespace, &[set("cache", "1Gi")]);
    let (stored, _) = namespace.apply(&conf("appendonly no"), None);
    assert_eq!(text(&stored), "appendonly no\nmaxmemory 768mb\nmaxmemory-policy allkeys-lru\n");
    let (again, _) = namespace.apply(&conf("appendonly no"), Some(&stored));
    assert_eq!(again, stored, "the same manifest again");
    let (stored, _) = namespace.apply(&conf("maxmemory-policy noeviction"), None);
    assert_eq!(text(&stored), "maxmemory-policy noeviction\nmaxmemory 768mb\n");
}

#[test]
fn config_map_read_by_a_single_workload_gets_maxmemory_and_a_mark() {
    let mut namespace = namespace("delivery: configmap");
    stands(&mut namespace, &[set("cache", "1Gi")]);
    let (stored, _) = namespace.apply(&conf("appendonly no"), None);
    assert_eq!(text(&stored), "appendonly no\nmaxmemory 768mb\n");
    let mark =
        r#"{"v":1,"redis.conf/maxmemory":{"via":"configmap","set":"768mb","limit":"1Gi","derive":"ratio:0.75"}}"#;
    assert_eq!(stored["metadata"]["annotations"][MARK], mark);
    let (again, _) = namespace.apply(&conf("appendonly no"), Some(&stored));
    assert_eq!(again, stored, "the same manifest again");
    assert_eq!(namespace.apply(&stored, Some(&stored)).0, stored, "a label, an edit");
}

#[test]
fn config_map_maxmemory_follows_the_limit_and_yields_to_the_users_value() {
    let mut namespace = namespace("delivery: configmap");
    stands(&mut namespace, &[set("cache", "1Gi")]);
    let (stored, _) = namespace.apply(&conf("appendonly no"), None);
    stands(&mut namespace, &[set("cache", "2Gi")]);
    let (followed, _) = namespace.apply(&conf("appendonly no"), Some(&stored));
    assert_eq!(text(&followed), "appendonly no\nmaxmemory 1536mb\n");
    let own = conf("maxmemory 500mb");
    let (users, _) = namespace.apply(&own, Some(&followed));
    assert_eq!(users["data"], own["data"]);
    // A rollback applies the ConfigMap while the workload still has the larger limit.
    stands(&mut namespace, &[set("cache", "4Gi")]);
    assert_eq!(namespace.apply(&conf("appendonly no"), Some(&users)).0, followed);
}

#[test]
fn rollout_is_denied_if_the_config_map_maxmemory_exceeds_the_limit() {
    let policies =
        policies_with_only("production", &["maxmemory-missing", "maxmemory-above-ratio"], "delivery: configmap");
    let mut namespace = Namespace { policies, ..Namespace::new(TestSettings::profile("baseline")) };
    let (running, _) = namespace.apply(&set("cache", "1Gi"), None);
    stands(&mut namespace, &[Value::clone(&running)]);
    let (stored, _) = namespace.apply(&conf("appendonly no"), None);
    namespace.apply(&conf("maxmemory 4gb"), Some(&stored));
    let mut restarted = Value::clone(&running);
    restarted["spec"]["template"]["metadata"]["annotations"]["restartedAt"] = json!("now");
    let denial = namespace.apply(&restarted, Some(&running)).1.denial.unwrap();
    assert!(denial.contains("\nmaxmemory-above-ratio: "), "{denial}");
}

#[test]
fn config_map_maxmemory_survives_a_missed_mutation_and_warn_mode() {
    let mut enforcing = namespace("delivery: configmap");
    stands(&mut enforcing, &[set("cache", "1Gi")]);
    let (stored, _) = enforcing.apply(&conf("appendonly no"), None);
    for (manifest, is_refused) in [("appendonly no", true), ("maxmemory 500mb", false)] {
        let missed = Namespace::request(&Arc::new(conf(manifest)), Some(&stored));
        let denial = enforcing.decide(Hook::Validate, &missed).denial;
        assert_eq!(denial.is_some_and(|denial| denial.starts_with("try again: ")), is_refused, "{manifest}");
        assert_eq!(enforcing.apply(&conf(manifest), Some(&stored)).1.denial, None);
    }
    let mut warning = namespace("delivery: configmap\nmode: warn");
    stands(&mut warning, &[set("cache", "2Gi")]);
    assert_eq!(text(&warning.apply(&conf("appendonly yes"), Some(&stored)).0), "appendonly yes\nmaxmemory 768mb\n");
    assert_eq!(text(&warning.apply(&conf("appendonly yes"), None).0), "appendonly yes");
}

#[test]
fn config_map_keeps_its_maxmemory_if_workloads_cannot_be_listed() {
    let mut namespace = namespace("delivery: configmap");
    stands(&mut namespace, &[set("cache", "1Gi")]);
    let (stored, _) = namespace.apply(&conf("appendonly no"), None);
    namespace.snapshot.insert_workloads("shop", &Seen::Unknown("its rights".into()));
    assert_eq!(namespace.apply(&conf("appendonly no"), Some(&stored)).0, stored);
    assert_eq!(namespace.apply(&stored, None).0, stored, "a restore");
}

#[test]
fn config_map_is_not_patched_if_shared_in_use_or_under_auto_delivery() {
    let users = conf("appendonly no");
    let mut shared = namespace("delivery: configmap");
    stands(&mut shared, &[set("cache", "1Gi"), set("other", "1Gi")]);
    assert_eq!(*shared.apply(&users, None).0, users, "two workloads read it");
    let mut running = namespace("delivery: configmap");
    stands(&mut running, &[set("cache", "1Gi")]);
    assert_eq!(*running.apply(&users, Some(&Arc::new(users.clone()))).0, users, "it is no line of ours, and it runs");
    let mut again = namespace("delivery: configmap");
    let mut ready = set("cache", "1Gi");
    ready["status"] = json!({"replicas": 1, "readyReplicas": 1});
    stands(&mut again, &[ready]);
    assert_eq!(*again.apply(&users, None).0, users, "made anew under a server that runs");
    let mut auto = namespace("delivery: auto");
    stands(&mut auto, &[set("cache", "1Gi")]);
    assert_eq!(*auto.apply(&users, None).0, users);
}

#[test]
fn workload_is_denied_unpatched_under_configmap_or_deny_delivery() {
    for delivery in ["configmap", "deny"] {
        let mut namespace = namespace(&format!("delivery: {delivery}"));
        namespace.snapshot.insert_object(Arc::new(conf("appendonly no")));
        let (stored, verdict) = namespace.apply(&set("cache", "1Gi"), None);
        assert_eq!(without_record(&stored), set("cache", "1Gi"));
        assert!(verdict.denial.is_some_and(|text| text.contains("\nmaxmemory-missing: ")), "{delivery}");
    }
}

#[test]
fn invalid_config_map_is_denied_once_for_all_its_workloads() {
    let mut namespace = Namespace::new(TestSettings::profile("production"));
    let sets: Vec<Value> = (0..52).map(|number| set(&format!("cache-{number}"), "1Gi")).collect();
    stands(&mut namespace, &sets);
    let stored = Arc::new(conf("maxmemory 512mb"));
    let denial = namespace.apply(&conf("maxmemory 512Mi"), Some(&stored)).1.denial.unwrap();
    assert!(denial.contains("\nconfig-not-accepted: StatefulSet cache-0: key redis.conf, line 1, "), "{denial}");
    assert!(denial.contains("; the same for 51 more workloads\n") && denial.lines().count() == 4, "{denial}");
}
