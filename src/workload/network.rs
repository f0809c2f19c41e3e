//! The governing Service of a StatefulSet.

use std::collections::BTreeMap;

use serde_json::Value;

use super::fact::Fact;
use super::long_names::truncate_name_to_byte_limit;
use crate::kubernetes::{Inventory, ObjectRef, Seen, array_at, json, json_member, text_at};
use crate::needs::Needs;

/// The maximum number of a Service's remapped or unresolved ports that are recorded. One is enough to show that the
/// Service can't be made headless.
const MAX_PORTS: usize = 16;

/// The governing Service of a StatefulSet.
#[derive(Debug, Clone)]
pub(crate) struct GoverningService {
    /// The StatefulSet's `spec.serviceName`; empty if unset.
    pub(crate) name: String,
    /// The Service that the StatefulSet's `spec.serviceName` names; unset if that field is empty or no such Service
    /// exists.
    pub(crate) service: Fact<Service>,
    /// The name of a headless Service that selects the StatefulSet's Pods but is not its `spec.serviceName`; `None` if
    /// no such Service is known.
    pub(crate) other_headless: Option<String>,
}

/// The fields of a Service that rules read.
#[derive(Debug, Clone)]
pub(crate) struct Service {
    /// The Service's namespace and name.
    pub(crate) object: ObjectRef,
    /// True if the Service has `clusterIP: None`.
    pub(crate) headless: bool,
    /// True if the Service has a cluster IP, which can no longer be changed.
    pub(crate) allocated: bool,
    /// The reason why the Service can't be headless, as a phrase that follows its name, such as `is of type NodePort`;
    /// `None` if it is not exposed and the workload does not use its `…_SERVICE_HOST` variable.
    pub(crate) exposed: Option<String>,
    /// The ports that differ from their `targetPort`, as in `6379 -> 6380`. A headless Service ignores such a mapping.
    pub(crate) mapped_ports: Vec<String>,
    /// The Service's `targetPort` names that match no container port of the Pod template.
    pub(crate) unresolved_ports: Vec<String>,
}

/// Reads the Service that a StatefulSet names in `spec.serviceName`; `None` for other kinds.
pub(crate) fn read_governing_service(
    object: &Value,
    namespace: &str,
    inventory: &dyn Inventory,
) -> Option<GoverningService> {
    if text_at(object, "/kind") != "StatefulSet" {
        return None;
    }
    let name = text_at(object, "/spec/serviceName").to_owned();
    if name.is_empty() {
        return Some(GoverningService { name, service: Fact::Unset, other_headless: None });
    }
    let service_ref = ObjectRef::new("v1", "Service", namespace, &name);
    let service = match inventory.service(namespace, &name) {
        Seen::Found(manifest) => Fact::Set(read_service_exposure_and_port_mappings(service_ref, manifest, object)),
        Seen::Absent => Fact::Unset,
        Seen::Unknown(_) => Fact::Unknown(Needs::object(service_ref)),
    };
    Some(GoverningService { name, service, other_headless: None })
}

fn read_service_exposure_and_port_mappings(
    service_ref: ObjectRef,
    service_manifest: &Value,
    stateful_set: &Value,
) -> Service {
    let ip = text_at(service_manifest, "/spec/clusterIP");
    let mut service = Service {
        object: service_ref,
        headless: ip == "None",
        allocated: !ip.is_empty() && ip != "None",
        exposed: describe_external_exposure(service_manifest)
            .or_else(|| describe_use_of_service_host_variable(service_manifest, stateful_set)),
        mapped_ports: Vec::new(),
        unresolved_ports: Vec::new(),
    };
    let named = read_container_ports_by_name(stateful_set);
    for port in array_at(service_manifest, "/spec/ports") {
        if service.mapped_ports.len() + service.unresolved_ports.len() == MAX_PORTS {
            break;
        }
        let Some(number) = json_member(port, "port").and_then(Value::as_i64) else { continue };
        match json_member(port, "targetPort") {
            Some(Value::String(name)) if !name.is_empty() => match named.get(name.as_str()).copied() {
                Some(target) if target == number => {}
                Some(target) => service.mapped_ports.push(format!("{number} -> {target}")),
                None => service.unresolved_ports.push(truncate_name_to_byte_limit(name)),
            },
            Some(Value::Number(target)) if target.as_i64().is_some_and(|target| target != number && target != 0) => {
                service.mapped_ports.push(format!("{number} -> {target}"));
            }
            _ => {}
        }
    }
    service
}

/// Describes how a Service is exposed outside the cluster, which a headless Service can't be; `None` if it is not.
fn describe_external_exposure(service: &Value) -> Option<String> {
    match text_at(service, "/spec/type") {
        "" | "ClusterIP" if array_at(service, "/spec/externalIPs").is_empty() => None,
        "" | "ClusterIP" => Some("has externalIPs".to_owned()),
        name => Some(format!("is of type {}", truncate_name_to_byte_limit(name))),
    }
}

/// Describes the workload's use of the Service's `…_SERVICE_HOST` variable, if any. The kubelet does not set that
/// variable for a headless Service.
fn describe_use_of_service_host_variable(service: &Value, workload: &Value) -> Option<String> {
    let ip = text_at(service, "/spec/clusterIP");
    let variable = format!("{}_SERVICE_HOST", text_at(service, "/metadata/name").to_uppercase().replace('-', "_"));
    (ip != "None" && json::mentions(workload, &variable)).then(|| format!("gives its Pods ${variable}"))
}

/// Returns the container ports of the Pod template by name. If a name repeats, the first port wins.
fn read_container_ports_by_name(workload: &Value) -> BTreeMap<&str, i64> {
    let containers = array_at(workload, "/spec/template/spec/containers").iter();
    let containers = containers.chain(array_at(workload, "/spec/template/spec/initContainers"));
    let ports = containers.flat_map(|container| array_at(container, "/ports"));
    ports
        .rev()
        .filter_map(|port| Some((text_at(port, "/name"), json_member(port, "containerPort")?.as_i64()?)))
        .collect()
}
