//! The objects of the generated cluster, namespace by namespace.

use serde_json::{Value, json};

use crate::support::releases::documents;

/// Redis workloads in a namespace.
pub(crate) const WORKLOADS: usize = 100;

/// StatefulSets of Redis and the ConfigMaps that they mount.
pub(crate) fn redis(namespace: &str) -> Vec<Value> {
    let mut objects = repeat(include_str!("../check/redis.yaml"), namespace, "cache", WORKLOADS);
    objects.retain(|object| object["kind"] != "Service");
    objects
}

/// A Service and a claim for each Redis, and ten other objects: two Deployments with two Pods each, three ConfigMaps, a Service.
pub(crate) fn surroundings(namespace: &str) -> Vec<Value> {
    let mut objects = Vec::new();
    for object in repeat(include_str!("../check/redis.yaml"), namespace, "cache", WORKLOADS) {
        if object["kind"] == "StatefulSet" {
            objects.push(claim_of(&object));
        } else if object["spec"]["clusterIP"] == "None" {
            objects.push(object);
        }
    }
    for deployment in repeat(include_str!("../check/deployment.yaml"), namespace, "app", 2 * WORKLOADS) {
        objects.extend([pod_of(&deployment), pod_of(&deployment), deployment]);
    }
    objects.extend(repeat(include_str!("../check/configmap.yaml"), namespace, "app", 3 * WORKLOADS));
    for mut service in repeat(include_str!("../check/service.yaml"), namespace, "app", WORKLOADS) {
        service["spec"]["clusterIP"] = json!("None"); // The range of addresses is too small for all.
        objects.push(service);
    }
    objects
}

fn repeat(template: &str, namespace: &str, prefix: &str, count: usize) -> Vec<Value> {
    let template = template.replace("NAMESPACE", namespace);
    (0..count).flat_map(|number| documents(&template.replace("NAME", &format!("{prefix}-{number}")))).collect()
}

fn claim_of(set: &Value) -> Value {
    let name = format!("data-{}-0", set["metadata"]["name"].as_str().unwrap());
    let spec = &set["spec"]["volumeClaimTemplates"][0]["spec"];
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec})
}

fn pod_of(deployment: &Value) -> Value {
    let name = &deployment["metadata"]["name"];
    let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": name, "controller": true});
    let metadata = json!({"generateName": name, "ownerReferences": [owner]});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": deployment["spec"]["template"]["spec"]})
}
