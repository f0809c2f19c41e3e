//! Paths that a real API server accepts in an unusual spelling.

use serde_json::json;

use crate::support::statefulset::{config_map, read_memory, statefulset};
use crate::support::webhook::recommended;

#[test]
fn mounted_files_are_found_however_their_paths_are_spelt() {
    let Some(webhook) = recommended("mounted_files_are_found_however_their_paths_are_spelt") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("mount-paths"));
    cluster.apply(&namespace, &config_map("conf", "maxmemory 200mb\n").to_string());
    let server = |name: &str, folder: &str| {
        statefulset(name).limit("2Gi").volume("conf", folder, json!({"configMap": {"name": "conf"}}))
    };
    let overrides = "/opt/bitnami/redis/mounted-etc/overrides.conf";
    let dotted = server("dotted", overrides)
        .image("bitnamilegacy/redis:7.4")
        .container("env", json!([{"name": "ALLOW_EMPTY_PASSWORD", "value": "yes"}]))
        .container("volumeMounts", json!([{"name": "conf", "mountPath": overrides, "subPath": "./redis.conf"}]));
    let relative = server("relative", "etc/redis").args(&["redis-server", "/etc/redis/redis.conf"]);
    for (name, set) in [("dotted", dotted), ("relative", relative)] {
        cluster.apply(&namespace, &set.build_as("Deployment").to_string());
        let stored = cluster.get("deployment", &namespace, name);
        assert_eq!(
            read_memory(&stored["spec"]["template"]),
            ["2Gi", "2Gi", "-"],
            "the owner's maxmemory stays: {stored}"
        );
    }

    let script = "exec redis-server /usr/local/etc/redis/redis.conf --protected-mode no";
    let hardened = server("hardened", "/usr/local/etc/redis").image("dhi.io/redis:8.8").command(&["sh", "-c", script]);
    let refused =
        cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &hardened.build_as("Deployment").to_string());
    assert!(!refused.ok && refused.stderr.contains("this image has no shell"), "{}", refused.stderr);
}
