//! Workloads of Argo, OpenKruise and OpenShift in files and dumps, and the Pods of workloads.

use serde_json::{Value, json};

use crate::support::command::{piped, root};
use crate::support::policy::file_with_only;
use crate::support::releases::documents;

const ABOVE: &str = "maxmemory-above-ratio";

fn case(name: &str) -> Vec<Value> {
    documents(&std::fs::read_to_string(root().join(format!("tests/fixtures/cases/kinds/{name}.yaml"))).unwrap())
}

/// The findings of these rules as `Kind name: rule`. `check` and the audit of a dump have to agree.
#[track_caller]
fn findings(objects: &[Value], rules: &[&str]) -> Vec<String> {
    let policy = file_with_only("baseline", rules);
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string();
    let [checked, audited] = [&["check", "-"][..], &["audit", "--from-dump", "-"]].map(|command| {
        let report = piped(&[command, &["-o", "json", "--policy", &policy]].concat(), list.clone()).json();
        let mut lines = Vec::new();
        for finding in report["findings"].as_array().unwrap().iter().filter(|one| one["rule"] != "unknown-fact") {
            let [kind, name, rule] = [&finding["workload"]["kind"], &finding["workload"]["name"], &finding["rule"]]
                .map(|text| text.as_str().unwrap());
            lines.push(format!("{kind} {name}: {rule}"));
        }
        lines
    });
    assert_eq!(checked, audited);
    checked
}

#[test]
fn a_kruise_set_is_judged_in_place_of_its_pod() {
    let objects = case("kruise-set-and-its-pod");
    assert_eq!(findings(&objects, &[ABOVE]), [format!("StatefulSet cache: {ABOVE}")]);
    assert_eq!(findings(&objects[1..], &[ABOVE]), [format!("Pod cache-0: {ABOVE}")], "its owner is no Redis operator");
}

#[test]
fn a_deployment_config_is_judged_in_place_of_its_pod() {
    let mut objects = case("deploymentconfig");
    let owner = json!({"apiVersion": "v1", "kind": "ReplicationController", "name": "cart-3", "controller": true});
    let metadata = json!({"name": "cart-3-x7k2p", "namespace": "shop", "ownerReferences": [owner]});
    let spec = objects[0]["spec"]["template"]["spec"].clone();
    objects.push(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}));
    assert_eq!(findings(&objects, &["maxmemory-missing"]), ["DeploymentConfig cart: maxmemory-missing"]);
}

#[test]
fn a_referenced_deployment_has_the_replicas_of_its_rollout() {
    let mut objects = case("rollout-with-workload-ref");
    assert_eq!(findings(&objects, &["servers-share-claim"]), ["Deployment cart-template: servers-share-claim"]);
    assert_eq!(findings(&objects, &["maxmemory-missing"]), ["Deployment cart-template: maxmemory-missing"]);
    objects[1]["spec"]["workloadRef"]["name"] = json!("another");
    assert_eq!(findings(&objects, &["servers-share-claim"]), [""; 0]);
}

#[test]
fn shrunk_pod_is_reported_only_if_its_maxmemory_no_longer_fits() {
    let mut objects = case("vpa-shrinks-pod");
    let rules = [ABOVE, "memory-request-below-limit"];
    objects[2]["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("128Mi");
    assert_eq!(findings(&objects, &rules), [format!("Pod cache-0: {ABOVE}")]);
    objects[2]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!("1000Mi");
    assert_eq!(findings(&objects, &rules), [""; 0], "its maxmemory still fits");
}

#[test]
fn exception_for_asts_targets_the_kruise_statefulset() {
    let arguments = [
        "exception",
        "create",
        "asts/cache",
        "-n",
        "shop",
        "--rule",
        ABOVE,
        "--reason",
        "until the move",
        "--for",
        "7d",
    ];
    let written = piped(&arguments, "");
    let workload =
        &documents(&written.out).first().unwrap_or_else(|| panic!("{}", written.err)).clone()["spec"]["workload"];
    assert_eq!([&workload["apiVersion"], &workload["kind"]], ["apps.kruise.io/v1beta1", "StatefulSet"]);
}
