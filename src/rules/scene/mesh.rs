//! Detects the service mesh whose proxy receives the connections to a workload's Pods.
//!
//! Sources: the annotation references of Istio, Linkerd, Kuma and Consul.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{ObjectRef, field, text};

/// A service mesh that injects a proxy container into each Pod.
pub(crate) struct Mesh {
    pub(crate) name: &'static str,
    /// The label or annotation of a Pod that turns proxy injection on or off.
    switch: &'static str,
    /// The labels or annotations that turn proxy injection on for a Pod or a namespace, unless their value means "off".
    defaults: &'static [&'static str],
    proxy: &'static str,
    /// The annotation that lists inbound ports which bypass the proxy.
    pub(crate) excluded: &'static str,
    /// The annotation that restricts the proxy to the listed inbound ports.
    included: Option<&'static str>,
}

const MESHES: [Mesh; 4] = [
    Mesh {
        name: "Istio",
        switch: "sidecar.istio.io/inject",
        defaults: &["istio-injection", "istio.io/rev"],
        proxy: "istio-proxy",
        excluded: "traffic.sidecar.istio.io/excludeInboundPorts",
        included: Some("traffic.sidecar.istio.io/includeInboundPorts"),
    },
    Mesh {
        name: "Linkerd",
        switch: "linkerd.io/inject",
        defaults: &["linkerd.io/inject"],
        proxy: "linkerd-proxy",
        excluded: "config.linkerd.io/skip-inbound-ports",
        included: None,
    },
    Mesh {
        name: "Kuma",
        switch: "kuma.io/sidecar-injection",
        defaults: &["kuma.io/sidecar-injection"],
        proxy: "kuma-sidecar",
        excluded: "traffic.kuma.io/exclude-inbound-ports",
        included: None,
    },
    Mesh {
        name: "Consul",
        switch: "consul.hashicorp.com/connect-inject",
        defaults: &[],
        proxy: "consul-dataplane",
        excluded: "consul.hashicorp.com/transparent-proxy-exclude-inbound-ports",
        included: None,
    },
];

impl<'a> Scene<'a> {
    /// Returns the service mesh that the Pod template or its Namespace enables.
    pub(crate) fn mesh(&self) -> Option<&'static Mesh> {
        if self.pod_spec()["hostNetwork"] == true {
            return None; // No mesh injects a proxy into a Pod on the host network.
        }
        let namespace = self.namespace();
        MESHES.iter().find(|mesh| {
            if self.all_containers().any(|container| text(container, "/name") == mesh.proxy) {
                return true;
            }
            let defaults = mesh.defaults.iter().filter_map(|key| tag(namespace, key).or(tag(self.pod_template(), key)));
            tag(self.pod_template(), mesh.switch).into_iter().chain(defaults).next().is_some_and(is_on)
        })
    }

    /// Returns true if inbound connections to `port` go through the mesh's proxy.
    pub(crate) fn is_proxied(&self, mesh: &Mesh, port: u16) -> bool {
        let excluded = tag(self.pod_template(), mesh.excluded).or_else(|| tag(self.namespace(), mesh.excluded));
        let included = mesh.included.and_then(|key| tag(self.pod_template(), key));
        !excluded.is_some_and(|ports| lists_port(ports, port)) && included.is_none_or(|ports| lists_port(ports, port))
    }

    fn pod_template(&self) -> &'a Value {
        self.workload().template.find(self.object()).unwrap_or(&Value::Null)
    }

    fn namespace(&self) -> &'a Value {
        let name = ObjectRef::new("v1", "Namespace", "", &self.workload().object.namespace);
        self.inventory().object(&name).found().unwrap_or(&Value::Null)
    }
}

/// Returns the value of the label `key`, or else of the annotation `key`.
fn tag<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    field(object, "/metadata/labels", key).or_else(|| field(object, "/metadata/annotations", key))
}

fn is_on(value: &str) -> bool {
    !["", "false", "disabled", "no", "off"].iter().any(|off| value.eq_ignore_ascii_case(off))
}

/// Returns true if a port list such as `6379, 26000-27000` or `*` includes `port`.
fn lists_port(port_list: &str, port: u16) -> bool {
    port_list.split(',').map(str::trim).any(|entry| {
        let (first, last) = entry.split_once('-').unwrap_or((entry, entry));
        entry == "*" || matches!((first.parse(), last.parse()), (Ok(first), Ok(last)) if (first..=last).contains(&port))
    })
}
