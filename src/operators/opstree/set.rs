//! The parts that all of OpsTree's StatefulSets have in common.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::kubernetes::{iter_strings_at, json};
use crate::operators::component::CONTAINER;
use crate::operators::draft::{Draft, POD, metadata, ping_probe};
use crate::operators::field::HANDLERS;
use crate::operators::resource::Resource;
use crate::operators::switch::Feature;

pub(super) const KUBERNETES_CONFIG: &str = "/spec/kubernetesConfig";
pub(super) const CLAIM: &str = "/spec/storage/volumeClaimTemplate";
pub(super) const PORT: &str = "/spec/port";

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
const SCHEDULING: [&str; 5] =
    ["affinity", "tolerations", "nodeSelector", "topologySpreadConstraints", "terminationGracePeriodSeconds"];

/// The name, labels and source fields of one StatefulSet that OpsTree's operator makes from a resource.
pub(super) struct Set {
    pub(super) name: String,
    /// The value of the label `redis_setup_type`, such as `standalone` or `cluster`.
    pub(super) setup: &'static str,
    /// The value of the label `role`, such as `leader`.
    pub(super) role: &'static str,
    /// The resource's block with the probe, PodDisruptionBudget and scheduling settings, such as `/spec` or
    /// `/spec/redisLeader`.
    pub(super) block: &'static str,
    /// The resource field with the number of Pods; `None` if the number is fixed.
    pub(super) size_field: Option<String>,
    /// The number of Pods if `size_field` is `None` or unset in the resource.
    pub(super) default_size: u64,
}

impl Set {
    /// Starts the StatefulSet with its name, size, labels and scheduling.
    pub(super) fn start<'a>(&self, resource: &'a Resource<'a>) -> Draft<'a> {
        let mut draft = Draft::new(resource, ("StatefulSet", &self.name), self.block);
        draft.set("/spec/replicas", self.default_size);
        if let Some(field) = &self.size_field {
            draft.copy("/spec/replicas", field);
        }
        draft.select(&json!({"app": self.name, "redis_setup_type": self.setup, "role": self.role}));
        draft.set(&format!("{CONTAINER}/name"), self.name.as_str());
        draft.copy(&format!("{CONTAINER}/securityContext"), &format!("{}/securityContext", self.block));
        draft.copy_each(POD, self.block, &SCHEDULING);
        draft
    }

    /// Adds the settings from the top level of the resource's `spec`. The Sentinels embedded in a `RedisReplication`
    /// don't get them.
    pub(super) fn add_shared(&self, draft: &mut Draft) {
        let resource = draft.resource;
        draft.govern(&format!("{}-headless", self.name));
        draft.copy_each(CONTAINER, KUBERNETES_CONFIG, &["image", "resources"]);
        draft.copy_each("/spec", KUBERNETES_CONFIG, &["updateStrategy", "persistentVolumeClaimRetentionPolicy"]);
        draft.copy("/spec/podManagementPolicy", "/spec/podManagementPolicy");
        draft.copy_each(POD, "/spec", &["priorityClassName", "serviceAccountName", "hostNetwork"]);
        draft.copy(&format!("{POD}/securityContext"), "/spec/podSecurityContext");
        draft.append(&format!("{CONTAINER}/env"), "/spec/env");
        copy_annotations(draft);
        for probe in ["livenessProbe", "readinessProbe"] {
            add_probe(draft, &format!("{CONTAINER}/{probe}"), &format!("{}/{probe}", self.block));
        }
        if resource.is_true("/spec/redisExporter/enabled") {
            let pointer = draft.push(&format!("{POD}/containers"), json!({"name": "redis-exporter"}));
            draft.map(&pointer, "/spec/redisExporter");
            draft.copy_each(&pointer, "/spec/redisExporter", &["image", "resources", "env"]);
        } else {
            draft.lacks(Feature::Exporter, "/spec/redisExporter/enabled", "true, and give its image");
        }
        for index in 0..resource.list("/spec/sidecars").len() {
            let (pointer, field) =
                (draft.push(&format!("{POD}/containers"), json!({})), format!("/spec/sidecars/{index}"));
            draft.map(&pointer, &field);
            draft.copy_each(&pointer, &field, &["name", "image", "resources", "env", "command", "securityContext"]);
            draft.copy(&format!("{pointer}/volumeMounts"), &format!("{field}/mountPath"));
        }
        self.add_budget(draft);
        self.add_external_service(draft);
        if let Some(host_port) = resource.number("/spec/hostPort") {
            let port = json!({"containerPort": self.port(resource), "hostPort": host_port});
            draft.push_from(&format!("{CONTAINER}/ports"), port, "/spec/hostPort");
        }
    }

