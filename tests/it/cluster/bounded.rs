//! The main job with kubectl on a real API server: each new server is bounded or refused, in any order of its objects.

use std::fs;

use serde_json::{Value, json};

use super::bad_config_maps::assert_answer;
use super::release_walk::resilient;
use super::takeover_walk::{Tool, send};
use super::webhook::{Serve, Webhook, recommended, root, with_controllers};
use crate::support::releases::documents;
use crate::support::settings::TestSettings;

const SETTINGS: TestSettings = TestSettings::recommended();

fn read(name: &str) -> Vec<Value> {
    documents(&fs::read_to_string(root().join(format!("tests/fixtures/applies/{name}.yaml"))).unwrap())
}

fn claim() -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "votes"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}}})
}

/// Returns a Deployment that names no memory, and has its data on [`claim`].
fn mounting_claim() -> Value {
    let mut workload = read("no-limit").remove(0);
    workload["spec"]["strategy"] = json!({"type": "Recreate"});
    let pod = &mut workload["spec"]["template"]["spec"];
    pod["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "votes"}}]);
    pod["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    workload
}

fn server_of(workload: &Value) -> &Value {
    &workload["spec"]["template"]["spec"]["containers"][0]
}

fn find_maxmemory(workload: &Value) -> Option<&str> {
    let args = server_of(workload)["args"].as_array()?;
    args.iter().skip_while(|word| *word != "--maxmemory").nth(1)?.as_str()
}

#[test]
fn workload_before_its_config_map_is_denied_then_gets_maxmemory_on_reapply() {
    let Some(webhook) = recommended("the profile bounded") else { return };
    for name in ["workload-first", "workload-first-zero"] {
        let namespace = webhook.namespace(name);
        let apply = || send(webhook.cluster, Tool::ClientSide, &namespace, &read(name));
        assert_answer(&apply(), false, &["ConfigMap cart does not exist yet", "apply ConfigMap cart first"]);
        apply().done();
        assert_eq!(find_maxmemory(&webhook.cluster.get("statefulset", &namespace, "cart")), Some("481mb"));
    }
}

#[test]
fn valid_maxmemory_in_a_later_config_map_is_not_overridden() {
    let Some(webhook) = recommended("the profile bounded") else { return };
    let namespace = webhook.namespace("own-maxmemory-later");
    let mut objects = read("before");
    objects.reverse();
    assert!(!send(webhook.cluster, Tool::ClientSide, &namespace, &objects).ok);
    send(webhook.cluster, Tool::ClientSide, &namespace, &objects).done();
    assert_eq!(find_maxmemory(&webhook.cluster.get("statefulset", &namespace, "cart")), None);
}

#[test]
fn a_dry_run_passes_although_it_stores_no_config_map() {
    let Some(webhook) = recommended("the profile bounded") else { return };
    let namespace = webhook.namespace("dry-run-of-both");
    let words = ["apply", "--dry-run=server", "-n", &namespace, "-f", "-"];
    webhook.cluster.kubectl(&words, &super::manifests::list(&read("before"))).done();
}

#[test]
fn one_apply_doubles_the_limit_and_maxmemory() {
    let Some(webhook) = resilient("workload") else { return };
    for tool in [Tool::ClientSide, Tool::ServerSide] {
        let namespace = webhook.namespace(&format!("doubled-{tool:?}").to_lowercase());
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "cart"},
            "spec": {"clusterIP": "None", "selector": {"app": "cart"}}});
        for name in ["before", "doubled"] {
            send(webhook.cluster, tool, &namespace, &[vec![service.clone()], read(name)].concat()).done();
        }
        assert!(webhook.cluster.get("configmap", &namespace, "cart").to_string().contains("maxmemory 600mb"));
        let stored = webhook.cluster.get("statefulset", &namespace, "cart");
        assert_eq!(
            (find_maxmemory(&stored), &server_of(&stored)["resources"]["limits"]["memory"]),
            (None, &json!("1Gi"))
        );
    }
}

#[test]
fn rollout_after_removing_the_password_from_the_config_map_is_denied() {
    let Some(webhook) = resilient("workload") else { return };
    let namespace = webhook.namespace("password-removed");
    let apply = |name| send(webhook.cluster, Tool::ClientSide, &namespace, &read(name));
    apply("password-kept").done();
    assert_answer(&apply("password-removed"), false, &["auth-missing", "ConfigMap carts is already stored"]);
    let stored = webhook.cluster.get("deployment", &namespace, "carts");
    assert_eq!(stored["spec"]["template"]["metadata"]["annotations"]["checksum/config"], "one");
    apply("password-kept").done();
}

