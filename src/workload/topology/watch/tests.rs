use std::sync::Arc;

use serde_json::json;

use super::*;
use crate::kubernetes::Snapshot;

#[test]
fn matches_the_dns_names_of_its_pods_and_services() {
    let set = json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart", "namespace": "shop"},
        "spec": {"serviceName": "pods", "template": {
            "metadata": {"labels": {"app": "cart", "tier": "x"}},
            "spec": {"containers": [{"name": "redis", "image": "redis:7"}]},
        }},
    });
    let service = |name: &str, selector: Value| {
        let metadata = json!({"name": name, "namespace": "shop"});
        Arc::new(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": selector}}))
    };
    let surroundings = [
        service("cart", json!({"app": "cart"})),
        service("master", json!({"app": "cart", "role": "master"})),
        service("all", json!({})),
    ];
    let surroundings = Snapshot::complete(&surroundings);
    let peer = Workload::read(&set, &surroundings).unwrap().peer();
    let answers = |host: &str, namespace: &str| peer.answers_to(&set, host, namespace, &surroundings);
    for host in ["cart", "cart.shop", "cart.shop.svc.cluster.local.", "cart-0.pods", "cart-12.pods.shop.svc", "pods"] {
        assert!(answers(host, "shop"), "{host}");
    }
    for host in ["cart.shop", "cart-0.pods.shop.svc.cluster.local", "pods.shop.svc"] {
        assert!(answers(host, "other"), "{host} from another namespace");
    }
    for host in
        ["", "10.0.0.1", "cart-0", "cart-x.pods", "cart-.pods", "cart-0.other", "cart.other", "master", "all", "gone"]
    {
        assert!(!answers(host, "shop"), "{host}");
    }
    for host in ["cart", "cart-0.pods", "pods"] {
        assert!(!answers(host, "other"), "{host} from another namespace");
    }
}
