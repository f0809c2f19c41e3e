//! Finds fields of an object that contradict each other, so that the API server neither creates nor updates the object.

use serde_json::Value;

use super::fields::{array_at, scalar_to_string, text_at};
use super::selector::selector_matches_labels;

/// A conflict between fields of one object, for which the API server rejects the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FieldConflict {
    LabelsMismatchSelector,
    /// The update strategy at this JSON pointer has `rollingUpdate`, which its type (`Recreate` or `OnDelete`) forbids.
    RollingUpdateForbiddenByType(&'static str),
    ZeroSurgeAndUnavailable,
    MountWithoutVolume,
    HeadlessExposed,
    UnnamedPort,
}

impl FieldConflict {
    pub(super) fn json_pointer_to_rejected_field(self) -> &'static str {
        match self {
            Self::LabelsMismatchSelector => "/spec/template/metadata/labels",
            Self::RollingUpdateForbiddenByType(strategy) => strategy,
            Self::ZeroSurgeAndUnavailable => "/spec/strategy/rollingUpdate",
            Self::MountWithoutVolume => "/spec/template/spec/volumes",
            Self::HeadlessExposed => "/spec/type",
            Self::UnnamedPort => "/spec/ports",
        }
    }
}

pub(super) fn list_field_conflicts_that_api_server_rejects(object: &Value) -> Vec<FieldConflict> {
    match (text_at(object, "/apiVersion"), text_at(object, "/kind")) {
        ("apps/v1", _) => list_workload_field_conflicts(object),
        ("v1", "Service") => list_service_field_conflicts(object),
        _ => Vec::new(),
    }
}

/// Returns the JSON pointer to a Deployment's or StatefulSet's update strategy; `None` for other kinds.
pub(super) fn update_strategy_pointer(object: &Value) -> Option<&'static str> {
    match (text_at(object, "/apiVersion"), text_at(object, "/kind")) {
        ("apps/v1", "Deployment") => Some("/spec/strategy"),
        ("apps/v1", "StatefulSet") => Some("/spec/updateStrategy"),
        _ => None,
    }
}

pub(super) fn is_recreate_or_on_delete_strategy(strategy: &Value) -> bool {
    matches!(text_at(strategy, "/type"), "Recreate" | "OnDelete")
}

fn list_workload_field_conflicts(workload: &Value) -> Vec<FieldConflict> {
    let spec = &workload["spec"];
    let mut contradictions = Vec::new();
    if spec["selector"].is_object()
        && !selector_matches_labels(spec.get("selector"), spec["template"]["metadata"]["labels"].as_object())
    {
        contradictions.push(FieldConflict::LabelsMismatchSelector);
    }
    if let Some(field) = update_strategy_pointer(workload)
        && let Some(strategy) = workload.pointer(field)
        && is_recreate_or_on_delete_strategy(strategy)
        && strategy["rollingUpdate"].is_object()
    {
        contradictions.push(FieldConflict::RollingUpdateForbiddenByType(field));
    }
    let is_zero = |key: &str| matches!(scalar_to_string(&spec["strategy"]["rollingUpdate"][key]).as_str(), "0" | "0%");
    if is_zero("maxSurge") && is_zero("maxUnavailable") {
        contradictions.push(FieldConflict::ZeroSurgeAndUnavailable);
    }
    // Older API servers don't validate a StatefulSet's volume mounts until its Pods are created.
    if workload["kind"] != "StatefulSet" && has_mount_without_volume(&spec["template"]["spec"]) {
        contradictions.push(FieldConflict::MountWithoutVolume);
    }
    contradictions
}

fn has_mount_without_volume(pod_spec: &Value) -> bool {
    let containers = array_at(pod_spec, "/containers").iter().chain(array_at(pod_spec, "/initContainers"));
    let mut mounts = containers.flat_map(|container| array_at(container, "/volumeMounts"));
    mounts.any(|mount| array_at(pod_spec, "/volumes").iter().all(|volume| volume["name"] != mount["name"]))
}

fn list_service_field_conflicts(service: &Value) -> Vec<FieldConflict> {
    let mut contradictions = Vec::new();
    if text_at(service, "/spec/clusterIP") == "None"
        && matches!(text_at(service, "/spec/type"), "LoadBalancer" | "NodePort")
    {
        contradictions.push(FieldConflict::HeadlessExposed);
    }
    let ports = array_at(service, "/spec/ports");
    if ports.len() > 1 && ports.iter().any(|port| text_at(port, "/name").is_empty()) {
        contradictions.push(FieldConflict::UnnamedPort);
    }
    contradictions
}
