//! Quotas that count no Pod of a new workload yet. A real API server enforces them.

use serde_json::{Value, json};

use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::statefulset::{read_memory, statefulset};
use crate::support::webhook::recommended;

fn create_quota(cluster: &ControlPlane, namespace: &str, spec: &Value) {
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": spec});
    cluster.create(namespace, &quota);
    wait_until("the quota to be counted", PATIENCE, || {
        let status = cluster.get("quota", namespace, "team")["status"].clone();
        if status["used"].is_object() { Ok(()) } else { Err(status.to_string()) }
    });
}

#[track_caller]
fn assert_pod_is_admitted(cluster: &ControlPlane, namespace: &str, template: &Value) {
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "trial"}, "spec": template["spec"]});
    wait_until("a Pod of the template", PATIENCE, || {
        let ran = cluster.kubectl(&["create", "--dry-run=server", "-n", namespace, "-f", "-"], &pod.to_string());
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

#[test]
fn new_daemon_set_keeps_the_request_that_its_quota_holds() {
    let Some(webhook) = recommended("new_daemon_set_keeps_the_request_that_its_quota_holds") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("quota-daemon-set"));
    create_quota(cluster, &namespace, &json!({"hard": {"requests.memory": "800Mi"}}));
    let applied = cluster.apply(&namespace, &statefulset("cache").request("256Mi").build_as("DaemonSet").to_string());
    assert!(applied.stderr.contains("memory-request-below-limit"), "{}", applied.stderr);
    let stored = cluster.get("daemonset", &namespace, "cache");
    let [limit, request, maxmemory] = read_memory(&stored["spec"]["template"]);
    assert_eq!((limit, request), ("1Gi", "256Mi"));
    assert_ne!(maxmemory, "-");
}

#[test]
fn first_limit_moves_no_pod_into_a_quota_on_cpu() {
    let Some(webhook) = recommended("first_limit_moves_no_pod_into_a_quota_on_cpu") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("quota-on-cpu"));
    create_quota(cluster, &namespace, &json!({"hard": {"requests.cpu": "4"}, "scopes": ["NotBestEffort"]}));
    let manifest = |resources: Value| statefulset("cache").container("resources", resources).build_as("Deployment");
    let refused = cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &manifest(json!({})).to_string());
    assert!(!refused.ok && refused.stderr.contains("would then require requests.cpu"), "{}", refused.stderr);

    cluster.apply(&namespace, &manifest(json!({"requests": {"cpu": "100m"}})).to_string());
    let stored = cluster.get("deployment", &namespace, "cache");
    let [limit, _, maxmemory] = read_memory(&stored["spec"]["template"]);
    assert!(limit == "512Mi" && maxmemory != "-", "{stored}");
    assert_pod_is_admitted(cluster, &namespace, &stored["spec"]["template"]);
}
