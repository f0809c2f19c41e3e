//! A harmful change to a ConfigMap is no old problem of the rollout that loads it.

use std::sync::Arc;

use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Value, json};

use super::bounded::{list_denied, namespace_with};
use crate::support::namespace::Namespace;
use crate::support::operators::edited;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;

const GOOD: &str = "requirepass only-an-example\nsave \"\"\n";

const SET: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: cart, namespace: shop}, spec: {\
    serviceName: cart, selector: {matchLabels: {app: cart}}, template: {metadata: {labels: {app: cart}}, spec: {\
    volumes: [{name: conf, configMap: {name: cart}}], containers: [{name: redis, image: 'redis:7.4.11', \
    args: [/conf/redis.conf], volumeMounts: [{name: conf, mountPath: /conf}], resources: {limits: {memory: 1Gi}}}]}}}}";

fn service(change: &str) -> Value {
    let spec = json!({"selector": {"app": "cart"}, "clusterIP": "10.0.0.9", "ports": [{"port": 6379}]});
    edited(
        &json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "cart", "namespace": "shop"}, "spec": spec}),
        change,
    )
}

fn store_config(namespace: &mut Namespace, text: &str) {
    namespace.snapshot.insert_object(Arc::new(json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "cart", "namespace": "shop"}, "data": {"redis.conf": text}})));
}

/// Stores a server with this configuration, whatever the webhook says of it.
fn install(profile: &str, text: &str) -> (Namespace, Arc<Value>) {
    let mut namespace = namespace_with(profile, &[service("{}")]);
    store_config(&mut namespace, text);
    let stored = namespace.apply(&documents(SET)[0], None).0;
    (namespace, stored)
}

/// Returns the rules that deny a restart, which must also deny a rollout with another image.
fn deny_rollouts(namespace: &mut Namespace, stored: &Arc<Value>) -> Vec<String> {
    let restarted = edited(&documents(SET)[0], "spec: {template: {metadata: {annotations: {checksum/config: two}}}}");
    let upgraded = documents(&SET.replace("7.4.11", "7.4.12")).remove(0);
    let [first, second] = [restarted, upgraded].map(|update| namespace.apply(&update, Some(stored)).1);
    assert_eq!(list_denied(&first), list_denied(&second));
    list_denied(&first).into_iter().map(str::to_owned).collect()
}

#[test]
fn rollout_is_denied_for_findings_introduced_by_a_config_map_change() {
    for (text, rule) in [
        ("save \"\"\n".to_owned(), "auth-missing"),
        (format!("{GOOD}appendonly yes\n"), "storage-ephemeral"),
        (format!("{GOOD}bind 127.0.0.1\n"), "unreachable-by-clients"),
        (format!("{GOOD}replicaof cart-0.cart 6379\n"), "governing-service-not-headless"),
    ] {
        let (mut namespace, stored) = install("resilient", GOOD);
        store_config(&mut namespace, &text);
        assert!(deny_rollouts(&mut namespace, &stored).contains(&rule.to_owned()), "{rule}");
        store_config(&mut namespace, &format!("{GOOD}timeout 300\n"));
        assert_eq!(deny_rollouts(&mut namespace, &stored), [""; 0], "{rule}");
    }
}

#[test]
fn finding_recorded_at_the_last_rollout_is_not_denied() {
    let (mut namespace, stored) = install("resilient", "save \"\"\n");
    store_config(&mut namespace, "save \"\"\ntimeout 300\n");
    assert_eq!(deny_rollouts(&mut namespace, &stored), [""; 0]);
}

#[test]
fn finding_from_a_stricter_policy_is_not_attributed_to_the_config_map() {
    let (mut namespace, stored) = install("bounded", "save \"\"\n");
    namespace.policies = TestSettings::profile("resilient").policies();
    store_config(&mut namespace, "save \"\"\ntimeout 300\n");
    assert_eq!(deny_rollouts(&mut namespace, &stored), [""; 0]);
}

#[test]
fn finding_from_a_changed_service_is_not_attributed_to_the_config_map() {
    let text = format!("{GOOD}replicaof cart-0.cart 6379\nmasterauth only-an-example\n");
    let mut namespace = namespace_with("resilient", &[service("spec: {clusterIP: None}")]);
    store_config(&mut namespace, &text);
    let stored = namespace.apply(&documents(SET)[0], None).0;
    namespace.snapshot.insert_object(Arc::new(service("{}")));
    store_config(&mut namespace, &format!("{text}timeout 300\n"));
    assert_eq!(deny_rollouts(&mut namespace, &stored), [""; 0]);
}

#[test]
fn mark_without_recorded_findings_allows_the_rollout() {
    let (mut namespace, stored) = install("resilient", GOOD);
    let mut stored = Value::clone(&stored);
    let mark = &mut stored["metadata"]["annotations"][MARK_ANNOTATION];
    let mut content: Value = serde_json::from_str(mark.as_str().unwrap()).unwrap();
    content["revisions"].as_object_mut().unwrap().remove("found").unwrap();
    *mark = content.to_string().into();
    store_config(&mut namespace, "save \"\"\n");
    assert_eq!(deny_rollouts(&mut namespace, &Arc::new(stored)), [""; 0]);
}
