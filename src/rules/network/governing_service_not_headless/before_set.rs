//! Heuristics for a Service that no StatefulSet names yet, because Helm and `kubectl apply -f` send Services first.
//!
//! Plimsoll can't know whether a StatefulSet will name the Service, and a cluster IP is right for clients. So the
//! Service is changed only if an annotation requests that or if it is clearly meant to be headless. It is reported only
//! on evidence that Pods use it to find each other.

use serde_json::Value;

use crate::kubernetes::{array_at, json, string_in_map, text_at};

/// The annotation that makes Plimsoll create a Service as headless, although no StatefulSet names the Service yet.
const HEADLESS_ANNOTATION: &str = "plimsoll.dev/headless";

/// The port of the Redis Cluster bus, which only the nodes of a Cluster use.
const CLUSTER_BUS_PORT: i64 = 16379;
/// The default ports of Redis, Sentinel and the Redis Cluster bus.
const REDIS_PORTS: [i64; 3] = [6379, 26379, CLUSTER_BUS_PORT];

/// Returns true if a Service has the annotation `plimsoll.dev/headless` and can be made headless. Every port must equal
/// its `targetPort`, because no StatefulSet is known yet that could resolve a named port.
pub(super) fn is_annotated_headless_and_can_be_made_so(service: &Value) -> bool {
    string_in_map(service, "/metadata/annotations", HEADLESS_ANNOTATION) == Some("true")
        && can_be_headless(service)
        && array_at(service, "/spec/ports").iter().all(port_equals_target_port)
}

/// Returns true if the name, the selector and the ports all suggest that this is the headless Service of a Redis.
/// Charts use named target ports; such a port is assumed to equal the Service's port, as a headless Service requires.
pub(super) fn looks_meant_to_be_headless_redis_service(service: &Value) -> bool {
    let ports = array_at(service, "/spec/ports");
    has_headless_name_suffix(service)
        && can_be_headless(service)
        && selects_redis_pods(service)
        && !selects_one_pod(service)
        && ports.iter().any(is_redis_port)
        && ports.iter().all(port_may_equal_target_port)
}

/// Returns true for a Service that has the Redis Cluster bus port and can be made headless. The clients of a Cluster
/// connect to each Pod directly, so they need no cluster IP either.
pub(super) fn looks_like_redis_cluster_service(service: &Value) -> bool {
    let ports = array_at(service, "/spec/ports");
    can_be_headless(service)
        && json::at(service, "/spec/selector").and_then(Value::as_object).is_some_and(|selector| !selector.is_empty())
        && !selects_one_pod(service)
&& !is_named_for_clients_or_one_node(service)
        // If 16379 is the only port and has a named `targetPort`, it may be the client port of a single server.
        && ports.iter().any(|port| is_cluster_bus_port(port) && (ports.len() > 1 || port_equals_target_port(port)))
        && ports.iter().all(port_may_equal_target_port)
}

/// Returns true if a Service port equals its `targetPort`, or if the `targetPort` is a name.
fn port_may_equal_target_port(port: &Value) -> bool {
    port_equals_target_port(port) || port.get("targetPort").is_some_and(Value::is_string)
}

fn has_headless_name_suffix(service: &Value) -> bool {
    let name = text_at(service, "/metadata/name");
    name.ends_with("-headless") || name.ends_with("-hl")
}

/// Returns true if the Service is of type `ClusterIP` and sets neither a cluster IP nor external IPs.
fn can_be_headless(service: &Value) -> bool {
    has_type_cluster_ip(service)
        && text_at(service, "/spec/clusterIP").is_empty()
        && array_at(service, "/spec/clusterIPs").is_empty()
        && array_at(service, "/spec/externalIPs").is_empty()
}

