//! Services that come before their StatefulSet, as Helm and `kubectl apply -f` send them.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::support::namespace::{Namespace, warns_of};
use crate::support::releases::{corpus_releases, own_releases, rendered_charts};
use crate::support::statefulset::{in_namespace, statefulset};

const RULE: &str = "governing-service-not-headless";

fn service(name: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"},
        "spec": {"clusterIP": "10.0.0.7", "selector": {"app": "cart"}, "ports": [{"port": 6379}]},
    })
}

#[test]
fn service_named_headless_with_a_cluster_ip_warns_only_on_create() {
    let mut namespace = Namespace::with_only("production", &[RULE]);
    let (stored, verdict) = namespace.apply(&service("cart-headless"), None);
    assert_eq!(*stored, service("cart-headless"), "nothing is patched by a guess");
    assert_eq!(
        verdict.warnings,
        [format!(
            "Plimsoll: {RULE}: Service cart-headless has a cluster IP, but is named like a headless Service; if a \
             StatefulSet is to name it, write clusterIP: None: it can't be changed later"
        )]
    );
    let mut labelled = service("cart-headless");
    labelled["metadata"]["labels"] = json!({"team": "shop"});
    let (_, verdict) = namespace.apply(&labelled, Some(&stored));
    assert_eq!(verdict.warnings, [""; 0], "it is too late");
}

#[test]
fn governing_service_warning_names_its_existing_statefulset() {
    let mut namespace = Namespace::with_only("baseline", &[RULE]);
    let mut set = in_namespace(statefulset("cart").build(), "shop");
    set["spec"]["serviceName"] = json!("cart-headless");
    namespace.snapshot.insert_workloads("shop", &plimsoll::kubernetes::Seen::Found(vec![Arc::new(set)]));
    let mut service = service("cart-headless");
    service["spec"].as_object_mut().unwrap().remove("clusterIP");
    let told = namespace.apply(&service, None).1.warnings;
    assert!(told.len() == 1 && told[0].starts_with(&format!("Plimsoll: {RULE}: StatefulSet cart: ")), "{told:?}");
}

/// Every Service of a release, sent before its workloads and without what makes it headless.
#[test]
fn client_services_get_no_headless_warning_or_patch() {
    let mut warned = 0;
    for release in own_releases().into_iter().chain(corpus_releases("client_services_get_no_headless_warning_or_patch"))
    {
        let objects = release.objects();
        let governing: BTreeSet<&str> =
            objects.iter().filter_map(|object| object["spec"]["serviceName"].as_str()).collect();
        for object in objects.iter().filter(|object| object["kind"] == "Service") {
            let mut service = in_namespace(object.clone(), "shop");
            service["spec"].as_object_mut().unwrap().remove("clusterIP");
            let name = object["metadata"]["name"].as_str().unwrap();
            let (stored, verdict) = Namespace::with_only("production", &[RULE]).apply(&service, None);
            let is_told = warns_of(&verdict, RULE) || *stored != service;
            assert!(!is_told || governing.contains(name), "{}: {name}", release.name);
            warned += usize::from(is_told);
        }
    }
    assert!(warned > 3, "{warned}");
}

/// A Service as charts write it, without `clusterIP: None`.
fn meant_headless() -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "cart-headless", "namespace": "shop"},
        "spec": {"selector": {"app": "redis"}, "ports": [{"port": 6379, "targetPort": "redis"}]},
    })
}

fn becomes_headless(service: &Value) -> bool {
    let (stored, _) = Namespace::with_only("baseline", &[RULE]).apply(service, None);
    let is_patched = *stored != *service;
    assert!(!is_patched || stored["spec"]["clusterIP"] == "None", "{stored}");
    is_patched
}

