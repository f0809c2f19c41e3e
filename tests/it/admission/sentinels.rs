//! Sentinels of one master in several workloads: admission counts them as `check` does.

use std::sync::Arc;

use plimsoll::engine::{Hook, Request, Verdict};
use plimsoll::kubernetes::{Seen, Snapshot};
use serde_json::{Value, json};

use crate::support::command::piped;
use crate::support::namespace::{Namespace, warns_of};
use crate::support::policy::file_with_only;
use crate::support::releases::working_setup;

const RULES: [&str; 2] = ["too-few-sentinels", "quorum-not-majority"];

/// The ConfigMap, the witness with one Sentinel, and the set with two.
fn setup() -> [Value; 3] {
    <[Value; 3]>::try_from(working_setup("two-nodes-and-a-witness-by-name").split_off(1)).unwrap()
}

fn holding(objects: &[&Value]) -> Namespace {
    let objects: Vec<Arc<Value>> = objects.iter().map(|object| Arc::new((*object).clone())).collect();
    Namespace { snapshot: Snapshot::complete(&objects), ..Namespace::with_only("production", &RULES) }
}

/// The verdict on a create of `node` beside these objects. `check` has to deny the same.
#[track_caller]
fn create(node: &Value, others: &[&Value]) -> Verdict {
    let verdict = holding(others).apply(node, None).1;
    let items = [others, &[node]].concat();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
    let report = piped(&["check", "--policy", &file_with_only("production", &RULES), "-o", "json", "-"], list).json();
    let mut findings = report["findings"].as_array().unwrap().iter();
    let is_denied = findings.any(|found| found["workload"]["name"] == "node" && found["action"] == "deny");
    assert_eq!(is_denied, verdict.denial.is_some(), "{report:#}");
    verdict
}

/// The witness with a ConfigMap of its own, which says `to` in place of `from`.
fn witness_with(from: &str, to: &str) -> [Value; 2] {
    let [mut config, mut witness, _] = setup();
    config["metadata"]["name"] = json!("witness");
    config["data"]["sentinel.sh"] = json!(config["data"]["sentinel.sh"].as_str().unwrap().replace(from, to));
    witness["spec"]["template"]["spec"]["volumes"][0]["configMap"]["name"] = json!("witness");
    [config, witness]
}

#[test]
fn witness_sentinel_counts_toward_the_minimum_of_three() {
    let [config, witness, node] = setup();
    assert_eq!(holding(&[&config]).apply(&witness, None).1.denial, None, "it comes first");
    let [own_config, mut deployment] = witness_with("node-0.node", "node-0.node.shop.svc.cluster.local");
    deployment["kind"] = json!("Deployment");
    for others in [&[&config, &witness][..], &[&config, &own_config, &deployment]] {
        let verdict = create(&node, others);
        assert_eq!((verdict.denial, verdict.warnings), (None, Vec::new()));
    }
}

#[test]
fn sentinels_of_another_master_do_not_count() {
    let [config, _, node] = setup();
    assert!(create(&node, &[&config]).denial.is_some());
    for [own_config, witness] in [witness_with("main", "other"), witness_with("node-0.node", "cart-0.cart")] {
        let denial = create(&node, &[&config, &own_config, &witness]).denial.unwrap();
        assert!(denial.contains("\ntoo-few-sentinels: 2 Sentinels watch"), "{denial}");
    }
}

#[test]
fn unknown_peer_sentinel_downgrades_the_denial_to_a_warning() {
    let [config, mut in_secret, node] = setup();
    let pod = &mut in_secret["spec"]["template"]["spec"];
    pod["containers"][0]["command"] = json!(["valkey-sentinel", "/scripts/sentinel.conf"]);
    pod["volumes"] = json!([{"name": "scripts", "secret": {"secretName": "witness"}}]);
    let mut verdicts = vec![create(&node, &[&config, &in_secret]), create(&node, &[&in_secret])];
    for host in ["$(getent hosts node-0.node | cut -d' ' -f1)", "node-1.node"] {
        let [own_config, witness] = witness_with("node-0.node", host);
        verdicts.push(create(&node, &[&config, &own_config, &witness]));
    }
    let [elsewhere, mut pair] = witness_with("node-0.node", "node-0.node.store.svc");
    pair["spec"]["replicas"] = json!(2);
    pair["metadata"]["name"] = json!("node");
    verdicts.push(create(&pair, &[&elsewhere]));
    let mut namespace = holding(&[&config]);
    namespace.snapshot.insert_workloads("shop", &Seen::Unknown("the right to list".to_owned()));
    verdicts.push(namespace.apply(&node, None).1);
    for verdict in verdicts {
        assert!(verdict.denial.is_none() && warns_of(&verdict, "unknown-fact"), "{verdict:#?}");
    }
}

#[test]
fn scale_request_counts_the_witness_sentinel() {
    let [config, witness, node] = setup();
    let scaled = |replicas: u64| {
        let mut node = node.clone();
        node["spec"]["replicas"] = json!(replicas);
        Arc::new(node)
    };
    let mut namespace = holding(&[&config, &witness, &scaled(3)]);
    for (replicas, is_denied) in [(2, false), (1, true)] {
        let request = Namespace::request(&scaled(replicas), Some(&scaled(3)));
        let verdict = namespace.decide(Hook::Validate, &Request { subresource: Some("scale".to_owned()), ..request });
        assert_eq!(verdict.denial.is_some(), is_denied, "{replicas}: {verdict:#?}");
    }
}
