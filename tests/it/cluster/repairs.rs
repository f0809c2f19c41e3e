//! `plimsoll audit --server-dry-run` on a real API server: it says what would become of each fix, and stores nothing.

use serde_json::{Value, json};

use super::plimsoll;
use crate::support::command::conforms;
use crate::support::control_plane::shared;
use crate::support::statefulset::{headless_service, statefulset};

/// A policy of the API server's own, which refuses any StatefulSet of the namespace whose memory request is 1Gi.
fn refuse_large_requests(namespace: &str) -> Value {
    let rule =
        json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["statefulsets"]});
    let expression = "object.spec.template.spec.containers.all(c, c.resources.requests['memory'] != '1Gi')";
    let policy = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicy",
        "metadata": {"name": namespace},
        "spec": {
            "matchConstraints": {"resourceRules": [rule]},
            "validations": [{"expression": expression, "message": "the team has no gigabyte left"}],
        },
    });
    let selector = json!({"matchLabels": {"kubernetes.io/metadata.name": namespace}});
    let binding = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingAdmissionPolicyBinding",
        "metadata": {"name": namespace},
        "spec": {"policyName": namespace, "validationActions": ["Deny"], "matchResources": {"namespaceSelector": selector}},
    });
    json!({"apiVersion": "v1", "kind": "List", "items": [policy, binding]})
}

#[test]
fn server_dry_run_reports_the_result_of_each_fix_and_stores_nothing() {
    let Some(cluster) = shared("server_dry_run_reports_the_result_of_each_fix_and_stores_nothing") else { return };
    let namespace = cluster.namespace("dry-run");
    let set = |name: &str, limit: &str| {
        statefulset(name).limit(limit).request("256Mi").args(&["--maxmemory", "100mb"]).build()
    };
    for object in [headless_service("small"), headless_service("large"), set("small", "512Mi"), set("large", "1Gi")] {
        cluster.apply(&namespace, &object.to_string());
    }
    cluster.kubectl(&["apply", "-f", "-"], &refuse_large_requests(&namespace).to_string()).done();
    let stored = || ["small", "large"].map(|name| cluster.get("statefulset", &namespace, name));
    let before = stored();
    let audit = || {
        let report = plimsoll(cluster, &["audit", "--server-dry-run", "-n", &namespace, "-o", "json"]).json();
        conforms(&report, "check.schema.json");
        report["repairs"].as_array().unwrap().clone()
    };
    // The API server follows its policies with a delay.
    let repairs =
        crate::support::control_plane::wait_until("the policy", crate::support::control_plane::PATIENCE, || {
            let repairs = audit();
            if repairs.iter().any(|repair| repair["refused"].is_string()) {
                Ok(repairs)
            } else {
                Err(format!("{repairs:#?}"))
            }
        });
    let of = |name: &str| {
        let is_it =
            |repair: &&Value| repair["workload"]["name"] == name && repair["rule"] == "memory-request-below-limit";
        repairs.iter().find(is_it).unwrap()
    };
    assert_eq!((&of("small")["refused"], &of("small")["restarts"]), (&Value::Null, &json!(true)));
    assert!(of("large")["refused"].as_str().unwrap().contains("the team has no gigabyte left"), "{repairs:#?}");
    assert!(repairs.last().unwrap()["refused"].is_string(), "what is refused comes last");
    assert_eq!(stored(), before);
}
