//! A client that reaches its server through a proxy.

use serde_json::{Value, json};

use super::{check, client, fix, purposes, run, server, to_yaml};
use crate::support::repository::Repository;
use crate::support::statefulset::headless_service;

const HAPROXY: &str = "backend master\n  server first redis:6379 check\n";

fn service(name: &str, selector: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
        "spec": {"selector": selector, "ports": [{"port": 6379}]}})
}

/// Returns a Deployment with a configuration file, and its Service.
fn proxy(name: &str, container: &str, configuration: &str) -> Vec<Value> {
    let mut workload = client(name, container);
    workload["spec"]["template"]["spec"]["volumes"] = json!([{"name": "config", "configMap": {"name": name}}]);
    let data = json!({"config": configuration});
    let config_map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data});
    vec![workload, config_map, service(name, &json!({"app": name}))]
}

fn evicting_server() -> Vec<Value> {
    vec![server("--maxmemory-policy volatile-lru"), headless_service("redis")]
}

fn worker(variable: &str) -> Vec<Value> {
    vec![client("worker", &format!("image: shop, args: [sidekiq], env: [{{name: {variable}, value: front}}]"))]
}

#[test]
fn a_queue_behind_a_proxy_is_not_made_to_evict() {
    for (container, configuration) in [
        ("image: haproxy", HAPROXY),
        ("image: envoyproxy/envoy", "socket_address:\n  address: redis\n  port_value: 6379\n"),
        ("image: twemproxy", "servers:\n- redis-0.redis:6379:1\n"),
        ("image: nginx, ports: [{containerPort: 6379}]", "listen 6379;\nproxy_pass redis:6379;\n"),
        ("image: alpine/socat, args: ['TCP-LISTEN:6379,fork', 'TCP:redis:6379']", ""),
        ("image: redis-sentinel-proxy, args: [-sentinel, 'redis:26379']", ""),
    ] {
        let objects = [evicting_server(), proxy("front", container, configuration), worker("REDIS_HOST")].concat();
        assert_eq!(purposes(&check("baseline", &objects)), ["queue client"], "{container}");
        let fixed = fix("", &objects);
        assert!(fixed.code == 0 && !fixed.out.contains("768mb"), "{container}: {}", fixed.err);
    }
}

#[test]
fn a_server_whose_purpose_stays_unknown_gets_its_maxmemory() {
    for (container, configuration, variable) in [
        ("image: haproxy", HAPROXY, "CACHE_REDIS_HOST"),
        ("image: haproxy", "server first other:6379\n# server second redis:6379\n", "REDIS_HOST"),
        ("image: haproxy", "server redis other:6379\n", "REDIS_HOST"),
        ("image: shop-api", "redis: redis:6379\n", "API_HOST"),
    ] {
        let objects = [evicting_server(), proxy("front", container, configuration), worker(variable)].concat();
        assert_eq!(purposes(&check("baseline", &objects)), ["none"], "{configuration}");
        assert!(fix("", &objects).out.contains("481mb"), "{configuration}");
    }
}

#[test]
fn purpose_is_inferred_through_cyclic_proxies_and_a_single_pod_service() {
    let objects = [
        evicting_server(),
        vec![service("first", &json!({"statefulset.kubernetes.io/pod-name": "redis-0"}))],
        proxy("inner", "image: haproxy", "server a first:6379\nserver b front:6379 backup\n"),
        proxy("front", "image: stunnel", "connect = inner:6379\n"),
        worker("REDIS_HOST"),
    ]
    .concat();
    assert_eq!(purposes(&check("baseline", &objects)), ["queue client"]);
    assert_eq!(purposes(&run("audit --from-dump - -o json", &objects).json()), ["queue client"]);
}

#[test]
fn a_proxy_and_its_client_may_be_in_another_overlay() {
    let kustomization = "namespace: shop\nresources: [all.yaml]\n";
    let files = [
        ("redis/kustomization.yaml", kustomization),
        ("redis/all.yaml", &to_yaml(&evicting_server())),
        ("shop/kustomization.yaml", kustomization),
        ("shop/all.yaml", &to_yaml(&[proxy("front", "image: haproxy", HAPROXY), worker("REDIS_HOST")].concat())),
    ];
    let Some(repository) = Repository::with_tools("a_proxy_and_its_client_may_be_in_another_overlay", &files) else {
        return;
    };
    assert_eq!(purposes(&repository.check(". -o json").json()), ["queue client"]);
}
