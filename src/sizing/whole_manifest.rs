//! Builds all Kubernetes objects of a standalone Redis with the recommended sizes, ready to apply.

use serde_json::{Value, json};

use super::load::TopologyKind;
use super::manifest::{CommentedDocument, build_stateful_set_fragment, format_secret_creation_instructions};
use super::sizes::RecommendedSizes;
use crate::rules::advice::lines::{build_exporter_container, build_ingress_rules, build_password_secret_key_ref};

const IMAGE: &str = "redis:8.2.9";

/// The ID of the user `redis` in the official image.
const REDIS_USER_ID: u32 = 999;

/// Returns the objects of a standalone Redis; only the first has comments. Returns `None` for any other topology,
/// because several servers need a chart's scripts to join each other.
pub(crate) fn build_all_manifests_if_standalone(
    sizes: &RecommendedSizes,
    name: &str,
) -> Option<Vec<CommentedDocument>> {
    if sizes.load.topology != TopologyKind::Standalone {
        return None;
    }
    let labels = json!({"app.kubernetes.io/name": "redis", "app.kubernetes.io/instance": name});
    let selector = json!({"matchLabels": labels});
    let secret = format!("{name}-password");
    let password = build_password_secret_key_ref(&secret);

    let mut stateful_set = build_stateful_set_fragment(sizes, name).body;
    let server = stateful_set.pointer("/spec/template/spec/containers/0")?.clone();
    let server = add_image_port_password_and_probes(server, &password)?;
    let user = json!({"runAsNonRoot": true, "runAsUser": REDIS_USER_ID, "runAsGroup": REDIS_USER_ID, "fsGroup": REDIS_USER_ID});
    let pod = json!({"securityContext": user, "containers": [server, build_exporter_container(&password)]});
    let scraping = json!({"prometheus.io/scrape": "true", "prometheus.io/port": "9121"});
    let template = json!({"metadata": {"labels": labels, "annotations": scraping}, "spec": pod});
    json_patch::merge(
        &mut stateful_set,
        &json!({"spec": {"serviceName": name, "selector": selector, "template": template}}),
    );

    let mut remarks = vec![format!("Pods of its namespace connect to {name}:6379.")];
    remarks.extend(format_secret_creation_instructions(&secret));
    let mut documents = vec![CommentedDocument::with_sizing_comments(sizes, remarks, stateful_set)];
    let ports = json!([{"name": "redis", "port": 6379}]);
    let ingress = build_ingress_rules(&[]);
    for (version, kind, spec) in [
        ("v1", "Service", json!({"clusterIP": "None", "selector": labels, "ports": ports})),
        ("policy/v1", "PodDisruptionBudget", json!({"maxUnavailable": 1, "selector": selector})),
        ("networking.k8s.io/v1", "NetworkPolicy", json!({"podSelector": selector, "ingress": ingress})),
    ] {
        let body = json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec});
        documents.push(CommentedDocument { comments: Vec::new(), body });
    }
    Some(documents)
}

fn add_image_port_password_and_probes(mut container: Value, password_source: &Value) -> Option<Value> {
    container.get_mut("args")?.as_array_mut()?.extend(["--requirepass", "$(REDISCLI_AUTH)"].map(Value::from));
    // While a server loads its data, the liveness probe must pass and the readiness probe must fail.
    let rest = json!({
        "image": IMAGE,
        "env": [{"name": "REDISCLI_AUTH", "valueFrom": password_source}],
        "ports": [{"name": "redis", "containerPort": 6379}],
        "livenessProbe": {"exec": {"command": ["redis-cli", "ping"]}, "initialDelaySeconds": 10, "timeoutSeconds": 5},
        "readinessProbe": {"exec": {"command": ["sh", "-c", "redis-cli ping | grep -q PONG"]}, "timeoutSeconds": 5},
    });
    json_patch::merge(&mut container, &rest);
    Some(container)
}
