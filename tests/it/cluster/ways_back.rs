//! The user's own word against Plimsoll's values, through the programs that people apply manifests with.

use std::fs;

use serde_json::{Value, json};

use super::generation;
use super::manifests::list;
use super::webhook::baseline;
use crate::support::command::piped;
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::releases::own_releases;

const OPT_OUT: &str = "kubectl annotate statefulset cart -n";

fn set(args: &[&str], request: &str, limit: &str) -> Value {
    let args = [&["--save", ""], args].concat();
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart"},
        "spec": {"serviceName": "cart", "selector": {"matchLabels": {"app": "cart"}}, "template": {
            "metadata": {"labels": {"app": "cart"}},
            "spec": {"containers": [{
                "name": "redis", "image": "redis:7.4.11", "args": args,
                "resources": {"requests": {"memory": request}, "limits": {"memory": limit}},
            }]},
        }},
    })
}

/// Returns the stored maxmemory and request.
fn stored(cluster: &ControlPlane, namespace: &str) -> String {
    let container = &cluster.get("statefulset", namespace, "cart")["spec"]["template"]["spec"]["containers"][0];
    let maxmemory = container["args"].as_array().unwrap().last().unwrap().as_str().unwrap();
    format!("{maxmemory} {}", container["resources"]["requests"]["memory"].as_str().unwrap())
}

fn apply_by(cluster: &ControlPlane, tool: &str, namespace: &str, object: &Value) {
    let server_side = ["apply", "--server-side", "--force-conflicts", "--field-manager=kustomize-controller"];
    let verb: &[&str] = match tool {
        "helm" => {
            let chart = cluster.folder().join(namespace);
            fs::create_dir_all(chart.join("templates")).unwrap();
            fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: cart, version: 1.0.0}").unwrap();
            fs::write(chart.join("templates/set.yaml"), serde_json::to_string_pretty(object).unwrap()).unwrap();
            cluster.helm(&["upgrade", "--install", "cart", chart.to_str().unwrap(), "-n", namespace]).done();
            return;
        }
        "server-side" => &server_side,
        _ => &["apply"],
    };
    cluster.kubectl(&[verb, &["-n", namespace, "-f", "-"]].concat(), &object.to_string()).done();
}

#[test]
fn maxmemory_taken_over_by_the_user_stops_following_the_limit() {
    let Some(webhook) = baseline("maxmemory_taken_over_by_the_user_stops_following_the_limit") else { return };
    let cluster = webhook.cluster;
    for tool in ["client-side", "server-side", "helm"] {
        let namespace = webhook.namespace(&format!("taken-{tool}"));
        let apply = |object: Value| {
            apply_by(cluster, tool, &namespace, &object);
            (stored(cluster, &namespace), generation(cluster, "statefulset", &namespace, "cart"))
        };
        apply(set(&[], "256Mi", "512Mi"));
        assert_eq!(apply(set(&[], "256Mi", "1Gi")), ("768mb 1Gi".to_owned(), 2), "{tool}");
        let own = ["--maxmemory", "768mb"];
        assert_eq!(apply(set(&own, "1Gi", "1Gi")), ("768mb 1Gi".to_owned(), 2), "{tool}");
        for _ in 0..2 {
            assert_eq!(apply(set(&own, "4Gi", "4Gi")), ("768mb 4Gi".to_owned(), 3), "{tool}");
        }
        assert_eq!(apply(set(&[], "4Gi", "4Gi")), ("3072mb 4Gi".to_owned(), 4), "{tool}");
    }
}

#[test]
fn values_stay_owned_when_another_field_manager_changes_the_limit() {
    let Some(webhook) = baseline("values_stay_owned_when_another_field_manager_changes_the_limit") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("other-manager"));
    apply_by(cluster, "server-side", &namespace, &set(&[], "256Mi", "1Gi"));
    let mut limit = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart"}});
    limit["spec"]["template"]["spec"]["containers"] =
        json!([{"name": "redis", "resources": {"limits": {"memory": "2Gi"}}}]);
    let apply = ["apply", "--server-side", "--force-conflicts", "--field-manager=sizer", "-n", &namespace, "-f", "-"];
    cluster.kubectl(&apply, &limit.to_string()).done();
    assert_eq!(stored(cluster, &namespace), "1536mb 2Gi");
}

