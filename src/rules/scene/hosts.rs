//! Resolves a host from `replicaof` or `sentinel monitor` to a Pod or Service of the workload's namespace.

use std::net::IpAddr;

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{Search, json, service_selects_labels, text_at};
use crate::redis::has_placeholder;

/// A host name, resolved to the objects in the inventory that it may refer to.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ResolvedHost<'a, 'h> {
    /// The Service whose name or cluster IP is the host.
    pub(crate) service: Option<&'a Value>,
    /// The Service name in the host name, even if no such Service was found.
    service_name: Option<&'h str>,
    /// The StatefulSet's name if the host looks like a Pod name: `cart` for `cart-0.cart`.
    pub(super) statefulset_name: Option<&'h str>,
}

impl ResolvedHost<'_, '_> {
    /// Returns true if the host may resolve to a Pod of `workload`.
    pub(crate) fn may_refer_to_workload(&self, workload: &Value) -> bool {
        if let Some(service) = self.service {
            return service_selects_labels(service, pod_labels_of(workload));
        }
        self.statefulset_name == Some(text_at(workload, "/metadata/name"))
            || self.service_name.is_some_and(|name| name == text_at(workload, "/spec/serviceName"))
    }
}

impl<'a> Scene<'a> {
    /// Resolves a host name as the workload's Pods would. A host in another namespace resolves to no object.
    pub(crate) fn resolve_host<'h>(&self, host: &'h str) -> ResolvedHost<'a, 'h> {
        if let Some(service) = self.find_service_by_cluster_ip(host) {
            return ResolvedHost { service: Some(service), ..ResolvedHost::default() };
        }
        let labels: Vec<&str> = host.trim_end_matches('.').split('.').collect();
        let Some((first, rest)) = labels.split_first() else { return ResolvedHost::default() };
        let service_name = self.is_dns_suffix_of_own_namespace(rest).then_some(*first);
        let is_pod_name = rest.split_first().is_none_or(|(_, domain)| self.is_dns_suffix_of_own_namespace(domain));
        let set = first.rsplit_once('-').filter(|(_, ordinal)| is_pod_name && ordinal.parse::<u32>().is_ok());
        ResolvedHost {
            service: service_name.and_then(|name| self.find_service_by_name(name)),
            service_name,
            statefulset_name: set.map(|name_and_ordinal| name_and_ordinal.0),
        }
    }

    /// Returns true for an IP address, for a name outside the workload's namespace, and for a Service that stands for
    /// such a name. A host with a placeholder shows nothing.
    pub(crate) fn may_host_be_outside_namespace(&self, host: &str) -> bool {
        if has_placeholder(host.as_bytes()) || host.contains(['$', '{', '<']) {
            return false;
        }
        let (host, workload) = (host.to_ascii_lowercase(), self.workload());
        let address = host.parse::<IpAddr>().ok();
        if host == "localhost" || address.is_some_and(|address| address.is_loopback()) {
            // This is a tunnel, unless the Pod runs the master too, or an operator names the real one later.
            return workload.servers().count() == 1 && self.custom_resource_kind().is_none();
        }
        if address.is_some() || self.is_name_outside_namespace(&host) {
            return true;
        }
        let Some(name) = self.resolve_host(&host).service_name else { return false };
        let service = self.inventory().service(&workload.object.namespace, name).found();
        let target = service.map_or("", |service| text_at(service, "/spec/externalName"));
        !target.is_empty() && self.is_name_outside_namespace(target)
    }

    fn is_name_outside_namespace(&self, name: &str) -> bool {
        let labels: Vec<&str> = name.trim_end_matches('.').split('.').collect();
        let [first, second, domain @ ..] = labels.as_slice() else { return false };
        let is_own_service = labels.get(1..).is_some_and(|suffix| self.is_dns_suffix_of_own_namespace(suffix));
        if !domain.is_empty() {
            return !is_own_service && !self.is_dns_suffix_of_own_namespace(domain);
        }
        // Two labels are a Service and its namespace, or a Pod and its Service.
        let is_pod = first.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok())
            || *second == text_at(self.pod_spec(), "/subdomain");
        !is_own_service && !is_pod && !self.workload().object.namespace.is_empty()
    }

    /// Returns true if the DNS labels after a Service's name refer to the workload's namespace, as `shop` or
    /// `shop.svc.cluster.local` do. An empty list also counts.
    fn is_dns_suffix_of_own_namespace(&self, dns_labels: &[&str]) -> bool {
        let namespace = self.workload().object.namespace.as_str();
        match dns_labels {
            [] => true,
            [named] => *named == namespace,
            // Manifests often omit the namespace, which `kubectl apply -n` then sets.
            [named, "svc", ..] => *named == namespace || namespace.is_empty(),
            _ => false,
        }
    }

    fn find_service_by_name(&self, name: &str) -> Option<&'a Value> {
        if self.can_list_other_workloads() {
            return self.inventory().service(&self.workload().object.namespace, name).found();
        }
        self.governing_service().filter(|service| text_at(service, "/metadata/name") == name)
    }

    /// Finds a Service by its cluster IP, or by the kubelet's variable for that IP, such as `${CART_SERVICE_HOST}`.
    fn find_service_by_cluster_ip(&self, host: &str) -> Option<&'a Value> {
        if let Some(name) = host.strip_prefix("${").and_then(|rest| rest.strip_suffix("_SERVICE_HOST}")) {
            return self.find_service_by_name(&name.to_ascii_lowercase().replace('_', "-"));
        }
        host.parse::<IpAddr>().ok()?;
        let mut services = self.search_services(&Search::stating([host])).into_iter();
        services.find(|service| text_at(service, "/spec/clusterIP") == host)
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
