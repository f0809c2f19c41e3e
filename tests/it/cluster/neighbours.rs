//! ConfigMaps and Services around a workload.

use serde_json::{Value, json};

use super::manifests::{Release, list, sentinels, without_namespace};
use super::rollouts;
use super::webhook::baseline;
use crate::support::control_plane::{ControlPlane, shared_with_helm};

const OVERLAID: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");

#[test]
fn invalid_redis_conf_in_a_config_map_is_denied_with_its_location() {
    let Some(webhook) = baseline("invalid_redis_conf_in_a_config_map_is_denied_with_its_location") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("refused");
    let mut objects = sentinels(|_| ());
    cluster.apply(&namespace, &list(&objects));
    objects[0]["data"]["redis.conf"] = json!("maxmemory-policy noeviction\nmaxmemory 512Mi\n");
    let ran = cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &objects[0].to_string());
    assert!(!ran.ok);
    insta::assert_snapshot!("configuration-denied", format!("{}{}", ran.stdout, ran.stderr));
    let stored = cluster.get("configmap", &namespace, "votes");
    assert!(stored["data"]["redis.conf"].as_str().unwrap().starts_with("maxmemory 700mb"));

    // The same where no workload reads it, or under a key that none reads.
    objects[0]["metadata"]["name"] = json!("redis-notes");
    cluster.apply(&namespace, &objects[0].to_string());
    let patch = json!({"data": {"notes.conf": "maxmemory 512Mi\n"}}).to_string();
    cluster.kubectl(&["patch", "configmap", "votes", "-n", &namespace, "-p", &patch], "").done();
}

/// In the order of Helm and of many files: while it can still be changed.
#[test]
fn service_named_headless_with_a_cluster_ip_warns_before_its_statefulset_exists() {
    const TEST: &str = "service_named_headless_with_a_cluster_ip_warns_before_its_statefulset_exists";
    let Some(webhook) = baseline(TEST) else { return };
    let namespace = webhook.namespace("early-service");
    let with_ip = |name: &'static str| {
        let mut service = Release::new(name).service();
        service["spec"].as_object_mut().unwrap().remove("clusterIP");
        service.to_string()
    };
    let told = webhook.cluster.apply(&namespace, &with_ip("cart-headless")).stderr;
    let expected = "Warning: Plimsoll: governing-service-not-headless: Service cart-headless has a cluster IP, but is named like a headless Service; \
                    if a StatefulSet is to name it, write clusterIP: None: it can't be changed later";
    assert!(told.contains(expected), "{told}");
    let told = webhook.cluster.apply(&namespace, &with_ip("redis")).stderr;
    assert!(!told.contains("Warning"), "{told}");
}

/// A Service as charts write it, without `clusterIP: None`.
fn meant_headless(name: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
        "spec": {"selector": {"app.kubernetes.io/name": "redis"}, "ports": [{"port": 6379, "targetPort": "redis"}]},
    })
}

#[test]
fn service_with_a_headless_name_is_made_headless_and_can_be_reapplied() {
    const TEST: &str = "service_with_a_headless_name_is_made_headless_and_can_be_reapplied";
    let (Some(cluster), Some(webhook)) = (shared_with_helm(TEST), baseline(TEST)) else { return };
    let namespace = webhook.namespace("meant-headless");
    let address = |name: &str| cluster.get("service", &namespace, name)["spec"]["clusterIP"].clone();
    let ways: [(&str, &[&str], &[&str]); 3] = [
        ("client-headless", &["apply"], &["apply"]),
        ("server-headless", &["apply", "--server-side"], &["apply", "--server-side"]),
        ("replaced-hl", &["create"], &["replace"]),
    ];
    for (name, create, update) in ways {
        let mut service = meant_headless(name);
        for (revision, verb) in [("1", create), ("1", update), ("2", update)] {
            service["metadata"]["labels"] = json!({"revision": revision});
            cluster.kubectl(&[verb, &["-n", &namespace, "-f", "-"]].concat(), &service.to_string()).done();
            assert_eq!(address(name), "None", "{name}");
        }
    }

    let chart = tempfile::tempdir().unwrap();
    std::fs::create_dir(chart.path().join("templates")).unwrap();
    std::fs::write(chart.path().join("Chart.yaml"), "{apiVersion: v2, name: cart, version: 1.0.0}").unwrap();
    for revision in ["1", "1", "2"] {
        for name in ["helm-headless", "helm"] {
            let mut service = meant_headless(name);
            service["metadata"]["labels"] = json!({"revision": revision});
            std::fs::write(chart.path().join(format!("templates/{name}.yaml")), service.to_string()).unwrap();
        }
        cluster.helm(&["upgrade", "--install", "cart", chart.path().to_str().unwrap(), "-n", &namespace]).done();
        assert_eq!(address("helm-headless"), "None");
        assert_ne!(address("helm"), "None");
    }
}

