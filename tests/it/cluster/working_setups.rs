//! Working setups that a real API server has to admit under `production`: dry runs of releases, restores, a witness, clients.

use serde_json::{Value, json};

use super::doors::denied;
use super::manifests::{Release, list};
use super::plimsoll;
use super::webhook::{PRODUCTION, Webhook, production, with_controllers};
use crate::support::releases::working_setup;
use crate::support::statefulset::{config_map, statefulset};

fn fixture(name: &str) -> Vec<Value> {
    let mut objects = working_setup(name);
    for object in &mut objects {
        object["metadata"].as_object_mut().unwrap().remove("namespace");
    }
    objects
}

/// A ConfigMap, a Service, and the set with a checksum of the first.
fn release(limit: &'static str, maxmemory: &str) -> [Value; 3] {
    let release = Release { args: json!(["/conf/redis.conf"]), request: limit, limit, ..Release::new("cart") };
    let mut set = release.set();
    let template = &mut set["spec"]["template"];
    template["metadata"]["annotations"] = json!({"checksum/config": maxmemory});
    template["spec"]["volumes"] = json!([{"name": "conf", "configMap": {"name": "cart"}}]);
    template["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
    [config_map("cart", &format!("save \"\"\nmaxmemory {maxmemory}\n")), release.service(), set]
}

#[test]
fn the_dry_run_of_a_valid_shrink_passes_as_the_apply_does() {
    let Some(webhook) = production("the_dry_run_of_a_valid_shrink_passes_as_the_apply_does") else { return };
    let namespace = webhook.namespace("shrunk");
    let apply = |objects: &[Value], more: &[&str]| {
        let args = [&["apply", "--server-side", "-n", &namespace, "-f", "-"], more].concat();
        let ran = webhook.cluster.kubectl(&args, &list(objects));
        assert!(ran.ok, "{}", ran.stderr);
        ran.stderr
    };
    apply(&release("1Gi", "700mb"), &[]);
    let told = apply(&release("256Mi", "100mb"), &["--dry-run=server"]);
    assert!(
        told.contains("unless the same apply changes them first, it is denied for maxmemory-above-ratio"),
        "{told}"
    );
    assert!(!told.contains("maxmemory stays"), "{told}");
    let told = apply(&release("256Mi", "100mb"), &[]);
    assert!(told.lines().count() == 1 && told.contains("maxmemory falls from 700mb to 100mb"), "{told}");
}

#[test]
fn denial_of_a_partly_applied_release_names_the_stored_config_map() {
    let Some(webhook) = production("denial_of_a_partly_applied_release_names_the_stored_config_map") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("half-applied");
    let mut first = release("256Mi", "100mb");
    // A finding with a fix that restarts the Pods, for the audit to try.
    let probe = json!({"httpGet": {"path": "/health", "port": 9121}, "timeoutSeconds": 5, "initialDelaySeconds": 5});
    first[2]["spec"]["template"]["spec"]["containers"][0]["livenessProbe"] = probe;
    cluster.apply(&namespace, &list(&first));
    let [config, _, set] = release("256Mi", "1gb");
    let told = cluster.apply(&namespace, &config.to_string()).stderr;
    assert!(told.contains("any Pod of StatefulSet/cart that restarts loads this ConfigMap"), "{told}");
    let told = denied(cluster, &namespace, &set, &[]);
    assert!(told.contains("ConfigMap cart is already stored, and the next restart of any Pod will load it"), "{told}");
    assert!(told.contains("apply its previous content (maxmemory 100mb)"), "{told}");

    // The audit tries each patch alone: one that restarts the Pods over this ConfigMap is refused.
    let policy = "{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {name: slow}, \
                  spec: {rules: {probe-delay-short: {action: mutate, params: {minimum: 30}}}}}";
    let policy = crate::support::policy::policy_file("slow-probes", policy);
    let audit = ["audit", "--server-dry-run", "--policy", &policy, "-n", &namespace, "-o", "json"];
    let report = plimsoll(cluster, &audit).json();
    let repair = report["repairs"].as_array().unwrap().iter().find(|repair| repair["rule"] == "probe-delay-short");
    let refused = repair.and_then(|repair| repair["refused"].as_str());
    assert!(refused.is_some_and(|why| why.contains("maxmemory-above-ratio")), "{report:#}");
}

#[test]
fn sentinel_in_a_separate_statefulset_counts_towards_the_minimum() {
    let Some(webhook) = production("sentinel_in_a_separate_statefulset_counts_towards_the_minimum") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("witness");
    let objects = fixture("two-nodes-and-a-witness-by-name");
    cluster.apply(&namespace, &list(&objects[..2]));
    assert!(denied(cluster, &namespace, &objects[3], &[]).contains("too-few-sentinels: 2 Sentinels"));
    cluster.apply(&namespace, &objects[2].to_string());
    let told = cluster.apply(&namespace, &objects[3].to_string()).stderr;
    assert!(!told.contains("Sentinel"), "{told}");
}

#[test]
fn objects_restored_by_velero_or_synced_by_vcluster_are_admitted() {
    let Some(webhook) = production("objects_restored_by_velero_or_synced_by_vcluster_are_admitted") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("brought-back");
    let stored_args = |pod: &Value| {
        let args = ["create", "-n", &namespace, "-o", "json", "-f", "-"];
        let stored: Value = serde_json::from_str(&cluster.kubectl(&args, &pod.to_string()).done()).unwrap();
        stored["spec"]["containers"][0]["args"].clone()
    };
    let restore = fixture("velero-restore/restore");
    cluster.apply(&namespace, &restore[0].to_string());
    assert_eq!(stored_args(&restore[1]), restore[1]["spec"]["containers"][0]["args"]);
    // Anyone may leave out a withheld fix; only Velero brings back a maxmemory above the limit.
    let mut set = restore[2].clone();
    set["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--maxmemory", "2gb"]);
    denied(cluster, &namespace, &set, &[]);
    let as_velero = ["create", "--as=system:serviceaccount:velero:velero", "--as-group=system:masters"];
    cluster.kubectl(&[&as_velero[..], &["-n", &namespace, "-f", "-"]].concat(), &set.to_string()).done();
    cluster.apply(&namespace, &list(&fixture("velero-old-replicaset")));
    let mut synced = fixture("vcluster-pod-after-drain");
    // The binder wrote this name. Applied by hand it would choose a volume with data.
    synced[0]["spec"].as_object_mut().unwrap().remove("volumeName");
    cluster.apply(&namespace, &synced[0].to_string());
    assert_eq!(stored_args(&synced[1]).as_array().unwrap()[4..], ["--maxmemory", "768mb"]);
}

