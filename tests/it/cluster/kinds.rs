//! Workloads of Argo, OpenKruise and OpenShift on a real API server, with definitions of our own and without their controllers.

use serde_json::{Value, json};

use super::{generation, plimsoll, webhook};
use crate::support::command::root;
use crate::support::control_plane::{ControlPlane, Ran, shared};
use crate::support::policy::file_with_only;
use crate::support::statefulset::statefulset;

const ABOVE: &str = "maxmemory-above-ratio";
const CONTAINER: &str = "/spec/template/spec/containers/0";
/// API version, kind and resource.
pub(super) const KINDS: [[&str; 3]; 4] = [
    ["argoproj.io/v1alpha1", "Rollout", "rollouts.argoproj.io"],
    ["apps.kruise.io/v1beta1", "StatefulSet", "statefulsets.apps.kruise.io"],
    ["apps.kruise.io/v1alpha1", "CloneSet", "clonesets.apps.kruise.io"],
    ["apps.openshift.io/v1", "DeploymentConfig", "deploymentconfigs.apps.openshift.io"],
];

pub(super) fn install(cluster: &ControlPlane) {
    let file = root().join("tests/fixtures/workload-definitions.yaml");
    cluster.kubectl(&["apply", "--server-side", "-f", file.to_str().unwrap()], "").done();
    cluster.kubectl(&["wait", "--for=condition=Established", "-f", file.to_str().unwrap()], "").done();
}

pub(super) fn workload([version, kind, _]: [&str; 3], name: &str, args: &[&str]) -> Value {
    let mut object = statefulset(name).args(args).volume("data", "/data", json!({"emptyDir": {}})).build_as(kind);
    object["apiVersion"] = json!(version);
    object
}

fn try_apply(cluster: &ControlPlane, namespace: &str, object: &Value) -> Ran {
    cluster.kubectl(&["apply", "-n", namespace, "-f", "-"], &object.to_string())
}

#[test]
fn new_custom_workloads_are_patched_or_denied_and_existing_ones_only_warned() {
    let Some(webhook) = webhook::production("new_custom_workloads_are_patched_or_denied_and_existing_ones_only_warned")
    else {
        return;
    };
    let cluster = webhook.cluster;
    install(cluster);
    let namespace = cluster.namespace("custom-workloads");
    let old = KINDS.map(|kind| workload(kind, "old", &["--maxmemory", "4gb"]));
    for object in &old {
        cluster.apply(&namespace, &object.to_string());
    }
    webhook.cover(&namespace);
    for (kind, mut old) in KINDS.into_iter().zip(old) {
        old["metadata"]["labels"] = json!({"team": "shop"});
        assert!(cluster.apply(&namespace, &old.to_string()).stderr.contains(ABOVE), "{kind:?}");
        assert_eq!(generation(cluster, kind[2], &namespace, "old"), 1, "{kind:?}");

        let denied = try_apply(cluster, &namespace, &workload(kind, "above", &["--maxmemory", "4gb"]));
        assert!(
            denied.stderr.contains(&format!("Plimsoll refused {} above.\n{ABOVE}", kind[1])),
            "{kind:?}: {}",
            denied.stderr
        );

        // kubectl replaces the whole list of containers of a custom resource.
        let new = workload(kind, "new", &["--save", ""]).to_string();
        cluster.apply(&namespace, &new);
        cluster.apply(&namespace, &new);
        let stored = cluster.get(kind[2], &namespace, "new");
        assert_eq!(
            stored.pointer(CONTAINER).unwrap()["args"],
            json!(["--save", "", "--maxmemory", "768mb"]),
            "{kind:?}"
        );
        assert_eq!(stored["metadata"]["generation"], 1, "{kind:?}");
    }
}

#[test]
fn null_fields_and_a_missing_template_fail_no_match_condition() {
    let Some(webhook) = webhook::production("null_fields_and_a_missing_template_fail_no_match_condition") else {
        return;
    };
    let cluster = webhook.cluster;
    install(cluster);
    let namespace = webhook.namespace("custom-workloads-null");
    let create = |object: &Value| {
        cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &object.to_string())
    };
    let web = json!({"name": "web", "image": null, "command": null, "args": [null, 80], "ports": null});
    for spec in [
        json!({"workloadRef": {"kind": "Deployment", "name": "web"}}),
        json!({"template": null}),
        json!({"template": {"spec": {"containers": null}}}),
        json!({"template": {"spec": {"containers": [web]}}}),
    ] {
        let mut rollout = workload(KINDS[0], "web", &[]);
        rollout["spec"] = spec;
        create(&rollout).done();
    }
    let mut redis = workload(KINDS[2], "above", &["--maxmemory", "4gb"]);
    redis.pointer_mut(CONTAINER).unwrap()["ports"] = Value::Null;
    assert!(create(&redis).stderr.contains(&format!("Plimsoll refused CloneSet above.\n{ABOVE}")));
}

#[test]
fn audit_reports_custom_workloads_and_a_pod_with_a_lowered_limit() {
    let Some(cluster) = shared("audit_reports_custom_workloads_and_a_pod_with_a_lowered_limit") else { return };
    install(cluster);
    let namespace = cluster.namespace("custom-workloads-audit");
    for kind in KINDS {
        cluster.apply(&namespace, &workload(kind, "above", &["--maxmemory", "4gb"]).to_string());
    }
    cluster.apply(&namespace, &workload(KINDS[1], "fits", &["--maxmemory", "700mb"]).to_string());
    let uid = &cluster.get(KINDS[1][2], &namespace, "fits")["metadata"]["uid"];
    let owner =
        json!({"apiVersion": KINDS[1][0], "kind": "StatefulSet", "name": "fits", "uid": uid, "controller": true});
    for (name, limit) in [("fits-0", "256Mi"), ("fits-1", "1Gi")] {
        let mut pod = statefulset(name).args(&["--maxmemory", "700mb"]).limit(limit).build_pod();
        pod["metadata"]["ownerReferences"] = json!([owner]);
        pod["metadata"]["annotations"] = json!({"vpaUpdates": "Pod resources updated by fits"});
        cluster.apply(&namespace, &pod.to_string());
    }
    let mut template = workload(["apps/v1", "Deployment", ""], "template", &[]);
    template["spec"]["replicas"] = json!(0);
    template["spec"].as_object_mut().unwrap().remove("serviceName");
    cluster.apply(&namespace, &template.to_string());
    let mut rollout = workload(KINDS[0], "referring", &[]);
    rollout["spec"] = json!({"replicas": 3, "workloadRef": {"kind": "Deployment", "name": "template"}});
    cluster.apply(&namespace, &rollout.to_string());

    let policy = file_with_only("baseline", &[ABOVE]);
    let answer = plimsoll(cluster, &["audit", "-n", &namespace, "--policy", &policy, "-o", "json"]);
    let report = answer.json();
    let name =
        |finding: &Value| format!("{} {}", finding["workload"]["kind"], finding["workload"]["name"]).replace('"', "");
    let mut found: Vec<String> = report["findings"].as_array().unwrap().iter().map(name).collect();
    found.sort();
    assert_eq!(found, ["CloneSet above", "DeploymentConfig above", "Pod fits-0", "Rollout above", "StatefulSet above"]);
    assert_eq!(answer.err, "");
}
