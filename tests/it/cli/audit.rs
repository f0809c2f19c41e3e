//! `plimsoll audit` of saved objects. Clusters are audited in `tests/it/cluster`, running servers in `tests/it/live`.

use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll};
use crate::support::statefulset::statefulset;

/// The finding says `deny`, and what runs goes on: both have to be told.
#[test]
fn audit_lists_workloads_that_would_be_denied_on_create() {
    let answer = plimsoll(&["audit", "--from-dump", "tests/fixtures/cases/equals.yaml"]);
    let says = "1 would be refused if created today\n  config-not-accepted (1): x/equals\n";
    assert!(answer.out.contains(says), "{}", answer.out);
}

#[test]
fn all_namespaces_flag_overrides_namespace_flag_for_a_dump() {
    let audit = |more: &[&str]| plimsoll(&[&["audit", "--from-dump", "tests/fixtures/stored"], more].concat()).out;
    assert!(!audit(&["-n", "elsewhere"]).contains("StatefulSet shop/cart"));
    assert_eq!(audit(&["-n", "elsewhere", "-A"]), audit(&["-A"]));
    assert!(audit(&["-A"]).contains("would meet denials if enforced: shop (1 workload)"));
}

#[test]
fn label_selector_filters_dumped_workloads() {
    let dump = json!(["cart", "ledger"].map(|name| statefulset(name).namespace("shop").label("team", name).build()));
    let audit = |selector| piped(&["audit", "--from-dump", "-", "-l", selector], dump.to_string());
    let selected = audit("team notin (cart)").out;
    assert!(selected.contains("shop/ledger") && !selected.contains("shop/cart"), "{selected}");
    assert!(audit("team in (cart").err.contains("is not a label selector"));
}

#[test]
fn dumped_nodes_are_reported_only_with_all_namespaces() {
    let status = json!({"allocatable": {"memory": "4Gi"}});
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": status});
    let dump = json!([node, statefulset("web").image("nginx").request("1Gi").build_pod()]).to_string();
    let nodes = |scope| piped(&["audit", "--from-dump", "-", "-o", "json", scope], dump.clone()).json()["nodes"].take();
    assert_eq!(nodes("-A")["requested_bytes"], 1 << 30);
    assert!(nodes("--namespace=shop").is_null());
}

#[test]
fn unsupported_operator_in_a_dump_fails_a_strict_audit() {
    let answer = plimsoll(&["audit", "--strict", "--from-dump", "tests/fixtures/cases/operators/other-operator.yaml"]);
    assert!(answer.code == 1 && answer.err.contains("is not supported"), "{}", answer.err);
}

#[test]
fn quota_without_status_is_reported_as_not_counted_yet() {
    let (metadata, spec) = (json!({"name": "team", "namespace": "shop"}), json!({"hard": {"memory": "4Gi"}}));
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec});
    let dump = json!([quota, statefulset("cart").namespace("shop").build()]);
    let said = piped(&["audit", "--from-dump", "-"], dump.to_string()).out;
    assert!(said.contains("has not counted its use yet"), "{said}");
}

#[test]
fn restart_note_is_omitted_for_zero_replicas() {
    for replicas in [0, 1] {
        let set = statefulset("cart").namespace("shop").request("256Mi").replicas(replicas).build();
        let said = piped(&["audit", "--from-dump", "-"], set.to_string()).out;
        assert_eq!(said.contains("restarts its Pods"), replicas > 0, "{said}");
    }
}

#[test]
fn missing_maxmemory_fixed_on_create_is_not_forecast_as_a_denial() {
    let mut set = statefulset("cart").namespace("shop").limit("1Gi").build();
    set["metadata"]["uid"] = json!("1");
    set["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--save", "", "--requirepass", "$(PASSWORD)"]);
    let answer = piped(&["audit", "-A", "--profile=production", "--from-dump", "-"], set.to_string());
    assert!(answer.out.contains("maxmemory-missing"), "{}", answer.out);
    assert!(answer.out.contains("could be enforced without a denial: shop"), "{}", answer.out);
    assert!(answer.out.contains(" 0 would be refused"), "{}", answer.out);
}

#[test]
fn adoptable_rules_match_the_rules_patched_after_adoption() {
    let defaults = json!({"type": "Container", "default": {"memory": "512Mi"}, "defaultRequest": {"memory": "128Mi"}});
    let metadata = json!({"name": "defaults", "namespace": "shop"});
    let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": {"limits": [defaults]}});
    let mut set = statefulset("cart").namespace("shop").build();
    let audit = ["audit", "-A", "-o", "json", "--from-dump", "-"];
    let before = piped(&audit, json!([range, set]).to_string()).json();
    set["metadata"]["annotations"] = json!({"plimsoll.dev/adopt": "true"});
    let adopted = piped(&audit, json!([range, set]).to_string()).json();
    let anyway = before["rollouts"][0]["patched"].as_array().unwrap();
    let mut gained = adopted["rollouts"][0]["patched"].as_array().unwrap().clone();
    // A rule that only the new maxmemory brings about has no finding yet.
    let found: Vec<&Value> = before["findings"].as_array().unwrap().iter().map(|finding| &finding["rule"]).collect();
    gained.retain(|rule| !anyway.contains(rule) && found.contains(&rule));
    assert!(!gained.is_empty(), "{adopted}");
    assert_eq!(before["adoptable"][0]["rules"], json!(gained));
}
