//! Finds a workload's metrics exporter, and the configuration that makes Prometheus scrape the exporter.

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{
    Kind, Lookup, ObjectRef, Place, Pointer, Search, array_at, json, selector_matches_labels, string_in_map, text_at,
};
use crate::workload::{Container, Role};

/// The result of checking whether Prometheus scrapes an exporter.
#[derive(Debug, PartialEq)]
pub(crate) enum ScrapeStatus {
    /// A ServiceMonitor or PodMonitor scrapes the exporter.
    Monitored,
    /// A monitor selects the exporter but has the wrong port name. The fields are the place of that name and the
    /// correct name.
    WrongPort(Place, Option<String>),
    /// The annotation `prometheus.io/scrape` requests scraping.
    Annotated,
    /// No monitor or annotation makes Prometheus scrape the exporter.
    Missing,
    /// No monitor for the exporter was found, but some monitors could not be read.
    Unknown,
}

impl<'a> Scene<'a> {
    /// Returns the Pod's metrics exporter container.
    pub(crate) fn find_exporter_container(&self) -> Option<&'a Container> {
        self.workload().containers.iter().find(|container| container.role == Role::Exporter)
    }

    /// Determines whether a PodMonitor, a ServiceMonitor or an annotation makes Prometheus scrape the exporter.
    pub(crate) fn find_scrape_status(&self, exporter: &Container) -> ScrapeStatus {
        let ports = array_at(self.container_json(exporter), "/ports");
        let mut wrong = None;
        for monitor in self
            .list_monitors_watching_namespace(&Kind::POD_MONITOR, self.pod_labels())
            .into_iter()
            .filter(|monitor| selector_matches_labels(json::at(monitor, "/spec/selector"), self.pod_labels()))
        {
            for (index, endpoint) in array_at(monitor, "/spec/podMetricsEndpoints").iter().enumerate() {
                let name = text_at(endpoint, "/port");
                if name.is_empty() || ports.iter().any(|port| text_at(port, "/name") == name) {
                    return ScrapeStatus::Monitored;
                }
                if self.find_container_port_by_name(name).is_none() {
                    wrong.get_or_insert_with(|| {
                        build_wrong_port_status(monitor, "podMetricsEndpoints", index, ports.first())
                    });
                }
            }
        }
        let labels = self.selecting_services().iter().filter_map(|service| service["metadata"]["labels"].as_object());
        for monitor in self.list_monitors_watching_namespace(&Kind::SERVICE_MONITOR, labels) {
            let mut selected = self.selecting_services().to_vec();
            selected.retain(|service| {
                selector_matches_labels(
                    json::at(monitor, "/spec/selector"),
                    json::at(service, "/metadata/labels").and_then(Value::as_object),
                )
            });
            if selected.is_empty() {
                continue;
            }
            let offered: Vec<&Value> = selected.iter().flat_map(|service| array_at(service, "/spec/ports")).collect();
            let exported = offered.iter().copied().find(|port| targets_exporter_port(port, ports));
            for (index, endpoint) in array_at(monitor, "/spec/endpoints").iter().enumerate() {
                let name = text_at(endpoint, "/port");
                match offered.iter().find(|port| text_at(port, "/name") == name) {
                    _ if name.is_empty() => return ScrapeStatus::Monitored,
                    Some(port) if targets_exporter_port(port, ports) => return ScrapeStatus::Monitored,
                    // A ServiceMonitor that selects many Services may refer to a port that only the other Services
                    // have.
                    None if exported.is_none() => {}
                    _ => drop(
                        wrong.get_or_insert_with(|| build_wrong_port_status(monitor, "endpoints", index, exported)),
                    ),
                }
            }
        }
        wrong.unwrap_or_else(|| self.scrape_status_without_monitor())
    }

    fn scrape_status_without_monitor(&self) -> ScrapeStatus {
        let template = self.workload().template.find(self.object());
        let mut annotated = template.into_iter().chain(self.selecting_services().iter().copied());
        if annotated
            .any(|object| string_in_map(object, "/metadata/annotations", "prometheus.io/scrape") == Some("true"))
        {
            ScrapeStatus::Annotated
        } else if [&Kind::POD_MONITOR, &Kind::SERVICE_MONITOR]
            .iter()
            .all(|kind| self.list_in_all_namespaces(kind).is_some())
        {
            ScrapeStatus::Missing
        } else {
            ScrapeStatus::Unknown
        }
    }

    /// Returns the PodMonitors or ServiceMonitors that watch the workload's namespace, and may select one of `labels`.
    fn list_monitors_watching_namespace<'l>(
        &self,
        kind: &'static Kind,
        labels: impl IntoIterator<Item = &'l Map<String, Value>>,
    ) -> Vec<&'a Value> {
        let namespace = &self.workload().object.namespace;
        let search = Search::selecting(namespace, labels);
        let everywhere = self.list_in_all_namespaces(kind).is_some();
        let scope = if everywhere { Lookup::ALL_NAMESPACES } else { namespace.as_str() };
        let mut monitors = self.search_namespace(kind, scope, &search).found().unwrap_or_default();
        monitors.retain(|monitor| match array_at(monitor, "/spec/namespaceSelector/matchNames") {
            _ if json::at(monitor, "/spec/namespaceSelector/any") == Some(&Value::Bool(true)) => true,
            [] => text_at(monitor, "/metadata/namespace") == namespace,
            // A rendered chart may omit the namespace of its objects, which is then set at installation.
            names => namespace.is_empty() || names.iter().any(|name| name == namespace),
        });
        monitors
    }
}

/// Returns true if a Service port forwards to one of `exporter_ports`, or to the exporter's default port 9121.
fn targets_exporter_port(service_port: &Value, exporter_ports: &[Value]) -> bool {
    let target = service_port.get("targetPort").unwrap_or(&service_port["port"]);
    exporter_ports.iter().any(|port| port["name"] == *target || port["containerPort"] == *target) || *target == 9121
}

fn build_wrong_port_status(
    monitor: &Value,
    endpoints_field: &str,
    endpoint_index: usize,
    correct_port: Option<&Value>,
) -> ScrapeStatus {
    let place =
        Place::new(ObjectRef::of(monitor), Pointer::new("/spec").key(endpoints_field).key(endpoint_index).key("port"));
    ScrapeStatus::WrongPort(place, correct_port.and_then(|port| port["name"].as_str()).map(str::to_owned))
}
