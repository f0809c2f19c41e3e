//! Large objects without a Redis server pass a real API server, which adds its `managedFields` to each review.

use serde_json::{Value, json};

use super::webhook::recommended;
use crate::support::statefulset::statefulset;

#[test]
fn large_objects_without_a_server_are_created_and_updated() {
    let Some(webhook) = recommended("large_objects_without_a_server_are_created_and_updated") else { return };
    let namespace = webhook.namespace("large-objects");
    let kubectl = |words: &[&str], input: &str| webhook.cluster.kubectl(&[words, &["-n", &namespace]].concat(), input);

    let ports: Value =
        (49_152..=50_152).map(|port| json!({"name": format!("udp-{port}"), "port": port, "protocol": "UDP"})).collect();
    let spec = json!({
        "type": "LoadBalancer", "allocateLoadBalancerNodePorts": false, "selector": {"app": "turn"}, "ports": ports,
    });
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "turn"}, "spec": spec});
    let data: Value = (0..8000).map(|at| (format!("redis_port_{at}"), json!("6379"))).collect();
    let settings = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "turn"}, "data": data});
    let env: Value = (0..4000).map(|at| json!({"name": format!("REDIS_{at}"), "value": "redis://cart"})).collect();
    let client = statefulset("turn").replicas(0).image("coturn/coturn:4").container("name", json!("turn"));
    let client = client.container("env", env);

    for object in [service, settings, client.clone().build_as("Deployment"), client.clone().build_pod()] {
        let ran = kubectl(&["create", "-f", "-"], &object.to_string());
        assert!(ran.ok, "{}: {}", object["kind"], ran.stderr);
    }
    kubectl(&["label", "service,configmap,deployment,pod", "turn", "team=media"], "").done();
    kubectl(&["set", "image", "deployment/turn", "turn=coturn/coturn:5"], "").done();
    kubectl(&["delete", "service,configmap,deployment,pod", "turn", "--wait=false"], "").done();

    let server = client.image("redis:7.4").build_as("Deployment");
    let refused = kubectl(&["create", "--dry-run=server", "-f", "-"], &server.to_string());
    assert!(refused.stderr.contains("onBudget: deny"), "{}", refused.stderr);
}
