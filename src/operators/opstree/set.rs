//! The parts that all of OpsTree's StatefulSets have in common.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use crate::kubernetes::{iter_strings_at, json};
use crate::operators::component::CONTAINER;
use crate::operators::draft::{ComponentDraft, POD, build_ping_probe, metadata_in_resource_namespace};
use crate::operators::field::PROBE_HANDLERS;
use crate::operators::resource::OperatorResource;
use crate::operators::switch::OperatorFeature;

pub(super) const KUBERNETES_CONFIG: &str = "/spec/kubernetesConfig";
pub(super) const CLAIM: &str = "/spec/storage/volumeClaimTemplate";
pub(super) const PORT: &str = "/spec/port";

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
const SCHEDULING: [&str; 5] =
    ["affinity", "tolerations", "nodeSelector", "topologySpreadConstraints", "terminationGracePeriodSeconds"];

/// The name, labels and source fields of one StatefulSet that OpsTree's operator makes from a resource.
pub(super) struct StatefulSetLayout {
    pub(super) name: String,
    /// The value of the label `redis_setup_type`, such as `standalone` or `cluster`.
    pub(super) setup: &'static str,
    /// The value of the label `role`, such as `leader`.
    pub(super) role: &'static str,
    /// The JSON pointer to the resource's block with the probe, PodDisruptionBudget and scheduling settings, such as
    /// `/spec` or `/spec/redisLeader`.
    pub(super) block: &'static str,
    /// The JSON pointer to the resource's field with the number of Pods; `None` if the number is fixed.
    pub(super) size_field: Option<String>,
    /// The number of Pods if `size_field` is `None` or unset in the resource.
    pub(super) default_size: u64,
}

impl StatefulSetLayout {
    /// Creates a draft of the StatefulSet with only its name, replica count, labels, container security context and
    /// scheduling.
    pub(super) fn start_component_draft<'a>(&self, resource: &'a OperatorResource<'a>) -> ComponentDraft<'a> {
        let mut draft = ComponentDraft::new(resource, ("StatefulSet", &self.name), self.block);
        draft.set_value_at("/spec/replicas", self.default_size);
        if let Some(field) = &self.size_field {
            draft.copy_field_from_resource("/spec/replicas", field);
        }
        draft
            .set_selector_and_pod_labels(&json!({"app": self.name, "redis_setup_type": self.setup, "role": self.role}));
        draft.set_value_at(&format!("{CONTAINER}/name"), self.name.as_str());
        draft.copy_field_from_resource(
            &format!("{CONTAINER}/securityContext"),
            &format!("{}/securityContext", self.block),
        );
        draft.copy_named_fields_from_block(POD, self.block, &SCHEDULING);
        draft
    }

    /// Adds the image, resources, probes, sidecars, Services and PodDisruptionBudget that the resource's `spec`
    /// describes. The Sentinels embedded in a `RedisReplication` don't get these settings.
    pub(super) fn add_spec_settings_sidecars_and_services(&self, draft: &mut ComponentDraft) {
        let resource = draft.resource;
        draft.generate_governing_service(&format!("{}-headless", self.name));
        draft.copy_named_fields_from_block(CONTAINER, KUBERNETES_CONFIG, &["image", "resources"]);
        draft.copy_named_fields_from_block(
            "/spec",
            KUBERNETES_CONFIG,
            &["updateStrategy", "persistentVolumeClaimRetentionPolicy"],
        );
        draft.copy_field_from_resource("/spec/podManagementPolicy", "/spec/podManagementPolicy");
        draft.copy_named_fields_from_block(POD, "/spec", &["priorityClassName", "serviceAccountName", "hostNetwork"]);
        draft.copy_field_from_resource(&format!("{POD}/securityContext"), "/spec/podSecurityContext");
        draft.append_items_from_resource_list(&format!("{CONTAINER}/env"), "/spec/env");
        copy_unignored_annotations_to_pod_template(draft);
        for probe in ["livenessProbe", "readinessProbe"] {
            add_resource_probe_or_default_ping(
                draft,
                &format!("{CONTAINER}/{probe}"),
                &format!("{}/{probe}", self.block),
            );
        }
        if resource.is_true_at("/spec/redisExporter/enabled") {
            let pointer =
                draft.push_item_and_return_pointer(&format!("{POD}/containers"), json!({"name": "redis-exporter"}));
            draft.record_copied_from_field(&pointer, "/spec/redisExporter");
            draft.copy_named_fields_from_block(&pointer, "/spec/redisExporter", &["image", "resources", "env"]);
        } else {
            draft.record_disabled_feature_and_field_to_enable_it(
                OperatorFeature::Exporter,
                "/spec/redisExporter/enabled",
                "true, and give its image",
            );
        }
        for index in 0..resource.list_at("/spec/sidecars").len() {
            let (pointer, field) = (
                draft.push_item_and_return_pointer(&format!("{POD}/containers"), json!({})),
                format!("/spec/sidecars/{index}"),
            );
            draft.record_copied_from_field(&pointer, &field);
            draft.copy_named_fields_from_block(
                &pointer,
                &field,
                &["name", "image", "resources", "env", "command", "securityContext"],
            );
            draft.copy_field_from_resource(&format!("{pointer}/volumeMounts"), &format!("{field}/mountPath"));
        }
        self.generate_disruption_budget_if_enabled(draft);
        self.generate_service_if_load_balancer_or_node_port(draft);
        if let Some(host_port) = resource.number_at("/spec/hostPort") {
            let port = json!({"containerPort": self.listening_port(resource), "hostPort": host_port});
            draft.push_item_derived_from_field(&format!("{CONTAINER}/ports"), port, "/spec/hostPort");
        }
    }

