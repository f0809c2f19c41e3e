//! Operators' resources on a real API server, with small definitions of their kinds and no operator.

use std::fs;

use serde_json::{Value, json};

use super::manifests::list;
use super::webhook::{Webhook, baseline, production, with_controllers};
use crate::support::control_plane::{ControlPlane, shared_with_helm};
use crate::support::operators::{
    FINALIZED, copied_annotations, edited, install_definitions, resource, resources_to_fix,
};
use crate::support::settings::TestSettings;

const KINDS: &str = "redis,redisreplications,redisclusters,redisfailovers,valkeyclusters";

fn without_namespace(resource: &Value) -> Value {
    edited(resource, "metadata: {namespace: null}")
}

fn manifests() -> String {
    list(&resources_to_fix().iter().map(without_namespace).collect::<Vec<_>>())
}

/// Lists what the operators read of the stored resources: generation, mark and spec.
fn stored(cluster: &ControlPlane, namespace: &str) -> Vec<Value> {
    let all: Value =
        serde_json::from_str(&cluster.kubectl(&["get", KINDS, "-n", namespace, "-o", "json"], "").done()).unwrap();
    let items = all["items"].as_array().unwrap().iter();
    items
        .map(|one| {
            json!([one["metadata"]["generation"], one["metadata"]["annotations"]["plimsoll.dev/applied"], one["spec"]])
        })
        .collect()
}

#[track_caller]
fn assert_all_fixed_once(stored: &[Value]) {
    assert_eq!(stored.len(), resources_to_fix().len());
    for one in stored {
        assert!(one[0] == 1 && one[1].is_string(), "{one}");
        // The cluster's roles have different limits, so it gets no maxmemory.
        assert_eq!(one[2].to_string().contains("768mb"), one[2]["redisLeader"].is_null(), "{one}");
    }
}

#[test]
fn custom_resources_are_patched_once_and_unchanged_by_reapply_or_replace() {
    let Some(webhook) = baseline("custom_resources_are_patched_once_and_unchanged_by_reapply_or_replace") else {
        return;
    };
    let cluster = webhook.cluster;
    install_definitions(cluster);
    for (name, how) in [("operators-client", &["apply"][..]), ("operators-server", &["apply", "--server-side"])] {
        let namespace = webhook.namespace(name);
        let send = |how: &[&str]| cluster.kubectl(&[how, &["-n", &namespace, "-f", "-"]].concat(), &manifests());
        let created = send(how);
        assert!(created.stderr.contains("Plimsoll changed failover: "), "{}", created.stderr);
        let first = stored(cluster, &namespace);
        assert_all_fixed_once(&first);
        for again in [how, &["replace"]] {
            let ran = send(again);
            assert!(ran.ok && !ran.stderr.contains("Plimsoll changed"), "{again:?}: {}", ran.stderr);
            assert_eq!(stored(cluster, &namespace), first, "{how:?}, then {again:?}");
        }
    }
    assert!(webhook.reviews(&[r#"kind="ValkeyCluster""#, r#"result="patched""#]) > 0);
}

#[test]
fn helm_upgrade_leaves_patched_custom_resources_unchanged() {
    const TEST: &str = "helm_upgrade_leaves_patched_custom_resources_unchanged";
    let Some((cluster, webhook)) = shared_with_helm(TEST).zip(baseline(TEST)) else { return };
    install_definitions(cluster);
    let (namespace, chart) = (webhook.namespace("operators-helm"), tempfile::tempdir().unwrap());
    fs::create_dir(chart.path().join("templates")).unwrap();
    fs::write(chart.path().join("Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
    for (index, resource) in resources_to_fix().iter().enumerate() {
        let text = serde_json::to_string_pretty(&without_namespace(resource)).unwrap();
        fs::write(chart.path().join(format!("templates/{index}.yaml")), text).unwrap();
    }
    let upgrade = ["upgrade", "--install", "shop", chart.path().to_str().unwrap(), "-n", &namespace];
    for _ in 0..2 {
        cluster.helm(&upgrade).done();
        assert_all_fixed_once(&stored(cluster, &namespace));
    }
}

#[test]
fn noncompliant_custom_resource_is_denied_but_operator_updates_pass() {
    let Some(webhook) = production("noncompliant_custom_resource_is_denied_but_operator_updates_pass") else { return };
    let cluster = webhook.cluster;
    install_definitions(cluster);
    let namespace = cluster.namespace("operators-denied");
    let single = without_namespace(&resource("single"));
    cluster.apply(&namespace, &single.to_string());
    webhook.cover(&namespace);
    let kubectl = |args: &[&str], stdin: &str| cluster.kubectl(&[args, &["-n", &namespace]].concat(), stdin);

    // Its text holds none of the words that tell a Redis.
    let bare = json!({"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover", "metadata": {"name": "a"}, "spec": {}});
    let denied = kubectl(&["create", "-f", "-"], &bare.to_string());
    assert!(!denied.ok && denied.stderr.contains("memory-limit-missing"), "{}", denied.stderr);

    let patch = |more: &[&str], change: Value| {
        let change = change.to_string();
        kubectl(&[&["patch", "redis", "single", "--type=merge", "-p", &change], more].concat(), "")
    };
    let respelled =
        json!({"kubernetesConfig": {"resources": {"requests": {"cpu": "500m", "memory": "256Mi"}}}, "storage": {}});
    let own = patch(&[], json!({"metadata": {"finalizers": ["example.com/redis"]}, "spec": respelled}));
    assert!(own.ok && own.stderr.is_empty(), "{}", own.stderr);
    let status = patch(&["--subresource=status"], json!({"spec": null, "status": {"state": "Ready"}}));
    assert!(status.ok && status.stderr.is_empty(), "{}", status.stderr);
    let worse = patch(&[], json!({"spec": {"redisConfig": {"dynamicConfig": ["maxmemory 2gb"]}}}));
    assert!(!worse.ok && worse.stderr.contains("maxmemory-above-ratio"), "{}", worse.stderr);
    assert!(stored(cluster, &namespace)[0][1].is_null(), "it was never patched");
    kubectl(&["delete", "redis", "single", "--wait=false"], "").done();
    patch(&[], json!({"metadata": {"finalizers": null}})).done();
    assert!(stored(cluster, &namespace).is_empty());
}

#[test]
fn the_printed_patch_raises_maxmemory_after_the_rollout() {
    let Some(webhook) = baseline("the_printed_patch_raises_maxmemory_after_the_rollout") else { return };
    let cluster = webhook.cluster;
    install_definitions(cluster);
    let namespace = webhook.namespace("operators-raised");
    let single = without_namespace(&resource("single"));
    cluster.apply(&namespace, &single.to_string());
    let raised = edited(&single, "spec: {kubernetesConfig: {resources: {limits: {memory: 2Gi}}}}");
    let said = cluster.apply(&namespace, &raised.to_string()).stderr;
    let (_, command) = said.lines().find_map(|line| line.split_once("run: kubectl ")).expect(&said);

    let labels = json!({"app": "single"});
    let server = json!({"name": "single", "image": "server", "resources": {"limits": {"memory": "2Gi"}}});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [server]}});
    let child = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "single"},
        "spec": {"selector": {"matchLabels": labels}, "template": template}});
    cluster.apply(&namespace, &child.to_string());
    let rolled_out =
        ["wait", "sts/single", "-n", &namespace, "--for=jsonpath={.status.updatedReplicas}=1", "--timeout=2m"];
    cluster.kubectl(&rolled_out, "").done();

    let words: Vec<&str> = command.split(' ').map(|word| word.trim_matches('\'')).collect();
    cluster.kubectl(&words, "").done();
    assert_eq!(stored(cluster, &namespace)[0][2]["redisConfig"]["dynamicConfig"], json!(["maxmemory 1536mb"]));
}

