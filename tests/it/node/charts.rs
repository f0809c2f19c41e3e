//! Start scripts of real charts on a real node: the server that they start reports our maxmemory, and `helm upgrade` with the
//! same values restarts nothing.
//!
//! Every image is replaced by the node's own, which holds Debian's server.

use std::fs;
use std::sync::OnceLock;

use serde_json::{Value, json};

use super::{Node, PATIENCE, shared};
use crate::support::control_plane::wait_until;
use crate::support::releases::{Release, chart_cases, rendered_charts};
use crate::support::webhook::{BASELINE, Webhook};

const KINDS: [&str; 6] = ["ConfigMap", "Secret", "ServiceAccount", "Service", "StatefulSet", "Deployment"];
const PASSWORD: &str = "a-password-of-the-tests";
/// 0.75 of the limit of 512Mi.
const DERIVED: &str = "402653184";

fn webhook(node: &'static Node) -> &'static Webhook {
    static WEBHOOK: OnceLock<Webhook> = OnceLock::new();
    WEBHOOK.get_or_init(|| Webhook::start(&node.cluster, "charts", BASELINE))
}

/// Returns the objects of a release as this node can run them: one replica, its image, no claims, and no DNS.
fn adapt_to_node(release: &Release) -> Vec<Value> {
    let mut objects = release.objects();
    objects.retain(|object| KINDS.iter().any(|kind| object["kind"] == *kind));
    for object in &mut objects {
        object["metadata"].as_object_mut().unwrap().remove("namespace");
        if object["kind"] == "Secret" {
            let keys = object["data"].as_object().unwrap().keys();
            object["stringData"] = keys.map(|key| (key.clone(), json!(PASSWORD))).collect();
        }
        if object["spec"]["template"].is_object() {
            adapt_workload(&mut object["spec"]);
        }
    }
    objects
}

fn adapt_workload(spec: &mut Value) {
    spec["replicas"] = json!(1);
    let claims = spec.as_object_mut().unwrap().remove("volumeClaimTemplates").unwrap_or(json!([]));
    let pod = &mut spec["template"]["spec"];
    for claim in claims.as_array().unwrap() {
        pod["volumes"].as_array_mut().unwrap().push(json!({"name": claim["metadata"]["name"], "emptyDir": {}}));
    }
    pod["automountServiceAccountToken"] = json!(false);
    pod["hostAliases"] = json!([{"ip": "127.0.0.1", "hostnames": ["rel-redis-ha-announce-0", "me", "first"]}]);
    for field in ["initContainers", "containers"] {
        for container in pod.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten() {
            container["image"] = json!("redis:7.4");
            container["imagePullPolicy"] = json!("IfNotPresent");
        }
    }
}

/// Waits for the one Pod of a namespace, and returns its uid with the maxmemory that its server reports.
fn ask_server(node: &Node, namespace: &str) -> (Value, String) {
    wait_until(&format!("the server of {namespace}"), PATIENCE, || {
        let pods = node.cluster.list("pods", namespace)?;
        let [pod] = pods.as_slice() else {
            return Err(format!("{} Pods, after {:?}", pods.len(), node.cluster.list("events", namespace)?.last()));
        };
        let name = pod["metadata"]["name"].as_str().unwrap();
        let answer = node.redis_cli(namespace, name, &["-a", PASSWORD, "config", "get", "maxmemory"], "");
        match answer.stdout.lines().collect::<Vec<_>>().as_slice() {
            [.., "maxmemory", value] => Ok((pod["metadata"]["uid"].clone(), (*value).to_owned())),
            _ => Err(format!("{}{}{}", answer.stdout, answer.stderr, pod["status"])),
        }
    })
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn server_started_by_a_patched_script_has_the_derived_maxmemory() {
    const CASES: [&str; 7] = [
        "ha-3-address-from-a-lookup",
        "inline-branches",
        "inline-file-built-by-init",
        "inline-without-file",
        "option-and-secret-in-one-word",
        "password-through-a-function",
        "tangled-init-script",
    ];
    let Some(node) = shared("server_started_by_a_patched_script_has_the_derived_maxmemory") else { return };
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "store"},
        "stringData": {"password": PASSWORD, "default-password": PASSWORD}});
    let mut namespaces = Vec::new();
    for case in chart_cases().iter().filter(|case| CASES.contains(&case.name.as_str())) {
        let namespace = webhook(node).namespace(&case.name);
        let items = [vec![secret.clone()], adapt_to_node(case)].concat();
        node.cluster.apply(&namespace, &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
        namespaces.push(namespace);
    }
    assert_eq!(namespaces.len(), CASES.len());
    for namespace in namespaces {
        assert_eq!(ask_server(node, &namespace).1, DERIVED, "{namespace}");
        node.cluster.kubectl(&["delete", "deployment", "store", "-n", &namespace], "").done();
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn public_charts_get_their_maxmemory_and_keep_it_through_helm_upgrade() {
    const TEST: &str = "public_charts_get_their_maxmemory_and_keep_it_through_helm_upgrade";
    let Some(node) = shared(TEST) else { return };
    let mut releases = rendered_charts(TEST);
    releases.retain(|release| matches!(release.name.as_str(), "redis-ha" | "cloudpirates-redis-standalone"));
    for release in releases {
        let namespace = webhook(node).namespace(&release.name);
        let chart = node.cluster.folder().join(&namespace);
        fs::create_dir_all(chart.join("templates")).unwrap();
        fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: rendered, version: 1.0.0}").unwrap();
        let documents: String = adapt_to_node(&release).iter().map(|object| format!("---\n{object}\n")).collect();
        fs::write(chart.join("rendered.txt"), documents).unwrap();
        fs::write(chart.join("templates/all.yaml"), r#"{{ .Files.Get "rendered.txt" }}"#).unwrap();
        let helm = |verb: &str| node.cluster.helm(&[verb, "rel", chart.to_str().unwrap(), "-n", &namespace]).done();

        helm("install");
        let installed = ask_server(node, &namespace);
        assert_eq!(installed.1, DERIVED, "{namespace}");
        helm("upgrade");
        let generation = ["get", "statefulsets", "-n", &namespace, "-o", "jsonpath={.items[*].metadata.generation}"];
        assert_eq!(node.cluster.kubectl(&generation, "").done(), "1", "{namespace}");
        assert_eq!(ask_server(node, &namespace), installed, "{namespace}");
        node.cluster.helm(&["uninstall", "rel", "-n", &namespace]).done();
    }
}
