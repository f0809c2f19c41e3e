//! The index of workloads, on a real API server whose audit log shows each list.

use std::fs;

use serde_json::{Value, json};

use super::manifests::{Release, list, sentinels};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::releases::second_day;
use crate::support::settings::TestSettings;
use crate::support::webhook::{Webhook, production, recommended, with_controllers};

/// Counts the lists of workloads and Services that a webhook has made in a namespace.
fn count_lists(webhook: &Webhook, namespace: &str) -> usize {
    list_listed_resources(webhook, namespace).len()
}

fn list_listed_resources(webhook: &Webhook, namespace: &str) -> Vec<Value> {
    let log = fs::read_to_string(webhook.cluster.folder().join("audit.log")).unwrap();
    let events = log.lines().filter(|line| line.contains(namespace) && !line.contains("autoscalers"));
    let events = events.filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let lists = events.filter(|event| event["verb"] == "list" && event["objectRef"]["namespace"] == namespace);
    lists.map(|event| event["objectRef"]["resource"].clone()).collect()
}

/// Stores the objects before the webhook covers their namespace, so that only a watch can tell of them.
fn store_unseen(webhook: &Webhook, name: &str, objects: &[Value]) -> String {
    webhook.await_index();
    let namespace = webhook.cluster.namespace(name);
    webhook.cluster.apply(&namespace, &list(objects));
    webhook.cover(&namespace);
    namespace
}

fn create_dry(webhook: &Webhook, namespace: &str, object: &Value) -> String {
    webhook.cluster.kubectl(&["create", "--dry-run=server", "-n", namespace, "-f", "-"], &object.to_string()).stderr
}

#[test]
fn config_map_pvc_and_service_reviews_find_the_workload_without_a_list_call() {
    let Some(webhook) = production("config_map_pvc_and_service_reviews_find_the_workload_without_a_list_call") else {
        return;
    };
    let objects = sentinels(|objects| {
        let claim = json!({"name": "data", "persistentVolumeClaim": {"claimName": "redis-data"}});
        let spec = &mut objects[2]["spec"]["template"]["spec"];
        spec["volumes"].as_array_mut().unwrap().push(claim);
        spec["containers"][0]["args"] = json!(["/conf/redis.conf", "--appendonly", "yes"]);
        spec["containers"][0]["volumeMounts"]
            .as_array_mut()
            .unwrap()
            .push(json!({"name": "data", "mountPath": "/data"}));
    });
    let namespace = store_unseen(webhook, "indexed", &objects[2..]);
    let mut refused = objects[0].clone();
    refused["data"]["redis.conf"] = json!("maxmemory 512Mi\n");
    wait_until("the watch", PATIENCE, || {
        let told = create_dry(webhook, &namespace, &refused);
        if told.contains("config-not-accepted") { Ok(()) } else { Err(told) }
    });
    let metrics = webhook.metrics();
    assert!(metrics.contains("\nplimsoll_index_ready 1\n"), "{metrics}");
    let indexed = metrics.lines().find_map(|line| line.strip_prefix("plimsoll_index_objects ")?.parse::<u32>().ok());
    assert!(indexed > Some(0), "{metrics}");
    webhook.cluster.apply(&namespace, &objects[0].to_string());

    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "redis-data"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "100Mi"}}},
    });
    let told = create_dry(webhook, &namespace, &claim);
    assert!(told.contains("volume-too-small"), "{told}");
    let mut service = objects[1].clone();
    service["spec"].as_object_mut().unwrap().remove("clusterIP");
    webhook.cluster.apply(&namespace, &service.to_string());
    assert_eq!(webhook.cluster.get("service", &namespace, "votes")["spec"]["clusterIP"], "None");
    assert_eq!(count_lists(webhook, &namespace), 0);
}

#[test]
fn workload_review_finds_its_load_balancer_without_a_list_call() {
    let Some(cluster) = with_controllers("workload_review_finds_its_load_balancer_without_a_list_call") else { return };
    let webhook = Webhook::start(cluster, "indexed-services", TestSettings::profile("baseline"));
    let balancer = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "public"},
        "spec": {"type": "LoadBalancer", "selector": {"app": "cart"}, "ports": [{"port": 6379}]},
    });
    let namespace = store_unseen(&webhook, "indexed-services", &[balancer]);
    wait_until("the watch", PATIENCE, || {
        let told = create_dry(&webhook, &namespace, &Release::new("cart").set());
        if told.contains("exposed-outside") { Ok(()) } else { Err(told) }
    });
    assert_eq!(count_lists(&webhook, &namespace), 0);
}

#[test]
fn quota_counts_many_deployments_without_a_list_call() {
    let Some(webhook) = recommended("quota_counts_many_deployments_without_a_list_call") else { return };
    let mut objects = second_day("quota");
    let redis = objects.pop().unwrap();
    for number in 0..50 {
        let mut idle = objects[1].clone();
        idle["metadata"]["name"] = json!(format!("idle-{number}"));
        idle["spec"]["replicas"] = json!(0);
        idle["spec"]["selector"]["matchLabels"]["app"] = json!(format!("idle-{number}"));
        idle["spec"]["template"]["metadata"]["labels"]["app"] = json!(format!("idle-{number}"));
        objects.push(idle);
    }
    let namespace = store_unseen(webhook, "indexed-quota", &objects);
    let count = || list_listed_resources(webhook, &namespace).iter().filter(|listed| **listed == "deployments").count();
    wait_until("the quota's use and the watch", PATIENCE, || {
        let before = count();
        let told = create_dry(webhook, &namespace, &redis);
        let is_right = told.contains("ResourceQuota team must keep 400Mi for a rollout of Deployment web");
        if is_right && count() == before { Ok(()) } else { Err(told) }
    });
}

#[test]
fn sentinels_missing_from_the_index_are_listed_before_a_denial() {
    let Some(webhook) = production("sentinels_missing_from_the_index_are_listed_before_a_denial") else { return };
    let script = "cp /conf/watch.conf /tmp/a.conf\nexec redis-server /tmp/a.conf --sentinel\n";
    let objects = sentinels(|objects| {
        objects[0]["data"]["watch.conf"] = objects[0]["data"]["sentinel.conf"].clone();
        objects[0]["data"]["start.sh"] = json!(script);
        objects[2]["spec"]["replicas"] = json!(2);
    });
    // Only its script says that it is a Sentinel.
    let mut witness = objects[2].clone();
    witness["metadata"]["name"] = json!("witness");
    witness["spec"]["replicas"] = json!(1);
    witness["spec"]["template"]["spec"]["containers"] = json!([{
        "name": "witness", "image": "redis:7.4", "command": ["sh", "/conf/start.sh"],
        "volumeMounts": [{"name": "conf", "mountPath": "/conf"}],
    }]);
    let namespace = store_unseen(webhook, "hidden-witness", &[objects[0].clone(), objects[1].clone(), witness]);
    webhook.cluster.apply(&namespace, &objects[2].to_string());
    assert!(count_lists(webhook, &namespace) > 0);
}