/// Returns true if a value of the Service's selector contains a Redis name. A Redis name in the Service's labels counts
/// too if those labels include the selector, because Helm's `nameOverride` changes the selector but not the chart
/// label.
fn selects_redis_pods(service: &Value) -> bool {
    let Some(selector) = json::at(service, "/spec/selector").and_then(Value::as_object) else { return false };
    let is_own_release = !selector.is_empty()
        && selector.iter().all(|(key, value)| string_in_map(service, "/metadata/labels", key) == value.as_str());
    list_map_values_at(service, "/spec/selector").any(contains_redis_product_name)
        || (is_own_release && list_map_values_at(service, "/metadata/labels").any(contains_redis_product_name))
}

/// Returns true if the Service selects one Pod by name or index, which gives that Pod a stable address.
fn selects_one_pod(service: &Value) -> bool {
    let keys = ["statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"];
    keys.iter().any(|key| string_in_map(service, "/spec/selector", key).is_some())
}

/// Returns true for a name such as `redis-client`, and for one such as `redis-2` whose number is also in the selector.
fn is_named_for_clients_or_one_node(service: &Value) -> bool {
    let name = text_at(service, "/metadata/name");
    let last_word = name.rsplit('-').next().unwrap_or(name);
    let number = last_word.strip_prefix("node").unwrap_or(last_word);
    if number.parse::<u16>().is_ok() {
        return list_map_values_at(service, "/spec/selector").any(|value| value.ends_with(number));
    }
    name.split('-').any(|word| ["client", "clients", "access", "lb"].contains(&word))
}

fn contains_redis_product_name(text: &str) -> bool {
    ["redis", "valkey", "keydb"].iter().any(|name| text.contains(name))
}

/// Returns the evidence, as part of a message, that Redis Pods find each other through a Service that has a cluster IP;
/// `None` if the Service may be for clients.
pub(super) fn find_evidence_of_peer_discovery(service: &Value) -> Option<&'static str> {
    if text_at(service, "/spec/clusterIP") == "None"
        || !has_type_cluster_ip(service)
        || !looks_like_redis_service(service)
    {
        return None;
    }
    if selects_one_pod(service) {
        return None;
    }
    // `publishNotReadyAddresses` is no evidence, because some charts also set it on Services for clients.
    let mentions_headless = |text: &str| text.split(['-', '.', '_']).any(|word| word == "headless");
    if has_headless_name_suffix(service)
        || mentions_headless(text_at(service, "/metadata/name"))
        || list_map_values_at(service, "/metadata/labels").any(mentions_headless)
    {
        return Some("is named like a headless Service");
    }
    array_at(service, "/spec/ports").iter().any(is_cluster_bus_port).then_some("port 16379 is the Redis Cluster bus")
}

/// Returns true if the Service is of type `ClusterIP`, the only type that can be headless.
fn has_type_cluster_ip(service: &Value) -> bool {
    matches!(text_at(service, "/spec/type"), "" | "ClusterIP")
}

/// Returns true if the `targetPort` of a Service port is absent or equals its `port`.
fn port_equals_target_port(port: &Value) -> bool {
    matches!(port.get("targetPort"), None | Some(Value::Null)) || port.get("targetPort") == port.get("port")
}

/// Returns true if the name, labels, selector or ports of a Service suggest Redis.
fn looks_like_redis_service(service: &Value) -> bool {
    contains_redis_product_name(text_at(service, "/metadata/name"))
        || list_map_values_at(service, "/metadata/labels")
            .chain(list_map_values_at(service, "/spec/selector"))
            .any(contains_redis_product_name)
        || array_at(service, "/spec/ports").iter().any(is_redis_port)
}

fn is_redis_port(port: &Value) -> bool {
    port.get("port").and_then(Value::as_i64).is_some_and(|port| REDIS_PORTS.contains(&port))
}

/// Returns true if a Service port is 16379, the Redis Cluster bus, and is not mapped to another port number.
fn is_cluster_bus_port(port: &Value) -> bool {
    port.get("port").and_then(Value::as_i64) == Some(CLUSTER_BUS_PORT)
        && port.get("targetPort").and_then(Value::as_i64).is_none_or(|target| target == CLUSTER_BUS_PORT)
}

