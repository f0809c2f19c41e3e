//! Servers that work, and that a real API server must therefore store.

use serde_json::json;

use crate::support::statefulset::statefulset;
use crate::support::webhook::recommended;

#[test]
fn sets_without_pod_names_passing_probes_and_pod_level_requests_are_admitted() {
    const TEST: &str = "sets_without_pod_names_passing_probes_and_pod_level_requests_are_admitted";
    let Some(webhook) = recommended(TEST) else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("unproven"));
    let assert_admitted = |manifests: &str| {
        let ran = cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], manifests);
        assert!(ran.ok && !ran.stderr.contains("Kubernetes refuses"), "{}", ran.stderr);
    };
    assert_admitted(include_str!("../../fixtures/unproven/no-pod-names.yaml"));
    assert_admitted(include_str!("../../fixtures/unproven/passing-probes.yaml"));
    if cluster.is_older_than(34, TEST) {
        return;
    }
    assert_admitted(include_str!("../../fixtures/unproven/pod-level-request.yaml"));

    let mut set = statefulset("low").container("resources", json!({})).build_as("Deployment");
    set["spec"]["template"]["spec"]["resources"] =
        json!({"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}});
    cluster.apply(&namespace, &set.to_string());
    let stored = cluster.get("deployment", &namespace, "low");
    assert_eq!(stored["spec"]["template"]["spec"]["resources"]["requests"]["memory"], "1Gi", "{stored}");
}
