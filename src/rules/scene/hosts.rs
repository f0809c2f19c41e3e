//! Resolves a host from `replicaof` or `sentinel monitor` to a Pod or Service of the workload's namespace.

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{Kind, json, service_selects, text};

/// A host name, resolved to the objects in the inventory that it may refer to.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Host<'a, 'h> {
    /// The Service whose name or cluster IP is the host.
    pub(crate) service: Option<&'a Value>,
    /// The Service name in the host name, even if no such Service was found.
    service_name: Option<&'h str>,
    /// The StatefulSet's name if the host looks like a Pod name: `cart` for `cart-0.cart`.
    pub(super) set: Option<&'h str>,
}

impl Host<'_, '_> {
    /// Returns true if the host may resolve to a Pod of `workload`.
    pub(crate) fn reaches(&self, workload: &Value) -> bool {
        if let Some(service) = self.service {
            return service_selects(service, pod_labels_of(workload));
        }
        self.set == Some(text(workload, "/metadata/name"))
            || self.service_name.is_some_and(|name| name == text(workload, "/spec/serviceName"))
    }
}

impl<'a> Scene<'a> {
    /// Resolves a host name as the workload's Pods would. A host in another namespace resolves to no object.
    pub(crate) fn resolve_host<'h>(&self, host: &'h str) -> Host<'a, 'h> {
        if let Some(service) = self.service_by_address(host) {
            return Host { service: Some(service), ..Host::default() };
        }
        let labels: Vec<&str> = host.trim_end_matches('.').split('.').collect();
        let Some((first, rest)) = labels.split_first() else { return Host::default() };
        let service_name = self.is_own_domain(rest).then_some(*first);
        let is_pod_name = rest.split_first().is_none_or(|(_, domain)| self.is_own_domain(domain));
        let set = first.rsplit_once('-').filter(|(_, ordinal)| is_pod_name && ordinal.parse::<u32>().is_ok());
        Host {
            service: service_name.and_then(|name| self.service_named(name)),
            service_name,
            set: set.map(|name_and_ordinal| name_and_ordinal.0),
        }
    }

    /// Returns true if the DNS labels after a Service's name refer to the workload's namespace, as `shop` or
    /// `shop.svc.cluster.local` do. An empty list also counts.
    fn is_own_domain(&self, dns_labels: &[&str]) -> bool {
        let namespace = self.workload().object.namespace.as_str();
        match dns_labels {
            [] => true,
            [named] => *named == namespace,
            // Manifests often omit the namespace, which `kubectl apply -n` then sets.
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

    /// Finds a Service by its cluster IP, or by the kubelet's variable for that IP, such as `${CART_SERVICE_HOST}`.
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

/// Returns a workload's Pod template. For a bare Pod, returns the Pod itself.
pub(super) fn pod_template_of(workload: &Value) -> &Value {
    json::at(workload, "/spec/template").unwrap_or(workload)
}
