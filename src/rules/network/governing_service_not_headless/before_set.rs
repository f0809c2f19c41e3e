//! What a Service tells of itself while no StatefulSet names it yet: Helm and `kubectl apply -f` send it first.
//!
//! Whether a StatefulSet will name it can't be known. A cluster IP is right for clients, so nothing is changed unless it asks
//! for that or is plainly meant to be headless, and nothing is said unless it tells that Pods find each other through it.

use serde_json::Value;

use crate::kubernetes::{field, json, list, text};

/// On a Service: make it headless when it is created, although no StatefulSet that names it is there yet.
const HEADLESS_ANNOTATION: &str = "plimsoll.dev/headless";

/// The port at which the nodes of a Redis Cluster speak to each other, and to nobody else.
const CLUSTER_BUS: i64 = 16379;
/// The ports of Redis, Sentinel and the bus.
const PORTS: [i64; 3] = [6379, 26379, CLUSTER_BUS];

/// Whether a Service that is not headless asks to be, and can be: no StatefulSet is known yet through which a named port could
/// be resolved, so every port has to equal its target.
pub(super) fn asks_to_be_headless(service: &Value) -> bool {
    field(service, "/metadata/annotations", HEADLESS_ANNOTATION) == Some("true")
        && can_be_headless(service)
        && list(service, "/spec/ports").iter().all(is_straight)
}

/// True if name, selector and ports all say that this is the headless Service of a Redis. Charts name their target ports;
/// such a port is assumed to have the Service's number, as a headless Service needs it.
pub(super) fn is_meant_to_be_headless(service: &Value) -> bool {
    let ports = list(service, "/spec/ports");
    has_headless_name(service)
        && can_be_headless(service)
        && selects_redis(service)
        && !selects_one_pod(service)
        && ports.iter().any(is_redis_port)
        && ports.iter().all(may_be_straight)
}

/// True for a Service with the bus port of a Redis Cluster that can be headless. A Cluster's clients connect to each Pod, so
/// they need no cluster IP either.
pub(super) fn is_for_cluster(service: &Value) -> bool {
    let ports = list(service, "/spec/ports");
    can_be_headless(service)
        && json::at(service, "/spec/selector").and_then(Value::as_object).is_some_and(|selector| !selector.is_empty())
        && !selects_one_pod(service)
        // Alone and with a named target, 16379 may be the clients' port of a single server.
        && ports.iter().any(|port| is_bus(port) && (ports.len() > 1 || is_straight(port)))
        && ports.iter().all(may_be_straight)
}

/// True if a port equals its target, or names it.
fn may_be_straight(port: &Value) -> bool {
    is_straight(port) || port.get("targetPort").is_some_and(Value::is_string)
}

fn has_headless_name(service: &Value) -> bool {
    let name = text(service, "/metadata/name");
    name.ends_with("-headless") || name.ends_with("-hl")
}

/// True if nobody chose an address for it or reaches it from outside.
fn can_be_headless(service: &Value) -> bool {
    is_plain(service)
        && text(service, "/spec/clusterIP").is_empty()
        && list(service, "/spec/clusterIPs").is_empty()
        && list(service, "/spec/externalIPs").is_empty()
}

/// True if the selector names a Redis, or repeats labels of a Service whose other labels do: `nameOverride` changes the
/// selector, but not the chart's label.
fn selects_redis(service: &Value) -> bool {
    let Some(selector) = json::at(service, "/spec/selector").and_then(Value::as_object) else { return false };
    let is_own_release = !selector.is_empty()
        && selector.iter().all(|(key, value)| field(service, "/metadata/labels", key) == value.as_str());
    list_values(service, "/spec/selector").any(is_redis_name)
        || (is_own_release && list_values(service, "/metadata/labels").any(is_redis_name))
}

/// True for the Service of one Pod, which gives that Pod an address that stays.
fn selects_one_pod(service: &Value) -> bool {
    field(service, "/spec/selector", "statefulset.kubernetes.io/pod-name").is_some()
}

fn is_redis_name(text: &str) -> bool {
    ["redis", "valkey", "keydb"].iter().any(|name| text.contains(name))
}

/// What tells that Pods find each other through the Service of a Redis which has a cluster IP; nothing where it may be one for
/// clients.
pub(super) fn why_for_peers(service: &Value) -> Option<&'static str> {
    if text(service, "/spec/clusterIP") == "None" || !is_plain(service) || !names_redis(service) {
        return None;
    }
    if selects_one_pod(service) {
        return None;
    }
    // `publishNotReadyAddresses` tells nothing: some charts set it for clients.
    let calls_itself = |text: &str| text.split(['-', '.', '_']).any(|word| word == "headless");
    if has_headless_name(service)
        || calls_itself(text(service, "/metadata/name"))
        || list_values(service, "/metadata/labels").any(calls_itself)
    {
        return Some("is named like a headless Service");
    }
    list(service, "/spec/ports").iter().any(is_bus).then_some("port 16379 is the Redis Cluster bus")
}

/// Whether it is of the type that may be headless.
fn is_plain(service: &Value) -> bool {
    matches!(text(service, "/spec/type"), "" | "ClusterIP")
}

/// Whether a port leads to the same one of the Pods.
fn is_straight(port: &Value) -> bool {
    matches!(port.get("targetPort"), None | Some(Value::Null)) || port.get("targetPort") == port.get("port")
}

/// Whether the labels of its release, its selector or its ports name a Redis.
fn names_redis(service: &Value) -> bool {
    is_redis_name(text(service, "/metadata/name"))
        || list_values(service, "/metadata/labels").chain(list_values(service, "/spec/selector")).any(is_redis_name)
        || list(service, "/spec/ports").iter().any(is_redis_port)
}

fn is_redis_port(port: &Value) -> bool {
    port.get("port").and_then(Value::as_i64).is_some_and(|port| PORTS.contains(&port))
}

/// Whether a port leads to the one at which the nodes of a Redis Cluster speak to each other, and to no server's own.
fn is_bus(port: &Value) -> bool {
    port.get("port").and_then(Value::as_i64) == Some(CLUSTER_BUS)
        && port.get("targetPort").and_then(Value::as_i64).is_none_or(|target| target == CLUSTER_BUS)
}

/// The values of a map of texts.
fn list_values<'a>(object: &'a Value, at: &str) -> impl Iterator<Item = &'a str> {
    let map = json::at(object, at).and_then(Value::as_object);
    map.into_iter().flat_map(|map| map.values()).filter_map(Value::as_str)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// What is said of a Service of this name and spec.
    fn detect_peer_service(name: &str, labels: &Value, spec: &Value) -> Option<&'static str> {
        let service =
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "labels": labels}, "spec": spec});
        why_for_peers(&service)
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
    fn a_service_with_the_bus_port_is_for_a_cluster_unless_somebody_needs_its_address() {
        let is_for_cluster_with = |change: Value| {
            let mut service =
                json!({"spec": {"selector": {"app": "carts"}, "ports": [{"port": 6379}, {"port": 16379}]}});
            json_patch::merge(&mut service["spec"], &change);
            is_for_cluster(&service)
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
    fn a_service_for_clients_is_left_alone() {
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
