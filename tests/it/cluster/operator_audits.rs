//! Operators' resources in the audits of a real API server, with definitions of our own and without the operators.

use std::fs;

use serde_json::{Value, json};

use super::continuous::{self, REPORTS, audit_at, reports};
use super::plimsoll;
use crate::support::command::{Answer, root};
use crate::support::control_plane::{ControlPlane, PATIENCE, shared, wait_until};
use crate::support::left_out::left_out;
use crate::support::operators::{edited, install_definitions, resources_to_fix};
use crate::support::policy::file_with_only;
use crate::support::releases::documents;
use crate::support::statefulset::statefulset;

const ABOVE: &str = "maxmemory-above-ratio";
const REQUEST: &str = "memory-request-below-limit";
const RULES: [&str; 4] = [ABOVE, REQUEST, "maxmemory-missing", "quorum-not-majority"];

fn list(objects: &[Value]) -> String {
    let items: Vec<Value> = objects.iter().map(|object| edited(object, "{metadata: {namespace: null}}")).collect();
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

/// Lists the findings as `Kind name: rule subject`, without unknown facts.
fn findings(answer: &Answer) -> Vec<String> {
    let mut found = Vec::new();
    for one in answer.json()["findings"].as_array().unwrap().iter().filter(|one| one["rule"] != "unknown-fact") {
        let (kind, name) = (&one["workload"]["kind"], &one["workload"]["name"]);
        found.push(format!("{kind} {name}: {} {}", one["rule"], one["subject"]).replace('"', ""));
    }
    found.sort();
    found
}

/// Stores resources, then their children with the owners' real uids, and compares the audit with `check`.
fn audits_as_check_does(cluster: &ControlPlane, name: &str, resources: &[Value], mut children: Vec<Value>) {
    let namespace = cluster.namespace(name);
    let stored =
        cluster.kubectl(&["create", "-n", &namespace, "-f", "-", "-o", "jsonpath={.metadata.uid} "], &list(resources));
    let uids = stored.done();
    children.retain(|child| child["kind"] == "StatefulSet" || child["kind"] == "Deployment");
    for child in &mut children {
        let owner = &child["metadata"]["ownerReferences"][0];
        let index =
            resources.iter().position(|one| one["kind"] == owner["kind"] && one["metadata"]["name"] == owner["name"]);
        child["metadata"]["ownerReferences"][0]["uid"] = json!(uids.split(' ').nth(index.unwrap()));
        cluster.apply(&namespace, &list(std::slice::from_ref(child)));
    }
    let file = cluster.folder().join(format!("{name}.json"));
    fs::write(&file, list(&[resources, &children].concat())).unwrap();
    let policy = file_with_only("baseline", &RULES);
    let common = ["-n", &namespace, "-o", "json", "--policy", &policy];
    let checked = findings(&plimsoll(cluster, &[&["check", file.to_str().unwrap()], &common[..]].concat()));
    let audited = plimsoll(cluster, &[&["audit"], &common[..]].concat());
    assert_eq!((findings(&audited), audited.err.as_str()), (checked.clone(), ""), "{name}");
    assert!(!checked.is_empty() && checked.iter().all(|line| !line.starts_with("StatefulSet")), "{name}: {checked:?}");
}

#[test]
fn audit_of_custom_resources_matches_check() {
    const TEST: &str = "audit_of_custom_resources_matches_check";
    let Some(cluster) = shared(TEST) else { return };
    install_definitions(cluster);
    audits_as_check_does(cluster, "audited-resources", &resources_to_fix(), Vec::new());
    for case in ["opstree/replication-wrong-key", "freshworks/command-escapes-ceiling"] {
        let read = |file: &str| fs::read_to_string(root().join("../shared/operators").join(case).join(file));
        let (Ok(resources), Ok(children)) = (read("resource.yaml"), read("children.yaml")) else {
            return left_out(TEST, "../shared/operators is absent");
        };
        audits_as_check_does(cluster, &case.replace('/', "-"), &documents(&resources), documents(&children));
    }
}

#[test]
fn custom_resource_gets_one_report_and_an_event_once_its_crd_is_installed() {
    let Some((cluster, _turn)) = continuous::cluster("a_resource_gets_one_report_and_an_event") else { return };
    continuous::install(cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("reported-resource");
    let policy = file_with_only("baseline", &[ABOVE, REQUEST]);
    let _audit = audit_at(cluster, &cluster.kubeconfig(), "audit-resources", &["--policy", &policy]);
    // An operator's workload is reported until its resource can be read.
    let mut child = statefulset("rfr-cart").request("256Mi").build();
    cluster.apply(&namespace, &child.to_string());
    let await_reports = |expected: &[&str]| {
        wait_until(&format!("{expected:?}"), PATIENCE, || {
            let mut found = Vec::new();
            for (name, report) in reports(cluster, REPORTS, &namespace) {
                let results = report["results"].as_array().unwrap().iter().filter(|one| one["rule"] != "unknown-fact");
                found.extend(results.map(|result| format!("{name} {}", result["rule"].as_str().unwrap())));
            }
            found.sort();
            if found == expected { Ok(()) } else { Err(format!("{found:?}")) }
        });
    };
    await_reports(&["plimsoll-statefulset-rfr-cart memory-request-below-limit"]);

    install_definitions(cluster);
    let resource = "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: cart}, spec: { \
        redis: {customConfig: [maxmemory 2gb], resources: {limits: {memory: 1Gi}}}, \
        sentinel: {resources: {requests: {memory: 64Mi}, limits: {memory: 128Mi}}}}}";
    cluster.apply(&namespace, &documents(resource)[0].to_string());
    let uid = &cluster.get("redisfailover", &namespace, "cart")["metadata"]["uid"];
    child["metadata"]["ownerReferences"] = json!([
        {"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover", "name": "cart", "uid": uid, "controller": true},
    ]);
    cluster.apply(&namespace, &child.to_string());
    await_reports(&[
        "plimsoll-redisfailover-cart maxmemory-above-ratio",
        "plimsoll-redisfailover-cart memory-request-below-limit",
    ]);
    let events = ["get", "events", "-n", &namespace, "--field-selector", "involvedObject.kind=RedisFailover"];
    assert!(cluster.kubectl(&events, "").done().contains(ABOVE));
    cluster.kubectl(&["delete", "redisfailovers,statefulsets", "--all", "-n", &namespace], "").done();
}

#[test]
fn audit_needs_no_rbac_for_optional_kinds_that_are_not_installed() {
    let Some((cluster, _turn)) = continuous::cluster("a_role_without_the_optional_kinds") else { return };
    let namespace = cluster.namespace("older-role");
    cluster.apply(&namespace, &statefulset("cart").args(&["--maxmemory", "512mb"]).build().to_string());
    let mut role = documents(&plimsoll(cluster, &["generate", "rbac"]).out).remove(0);
    let lacking = [json!(["argoproj.io"]), json!(["apps.kruise.io"])];
    role["rules"].as_array_mut().unwrap().retain(|rule| !lacking.contains(&rule["apiGroups"]));
    role["metadata"]["name"] = json!("older");
    cluster.kubectl(&["apply", "-f", "-"], &role.to_string()).done();
    cluster.kubectl(&["create", "clusterrolebinding", "older", "--clusterrole=older", "--user=older"], "").done();
    let mut kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"]["as"] = json!("older");
    let file = cluster.folder().join("older-kubeconfig");
    fs::write(&file, kubeconfig.to_string()).unwrap();
    let policy = file_with_only("baseline", &[ABOVE]);
    wait_until("the role to hold", PATIENCE, || {
        let answer = plimsoll(
            cluster,
            &["audit", "-n", &namespace, "--policy", &policy, "--kubeconfig", file.to_str().unwrap()],
        );
        if answer.code == 0 && answer.err.is_empty() { Ok(()) } else { Err(answer.err) }
    });
}

#[test]
fn live_audit_queries_the_pods_of_each_component() {
    let Some(cluster) = shared("live_audit_queries_the_pods_of_each_component") else { return };
    install_definitions(cluster);
    let namespace = cluster.namespace("live-resource");
    let resource = json!({"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover", "metadata": {"name": "cart"}, "spec": {}});
    cluster.apply(&namespace, &resource.to_string());
    let uid = &cluster.get("redisfailover", &namespace, "cart")["metadata"]["uid"];
    for (name, kind, owner) in
        [("rfr-cart-0", "StatefulSet", "rfr-cart"), ("rfs-cart-59f8d-x7k2p", "ReplicaSet", "rfs-cart-59f8d")]
    {
        let mut pod = statefulset(name).build_pod();
        // The owner is not there. The garbage collector can't tell, since it does not know that version.
        pod["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "apps/v1beta2", "kind": kind, "name": owner, "uid": uid, "controller": true}]);
        cluster.apply(&namespace, &pod.to_string());
        let running =
            ["patch", "pod", name, "-n", &namespace, "--subresource=status", "-p", r#"{"status":{"phase":"Running"}}"#];
        cluster.kubectl(&running, "").done();
    }
    // No kubelet forwards a port, so each Pod is named as not answering.
    let answer = plimsoll(cluster, &["audit", "-n", &namespace, "--live", "-o", "json"]);
    assert!(
        answer.out.contains("rfr-cart-0") && answer.out.contains("rfs-cart-59f8d-x7k2p"),
        "{}{}",
        answer.out,
        answer.err
    );
}
