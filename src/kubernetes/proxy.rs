//! Recognises a workload that is a proxy, and reads its upstream hosts.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::fields::{array_at, iter_strings_at, text_at};
use super::hosts::{ServiceHost, find_upstream_hosts_in_proxy_config_line};
use super::json;

/// Substrings of an image, command or workload name that indicate a proxy.
const PROXY_WORDS: [&str; 6] = ["proxy", "envoy", "nutcracker", "predixy", "socat", "stunnel"];

/// A workload that forwards connections, such as `HAProxy` or Envoy.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Proxy {
    pub(crate) pod_labels: Map<String, Value>,
    /// The names of the Services that select the proxy's Pods. The list is empty when the proxy is detected, and is
    /// filled in once the whole namespace has been read.
    pub(crate) services: Vec<String>,
    /// The hosts that the proxy's configuration names.
    pub(crate) upstreams: BTreeSet<ServiceHost>,
}

impl Proxy {
    /// Returns the proxy that a workload without Redis runs, judging by its name and its first container; `None` if it
    /// is no proxy. Sidecars are ignored, because they serve only their own Pod.
    pub(super) fn detect_in_workload(workload: &Value, pod_template: &Value) -> Option<Self> {
        let container = array_at(pod_template, "/spec/containers").first()?;
        let is_named = contains_proxy_keyword(text_at(workload, "/metadata/name"))
            || contains_proxy_keyword(strip_image_registry_and_path(text_at(container, "/image")))
            || iter_strings_at(container, "/command").next().is_some_and(|program| contains_proxy_keyword(&program));
        let has_redis_port = array_at(container, "/ports").iter().any(|port| port["containerPort"] == 6379);
        if !is_named && !has_redis_port {
            return None;
        }
        // If a manifest was only partly parsed, its Pod template has no labels, so the selector's `matchLabels` stand
        // in for the Pod's labels.
        let labels = json::at(pod_template, "/metadata/labels").or(json::at(workload, "/spec/selector/matchLabels"));
        let pod_labels = labels?.as_object()?.clone();
        Some(Self { pod_labels, ..Self::default() })
    }

    pub(super) fn add_upstream_hosts_from_config_line(&mut self, line: &str, default_namespace: &str) {
        self.upstreams.extend(find_upstream_hosts_in_proxy_config_line(line, default_namespace));
    }
}

fn contains_proxy_keyword(name: &str) -> bool {
    PROXY_WORDS.iter().any(|word| name.contains(word))
}

/// Strips the registry and path from an image, because a registry's name often contains `proxy`.
fn strip_image_registry_and_path(image: &str) -> &str {
    image.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn recognises_a_proxy_only_by_its_first_container() {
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
                Proxy::detect_in_workload(&json!({"metadata": {"name": name}}), &template).is_some(),
                is_proxy,
                "{template}"
            );
        }
    }
}
