//! The Services that select a workload's Pods.

use serde_json::Value;

use super::answers::Tristate;
use super::dragonfly::DragonflyServer;
use super::lists::Scene;
use crate::kubernetes::{
    Kind, Lookup, ObjectRef, POD_INDEX, POD_NAME, Search, array_at, is_exposed_outside_cluster, json,
    service_selects_labels, text_at,
};
use crate::rules::define::door::Door;

impl<'a> Scene<'a> {
    /// Returns the Services that are known to select the workload's Pods. At admission, only the StatefulSet's
    /// governing Service can be known.
    pub(crate) fn selecting_services(&self) -> &[&'a Value] {
        self.services.get_or_init(|| {
            let labels = self.pod_labels();
            let Some(listed) = self.search_own_namespace(&Kind::SERVICE, &self.selecting_own_pods()).found() else {
                return self
                    .governing_service()
                    .filter(|service| service_selects_labels(service, labels))
                    .into_iter()
                    .collect();
            };
            listed.into_iter().filter(|service| service_selects_labels(service, labels)).collect()
        })
    }

    /// Lists the Services that expose the Pods outside the cluster. At admission, the namespace's Services are listed
    /// only if a server has no password.
    pub(crate) fn list_externally_exposed_services(&self) -> Vec<&'a Value> {
        let operator_services =
            self.component.into_iter().flat_map(|component| component.generated_objects_of_kind(&Kind::SERVICE));
        let mut services: Vec<&Value> = self.governing_service().into_iter().chain(operator_services).collect();
        if self.context().door != Door::Admission || self.has_server_without_password() {
            let all = Lookup::All(&Kind::SERVICE, self.workload().object.namespace.clone());
            let found = self.inventory().search(&all, &self.selecting_own_pods()).found();
            services.extend(found.into_iter().flatten().map(|service| &**service));
        }
        services.retain(|service| {
            let selects_one = self.workload().governing.is_some() && self.selects_single_pod(service);
            is_exposed_outside_cluster(service)
                && (selects_one || service_selects_labels(service, self.pod_labels()))
                && !self.is_nearest_service_definition_internal(service)
        });
        services
    }

    /// Returns true if the files define a Service twice, and the definition nearest to the workload is
    /// cluster-internal.
    fn is_nearest_service_definition_internal(&self, service: &Value) -> bool {
        self.context().door == Door::Files
            && self
                .inventory()
                .object(&ObjectRef::of(service))
                .found()
                .is_some_and(|nearest| !is_exposed_outside_cluster(nearest))
    }

    /// Returns true if a server or Sentinel is known to require no password.
    pub(crate) fn has_server_without_password(&self) -> bool {
        self.workload().redis_containers().any(|redis| self.ports_and_auth(redis).password == Tristate::No)
            || self.list_dragonfly_servers().iter().any(DragonflyServer::accepts_unauthenticated_clients)
    }

    /// Returns true if the namespace's Services can be listed, which is never the case at admission.
    pub(crate) fn can_list_services(&self) -> bool {
        self.search_own_namespace(&Kind::SERVICE, &Search::nothing()).listed().is_some()
    }

    /// Lists the Services that select one Pod of a StatefulSet by its name or index.
    pub(crate) fn list_single_pod_services(&self) -> impl Iterator<Item = &'a Value> {
        let listed = if self.workload().governing.is_some() {
            self.search_services(&self.selecting_own_pods())
        } else {
            Vec::new()
        };
        listed.into_iter().filter(|service| self.selects_single_pod(service))
    }

    /// Returns true if a Service selects one Pod of this StatefulSet by its name or index.
    pub(crate) fn selects_single_pod(&self, service: &Value) -> bool {
        let Some(selector) = json::at(service, "/spec/selector").and_then(Value::as_object) else { return false };
        let mut names_pod = false;
        for (key, value) in selector {
            let fits = match key.as_str() {
                POD_NAME => {
                    let set = value.as_str().and_then(|pod| pod.rsplit_once('-'));
                    set.is_some_and(|(set, _)| set == self.workload().object.name)
                }
                POD_INDEX => true,
                _ => self.pod_labels().and_then(|labels| json::get(labels, key)) == Some(value),
            };
            if !fits {
                return false;
            }
            names_pod |= matches!(key.as_str(), POD_NAME | POD_INDEX);
        }
        names_pod
    }

    /// Returns the Pod port that an entry of a Service's `ports` forwards to; `None` for an unknown port name or for
    /// UDP.
    pub(crate) fn resolve_target_port(&self, service_port: &Value) -> Option<u16> {
        let number = match &service_port["targetPort"] {
            Value::String(name) if !name.is_empty() => self.find_container_port_by_name(name),
            target => target.as_u64().filter(|number| *number != 0).or_else(|| service_port["port"].as_u64()),
        };
        let is_tcp = matches!(text_at(service_port, "/protocol"), "" | "TCP");
        if is_tcp { u16::try_from(number?).ok() } else { None }
    }

    /// Returns true if any port of `service` forwards to `pod_port`.
    pub(crate) fn service_forwards_to_port(&self, service: &Value, pod_port: u16) -> bool {
        array_at(service, "/spec/ports").iter().any(|entry| self.resolve_target_port(entry) == Some(pod_port))
    }

    /// Returns the name of the governing Service if that Service removes a Pod from DNS as soon as the Pod starts
    /// terminating.
    pub(crate) fn governing_service_hiding_terminating_pods(&self) -> Option<&'a str> {
        let service = self.governing_service().filter(|service| service["spec"]["publishNotReadyAddresses"] != true)?;
        Some(text_at(service, "/metadata/name"))
    }

    /// Returns the Service that a StatefulSet names in `serviceName`.
    pub(crate) fn governing_service(&self) -> Option<&'a Value> {
        let service = self.workload().governing.as_ref()?.service.value()?;
        self.inventory().object(&service.object).found()
    }
}

/// Returns true if a Service has an address outside the cluster, and may select the Pods of `workload`.
pub(crate) fn may_expose_workload_externally(service: &Value, workload: &Value) -> bool {
    let Some(selector) = json::at(service, "/spec/selector").and_then(Value::as_object) else { return false };
    let labels = json::at(workload, "/spec/template/metadata/labels").and_then(Value::as_object);
    is_exposed_outside_cluster(service)
        && !selector.is_empty()
        && selector.iter().all(|(key, value)| match key.as_str() {
            POD_NAME => value.as_str().is_some_and(|pod| pod.starts_with(text_at(workload, "/metadata/name"))),
            POD_INDEX => true,
            _ => labels.and_then(|labels| json::get(labels, key)) == Some(value),
        })
}

pub(crate) fn is_headless(service: &Value) -> bool {
    text_at(service, "/spec/clusterIP") == "None"
}

/// Returns true if an annotation asks the cloud for a load balancer in the private network.
pub(crate) fn is_internal_load_balancer(service: &Value) -> bool {
    let annotations = json::at(service, "/metadata/annotations").and_then(Value::as_object);
    let is_internal = annotations.into_iter().flatten().any(|(key, value)| {
        let value = value.as_str().unwrap_or_default();
        let is_switch = key.contains("internal") && !key.contains("external-dns");
        (is_switch && value != "false") || value.eq_ignore_ascii_case("internal") || value == "intranet"
    });
    is_internal && text_at(service, "/spec/type") == "LoadBalancer"
}