#[test]
fn opstree_low_limit_is_denied_after_finalizer_and_annotations_restart_no_pods() {
    let Some(cluster) = with_controllers("opstrees_finalizer_excuses_no_low_limit") else { return };
    install_definitions(cluster);
    let webhook = Webhook::start(cluster, "opstree", TestSettings::profile("resilient"));
    let namespace = webhook.namespace("operators-finalized");
    let kubectl = |args: &[&str], stdin: &str| cluster.kubectl(&[args, &["-n", &namespace]].concat(), stdin);
    let get = |name: &str| cluster.get("redis", &namespace, name);
    let apply = |name: &str, limit: &str| {
        let spec = json!({
            "kubernetesConfig": {"redisSecret": {"name": "pw", "key": "p"}, "resources": {"limits": {"memory": limit}}},
            "storage": {"volumeClaimTemplate": {"spec": {"resources": {"requests": {"storage": "8Gi"}}}}},
        });
        let change = json!({"metadata": {"name": name, "namespace": null}, "spec": spec});
        kubectl(&["apply", "-f", "-"], &edited(&resource("single"), &change.to_string()).to_string())
    };
    for (name, limit) in [("lowered", "2Gi"), ("raised", "256Mi")] {
        apply(name, limit).done();
        let finalized = edited(&get(name), FINALIZED);
        let change = edited(&json!({}), FINALIZED).to_string();
        kubectl(&["patch", "redis", name, "--field-manager=operator", "--type=merge", "-p", &change], "").done();
        let stored = get(name);
        assert_eq!((&stored["metadata"]["generation"], &stored["spec"]), (&json!(2), &finalized["spec"]));
    }
    let assert_lowering_is_denied = || {
        let lowered = apply("lowered", "256Mi");
        assert!(!lowered.ok && lowered.stderr.contains("memory-limit-below-data"), "{}", lowered.stderr);
    };
    assert_lowering_is_denied();

    let unlisted = "spec: {kubernetesConfig: {ignoreAnnotations: null}}";
    let spec = edited(&get("lowered"), unlisted)["spec"].take();
    for change in ["purpose=store", "purpose=queue", "ignore=no-failover", "adopt=true", "adopt-", "purpose-"] {
        let ran = kubectl(&["annotate", "--overwrite", "redis", "lowered", &format!("plimsoll.dev/{change}")], "");
        assert!(ran.ok && !ran.stderr.contains("restarts the Pods"), "{change}: {}", ran.stderr);
        let stored = get("lowered");
        assert_eq!((copied_annotations(&stored), &edited(&stored, unlisted)["spec"]), (json!({}), &spec), "{change}");
    }
    assert_lowering_is_denied();
    let out = kubectl(&["annotate", "redis", "lowered", "plimsoll.dev/opt-out=true", "--dry-run=server"], "");
    assert!(out.stderr.contains("restarts the Pods now"), "{}", out.stderr);

    apply("raised", "2Gi").done();
    let own = r#"{"spec": {"redisConfig": {"dynamicConfig": ["maxmemory 900mb"]}}}"#;
    kubectl(&["patch", "redis", "raised", "--type=merge", "-p", own], "").done();
    let back = r#"{"spec": {"redisConfig": null, "kubernetesConfig": {"resources": {"requests": {"memory": "256Mi"},
        "limits": {"memory": "256Mi"}}}}}"#;
    let back = kubectl(&["patch", "redis", "raised", "--type=merge", "-p", back], "");
    assert!(back.ok && back.stderr.contains("memory-limit-below-data"), "{}", back.stderr);
}
