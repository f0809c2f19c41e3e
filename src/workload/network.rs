//! The governing Service of a StatefulSet.

use std::collections::BTreeMap;

use serde_json::Value;

use super::fact::Fact;
use super::long_names::shorten_name;
use crate::kubernetes::{Inventory, ObjectRef, Seen, json, list, member, text};
use crate::needs::Needs;

/// How many of the ports that prevent a headless Service are kept. One is enough to prevent it.
const MAX_PORTS: usize = 16;

/// The governing Service of a StatefulSet.
#[derive(Debug, Clone)]
pub struct GoverningService {
    /// `spec.serviceName`; empty where unset.
    pub name: String,
    /// The Service; unset where none is named, and where there is none of that name.
    pub service: Fact<Service>,
    /// Another headless Service of the namespace whose selector equals the template's needs, by name.
    pub other_headless: Option<String>,
}

/// A Service, as far as rules need it.
#[derive(Debug, Clone)]
pub struct Service {
    /// Its name.
    pub object: ObjectRef,
    /// Whether `clusterIP` is `None`.
    pub headless: bool,
    /// Whether it exists, or is given, with a cluster IP that can no longer be changed.
    pub allocated: bool,
    /// Why it can't be headless, worded to follow its name: only a Service of type `ClusterIP` can.
    pub exposed: Option<String>,
    /// Ports whose number differs from their target: a headless Service ignores the mapping. Texts like `6379 -> 6380`.
    pub mapped_ports: Vec<String>,
    /// Named target ports that could not be resolved through the Pod template.
    pub unresolved_ports: Vec<String>,
}

/// What `spec.serviceName` names; nothing for other kinds.
pub(crate) fn read_governing_service(
    object: &Value,
    namespace: &str,
    inventory: &dyn Inventory,
) -> Option<GoverningService> {
    if text(object, "/kind") != "StatefulSet" {
        return None;
    }
    let name = text(object, "/spec/serviceName").to_owned();
    if name.is_empty() {
        return Some(GoverningService { name, service: Fact::Unset, other_headless: None });
    }
    let service_ref = ObjectRef::new("v1", "Service", namespace, &name);
    let service = match inventory.service(namespace, &name) {
        Seen::Found(found) => Fact::Set(read_service(service_ref, found, object)),
        Seen::Absent => Fact::Unset,
        Seen::Unknown(_) => Fact::Unknown(Needs::object(service_ref)),
    };
    Some(GoverningService { name, service, other_headless: None })
}

fn read_service(reference: ObjectRef, found: &Value, workload: &Value) -> Service {
    let ip = text(found, "/spec/clusterIP");
    let mut service = Service {
        object: reference,
        headless: ip == "None",
        allocated: !ip.is_empty() && ip != "None",
        exposed: describe_exposure(found).or_else(|| variable_in_use(found, workload)),
        mapped_ports: Vec::new(),
        unresolved_ports: Vec::new(),
    };
    let named = read_named_ports(workload);
    for port in list(found, "/spec/ports") {
        if service.mapped_ports.len() + service.unresolved_ports.len() == MAX_PORTS {
            break;
        }
        let Some(number) = member(port, "port").and_then(Value::as_i64) else { continue };
        match member(port, "targetPort") {
            Some(Value::String(name)) if !name.is_empty() => match named.get(name.as_str()).copied() {
                Some(target) if target == number => {}
                Some(target) => service.mapped_ports.push(format!("{number} -> {target}")),
                None => service.unresolved_ports.push(shorten_name(name)),
            },
            Some(Value::Number(target)) if target.as_i64().is_some_and(|target| target != number && target != 0) => {
                service.mapped_ports.push(format!("{number} -> {target}"));
            }
            _ => {}
        }
    }
    service
}

/// What a Service does for clients outside of the cluster, which a headless one can't.
fn describe_exposure(service: &Value) -> Option<String> {
    match text(service, "/spec/type") {
        "" | "ClusterIP" if list(service, "/spec/externalIPs").is_empty() => None,
        "" | "ClusterIP" => Some("has externalIPs".to_owned()),
        name => Some(format!("is of type {}", shorten_name(name))),
    }
}

/// The variable with the cluster IP, where the workload speaks of it: the kubelet sets none for a headless Service.
fn variable_in_use(service: &Value, workload: &Value) -> Option<String> {
    let ip = text(service, "/spec/clusterIP");
    let variable = format!("{}_SERVICE_HOST", text(service, "/metadata/name").to_uppercase().replace('-', "_"));
    (ip != "None" && json::mentions(workload, &variable)).then(|| format!("gives its Pods ${variable}"))
}

/// The numbers of the ports of the Pod template, by name; the first of each name.
fn read_named_ports(workload: &Value) -> BTreeMap<&str, i64> {
    let containers = list(workload, "/spec/template/spec/containers").iter();
    let containers = containers.chain(list(workload, "/spec/template/spec/initContainers"));
    let ports = containers.flat_map(|container| list(container, "/ports"));
    ports.rev().filter_map(|port| Some((text(port, "/name"), member(port, "containerPort")?.as_i64()?))).collect()
}
