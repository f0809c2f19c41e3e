//! Recognises a workload that passes connections on, and reads where it sends them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::fields::{list, said, text};
use super::hosts::{Host, find_upstreams};
use super::json;

/// Words in the image, command or name of a proxy.
const PROXY_WORDS: [&str; 6] = ["proxy", "envoy", "nutcracker", "predixy", "socat", "stunnel"];

/// A workload that passes connections on.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Proxy {
    pub(crate) pod_labels: Map<String, Value>,
    /// The Services that select its Pods. The reader of its namespace fills them in.
    pub(crate) services: Vec<String>,
    /// The hosts that its configuration names.
    pub(crate) upstreams: BTreeSet<Host>,
}

impl Proxy {
    /// Recognises a proxy by the first container of a Pod template without Redis. A sidecar serves only its own Pod.
    pub(super) fn recognise(workload: &Value, template: &Value) -> Option<Self> {
        let container = list(template, "/spec/containers").first()?;
        let is_named = names_proxy(text(workload, "/metadata/name"))
            || names_proxy(image_name(text(container, "/image")))
            || said(container, "/command").next().is_some_and(|program| names_proxy(&program));
        let has_redis_port = list(container, "/ports").iter().any(|port| port["containerPort"] == 6379);
        if !is_named && !has_redis_port {
            return None;
        }
        // A skimmed manifest has only the labels of its selector.
        let labels = json::at(template, "/metadata/labels").or(json::at(workload, "/spec/selector/matchLabels"));
        let pod_labels = labels?.as_object()?.clone();
        Some(Self { pod_labels, ..Self::default() })
    }

    pub(super) fn add_line(&mut self, line: &str, namespace: &str) {
        self.upstreams.extend(find_upstreams(line, namespace));
    }
}

fn names_proxy(name: &str) -> bool {
    PROXY_WORDS.iter().any(|word| name.contains(word))
}

/// Cuts the registry off, which is often called a proxy itself.
fn image_name(image: &str) -> &str {
    image.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_first_container_makes_a_proxy() {
        for (name, containers, is_proxy) in [
            ("front", json!([{"image": "haproxy:3.0"}, {"image": "exporter"}]), true),
            ("front", json!([{"image": "alpine", "command": ["/bin/socat"]}]), true),
            ("front", json!([{"image": "nginx", "ports": [{"containerPort": 6379}]}]), true),
            ("tcp-proxy", json!([{"image": "nginx"}]), true),
            ("web", json!([{"image": "nginx"}]), false),
            ("web", json!([{"image": "proxy.example.com/shop"}]), false),
            ("web", json!([{"image": "shop"}, {"image": "envoy"}]), false),
        ] {
            let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": containers}});
            assert_eq!(
                Proxy::recognise(&json!({"metadata": {"name": name}}), &template).is_some(),
                is_proxy,
                "{template}"
            );
        }
    }
}
