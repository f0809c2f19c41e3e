//! Findings that come from facts about images and operators.

use std::fs;

use serde_json::Value;

use crate::support::command::{Answer, piped};

const VALKEY: &str = "{apiVersion: valkey.io/v1alpha1, kind: ValkeyCluster, metadata: {name: cart}, spec: {FIELDS}}";
const FAILOVER: &str =
    "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: cart}, spec: {FIELDS}}";
const CLUSTER: &str = "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: RedisCluster, metadata: {name: cart}, \
                       spec: {kubernetesConfig: {image: 'opstree/redis:v7.2.16'}, FIELDS}}";

fn pod(image: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{containers: [{{name: redis, image: '{image}'}}]}}}}"
    )
}

/// Checks a manifest under a policy that denies one rule, and has all others off.
fn check(manifest: &str, rule: &str) -> Answer {
    let others = plimsoll::rules::all().into_iter().filter(|info| info.id != rule);
    let off: Vec<String> = others.map(|info| format!("{}: 'off'", info.id)).collect();
    let policy = format!(
        "{{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {{name: p}}, \
         spec: {{rules: {{{}, {rule}: deny}}}}}}",
        off.join(", ")
    );
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("policy.yaml");
    fs::write(&file, policy).unwrap();
    piped(&["check", "-", "-o", "json", "--policy", file.to_str().unwrap()], manifest.to_owned())
}

fn find(answer: &Answer, rule: &str) -> Option<Value> {
    answer.json()["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).cloned()
}

#[test]
fn each_fact_fails_a_run() {
    for (manifest, rule) in [
        (pod("redis:7.4.8"), "image-known-rce"),
        (pod("redis:7.4.9"), "image-known-rce"),
        (pod("redis:7.0"), "image-known-rce"),
        (pod("bitnamilegacy/redis:latest"), "image-known-rce"),
        (pod("public.ecr.aws/bitnami/redis:7.4.2"), "image-gone"),
        (CLUSTER.replace("FIELDS", "clusterSize: 3"), "cluster-loses-peers"),
        (VALKEY.replace("FIELDS", "shards: 3, replicas: 1"), "spread-missing"),
        (VALKEY.replace("FIELDS", "users: [{name: app}]"), "auth-missing"),
        (VALKEY.replace("FIELDS", "config: {shutdown-on-sigterm: save}"), "operator-field-ignored"),
    ] {
        let answer = check(&manifest, rule);
        assert!(answer.code >= 13 && find(&answer, rule).is_some(), "{manifest}: {}{}", answer.out, answer.err);
    }
}

#[test]
fn suggested_operator_field_resolves_the_finding() {
    for (resource, fields, rule) in [
        (CLUSTER, "storage: {nodeConfVolume: true}", "cluster-loses-peers"),
        (VALKEY, "replicas: 1, scheduling: {node: {spread: {shard: {mode: Preferred}}}}", "spread-missing"),
        (VALKEY, "users: [{name: default, passwordSecret: {name: a}}]", "auth-missing"),
    ] {
        assert_eq!(find(&check(&resource.replace("FIELDS", fields), rule), rule), None, "{fields}");
    }
}

#[test]
fn redis_7_directive_is_rejected_only_for_a_known_older_image() {
    let rule = "operator-refuses-resource";
    for (fields, is_refused) in [
        ("engine: Redis, redis: {customConfig: ['maxmemory-clients 5%']}", false),
        ("redis: {customConfig: ['maxmemory-clients 5%']}", false),
        ("redis: {image: 'redis:6.2.6', customConfig: ['maxmemory-clients 5%']}", true),
    ] {
        assert_eq!(find(&check(&FAILOVER.replace("FIELDS", fields), rule), rule).is_some(), is_refused, "{fields}");
    }
}

#[test]
fn inspect_shows_the_custom_port_of_a_cluster() {
    let answer = piped(&["inspect", "-"], CLUSTER.replace("FIELDS", "port: 6380"));
    assert!(answer.out.contains("cart-leader-headless:6380") && !answer.out.contains(":6379"), "{}", answer.out);
}

#[test]
fn newest_default_storage_class_is_used() {
    let set = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: a}, spec: {template: {spec: {containers: [{name: redis, \
               image: 'redis:7.4.11', volumeMounts: [{name: data, mountPath: /data}]}]}}, volumeClaimTemplates: [{metadata: \
               {name: data}, spec: {}}]}}";
    for (hdd_year, is_reported) in [(2020, false), (2026, true)] {
        let mut objects = vec![set.to_owned()];
        for (disk, year) in [("pd-standard", hdd_year), ("pd-ssd", 2023)] {
            objects.push(format!(
                "{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: {disk}, creationTimestamp: \
                 '{year}-01-01T00:00:00Z', annotations: {{storageclass.kubernetes.io/is-default-class: 'true'}}}}, \
                 provisioner: pd.csi.storage.gke.io, parameters: {{type: {disk}}}}}"
            ));
        }
        let answer = check(&objects.join("\n---\n"), "volume-not-ssd");
        assert_eq!(find(&answer, "volume-not-ssd").is_some(), is_reported, "{hdd_year}");
    }
}

#[test]
fn cve_is_reported_only_for_affected_versions_and_cluster_modes() {
    let rule = "image-known-rce";
    for (tag, cluster, flaw) in [
        ("9.1.1", "no", Some("CVE-2026-136155")),
        ("8.1.10", "yes", Some("CVE-2026-136156")),
        ("9.1.2", "yes", Some("at least 9.1.5")),
        ("9.1.2", "no", None),
        ("8.1.10", "no", None),
        ("8.1.11", "yes", None),
        ("9.0", "yes", None),
    ] {
        let args = format!("args: [--cluster-enabled, '{cluster}'], image:");
        let manifest = pod(&format!("valkey/valkey:{tag}")).replace("image:", &args);
        let finding = find(&check(&manifest, rule), rule);
        assert_eq!(finding.is_some(), flaw.is_some(), "{manifest}");
        assert!(finding.unwrap_or_default().to_string().contains(flaw.unwrap_or_default()), "{manifest}");
    }
}
