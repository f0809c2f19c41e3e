//! Detects the service mesh whose proxy receives the connections to a workload's Pods.
//!
//! Sources: the annotation references of Istio, Linkerd, Kuma and Consul.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{ObjectRef, string_in_map, text_at};

/// A service mesh that injects a proxy container into each Pod.
pub(crate) struct ServiceMesh {
    pub(crate) name: &'static str,
    /// The label or annotation of a Pod that turns proxy injection on or off.
    injection_key: &'static str,
    /// The labels or annotations that turn proxy injection on for a Pod or a namespace, unless their value means "off".
    default_injection_keys: &'static [&'static str],
    proxy_container: &'static str,
    /// The annotation that lists inbound ports which bypass the proxy.
    pub(crate) excluded_ports_annotation: &'static str,
    /// The annotation that restricts the proxy to the listed inbound ports.
    included_ports_annotation: Option<&'static str>,
}

const KNOWN_MESHES: [ServiceMesh; 4] = [
    ServiceMesh {
        name: "Istio",
        injection_key: "sidecar.istio.io/inject",
        default_injection_keys: &["istio-injection", "istio.io/rev"],
        proxy_container: "istio-proxy",
        excluded_ports_annotation: "traffic.sidecar.istio.io/excludeInboundPorts",
        included_ports_annotation: Some("traffic.sidecar.istio.io/includeInboundPorts"),
    },
    ServiceMesh {
        name: "Linkerd",
        injection_key: "linkerd.io/inject",
        default_injection_keys: &["linkerd.io/inject"],
        proxy_container: "linkerd-proxy",
        excluded_ports_annotation: "config.linkerd.io/skip-inbound-ports",
        included_ports_annotation: None,
    },
    ServiceMesh {
        name: "Kuma",
        injection_key: "kuma.io/sidecar-injection",
        default_injection_keys: &["kuma.io/sidecar-injection"],
        proxy_container: "kuma-sidecar",
        excluded_ports_annotation: "traffic.kuma.io/exclude-inbound-ports",
        included_ports_annotation: None,
    },
    ServiceMesh {
        name: "Consul",
        injection_key: "consul.hashicorp.com/connect-inject",
        default_injection_keys: &[],
        proxy_container: "consul-dataplane",
        excluded_ports_annotation: "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
        included_ports_annotation: None,
    },
];

impl<'a> Scene<'a> {
    /// Returns the service mesh that the Pod template or its Namespace enables.
    pub(crate) fn find_service_mesh(&self) -> Option<&'static ServiceMesh> {
        if self.pod_spec()["hostNetwork"] == true {
            return None; // No mesh injects a proxy into a Pod on the host network.
        }
        let namespace = self.namespace_object_or_null();
        KNOWN_MESHES.iter().find(|mesh| {
            if self.all_containers().any(|container| text_at(container, "/name") == mesh.proxy_container) {
                return true;
            }
            let defaults = mesh.default_injection_keys.iter().filter_map(|key| {
                read_label_or_annotation(namespace, key).or(read_label_or_annotation(self.pod_template(), key))
            });
            read_label_or_annotation(self.pod_template(), mesh.injection_key)
                .into_iter()
                .chain(defaults)
                .next()
                .is_some_and(is_enabling_value)
        })
    }

    /// Returns true if inbound connections to `port` go through the mesh's proxy.
    pub(crate) fn is_port_proxied_by_mesh(&self, mesh: &ServiceMesh, port: u16) -> bool {
        let excluded = read_label_or_annotation(self.pod_template(), mesh.excluded_ports_annotation)
            .or_else(|| read_label_or_annotation(self.namespace_object_or_null(), mesh.excluded_ports_annotation));
        let included =
            mesh.included_ports_annotation.and_then(|key| read_label_or_annotation(self.pod_template(), key));
        !excluded.is_some_and(|ports| port_list_contains(ports, port))
            && included.is_none_or(|ports| port_list_contains(ports, port))
    }

    fn pod_template(&self) -> &'a Value {
        self.workload().template.find(self.object()).unwrap_or(&Value::Null)
    }

    fn namespace_object_or_null(&self) -> &'a Value {
        let name = ObjectRef::new("v1", "Namespace", "", &self.workload().object.namespace);
        self.inventory().object(&name).found().unwrap_or(&Value::Null)
    }
}

/// Returns the value of the label `key`, or else of the annotation `key`.
fn read_label_or_annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    string_in_map(object, "/metadata/labels", key).or_else(|| string_in_map(object, "/metadata/annotations", key))
}

fn is_enabling_value(value: &str) -> bool {
    !["", "false", "disabled", "no", "off"].iter().any(|off| value.eq_ignore_ascii_case(off))
}

/// Returns true if a port list such as `6379, 26000-27000` or `*` includes `port`.
fn port_list_contains(port_list: &str, port: u16) -> bool {
    port_list.split(',').map(str::trim).any(|entry| {
        let (first, last) = entry.split_once('-').unwrap_or((entry, entry));
        entry == "*" || matches!((first.parse(), last.parse()), (Ok(first), Ok(last)) if (first..=last).contains(&port))
    })
}
