//! Filters the objects that an audit lists in a cluster. It keeps possible Redis workloads and their related objects,
//! and strips the fields that no rule reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt as _;
use kube::api::DynamicObject;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::cluster::{api_resource_for_kind, item_of_list, to_json_with_type_meta};
use crate::kubernetes::managers::{VPA_ANNOTATIONS, trim_managed_fields};
use crate::kubernetes::{
    Kind, KindRole, NamedClient, ObjectRef, Snapshot, array_at, find_deployment_of_argo_rollout, json, text_at,
};
use crate::workload::Reading;

/// The annotation in which kubectl stores a second copy of the whole manifest.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The status fields that are kept for every kind: a DaemonSet's node count, a claim's capacity, a quota's limits and
/// usage, a Pod's phase, and the number of a workload's up-to-date Pods.
const KEPT_STATUS_FIELDS: [&str; 8] = [
    "capacity",
    "desiredNumberScheduled",
    "hard",
    "observedGeneration",
    "phase",
    "updatedNumberScheduled",
    "updatedReplicas",
    "used",
];

/// The additional status fields that are kept for workloads, to detect a lack of ready Pods.
const READINESS_STATUS_FIELDS: [&str; 5] =
    ["conditions", "currentNumberScheduled", "numberReady", "readyReplicas", "replicas"];

/// Returns true if the audit can skip an object whose controller has this kind: the controller is a Job, whose Pods run
/// to completion, or it is audited itself and the Pod still matches its template.
fn is_covered_by_controller(controller_api_version: &str, controller_kind: &str, is_pod_resized: bool) -> bool {
    let known = Kind::of(&ObjectRef::new(controller_api_version, controller_kind, "", ""));
    controller_kind == "Job"
        || (!is_pod_resized && controller_kind != "Pod" && known.is_some_and(|kind| kind.template.is_some()))
}

/// Returns true if the resources of a Pod may differ from its template's. An in-place resize raises the Pod's
/// generation.
fn may_be_resized_pod(kind: &Kind, generation: Option<i64>, is_autoscaled: bool) -> bool {
    kind.name == "Pod" && (is_autoscaled || generation > Some(1))
}

/// Parses an item of a list response and strips its unread fields; `None` if no rule needs the object.
pub(super) fn parse_and_trim_if_relevant(kind: &Kind, item_json: &str) -> Option<Value> {
    let is_workload = matches!(kind.role, KindRole::Workload | KindRole::Controller);
    if is_workload && is_item_covered_by_controller(kind, item_json) {
        return None;
    }
    trim_object_if_relevant(kind, item_of_list(kind, item_json)?)
}

/// Reduces a parsed object to the fields that rules read; `None` if no rule needs it. The caller has already skipped
/// objects that their controller covers.
fn trim_object_if_relevant(kind: &Kind, mut object: Value) -> Option<Value> {
    let is_workload = matches!(kind.role, KindRole::Workload | KindRole::Controller);
    if is_workload
        && !kind.is_redis_operator_custom_resource()
        && !looks_like_redis(kind, &object)
        && find_deployment_of_argo_rollout(&object).is_none()
        && matches!(Reading::of_object(&object, &Snapshot::new()), Reading::NotRedis)
    {
        return summarise_if_possible_redis_client(&object);
    }
    if *kind == Kind::CRON_JOB {
        return summarise_if_possible_redis_client(&object);
    }
    if *kind == Kind::PROMETHEUS_RULE && !json::mentions(&object["spec"], "redis_") {
        return None;
    }
    remove_unused_fields(&mut object);
    Some(object)
}

/// Reduces a workload that is not Redis to the names that it connects to and its labels; `None` if it has neither.
fn summarise_if_possible_redis_client(object: &Value) -> Option<Value> {
    let NamedClient { name, client } = NamedClient::from_workload_or_stub_object(object);
    let is_job = name.kind == Kind::CRON_JOB.name;
    (is_job || client.may_be_client() || client.pods.is_some()).then(|| client.to_stub_object_with_client_facts(&name))
}

