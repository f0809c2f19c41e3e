//! Flux with `force: true` deletes a workload if its update gets the status 409 or 422, or words about an immutable field.

use std::fs;

use regex::Regex;
use serde_json::{Value, json};

use super::takeover_walk::{Tool, send};
use super::webhook::{Serve, Webhook, root, with_controllers};
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

/// Lists valid changes of the container, each as a merge patch.
fn list_changes() -> Vec<Value> {
    let mut changes = Vec::new();
    for request in [None, Some(128), Some(768), Some(2048)] {
        for limit in [None, Some(200), Some(1024), Some(4096)] {
            if request.zip(limit).is_none_or(|(request, limit)| request <= limit) {
                let [request, limit] = [request, limit].map(|size| size.map(|size| format!("{size}Mi")));
                changes.push(json!({"resources": {"requests": {"memory": request}, "limits": {"memory": limit}}}));
            }
        }
    }
    let secret = json!({"secretKeyRef": {"name": "flags", "key": "flags"}});
    for name in ["REDIS_EXTRA_FLAGS", "REDIS_ARGS", "TZ"] {
        changes.push(json!({"env": [{"name": name, "value": "--hz 20"}]}));
        changes.push(json!({"env": [{"name": name, "valueFrom": secret}]}));
    }
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        changes.push(json!({probe: {"exec": {"command": ["redis-cli", "ping"]}, "tcpSocket": null}}));
        changes.push(json!({probe: {"httpGet": {"port": 9121}, "tcpSocket": null}}));
    }
    changes
}

#[test]
fn no_valid_update_is_called_invalid_while_the_webhook_is_down() {
    let Some(cluster) = with_controllers("updates while the webhook is down") else { return };
    for write_to in ["workload", "pods"] {
        let options = Serve::from(TestSettings::recommended()).flags(&["--write-to", write_to]);
        let mut webhook = Webhook::start(cluster, &format!("forced-{write_to}"), options);
        let namespace = webhook.namespace(&format!("forced-{write_to}"));
        let manifests = [("cart", "redis:7.2.4"), ("jobs", "bitnami/redis:7.2.4")].map(|(name, image)| {
            let server = statefulset(name).image(image).claim("data", "/data", "5Gi");
            let server = server.container("livenessProbe", json!({"tcpSocket": {"port": 6379}}));
            server.container("resources", json!({"requests": {"memory": "256Mi"}})).build()
        });
        send(cluster, Tool::Flux, &namespace, &manifests).done();
        let count_creates = || webhook.reviews(&[r#"kind="StatefulSet""#, r#"operation="CREATE""#]);
        let reviews = count_creates();
        let mut third = manifests[0].clone();
        third["metadata"]["name"] = json!("pages");
        cluster.create(&namespace, &third);
        assert_eq!(count_creates() - reviews, 2, "a create is mutated and validated");

        webhook.kill();
        for change in list_changes() {
            let mut changed = manifests.clone();
            for manifest in &mut changed {
                json_patch::merge(&mut manifest["spec"]["template"]["spec"]["containers"][0], &change);
            }
            let errors = send(cluster, Tool::Flux, &namespace, &changed).stderr;
            assert!(!errors.contains("is invalid"), "{change}: {errors}");
            assert_eq!(errors.matches("failed calling webhook").count(), 2, "{change}: {errors}");
        }

        // These start no Redis, and so need no webhook. Without a plan, the same manifest would lower the request again.
        assert_eq!(send(cluster, Tool::Flux, &namespace, &manifests).ok, write_to == "pods");
        cluster.kubectl(&["label", "statefulset", "cart", "-n", &namespace, "team=shop"], "").done();
        cluster.kubectl(&["scale", "statefulset", "cart", "-n", &namespace, "--replicas=0"], "").done();
        let other = r#"[{"op": "replace", "path": "/spec/template/spec/containers", "value": [{"name": "web", "image": "nginx:1.27"}]}]"#;
        cluster.kubectl(&["patch", "statefulset", "cart", "-n", &namespace, "--type=json", "-p", other], "").done();
    }
}

/// The statuses of the webhook's answers are tested beside them.
#[test]
fn no_message_of_the_webhook_reads_like_an_immutable_field() {
    let words = Regex::new(r"is\s+immutable|immutable\s+field").unwrap();
    let folders = ["admission", "engine", "operators", "patch", "policy", "rules", "workload"];
    for folder in folders.map(|folder| root().join("src").join(folder)) {
        for entry in ignore::Walk::new(folder).flatten().filter(|entry| entry.path().is_file()) {
            let text = fs::read_to_string(entry.path()).unwrap();
            let code: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
            assert!(!words.is_match(&code.join("\n").replace("\\\n", "")), "{}", entry.path().display());
        }
    }
}