#[test]
fn overridden_edit_prints_an_opt_out_command_that_restores_user_values() {
    let Some(webhook) = baseline("overridden_edit_prints_an_opt_out_command_that_restores_user_values") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("opt-out"));
    let manifest = set(&[], "256Mi", "1Gi");
    apply_by(cluster, "client-side", &namespace, &manifest);
    let mut told = String::new();
    for (args, words) in [
        (json!(["--save", ""]), "stays: maxmemory 768mb"),
        (json!(["--maxmemory", "0"]), "Plimsoll changed cart: maxmemory 768mb"),
    ] {
        let patch =
            json!([{"op": "replace", "path": "/spec/template/spec/containers/0/args", "value": args}]).to_string();
        told = cluster.kubectl(&["patch", "sts", "cart", "-n", &namespace, "--type=json", "-p", &patch], "").stderr;
        assert!(told.contains(words) && told.contains(OPT_OUT), "{told}");
        assert_eq!(stored(cluster, &namespace), "768mb 1Gi");
    }
    let command = told.lines().find_map(|line| line.split_once(": kubectl ")).unwrap().1;
    cluster.kubectl(&command.split(' ').collect::<Vec<_>>(), "").done();
    assert_eq!(stored(cluster, &namespace), "0 256Mi");
    apply_by(cluster, "client-side", &namespace, &manifest);
    assert_eq!(stored(cluster, &namespace), " 256Mi");
    let why = piped(&["why", "sts/cart", "-f", "-"], cluster.get("statefulset", &namespace, "cart").to_string());
    assert!(why.out.contains("Plimsoll wrote nothing"), "{}{}", why.out, why.err);
}

#[test]
fn request_lowered_for_a_pending_pod_is_not_raised_again() {
    let Some(webhook) = baseline("request_lowered_for_a_pending_pod_is_not_raised_again") else { return };
    let cluster = webhook.cluster;
    for request in ["256Mi", "512Mi"] {
        let namespace = webhook.namespace(&format!("pending-{}", request.to_lowercase()));
        let manifest = set(&[], "256Mi", "1Gi");
        apply_by(cluster, "client-side", &namespace, &manifest);
        // No scheduler runs here.
        wait_until("the Pod", PATIENCE, || cluster.try_get("pod", &namespace, "cart-0"));
        apply_by(cluster, "client-side", &namespace, &manifest);
        assert_eq!(stored(cluster, &namespace), "768mb 1Gi", "a sync lowers nothing");
        let lower = format!("--requests=memory={request}");
        let told = cluster.kubectl(&["set", "resources", "sts/cart", &lower, "-n", &namespace], "");
        assert!(told.ok && told.stderr.contains("a Pod waits for a node"), "{}", told.stderr);
        cluster.kubectl(&["rollout", "restart", "sts/cart", "-n", &namespace], "").done();
        assert_eq!(stored(cluster, &namespace), format!("768mb {request}"));
    }
}

#[test]
fn recreated_statefulset_recovers_owned_values_from_an_orphaned_revision() {
    let Some(webhook) = baseline("recreated_statefulset_recovers_owned_values_from_an_orphaned_revision") else {
        return;
    };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("revision-left"));
    let mut manifest = set(&[], "256Mi", "1Gi");
    manifest["spec"]["replicas"] = json!(0);
    manifest["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    apply_by(cluster, "client-side", &namespace, &manifest);
    assert_eq!(super::rollouts(cluster, "statefulset", &namespace, "cart"), 1);
    cluster.kubectl(&["delete", "sts/cart", "--cascade=orphan", "-n", &namespace], "").done();
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}},
        "dataSource": {"kind": "PersistentVolumeClaim", "name": "old"},
    }});
    cluster.apply(&namespace, &claim.to_string()).done();
    cluster.bind_claim(&namespace, "data");
    apply_by(cluster, "client-side", &namespace, &manifest);
    assert_eq!(stored(cluster, &namespace), "768mb 1Gi");
}

#[test]
fn patched_bare_pod_can_be_reapplied_with_each_delivery() {
    let Some(webhook) = baseline("patched_bare_pod_can_be_reapplied_with_each_delivery") else { return };
    let cluster = webhook.cluster;
    for name in ["official-args", "bitnami-standalone", "extra-flags", "bitnami-cluster"] {
        let release =
            own_releases().into_iter().find(|release| release.name.trim_end_matches(".yaml") == name).unwrap();
        let mut objects = release.objects();
        for object in &mut objects {
            object["metadata"].as_object_mut().unwrap().remove("namespace");
        }
        let workload = objects.iter().find(|object| object.pointer("/spec/template").is_some()).unwrap();
        let template = &workload["spec"]["template"];
        let mut pod =
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bare"}, "spec": template["spec"]});
        for claim in workload["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten() {
            let mut volumes = pod["spec"]["volumes"].as_array().cloned().unwrap_or_default();
            volumes.push(json!({"name": claim["metadata"]["name"], "emptyDir": {}}));
            pod["spec"]["volumes"] = volumes.into();
        }
        objects.retain(|object| object["kind"] == "ConfigMap");
        for (tool, verb) in [("client", &["apply"][..]), ("server", &["apply", "--server-side", "--force-conflicts"])] {
            let namespace = webhook.namespace(&format!("bare-{tool}-{name}"));
            wait_until("the account", PATIENCE, || cluster.try_get("serviceaccount", &namespace, "default"));
            let all = list(&[objects.clone(), vec![pod.clone()]].concat());
            for _ in 0..2 {
                cluster.kubectl(&[verb, &["-n", &namespace, "-f", "-"]].concat(), &all).done();
                assert!(cluster.get("pod", &namespace, "bare").to_string().contains("maxmemory"), "{name}");
            }
        }
    }
}