    /// Returns the port of the servers or Sentinels. Only a `RedisCluster` can override the default port.
    pub(super) fn port(&self, resource: &Resource) -> u16 {
        match self.setup {
            "sentinel" => 26379,
            "cluster" => resource.number(PORT).and_then(|port| u16::try_from(port).ok()).unwrap_or(6379),
            _ => 6379,
        }
    }

    /// Generates the Service `NAME-additional` if its type is `LoadBalancer` or `NodePort`.
    fn add_external_service(&self, draft: &mut Draft) {
        const TYPE: &str = "/spec/kubernetesConfig/service/serviceType";
        let resource = draft.resource;
        let kind = resource.text_at(TYPE);
        let is_off = resource.get("/spec/kubernetesConfig/service/additional/enabled") == Some(&Value::Bool(false));
        // `RedisReplication` and `RedisSentinel` ignore `additional.enabled`, and a `RedisCluster` also gets a NodePort
        // for each Pod.
        let can_be_disabled = self.setup == "standalone" || (self.setup == "cluster" && kind == "LoadBalancer");
        if !matches!(kind, "LoadBalancer" | "NodePort") || (is_off && can_be_disabled) {
            return;
        }
        let mut annotations = Map::new();
        for field in ["/metadata/annotations", "/spec/kubernetesConfig/service/annotations"] {
            annotations.extend(resource.get(field).and_then(Value::as_object).cloned().unwrap_or_default());
        }
        let suffix = if is_off && self.setup == "cluster" { "0" } else { "additional" };
        let mut metadata = metadata(resource, &format!("{}-{suffix}", self.name));
        json_patch::merge(&mut metadata, &json!({"annotations": annotations}));
        let selector = draft.get("/spec/selector/matchLabels");
        let spec = json!({"type": kind, "selector": selector, "ports": [{"port": self.port(resource)}]});
        draft.make(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}), TYPE);
    }

    fn add_budget(&self, draft: &mut Draft) {
        let (resource, pdb) = (draft.resource, format!("{}/pdb", self.block));
        if self.setup == "standalone" {
            return;
        }
        if !resource.is_true(&format!("{pdb}/enabled")) {
            draft.lacks(Feature::DisruptionBudget, &format!("{pdb}/enabled"), "true");
            return;
        }
        let given = ["maxUnavailable", "minAvailable"]
            .into_iter()
            .find_map(|key| Some(json!({key: resource.get(&format!("{pdb}/{key}"))?})));
        let majority = resource.number("/spec/clusterSize").unwrap_or(self.default_size) / 2 + 1;
        let name = format!("{}-{}", resource.name.name, self.role);
        draft.protect(&name, given.unwrap_or_else(|| json!({"minAvailable": majority})), &pdb);
    }
}

/// Copies the resource's annotations into the Pod template as the operator does, except those in `ignoreAnnotations`.
fn copy_annotations(draft: &mut Draft) {
    const AT: &str = "/spec/template/metadata/annotations";
    let resource = draft.resource;
    let Some(mut annotations) = resource.get("/metadata/annotations").and_then(Value::as_object).cloned() else {
        return;
    };
    let ignored: BTreeSet<_> = iter_strings_at(resource.object, "/spec/kubernetesConfig/ignoreAnnotations").collect();
    annotations.retain(|key, _| key != LAST_APPLIED && !ignored.contains(key.as_str()));
    draft.map(AT, "/metadata/annotations");
    if !annotations.is_empty() {
        draft.set(AT, annotations);
    }
}

/// Adds a probe from the resource. If the resource sets only timings, the operator supplies its own handler.
fn add_probe(draft: &mut Draft, workload_pointer: &str, field_pointer: &str) {
    let mut probe = ping_probe(&[]);
    if let Some(given) = draft.resource.get(field_pointer).and_then(Value::as_object) {
        if HANDLERS.iter().any(|handler| json::get(given, handler).is_some_and(Value::is_object)) {
            probe = Value::Object(given.clone());
        } else if let Some(probe) = probe.as_object_mut() {
            probe.extend(
                given.iter().filter(|(_, value)| !value.is_null()).map(|(key, value)| (key.clone(), value.clone())),
            );
        }
    }
    draft.map(workload_pointer, field_pointer);
    draft.set(workload_pointer, probe);
}