/// Lists the string values of the map at a JSON pointer, such as the labels of an object.
fn list_map_values_at<'a>(object: &'a Value, pointer: &str) -> impl Iterator<Item = &'a str> {
    let map = json::at(object, pointer).and_then(Value::as_object);
    map.into_iter().flat_map(|map| map.values()).filter_map(Value::as_str)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Builds a Service, and returns the evidence that Redis Pods use it to find each other.
    fn detect_peer_service(name: &str, labels: &Value, spec: &Value) -> Option<&'static str> {
        let service =
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "labels": labels}, "spec": spec});
        find_evidence_of_peer_discovery(&service)
    }

    #[test]
    fn a_service_for_peers_is_recognised_by_its_name_labels_and_ports() {
        let none = json!({});
        let redis = json!({"selector": {"app": "redis"}, "ports": [{"port": 6379}]});
        assert_eq!(detect_peer_service("cart-headless", &none, &redis), Some("is named like a headless Service"));
        assert!(detect_peer_service("cart", &json!({"app.kubernetes.io/component": "headless"}), &redis).is_some());
        let bus = json!({"selector": {"app": "carts"}, "ports": [{"port": 6379}, {"port": 16379}]});
        assert!(detect_peer_service("carts", &none, &bus).unwrap().contains("port 16379"));
    }

    #[test]
    fn recognises_a_cluster_service_by_its_bus_port_unless_it_needs_an_ip() {
        let is_for_cluster_with = |change: Value| {
            let mut service =
                json!({"spec": {"selector": {"app": "carts"}, "ports": [{"port": 6379}, {"port": 16379}]}});
            json_patch::merge(&mut service["spec"], &change);
            looks_like_redis_cluster_service(&service)
        };
        assert!(is_for_cluster_with(json!({})));
        assert!(is_for_cluster_with(json!({"ports": [{"port": 16379, "targetPort": "gossip"}, {"port": 6379}]})));
        for change in [
            json!({"type": "NodePort"}),
            json!({"externalIPs": ["192.0.2.1"]}),
            json!({"clusterIP": "10.0.0.9"}),
            json!({"selector": null}),
            json!({"selector": {"statefulset.kubernetes.io/pod-name": "carts-0"}}),
            json!({"ports": [{"port": 6379}]}),
            json!({"ports": [{"port": 16379, "targetPort": 6379}]}),
            json!({"ports": [{"port": 16379, "targetPort": "redis"}]}),
            json!({"ports": [{"port": 80, "targetPort": 6379}, {"port": 16379}]}),
        ] {
            assert!(!is_for_cluster_with(change.clone()), "{change}");
        }
    }

    #[test]
    fn does_not_report_a_service_for_clients() {
        let release = json!({"app.kubernetes.io/name": "redis", "helm.sh/chart": "redis-20.1.0"});
        let client = json!({"selector": {"app.kubernetes.io/name": "redis"}, "ports": [{"port": 6379}]});
        assert_eq!(detect_peer_service("cart-redis-master", &release, &client), None);
        let mut early = client.clone();
        early["publishNotReadyAddresses"] = json!(true);
        assert_eq!(detect_peer_service("cart-redis", &release, &early), None);
        let forwarded = json!({"selector": {"app": "redis"}, "ports": [{"port": 16379, "targetPort": 6379}]});
        assert_eq!(detect_peer_service("cart-redis", &release, &forwarded), None);
        let announced = json!({
            "selector": {"statefulset.kubernetes.io/pod-name": "cart-0"}, "ports": [{"port": 6379}],
            "publishNotReadyAddresses": true,
        });
        assert_eq!(detect_peer_service("cart-announce-0", &release, &announced), None);
        let none = json!({});
        let outside = json!({"type": "LoadBalancer", "ports": [{"port": 6379}, {"port": 16379}]});
        assert_eq!(detect_peer_service("carts", &none, &outside), None);
        assert_eq!(
            detect_peer_service("carts-headless", &none, &json!({"clusterIP": "None", "ports": [{"port": 6379}]})),
            None
        );
        assert_eq!(detect_peer_service("kafka-headless", &none, &json!({"ports": [{"port": 9092}]})), None);
    }
}
