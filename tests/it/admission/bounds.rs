//! Rules, fixes and messages work for each server, workload and value of a mark. Each of these has a bound, and what is past it
//! is said.

use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::{Quantity, Seen, Snapshot};
use plimsoll::patch::Mark;
use plimsoll::policy::Mode;
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

const UNCHECKED: &str = "it was not checked with all workloads";

/// A workload of so many servers without a maxmemory.
fn servers(count: usize) -> Value {
    let mut set = statefulset("a").namespace("shop").args(&[]).build();
    let containers = &mut set["spec"]["template"]["spec"]["containers"];
    let mut all = vec![containers[0].clone(); count];
    for (at, server) in all.iter_mut().enumerate() {
        server["name"] = json!(format!("r{at}"));
    }
    *containers = all.into();
    set
}

/// The verdict on a ConfigMap that gets a wrong line, beside these workloads.
fn break_config_map(workloads: &Seen<Vec<Arc<Value>>>) -> Verdict {
    let mut namespace = Namespace::with_only("production", &["config-not-accepted"]);
    // A denial would come without warnings.
    namespace.policies = namespace.policies.capped(Mode::Warn);
    namespace.snapshot.insert_workloads("shop", workloads);
    let [old, new] = ["port 1", "port none"].map(|text| Arc::new(in_namespace(config_map("conf", text), "shop")));
    namespace.decide(Hook::Validate, &Namespace::request(&new, Some(&old)))
}

fn readers(count: usize) -> Seen<Vec<Arc<Value>>> {
    let sets = (0..count).map(|at| statefulset(&format!("s{at}")).namespace("shop").args(&["/conf/redis.conf"]));
    let source = json!({"configMap": {"name": "conf"}});
    Seen::Found(sets.map(|set| Arc::new(set.volume("conf", "/conf", source.clone()).build())).collect())
}

#[test]
fn servers_beyond_16_per_pod_are_unknown_and_the_first_16_are_patched() {
    let mut namespace = Namespace::with_only("baseline", &["maxmemory-missing"]);
    let (stored, _) = namespace.apply(&servers(20), None);
    assert_eq!(Mark::of(&stored).entries.len(), 16);
    assert_eq!(namespace.apply(&servers(20), Some(&stored)).0, stored);
    let model = Workload::read(&stored, &Snapshot::new()).unwrap().to_json().to_string();
    assert!(model.contains("a Pod with at most 16 servers"), "{model}");
}

#[test]
fn config_map_update_warns_of_unchecked_workloads() {
    let is_told = |verdict: &Verdict| verdict.warnings.iter().any(|warning| warning.contains(UNCHECKED));
    assert!(!is_told(&break_config_map(&readers(100))));
    assert!(is_told(&break_config_map(&Seen::Unknown("an answer".to_owned()))));
    let crowded = break_config_map(&readers(1000));
    assert!(is_told(&crowded) && crowded.audit_annotations.contains_key("unchecked"));
    assert!((100..500).contains(&crowded.judged.len()), "{}", crowded.judged.len());
}

#[test]
fn denial_truncates_a_long_list_of_findings() {
    let mut namespace = Namespace::with_only("production", &["config-not-accepted"]);
    let options: Vec<String> = (0..60).flat_map(|at| [format!("--no{at}"), "1".to_owned()]).collect();
    let set = statefulset("a").namespace("shop").image("redis:7.0.15").container("args", json!(options)).build();
    let denial = namespace.apply(&set, None).1.denial.unwrap();
    assert!(denial.contains("\nand 10 more\n"), "{denial}");
}

#[test]
fn mark_with_too_many_entries_is_read_as_empty() {
    for (containers, each, read) in [(8, 8, 64), (1, 9, 0), (65, 1, 0)] {
        let mut mark = json!({"v": 1});
        for at in 0..containers * each {
            mark[format!("r{}/d{at}", at % containers)] = json!({"via": "args", "set": "1"});
        }
        let object = json!({"metadata": {"annotations": {"plimsoll.dev/applied": mark.to_string()}}});
        assert_eq!(Mark::of(&object).entries.len(), read, "{containers} of {each}");
    }
}

#[test]
fn patch_is_dropped_if_its_mark_would_be_too_large() {
    let mut set = servers(1);
    let server = &mut set["spec"]["template"]["spec"]["containers"][0];
    (server["name"], server["resources"]["requests"]["memory"]) = (json!("a".repeat(70_000)), json!("1Mi"));
    let mut namespace = Namespace::with_only("baseline", &["memory-request-below-limit"]);
    let verdict = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(set), None));
    assert!(verdict.patch.is_empty() && verdict.unsettled);
}

#[test]
fn overlong_quantity_fails_to_parse() {
    assert!(Quantity::parse(&format!("{}1Gi", "0".repeat(200))).is_err());
}

#[test]
fn long_probes_leave_maxmemory_and_the_liveness_timeout_known() {
    let script = format!("timeout 1 redis-cli ping # {}", "x".repeat(5000));
    let set = statefulset("a").args(&["--maxmemory", "9gb"]);
    let set = set.container("livenessProbe", json!({"exec": {"command": ["sh", "-c", script]}}));
    let set = set.container("readinessProbe", json!({"httpGet": {"port": 80, "path": "/a".repeat(600)}})).build();
    let server = Workload::read(&set, &Snapshot::new()).unwrap().containers.remove(0);
    assert!(server.config.unwrap().maxmemory.is_known() && server.probes.liveness.unwrap().inner.is_some());
}

#[test]
fn overlay_is_skipped_if_a_lifecycle_hook_is_too_long_to_search() {
    let mut files = in_namespace(config_map("conf", "port 6379"), "shop");
    for at in 0..500 {
        files["data"][format!("s{at}.sh")] = json!(":");
    }
    let mut namespace = Namespace::with_only("baseline", &["maxmemory-missing"]);
    namespace.snapshot.insert_object(Arc::new(files));
    for (bytes, is_overlaid) in [(1, true), (60_000, false)] {
        let hook = json!({"preStop": {"exec": {"command": ["echo", "x".repeat(bytes)]}}});
        let set = statefulset("a").namespace("shop").args(&[]).container("lifecycle", hook);
        let set = set.command(&["sh", "-c", "set -e\nexec redis-server /conf/redis.conf"]);
        let set = set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}})).build();
        let entries = Mark::of(&namespace.apply(&set, None).0).entries;
        let mut vias = entries.values().filter_map(|entry| entry.via.as_deref());
        assert_eq!(vias.any(|via| via.starts_with("overlay:")), is_overlaid, "{bytes}");
    }
}