#[test]
fn default_memory_applies_on_create_and_survives_changes_of_the_flag() {
    let Some(cluster) = with_controllers("the default memory") else { return };
    let mut webhook = Webhook::start(cluster, "default-memory", SETTINGS);
    let namespace = webhook.namespace("default-memory");
    let mut manifest = read("no-limit");
    let created = send(cluster, Tool::ClientSide, &namespace, &manifest);
    assert_answer(&created, true, &["the default limit 512Mi holds 238mb of data"]);

    // Neither a lower default nor its removal takes memory from the server.
    for (step, option) in [None, Some("--default-memory=128Mi"), Some("--default-memory=none")].into_iter().enumerate()
    {
        if let Some(option) = option {
            webhook.restart(Serve::from(SETTINGS).flags(&[option]), &namespace);
        }
        manifest[0]["spec"]["template"]["metadata"]["annotations"] = json!({"step": step.to_string()});
        send(cluster, Tool::ClientSide, &namespace, &manifest).done();
        let stored = cluster.get("deployment", &namespace, "votes");
        // The API server copies the limit to the request of each Pod.
        let memory = json!({"limits": {"memory": "512Mi"}});
        assert_eq!((&server_of(&stored)["resources"], find_maxmemory(&stored)), (&memory, Some("238mb")), "{option:?}");
    }
    manifest[0]["metadata"]["name"] = json!("polls");
    manifest[0]["spec"]["selector"]["matchLabels"]["app"] = json!("polls");
    manifest[0]["spec"]["template"]["metadata"]["labels"]["app"] = json!("polls");
    let refused = send(cluster, Tool::ClientSide, &namespace, &manifest);
    assert_answer(&refused, false, &["requests: {memory: 1Gi}", "limits: {memory: 1Gi}"]);
}

#[test]
fn default_memory_is_not_applied_with_a_limit_range_or_existing_data() {
    let Some(cluster) = with_controllers("the default memory") else { return };
    let webhook = Webhook::start(cluster, "default-later", SETTINGS);
    let namespace = webhook.namespace("default-limit-range");
    let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "memory"},
        "spec": {"limits": [{"type": "Container", "default": {"memory": "1Gi"}}]}});
    send(cluster, Tool::ClientSide, &namespace, &[vec![range], read("no-limit")].concat()).done();
    assert_eq!(find_maxmemory(&cluster.get("deployment", &namespace, "votes")), Some("481mb"));

    let namespace = webhook.namespace("default-old-data");
    let mut claim = claim();
    claim["spec"]["dataSource"] = json!({"kind": "PersistentVolumeClaim", "name": "earlier"});
    cluster.create(&namespace, &claim);
    cluster.bind_claim(&namespace, "votes");
    assert_answer(&send(cluster, Tool::ClientSide, &namespace, &[mounting_claim()]), true, &["memory-limit-missing"]);
    assert_eq!(server_of(&cluster.get("deployment", &namespace, "votes"))["resources"], json!({}));
}

#[test]
fn a_new_claim_that_binds_at_once_lifts_no_refusal() {
    let Some(cluster) = with_controllers("the profile bounded") else { return };
    let webhook = Webhook::start(cluster, "no-default", SETTINGS.without_default_memory());
    let namespace = webhook.namespace("bound-at-once");
    cluster.create(&namespace, &claim());
    cluster.bind_claim(&namespace, "votes");
    let mut workload = mounting_claim();
    assert_answer(&send(cluster, Tool::ClientSide, &namespace, &[workload.clone()]), false, &["memory-limit-missing"]);
    workload["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "1Gi"}});
    send(cluster, Tool::ClientSide, &namespace, &[workload]).done();
    assert_eq!(find_maxmemory(&cluster.get("deployment", &namespace, "votes")), Some("481mb"));
}

#[test]
fn a_service_with_the_bus_port_is_created_headless_and_can_be_applied_again() {
    let Some(webhook) = recommended("the profile bounded") else { return };
    let namespace = webhook.namespace("bus-service");
    let service = [json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "shards"}, "spec": {
        "selector": {"app": "shards"}, "ports": [{"name": "client", "port": 6379}, {"name": "gossip", "port": 16379}]}})];
    assert_answer(&send(webhook.cluster, Tool::ClientSide, &namespace, &service), true, &["bus port", "DNS name"]);
    for tool in [Tool::ClientSide, Tool::ServerSide, Tool::Replace] {
        send(webhook.cluster, tool, &namespace, &service).done();
        assert_eq!(webhook.cluster.get("service", &namespace, "shards")["spec"]["clusterIP"], "None");
    }
}