#[test]
fn service_created_after_its_statefulset_is_made_headless() {
    let Some(webhook) = baseline("service_created_after_its_statefulset_is_made_headless") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("late-service");
    let objects = sentinels(|objects| {
        objects[1]["spec"].as_object_mut().unwrap().remove("clusterIP");
    });
    cluster.apply(&namespace, &list(&[objects[0].clone(), objects[2].clone()]));
    let told = cluster.apply(&namespace, &objects[1].to_string()).stderr;
    assert_eq!(cluster.get("service", &namespace, "votes")["spec"]["clusterIP"], "None", "{told}");
    assert!(told.contains("fixed: make it headless"), "{told}");
    // It stays so: nothing about it is denied or refused later.
    cluster.apply(&namespace, &objects[1].to_string());

    let mut asking = Release::new("redis-peers").service();
    asking["spec"].as_object_mut().unwrap().remove("clusterIP");
    cluster.apply(&namespace, &asking.to_string());
    assert_ne!(cluster.get("service", &namespace, "redis-peers")["spec"]["clusterIP"], "None", "nobody asked");
    asking["metadata"] = json!({"name": "redis-asking", "annotations": {"plimsoll.dev/headless": "true"}});
    cluster.apply(&namespace, &asking.to_string());
    assert_eq!(cluster.get("service", &namespace, "redis-asking")["spec"]["clusterIP"], "None");
}

fn container(cluster: &ControlPlane, namespace: &str, name: &str) -> Value {
    cluster.get("statefulset", namespace, name)["spec"]["template"]["spec"]["containers"][0].clone()
}

#[test]
fn user_maxmemory_replaces_the_owned_value_only_at_the_next_rollout() {
    let Some(webhook) = baseline("user_maxmemory_replaces_the_owned_value_only_at_the_next_rollout") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("own-maxmemory");
    let mut votes = sentinels(|objects| objects[0]["data"]["redis.conf"] = json!("maxmemory-policy noeviction\n"));
    let mut ledger = without_namespace(OVERLAID);
    cluster.apply(&namespace, &list(&votes));
    cluster.apply(&namespace, &list(&ledger));
    let added = container(cluster, &namespace, "votes");
    assert_eq!(added["args"], json!(["/conf/redis.conf", "--maxmemory", "768mb"]));
    assert_eq!(container(cluster, &namespace, "ledger-master")["volumeMounts"][1]["name"], "config-plimsoll");

    votes[0]["data"]["redis.conf"] = json!("maxmemory-policy noeviction\nmaxmemory 300mb\n");
    let at = ledger.iter().position(|object| object["metadata"]["name"] == "ledger-configuration").unwrap();
    ledger[at]["data"]["master.conf"] = json!("dir /data\nmaxmemory 300mb\n");
    for (objects, name) in [(&votes, "votes"), (&ledger, "ledger-master")] {
        let before = cluster.get("statefulset", &namespace, name);
        let told = cluster.apply(&namespace, &list(objects)).stderr;
        let expected = format!("Warning: Plimsoll: maxmemory takes effect at the next rollout of StatefulSet/{name}");
        assert!(told.contains(&expected), "{told}");
        let after = cluster.get("statefulset", &namespace, name);
        assert_eq!(after["metadata"]["generation"], before["metadata"]["generation"], "{name}");
        assert_eq!(after["metadata"]["annotations"], before["metadata"]["annotations"], "{name}");
    }

    for (objects, name, image) in
        [(&mut votes, "votes", "redis:7.4.2"), (&mut ledger, "ledger-master", "r.example/bitnami/redis:7.4.2")]
    {
        let set = objects.iter_mut().find(|object| object["kind"] == "StatefulSet").unwrap();
        set["spec"]["template"]["spec"]["containers"][0]["image"] = json!(image);
        let manifest = set["spec"]["template"]["spec"].clone();
        cluster.apply(&namespace, &list(objects));
        assert_eq!(rollouts(cluster, "statefulset", &namespace, name), 2, "{name}");
        let stored = cluster.get("statefulset", &namespace, name);
        let template = &stored["spec"]["template"];
        for field in ["args", "volumeMounts"] {
            assert_eq!(template["spec"]["containers"][0][field], manifest["containers"][0][field], "{name}: {field}");
        }
        let volumes = |spec: &Value| spec["volumes"].as_array().unwrap().len();
        assert_eq!(volumes(&template["spec"]), volumes(&manifest), "{name}");
        let written = template["metadata"]["annotations"]["plimsoll.dev/maxmemory-conf"].as_str();
        assert_eq!(written, None, "{name}");
        let mark = stored["metadata"]["annotations"]["plimsoll.dev/applied"].as_str().unwrap_or_default();
        assert!(mark.contains("/maxmemory\":{\"via\""), "{name}: ours waits until theirs is gone: {mark}");
    }
}