/// Returns true if a label, a container's name or image, or a port suggests Redis, as in the webhook's match
/// conditions. Such a workload is kept, since a policy's `images` may make it a server, and policies change during a
/// watch.
fn looks_like_redis(kind: &Kind, object: &Value) -> bool {
    let names_redis = |text: &str| ["redis", "valkey", "keydb"].iter().any(|name| text.contains(name));
    let Some(template) = kind.template.and_then(|template| object.pointer(template)) else { return false };
    for container in array_at(template, "/spec/containers") {
        let mut ports = array_at(container, "/ports").iter().filter_map(|port| port.get("containerPort")?.as_i64());
        let is_named = names_redis(text_at(container, "/name")) || names_redis(text_at(container, "/image"));
        if is_named || ports.any(|port| matches!(port, 6379 | 26379)) {
            return true;
        }
    }
    let labels = json::at(object, "/metadata/labels").and_then(Value::as_object);
    labels.is_some_and(|labels| labels.values().filter_map(Value::as_str).any(names_redis))
}

/// Reduces a watched object like a listed one, and also drops `resourceVersion`, which changes even if the kept fields
/// do not.
pub(super) fn trim_watched_object_if_relevant(kind: &Kind, object: &DynamicObject) -> Option<Arc<Value>> {
    let is_workload = matches!(kind.role, KindRole::Workload | KindRole::Controller);
    let mut owners = object.owner_references().iter().filter(|owner| owner.controller == Some(true));
    let is_autoscaled = VPA_ANNOTATIONS.iter().any(|key| object.annotations().contains_key(*key));
    let is_resized = may_be_resized_pod(kind, object.metadata.generation, is_autoscaled);
    if is_workload && owners.any(|owner| is_covered_by_controller(&owner.api_version, &owner.kind, is_resized)) {
        return None;
    }
    let mut object = trim_object_if_relevant(kind, to_json_with_type_meta(object, &api_resource_for_kind(kind)))?;
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.shift_remove("resourceVersion");
    }
    Some(Arc::new(json::compact(object)))
}

/// Returns true if a listed object can be skipped because its controller covers it. Only the metadata is parsed, since
/// a cluster has many Pods.
fn is_item_covered_by_controller(kind: &Kind, item_json: &str) -> bool {
    #[derive(Deserialize)]
    struct Item {
        metadata: Metadata,
    }
    #[derive(Deserialize)]
    struct Metadata {
        #[serde(default, rename = "ownerReferences")]
        owners: Vec<Owner>,
        generation: Option<i64>,
        #[expect(clippy::zero_sized_map_values, reason = "only the keys of a JSON object are read")]
        annotations: Option<BTreeMap<String, IgnoredAny>>,
    }
    #[derive(Deserialize)]
    struct Owner {
        #[serde(default, rename = "apiVersion")]
        api_version: String,
        kind: String,
        #[serde(default)]
        controller: bool,
    }
    let Ok(Item { metadata }) = serde_json::from_str(item_json) else { return false };
    let is_autoscaled =
        metadata.annotations.is_some_and(|keys| VPA_ANNOTATIONS.iter().any(|key| keys.contains_key(*key)));
    let is_resized = may_be_resized_pod(kind, metadata.generation, is_autoscaled);
    let mut controllers = metadata.owners.iter().filter(|owner| owner.controller);
    controllers.any(|owner| is_covered_by_controller(&owner.api_version, &owner.kind, is_resized))
}

/// Removes the large fields that no rule reads: `managedFields`, kubectl's last-applied annotation and most of the
/// status.
pub(super) fn remove_unused_fields(object: &mut Value) {
    trim_managed_fields(object);
    if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations.shift_remove(LAST_APPLIED);
    }
    let has_pods = Kind::of(&ObjectRef::of(object)).is_some_and(|kind| kind.template.is_some());
    if let Some(status) = object.get_mut("status").and_then(Value::as_object_mut) {
        status.retain(|field, _| {
            KEPT_STATUS_FIELDS.contains(&field.as_str())
                || (has_pods && READINESS_STATUS_FIELDS.contains(&field.as_str()))
        });
    }
}

