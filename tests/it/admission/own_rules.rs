//! Custom rules on init containers, and on the servers of a whole release.

use plimsoll::policy::Policies;
use serde_json::{Value, json};

use crate::support::command::{piped, root};
use crate::support::namespace::Namespace;
use crate::support::policy::{only, policy_file};
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{headless_service, statefulset};

fn policy(expression: &str) -> String {
    let rule = json!({"name": "own", "expression": expression, "message": "it breaks our rule", "action": "deny"});
    only("baseline", &[], &format!("customRules: [{rule}]"))
}

fn is_denied(expression: &str, object: &Value) -> bool {
    let policies = Policies::parse(&[("policy.yaml".to_owned(), policy(expression))]).unwrap();
    Namespace { policies, ..Namespace::new(TestSettings::profile("baseline")) }.apply(object, None).1.denial.is_some()
}

/// Counts the workloads for which `check` knows that they have so many servers.
fn count_with(servers: u64, objects: &[Value]) -> usize {
    let file = policy_file(&format!("servers-{servers}"), &policy(&format!("workload.servers != {servers}")));
    let report = piped(&["check", "-", "--policy", &file, "-o", "json"], json!(objects).to_string()).json();
    report["findings"].as_array().unwrap().iter().filter(|found| found["message"] == "it breaks our rule").count()
}

#[test]
fn custom_rules_see_init_containers_separately_from_containers() {
    let mut set = statefulset("cart").build();
    let rule = "workload.init_containers.all(c, c.image.startsWith('redis'))";
    assert!(!is_denied(rule, &set));
    set["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "prepare", "image": "busybox:1.36"}]);
    assert!(is_denied(rule, &set));
    assert!(!is_denied(&rule.replace("init_", ""), &set));
}

#[test]
fn server_count_includes_replicas_but_not_unrelated_workloads() {
    let replicas = statefulset("cart-replicas").replicas(3).args(&["--replicaof", "cart", "6379"]).build();
    let objects = [replicas, statefulset("cart").build(), headless_service("cart"), statefulset("wiki").build()];
    assert_eq!((count_with(4, &objects), count_with(1, &objects)), (2, 1));
    assert_eq!(count_with(3, &objects[..1]), 0, "the master is unseen");

    let text = std::fs::read_to_string(root().join("tests/fixtures/releases/bitnami-replication.yaml")).unwrap();
    let release = documents(&text);
    let pods = release.iter().filter_map(|object| object["spec"]["replicas"].as_u64()).sum();
    assert_eq!(count_with(pods, &release), 2);
}

#[test]
fn server_count_rule_denies_only_if_a_single_workload_determines_the_count() {
    let rule = "!has(workload.servers) || workload.servers >= 3";
    assert!(!is_denied(rule, &statefulset("cart").build()), "its replicas may follow");
    let whole = |pods| statefulset("cart").replicas(pods).args(&["--replicaof", "cart-0.cart", "6379"]).build();
    assert!(is_denied(rule, &whole(2)) && !is_denied(rule, &whole(3)));
}
