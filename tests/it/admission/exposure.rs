//! A Service that opens a Redis outside the cluster, at admission and in the exit code.

use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::{Inventory as _, Lookup, Snapshot};
use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll};
use crate::support::namespace::{Namespace, resolve, warns_of};
use crate::support::policy::policies_with_only;

const RULE: &str = "exposed-outside";
const OPSTREE: &str = "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: KIND, metadata: {name: cache, namespace: shop}, \
                       spec: {kubernetesConfig: {image: 'opstree/redis:v7.2.16', FIELDS}}}";

fn server(args: &[&str]) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "tokens", "namespace": "shop"},
        "spec": {"selector": {"matchLabels": {"app": "tokens"}}, "template": {
            "metadata": {"labels": {"app": "tokens"}},
            "spec": {"containers": [{"name": "redis", "image": "redis:7.4.11", "args": args}]},
        }},
    })
}

fn service(kind: &str, selector: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "front", "namespace": "shop"},
        "spec": {"type": kind, "selector": selector, "ports": [{"port": 80, "targetPort": 6379}]},
    })
}

fn opstree(kind: &str, fields: &str) -> Value {
    serde_saphyr::from_str(&OPSTREE.replace("KIND", kind).replace("FIELDS", fields)).unwrap()
}

/// Validates an object beside stored ones, and tells whether the Services were listed.
fn validate(object: &Value, old: Option<&Value>, stored: &[&Value]) -> (Verdict, bool) {
    let policies = policies_with_only("production", &[RULE], "");
    let stored: Vec<Arc<Value>> = stored.iter().map(|object| Arc::new((*object).clone())).collect();
    let (snapshot, mut lists_services) = (Snapshot::complete(&stored), false);
    let request = Namespace::request(&Arc::new(object.clone()), old.cloned().map(Arc::new).as_ref());
    let verdict = resolve(&policies, Hook::Validate, request, &mut |lookup| {
        lists_services |= matches!(lookup, Lookup::All(kind, _) if kind.name == "Service");
        snapshot.answer(lookup)
    });
    (verdict, lists_services)
}

#[test]
fn exposed_server_without_password_warns_in_either_creation_order() {
    let (open, selector) = (server(&[]), json!({"app": "tokens"}));
    for kind in ["LoadBalancer", "NodePort"] {
        let front = service(kind, &selector);
        for (second, first) in [(&open, &front), (&front, &open)] {
            let (verdict, _) = validate(second, None, &[first]);
            assert!(warns_of(&verdict, RULE) && verdict.denial.is_none(), "{kind}: {verdict:?}");
        }
    }
    let (inside, outside) = (service("ClusterIP", &selector), service("LoadBalancer", &selector));
    assert!(warns_of(&validate(&outside, Some(&inside), &[&open, &inside]).0, RULE));
    for quiet in [inside, service("LoadBalancer", &json!({"app": "web"}))] {
        assert_eq!(validate(&quiet, None, &[&open]).0.warnings, [""; 0]);
        assert_eq!(validate(&open, None, &[&quiet]).0.warnings, [""; 0]);
    }
}

#[test]
fn services_are_listed_only_for_a_server_without_a_password() {
    assert!(validate(&server(&[]), None, &[]).1);
    assert!(!validate(&server(&["--requirepass", "x"]), None, &[]).1);
}

#[test]
fn operator_service_type_without_password_is_denied() {
    for kind in ["Redis", "RedisReplication", "RedisCluster", "RedisSentinel"] {
        let open = opstree(kind, "service: {serviceType: LoadBalancer}");
        assert!(validate(&open, None, &[]).0.denial.is_some_and(|denial| denial.contains("serviceType")));
        let locked = opstree(kind, "service: {serviceType: LoadBalancer}, redisSecret: {name: a, key: b}");
        assert_eq!(validate(&locked, None, &[]).0.denial, None, "{kind}");
    }
    let without = opstree("Redis", "service: {serviceType: NodePort, additional: {enabled: false}}");
    assert_eq!(validate(&without, None, &[]).0.denial, None);
}

#[test]
fn custom_resource_behind_a_load_balancer_gets_a_warning() {
    let metadata = json!({"name": "cart", "namespace": "shop"});
    for (version, kind, selector) in [
        ("databases.spotahome.com/v1", "RedisFailover", json!({"app.kubernetes.io/name": "cart"})),
        ("valkey.io/v1alpha1", "ValkeyCluster", json!({"valkey.io/cluster": "cart"})),
    ] {
        let resource = json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": {}});
        let (verdict, _) = validate(&resource, None, &[&service("LoadBalancer", &selector)]);
        assert!(warns_of(&verdict, RULE) && verdict.denial.is_none(), "{kind}: {verdict:?}");
    }
}

#[test]
fn load_balancer_for_operator_pods_is_checked_against_the_resources_auth() {
    let owner = json!({"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover", "name": "cart", "controller": true});
    let labels = json!({"app.kubernetes.io/name": "cart", "app.kubernetes.io/component": "redis"});
    let mut child = server(&["/redis/redis.conf"]);
    child["kind"] = json!("StatefulSet");
    child["metadata"] = json!({"name": "rfr-cart", "namespace": "shop", "ownerReferences": [owner]});
    child["spec"]["template"]["metadata"]["labels"] = labels.clone();
    for (spec, is_open) in [(json!({}), true), (json!({"auth": {"secretPath": "cart"}}), false)] {
        let metadata = json!({"name": "cart", "namespace": "shop"});
        let resource =
            json!({"apiVersion": owner["apiVersion"], "kind": owner["kind"], "metadata": metadata, "spec": spec});
        let (verdict, _) = validate(&service("LoadBalancer", &labels), None, &[&resource, &child]);
        assert_eq!((warns_of(&verdict, RULE), verdict.denial.is_some()), (is_open, false), "{verdict:?}");
    }
}

#[test]
fn fail_on_deny_fails_for_exposed_outside() {
    let front = service("LoadBalancer", &json!({"app": "tokens"}));
    for (args, code) in [(&[][..], 14), (&["--requirepass", "x"], 13)] {
        let mut server = server(args);
        server["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "1Gi"}});
        let arguments = ["check", "-", "--profile", "cache", "--fail-on", "deny"];
        let answer = piped(&arguments, format!("{server}\n---\n{front}"));
        assert_eq!(answer.code, code, "{}{}", answer.out, answer.err);
        assert!(answer.err.contains("the policy denies exposed-outside"), "{}", answer.err);
    }
}

#[test]
fn duplicate_service_resolves_to_the_definition_in_the_workloads_file() {
    let folder = tempfile::tempdir().unwrap();
    for (file, kind) in [("inside.yaml", "ClusterIP"), ("outside.yaml", "LoadBalancer")] {
        let text = format!("{}\n---\n{}\n", server(&[]), service(kind, &json!({"app": "tokens"})));
        std::fs::write(folder.path().join(file), text).unwrap();
    }
    let report = plimsoll(&["check", "-o", "json", folder.path().to_str().unwrap()]).json();
    let exposed: Vec<&Value> =
        report["findings"].as_array().unwrap().iter().filter(|one| one["rule"] == RULE).collect();
    assert_eq!(exposed.len(), 1, "{report:#}");
    assert!(exposed[0]["workloadFile"].as_str().unwrap().ends_with("outside.yaml"), "{report:#}");
}
