//! `plimsoll policy impact --against cluster` on a real API server: another policy over what runs.

use std::fs;

use serde_json::{Value, json};

use super::manifests::Release;
use super::{plimsoll, policy_objects};
use crate::support::command::conforms;
use crate::support::control_plane::ControlPlane;
use crate::support::policy::file_with_only;

const RULE: &str = "maxmemory-above-ratio";

/// A server that production refuses, and one that it does not.
fn two_releases(cluster: &ControlPlane, name: &str) -> String {
    let namespace = cluster.namespace(name);
    let above = Release { args: json!(["--maxmemory", "1gb"]), ..Release::new("above") };
    cluster.apply(&namespace, &above.manifest());
    cluster.apply(&namespace, &Release { args: json!(["--maxmemory", "100mb"]), ..Release::new("below") }.manifest());
    namespace
}

#[track_caller]
fn denied<'a>(impact: &'a Value, name: &str, when: &str) -> &'a Value {
    let mut workloads = impact["workloads"].as_array().unwrap().iter();
    &workloads.find(|workload| workload["workload"]["name"] == name).unwrap()[when]["new"]["denied"]
}

#[test]
fn policy_impact_evaluates_a_new_policy_against_cluster_workloads() {
    let Some((cluster, _turn)) =
        policy_objects::cluster("policy_impact_evaluates_a_new_policy_against_cluster_workloads")
    else {
        return;
    };
    let namespace = two_releases(cluster, "impact-live");
    let strict = file_with_only("production", &[RULE]);
    let run = |more: &[&str]| {
        plimsoll(cluster, &[&["policy", "impact", &strict, "--against", "cluster", "-n", &namespace], more].concat())
    };
    let answer = run(&["-o", "json"]);
    assert_eq!((answer.code, answer.err.as_str()), (0, "plimsoll: using --profile bounded (the defaults)\n"));
    let impact = answer.json();
    conforms(&impact, "impact.schema.json");
    assert_eq!(impact["old"], "the policies of the cluster");
    assert_eq!(denied(&impact, "above", "create"), &json!([RULE]), "what runs now excuses nothing that is made anew");
    assert_eq!(denied(&impact, "above", "rollout"), &json!([]), "the ratchet");
    assert_eq!(denied(&impact, "below", "create"), &json!([]));
    assert!(run(&["-l", "app=below"]).out.contains("1 Redis workload in "), "{}", run(&["-l", "app=below"]).out);

    // Once the cluster has the policy, nothing changes.
    let text = fs::read_to_string(&strict).unwrap();
    cluster.kubectl(&["apply", "-f", "-"], &text).done();
    let same = run(&[]);
    assert!(same.out.contains("\n2 workloads: as before\n"), "{}", same.out);
    // An exception of the cluster holds under the new policy too, where that honours it.
    let honours = cluster.folder().join("impact-honours.yaml");
    fs::write(&honours, text.replace("spec:\n", "spec:\n  exceptions: {namespaces: [default]}\n")).unwrap();
    let workload = format!("{{apiVersion: apps/v1, kind: StatefulSet, namespace: {namespace}, name: above}}");
    let spec = format!("{{workload: {workload}, rules: [{RULE}], reason: moves soon, expires: '2099-01-01'}}");
    cluster.kubectl(&["apply", "-f", "-"], &policy_objects::exception("moving", &spec)).done();
    let honours = honours.to_str().unwrap();
    let arguments = ["policy", "impact", honours, "--against", "cluster", "-n", &namespace, "-o", "json"];
    let impact = plimsoll(cluster, &arguments).json();
    assert_eq!(denied(&impact, "above", "create"), &json!([]));
}
