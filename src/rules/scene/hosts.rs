//! The Pod or Service of the namespace that a host in `replicaof` or `sentinel monitor` stands for.

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{Kind, json, service_selects, text};

/// A host name, resolved among the objects at hand.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Host<'a, 'h> {
    /// The Service of that name or cluster IP.
    pub(crate) service: Option<&'a Value>,
    /// The name that the Service has, or would have.
    service_name: Option<&'h str>,
    /// The StatefulSet in a Pod's name: `cart` of `cart-0.cart`.
    pub(super) set: Option<&'h str>,
}

impl Host<'_, '_> {
    /// Returns true if the host may be a Pod of this workload.
    pub(crate) fn reaches(&self, workload: &Value) -> bool {
        if let Some(service) = self.service {
            return service_selects(service, pod_labels_of(workload));
        }
        self.set == Some(text(workload, "/metadata/name"))
            || self.service_name.is_some_and(|name| name == text(workload, "/spec/serviceName"))
    }
}

impl<'a> Scene<'a> {
    /// Resolves a host as the workload's Pods would. A host of another namespace reaches nothing.
    pub(crate) fn resolve_host<'h>(&self, host: &'h str) -> Host<'a, 'h> {
        if let Some(service) = self.service_by_address(host) {
            return Host { service: Some(service), ..Host::default() };
        }
        let labels: Vec<&str> = host.trim_end_matches('.').split('.').collect();
        let Some((first, rest)) = labels.split_first() else { return Host::default() };
        let service_name = Some(*first).filter(|_| self.is_own_domain(rest));
        let is_pod_name = rest.split_first().is_none_or(|(_, domain)| self.is_own_domain(domain));
        let set = first.rsplit_once('-').filter(|(_, ordinal)| is_pod_name && ordinal.parse::<u32>().is_ok());
        Host { service: service_name.and_then(|name| self.service_named(name)), service_name, set: set.map(|it| it.0) }
    }

    /// Returns true if the labels after a Service's name mean this namespace: none, `shop`, `shop.svc.cluster.local`.
    fn is_own_domain(&self, labels: &[&str]) -> bool {
        let namespace = self.workload().object.namespace.as_str();
        match labels {
            [] => true,
            [named] => *named == namespace,
            // Files often leave the namespace to `kubectl apply -n`.
            [named, "svc", ..] => *named == namespace || namespace.is_empty(),
            _ => false,
        }
    }

    fn service_named(&self, name: &str) -> Option<&'a Value> {
        if self.knows_partners() {
            return self.inventory().service(&self.workload().object.namespace, name).found();
        }
        self.governing_service().filter(|service| text(service, "/metadata/name") == name)
    }

    /// Finds a Service by its cluster IP, or by the variable in which the kubelet passes that.
    fn service_by_address(&self, host: &str) -> Option<&'a Value> {
        if let Some(name) = host.strip_prefix("${").and_then(|rest| rest.strip_suffix("_SERVICE_HOST}")) {
            return self.service_named(&name.to_ascii_lowercase().replace('_', "-"));
        }
        host.parse::<std::net::IpAddr>().ok()?;
        let mut services = self.list(&Kind::SERVICE)?.iter();
        services.find(|service| text(service, "/spec/clusterIP") == host).map(|service| &**service)
    }
}

/// Returns the labels of a workload's Pods.
pub(super) fn pod_labels_of(workload: &Value) -> Option<&Map<String, Value>> {
    json::at(pod_template_of(workload), "/metadata/labels")?.as_object()
}

/// Returns a workload's Pod template; a Pod is its own.
pub(super) fn pod_template_of(workload: &Value) -> &Value {
    json::at(workload, "/spec/template").unwrap_or(workload)
}