#[test]
fn service_clearly_meant_to_be_headless_gets_cluster_ip_none() {
    let changed = |change: Value| {
        let mut service = meant_headless();
        json_patch::merge(&mut service, &change);
        becomes_headless(&service)
    };
    for change in [
        json!({}),
        json!({"metadata": {"name": "cart-hl"}}),
        json!({"spec": {"type": "ClusterIP", "ports": [{"port": 26379, "targetPort": 26379}, {"port": 9121}]}}),
        json!({"metadata": {"labels": {"app": "cart", "chart": "valkey-4.0.2"}}, "spec": {"selector": {"app": "cart"}}}),
    ] {
        assert!(changed(change.clone()), "{change}");
    }
    for change in [
        json!({"metadata": {"name": "cart-headless-metrics"}}),
        json!({"metadata": {"name": "redis-dhl"}}),
        json!({"spec": {"type": "NodePort"}}),
        json!({"spec": {"type": "LoadBalancer"}}),
        json!({"spec": {"type": "ExternalName"}}),
        json!({"spec": {"clusterIP": "10.0.0.7"}}),
        json!({"spec": {"clusterIPs": ["10.0.0.7"]}}),
        json!({"spec": {"externalIPs": ["192.0.2.1"]}}),
        json!({"spec": {"ports": [{"port": 9121}]}}),
        json!({"spec": {"ports": [{"port": 6379, "targetPort": 6380}]}}),
        json!({"spec": {"selector": null}}),
        json!({"spec": {"selector": {"statefulset.kubernetes.io/pod-name": "redis-0"}}}),
        json!({"metadata": {"labels": {"chart": "redis-23.1.1"}}, "spec": {"selector": {"app": "proxy"}}}),
    ] {
        assert!(!changed(change.clone()), "{change}");
    }
}

#[test]
fn service_is_not_made_headless_if_its_statefulset_uses_another_port() {
    for (port, address) in [(6379, json!("None")), (6380, Value::Null)] {
        let set = statefulset("cart").container("ports", json!([{"name": "redis", "containerPort": port}]));
        let mut set = in_namespace(set.build(), "shop");
        set["spec"]["serviceName"] = json!("cart-headless");
        let mut namespace = Namespace::with_only("baseline", &[RULE]);
        namespace.snapshot.insert_workloads("shop", &plimsoll::kubernetes::Seen::Found(vec![Arc::new(set)]));
        assert_eq!(namespace.apply(&meant_headless(), None).0["spec"]["clusterIP"], address, "{port}");
    }
}

/// Every Service of public charts, sent first and without `clusterIP: None`.
#[test]
#[ignore = "needs ../shared/charts"]
fn only_headless_redis_services_of_public_charts_are_patched() {
    let releases = rendered_charts("only_headless_redis_services_of_public_charts_are_patched");
    let mut patched = 0;
    for release in &releases {
        for object in release.objects().iter().filter(|object| object["kind"] == "Service") {
            let mut service = in_namespace(object.clone(), "shop");
            let was_headless = service["spec"].as_object_mut().unwrap().remove("clusterIP") == Some(json!("None"));
            let name = object["metadata"]["name"].as_str().unwrap();
            let is_of_redis = ["redis", "valkey", "keydb"].iter().any(|word| name.contains(word));
            let is_meant = was_headless && is_of_redis && (name.ends_with("-headless") || name.ends_with("-hl"));
            assert_eq!(becomes_headless(&service), is_meant, "{}: {name}", release.name);
            patched += usize::from(is_meant);
        }
    }
    assert!(releases.is_empty() || patched > 25, "{patched}");
}

#[test]
fn service_deletion_is_advised_only_for_multiple_replicas() {
    for (replicas, is_told_to_delete) in [(1, false), (3, true)] {
        let mut namespace = Namespace::with_only("production", &[RULE]);
        namespace.snapshot.insert_object(Arc::new(service("cart")));
        let set = in_namespace(statefulset("cart").replicas(replicas).build(), "shop");
        let told = namespace.apply(&set, None).1.warnings;
        assert!(told.len() == 1 && told[0].contains("kubectl -n shop delete") == is_told_to_delete, "{told:?}");
    }
}

#[test]
fn allocated_cluster_ip_is_not_reported_as_explicitly_set() {
    for (replicas, target, advice) in
        [(1, 6379, "leave it while"), (3, 6379, "create it again with clusterIP: None"), (3, 6380, "port mapping")]
    {
        let mut namespace = Namespace::with_only("production", &[RULE]);
        let set = in_namespace(statefulset("cart").replicas(replicas).build(), "shop");
        namespace.snapshot.insert_workloads("shop", &plimsoll::kubernetes::Seen::Found(vec![Arc::new(set)]));
        let mut allocated = service("cart");
        allocated["spec"]["ports"][0]["targetPort"] = json!(target);
        let (stored, verdict) = namespace.apply(&allocated, None);
        let told = verdict.warnings.join("\n");
        assert!(*stored == allocated && told.contains(advice) && !told.contains("explicitly"), "{told}");
    }
}