/// A Deployment of these containers, labelled with `app`.
fn deployment(app: &str, containers: &Value) -> String {
    let mut deployment = statefulset("probe").label("app", app).build_as("Deployment");
    deployment["spec"]["template"]["spec"]["containers"] = containers.clone();
    deployment.to_string()
}

#[test]
fn clients_and_exporters_are_admitted_while_the_webhook_is_down() {
    let Some(cluster) = with_controllers("clients_and_exporters_are_admitted_while_the_webhook_is_down") else {
        return;
    };
    let mut webhook = Webhook::start(cluster, "clients", PRODUCTION);
    let namespace = webhook.namespace("clients");
    webhook.kill();
    let create = |app: &str, containers: &Value| {
        cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &deployment(app, containers))
    };
    let running = |image: &str, command: &[&str]| json!({"name": "app", "image": image, "command": command});
    let exporter = json!({"name": "redis-exporter", "image": "oliver006/redis_exporter:v1.62.0"});
    let mesh = json!({"name": "istio-proxy", "image": "istio/proxyv2:1.27.0"});
    let costly = |at: u8| json!({"name": format!("c{at}"), "image": "worker", "args": vec![format!("redis://{}", "x".repeat(990)); 100]});
    for (app, containers) in [
        ("web", json!([running("nginx", &["sh", "-c", "/scripts/wait-for-redis.sh && nginx -g 'daemon off;'"])])),
        ("web", json!([running("nginx", &["./wait-for-it.sh", "redis-server:6379", "--", "nginx"])])),
        ("web", json!([running("shop/web", &["web", "--cache=redis.shop.svc:6379"])])),
        ("redis", json!([exporter])),
        ("redis-exporter", json!([exporter, mesh])),
        ("redis", json!([{"name": "metrics", "image": "registry.example:5000/bitnami/redis-exporter@sha256:0"}])),
        ("redis", json!([{"name": "redis-commander", "image": "rediscommander/redis-commander"}])),
        ("redis", json!([{"name": "redisinsight", "image": "redis/redisinsight:2.58"}])),
        ("redis-proxy", json!([{"name": "proxy", "image": "haproxy:3", "ports": [{"containerPort": 6379}]}])),
        ("monitor", json!([running("redis:7.4", &["redis-cli", "-h", "cart", "monitor"])])),
        ("workers", (0..6).map(costly).collect()),
    ] {
        let ran = create(app, &containers);
        assert!(ran.ok, "{app}: {}", ran.stderr);
    }
    for (app, containers) in [
        ("cart", json!([exporter, {"name": "app", "image": "redis:7.4"}])),
        ("cart", json!([{"name": "app", "image": "docker-proxy:5000/exporters/valkey:8"}])),
        ("cart", json!([running("shop/base", &["sh", "-c", "/wait-for-redis.sh; exec redis-server --port 7000"])])),
        ("cart", json!([running("shop/base", &["sh", "-c", "/wait-for-redis.sh && /start-sentinel.sh"])])),
        ("cart", json!([running("shop/base", &["/opt/redis/run.sh"])])),
        ("cart", json!([running("shop/base", &["store", "/etc/redis.conf"])])),
        ("cart", json!([running("shop/base", &["/usr/bin/redis-server"])])),
        ("redis", json!([running("shop/base", &["/scripts/start"])])),
    ] {
        let ran = create(app, &containers);
        assert!(ran.stderr.contains("failed calling webhook \"workloads."), "{containers}: {}", ran.stderr);
    }
}
