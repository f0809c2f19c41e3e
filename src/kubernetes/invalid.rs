//! Finds fields of an object that contradict each other, so that the API server neither creates nor updates the object.

use serde_json::Value;

use super::fields::{list, plain, text};
use super::selector::selects;

/// A conflict between fields of one object, for which the API server rejects the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Contradiction {
    LabelsOffSelector,
    /// The strategy at this JSON pointer has `rollingUpdate`, which its type forbids.
    RollingUpdateBesideType(&'static str),
    NoRoomToRoll,
    MountWithoutVolume,
    HeadlessExposed,
    UnnamedPort,
}

impl Contradiction {
    pub(super) fn field(self) -> &'static str {
        match self {
            Self::LabelsOffSelector => "/spec/template/metadata/labels",
            Self::RollingUpdateBesideType(strategy) => strategy,
            Self::NoRoomToRoll => "/spec/strategy/rollingUpdate",
            Self::MountWithoutVolume => "/spec/template/spec/volumes",
            Self::HeadlessExposed => "/spec/type",
            Self::UnnamedPort => "/spec/ports",
        }
    }
}

pub(super) fn list_contradictions(object: &Value) -> Vec<Contradiction> {
    match (text(object, "/apiVersion"), text(object, "/kind")) {
        ("apps/v1", _) => list_in_workload(object),
        ("v1", "Service") => list_in_service(object),
        _ => Vec::new(),
    }
}

/// Returns the JSON pointer to a Deployment's or StatefulSet's update strategy, in which only the default type allows
/// `rollingUpdate`.
pub(super) fn find_strategy(object: &Value) -> Option<&'static str> {
    match (text(object, "/apiVersion"), text(object, "/kind")) {
        ("apps/v1", "Deployment") => Some("/spec/strategy"),
        ("apps/v1", "StatefulSet") => Some("/spec/updateStrategy"),
        _ => None,
    }
}

pub(super) fn forbids_rolling_update(strategy: &Value) -> bool {
    matches!(text(strategy, "/type"), "Recreate" | "OnDelete")
}

fn list_in_workload(workload: &Value) -> Vec<Contradiction> {
    let spec = &workload["spec"];
    let mut contradictions = Vec::new();
    if spec["selector"].is_object()
        && !selects(spec.get("selector"), spec["template"]["metadata"]["labels"].as_object())
    {
        contradictions.push(Contradiction::LabelsOffSelector);
    }
    if let Some(field) = find_strategy(workload)
        && let Some(strategy) = workload.pointer(field)
        && forbids_rolling_update(strategy)
        && strategy["rollingUpdate"].is_object()
    {
        contradictions.push(Contradiction::RollingUpdateBesideType(field));
    }
    let is_zero = |key: &str| matches!(plain(&spec["strategy"]["rollingUpdate"][key]).as_str(), "0" | "0%");
    if is_zero("maxSurge") && is_zero("maxUnavailable") {
        contradictions.push(Contradiction::NoRoomToRoll);
    }
    // Older API servers don't validate a StatefulSet's volume mounts until its Pods are created.
    if workload["kind"] != "StatefulSet" && has_mount_without_volume(&spec["template"]["spec"]) {
        contradictions.push(Contradiction::MountWithoutVolume);
    }
    contradictions
}

fn has_mount_without_volume(pod_spec: &Value) -> bool {
    let containers = list(pod_spec, "/containers").iter().chain(list(pod_spec, "/initContainers"));
    let mut mounts = containers.flat_map(|container| list(container, "/volumeMounts"));
    mounts.any(|mount| list(pod_spec, "/volumes").iter().all(|volume| volume["name"] != mount["name"]))
}

fn list_in_service(service: &Value) -> Vec<Contradiction> {
    let mut contradictions = Vec::new();
    if text(service, "/spec/clusterIP") == "None" && matches!(text(service, "/spec/type"), "LoadBalancer" | "NodePort")
    {
        contradictions.push(Contradiction::HeadlessExposed);
    }
    let ports = list(service, "/spec/ports");
    if ports.len() > 1 && ports.iter().any(|port| text(port, "/name").is_empty()) {
        contradictions.push(Contradiction::UnnamedPort);
    }
    contradictions
}