    /// Returns the port of the servers or Sentinels. Only a `RedisCluster` can override the default port.
    pub(super) fn listening_port(&self, resource: &OperatorResource) -> u16 {
        match self.setup {
            "sentinel" => 26379,
            "cluster" => resource.number_at(PORT).and_then(|port| u16::try_from(port).ok()).unwrap_or(6379),
            _ => 6379,
        }
    }

    /// Generates the Service `NAME-additional` if its type is `LoadBalancer` or `NodePort`.
    fn generate_service_if_load_balancer_or_node_port(&self, draft: &mut ComponentDraft) {
        const TYPE: &str = "/spec/kubernetesConfig/service/serviceType";
        let resource = draft.resource;
        let kind = resource.text_at(TYPE);
        let is_off = resource.non_null_value_at("/spec/kubernetesConfig/service/additional/enabled")
            == Some(&Value::Bool(false));
        // `RedisReplication` and `RedisSentinel` ignore `additional.enabled`, and a `RedisCluster` also gets a NodePort
        // for each Pod.
        let can_be_disabled = self.setup == "standalone" || (self.setup == "cluster" && kind == "LoadBalancer");
        if !matches!(kind, "LoadBalancer" | "NodePort") || (is_off && can_be_disabled) {
            return;
        }
        let mut annotations = Map::new();
        for field in ["/metadata/annotations", "/spec/kubernetesConfig/service/annotations"] {
            annotations
                .extend(resource.non_null_value_at(field).and_then(Value::as_object).cloned().unwrap_or_default());
        }
        let suffix = if is_off && self.setup == "cluster" { "0" } else { "additional" };
        let mut metadata = metadata_in_resource_namespace(resource, &format!("{}-{suffix}", self.name));
        json_patch::merge(&mut metadata, &json!({"annotations": annotations}));
        let selector = draft.value_at("/spec/selector/matchLabels");
        let spec = json!({"type": kind, "selector": selector, "ports": [{"port": self.listening_port(resource)}]});
        draft.add_generated_object(
            json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}),
            TYPE,
        );
    }

    fn generate_disruption_budget_if_enabled(&self, draft: &mut ComponentDraft) {
        let (resource, pdb) = (draft.resource, format!("{}/pdb", self.block));
        if self.setup == "standalone" {
            return;
        }
        if !resource.is_true_at(&format!("{pdb}/enabled")) {
            draft.record_disabled_feature_and_field_to_enable_it(
                OperatorFeature::DisruptionBudget,
                &format!("{pdb}/enabled"),
                "true",
            );
            return;
        }
        let given = ["maxUnavailable", "minAvailable"]
            .into_iter()
            .find_map(|key| Some(json!({key: resource.non_null_value_at(&format!("{pdb}/{key}"))?})));
        let majority = resource.number_at("/spec/clusterSize").unwrap_or(self.default_size) / 2 + 1;
        let name = format!("{}-{}", resource.name.name, self.role);
        draft.generate_pod_disruption_budget(&name, given.unwrap_or_else(|| json!({"minAvailable": majority})), &pdb);
    }
}

/// Copies the resource's annotations into the Pod template as the operator does, except those in `ignoreAnnotations`.
fn copy_unignored_annotations_to_pod_template(draft: &mut ComponentDraft) {
    const AT: &str = "/spec/template/metadata/annotations";
    let resource = draft.resource;
    let Some(mut annotations) = resource.non_null_value_at("/metadata/annotations").and_then(Value::as_object).cloned()
    else {
        return;
    };
    let ignored: BTreeSet<_> = iter_strings_at(resource.object, "/spec/kubernetesConfig/ignoreAnnotations").collect();
    annotations.retain(|key, _| key != LAST_APPLIED && !ignored.contains(key.as_str()));
    draft.record_copied_from_field(AT, "/metadata/annotations");
    if !annotations.is_empty() {
        draft.set_value_at(AT, annotations);
    }
}

/// Adds a probe from the resource. If the resource sets only timings, the operator supplies its own handler.
fn add_resource_probe_or_default_ping(draft: &mut ComponentDraft, workload_pointer: &str, field_pointer: &str) {
    let mut probe = build_ping_probe(&[]);
    if let Some(given) = draft.resource.non_null_value_at(field_pointer).and_then(Value::as_object) {
        if PROBE_HANDLERS.iter().any(|handler| json::get(given, handler).is_some_and(Value::is_object)) {
            probe = Value::Object(given.clone());
        } else if let Some(probe) = probe.as_object_mut() {
            probe.extend(
                given.iter().filter(|(_, value)| !value.is_null()).map(|(key, value)| (key.clone(), value.clone())),
            );
        }
    }
    draft.record_copied_from_field(workload_pointer, field_pointer);
    draft.set_value_at(workload_pointer, probe);
}