/// Lists the names of all ConfigMaps that a workload mounts or takes environment variables from.
pub(super) fn list_config_map_names_in_spec(object: &Value) -> Vec<&str> {
    let mut names = Vec::new();
    if let Some(spec) = json::at(object, "/spec") {
        collect_config_map_names(spec, &mut names);
    }
    names
}

/// Adds the ConfigMap names under `value` to `names`: those in volumes, projected sources, `envFrom` and `valueFrom`.
fn collect_config_map_names<'a>(value: &'a Value, names: &mut Vec<&'a str>) {
    match value {
        Value::Object(fields) => {
            for (field, value) in fields {
                let is_reference = matches!(field.as_str(), "configMap" | "configMapRef" | "configMapKeyRef");
                if is_reference {
                    names.extend(value.get("name").and_then(Value::as_str));
                }
                // The custom resources of the OpsTree operator give the ConfigMap's name directly, as a string.
                if field == "additionalRedisConfig" {
                    names.extend(value.as_str());
                }
                collect_config_map_names(value, names);
            }
        }
        Value::Array(values) => values.iter().for_each(|value| collect_config_map_names(value, names)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn kind(name: &str) -> &'static Kind {
        Kind::named(name).unwrap()
    }

    #[test]
    fn keeps_only_workloads_that_may_be_redis() {
        let item = |image: &str, owner: &str| {
            let owners = json!([{"apiVersion": "apps/v1", "kind": owner, "name": "a", "controller": true}]);
            json!({"metadata": {"name": "a", "managedFields": [{}], "ownerReferences": owners},
                "spec": {"containers": [{"name": "a", "image": image}]}, "status": {"phase": "Running", "podIP": "x"}})
        };
        let kept = |image: &str, owner: &str| parse_and_trim_if_relevant(kind("pod"), &item(image, owner).to_string());
        assert_eq!(kept("nginx", "Custom"), None);
        assert!(kept("registry.example.com/shop-redis:3", "Custom").is_some(), "a policy may say what it is like");
        assert_eq!(kept("redis:7", "StatefulSet"), None);
        assert_eq!(kept("redis:7", "Job"), None);
        let pod = kept("redis:7", "Custom").unwrap();
        assert_eq!((&pod["kind"], &pod["status"]), (&json!("Pod"), &json!({"phase": "Running"})));
        assert!(pod["metadata"]["managedFields"].is_null());
    }

    #[test]
    fn keeps_the_labels_of_a_workload_that_is_no_client() {
        let spec = json!({"containers": [{"name": "web", "image": "nginx"}]});
        let template = json!({"metadata": {"labels": {"app": "quotes"}}, "spec": spec});
        let item = json!({"metadata": {"name": "web"}, "spec": {"template": template}});
        let stub = parse_and_trim_if_relevant(kind("deploy"), &item.to_string()).unwrap();
        assert!(stub["spec"].is_null() && NamedClient::from_workload_or_stub_object(&stub).client.pods.is_some());
    }

    #[test]
    fn finds_config_maps_in_variables_and_volumes() {
        let object = json!({"spec": {"template": {"spec": {
            "containers": [{"envFrom": [{"configMapRef": {"name": "a"}}],
                "env": [{"name": "X", "valueFrom": {"configMapKeyRef": {"name": "b", "key": "name"}}}]}],
            "volumes": [{"name": "v", "configMap": {"name": "c"}},
                {"name": "w", "projected": {"sources": [{"configMap": {"name": "d"}}, {"secret": {"name": "s"}}]}}],
        }}}});
        assert_eq!(list_config_map_names_in_spec(&object), ["a", "b", "c", "d"]);
    }
}
