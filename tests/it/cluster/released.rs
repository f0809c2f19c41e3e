//! Workloads and report objects of an earlier release on a real API server, after an upgrade.

use serde_json::{Value, json};

use super::continuous::{audit, cluster, events, install, reports};
use super::plimsoll;
use crate::released::stored::{mark_of, own_objects};
use crate::released::{RELEASE_0_2, file_of, read, read_json};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::operators::install_definitions;
use crate::support::releases::documents;
use crate::support::webhook;

/// Creates an object in a namespace, whatever its own says, and returns it as it is stored.
fn create(cluster: &ControlPlane, namespace: &str, object: &Value) -> Value {
    let created = cluster.kubectl(&["create", "-f", "-", "-o", "json"], &moved(object, namespace).to_string());
    serde_json::from_str(&created.done()).unwrap()
}

fn moved(object: &Value, namespace: &str) -> Value {
    let mut object = object.clone();
    object["metadata"]["namespace"] = json!(namespace);
    object
}

/// The API server adds its defaults here, which the tests in memory lack.
#[test]
fn a_workload_replaced_by_its_manifest_keeps_its_spec() {
    let Some(webhook) = webhook::baseline("a_workload_replaced_by_its_manifest_keeps_its_spec") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.cluster.namespace("released-workloads"));
    let mut workloads = own_objects();
    workloads.retain(|stored| stored.title.ends_with("--updated.json") && stored.object["apiVersion"] == "apps/v1");
    assert_eq!(workloads.len(), 5);
    for stored in &workloads {
        create(cluster, &namespace, &stored.object);
        for neighbour in stored.read_manifests().neighbours.iter().filter(|object| object["apiVersion"] == "v1") {
            create(cluster, &namespace, neighbour);
        }
    }
    webhook.cover(&namespace);
    for stored in &workloads {
        let manifest = moved(&stored.read_manifests().workload, &namespace);
        let (kind, name) = (manifest["kind"].as_str().unwrap(), manifest["metadata"]["name"].as_str().unwrap());
        let before = cluster.get(kind, &namespace, name);
        wait_until("an update without a conflict with the controller", PATIENCE, || {
            let ran = cluster.kubectl(&["replace", "-f", "-"], &manifest.to_string());
            if ran.ok { Ok(()) } else { Err(ran.stderr) }
        });
        let after = cluster.get(kind, &namespace, name);
        assert_eq!(after["spec"], before["spec"], "{}", stored.title);
        assert_eq!(mark_of(&after), mark_of(&before), "{}", stored.title);
    }
}

/// Returns a recorded report for another instance of its workload, as the audit would apply it.
fn report_on(owner: &Value, recorded: &Value) -> Value {
    let mut report = recorded.clone();
    for field in ["uid", "resourceVersion", "generation", "creationTimestamp"] {
        report["metadata"].as_object_mut().unwrap().remove(field);
    }
    report["metadata"]["ownerReferences"][0]["uid"] = owner["metadata"]["uid"].clone();
    report["scope"]["uid"] = owner["metadata"]["uid"].clone();
    // The audit counts the results anew, so it has to write this report.
    report["summary"]["fail"] = json!(0);
    report
}

fn results(report: &Value) -> &[Value] {
    report["results"].as_array().unwrap()
}

#[test]
fn earlier_release_reports_are_shown_in_full_and_keep_their_timestamps() {
    const NAMESPACE: &str = "released-reports";
    let Some((cluster, _turn)) = cluster("earlier_release_reports_are_shown_in_full_and_keep_their_timestamps") else {
        return;
    };
    install_definitions(cluster);
    cluster.namespace(NAMESPACE);
    let [workload, resources] =
        ["args", "operators"].map(|name| documents(&read(file_of(RELEASE_0_2, &format!("manifests/{name}.yaml")))));
    let objects = workload.iter().chain(&resources[..1]);
    let owners: Vec<Value> = objects.map(|object| create(cluster, NAMESPACE, object)).collect();
    let recorded = read_json(file_of(RELEASE_0_2, "reports.json"));

    for (file, kind, resource) in [
        ("policyreports", "PolicyReport", "policyreports.wgpolicyk8s.io"),
        ("openreports", "Report", "reports.openreports.io"),
    ] {
        install(cluster, &format!("reports/{file}.yaml"));
        let old: Vec<&Value> = recorded["items"].as_array().unwrap().iter().filter(|it| it["kind"] == kind).collect();
        assert_eq!(old.len(), 2);
        for report in &old {
            let owner = owners.iter().find(|owner| owner["kind"] == report["scope"]["kind"]).unwrap();
            let manifest = report_on(owner, report).to_string();
            wait_until(kind, PATIENCE, || {
                let ran =
                    cluster.kubectl(&["apply", "--server-side", "--field-manager=plimsoll", "-f", "-"], &manifest);
                if ran.ok { Ok(()) } else { Err(ran.stderr) }
            });
        }
        assert_shown_whole(cluster, NAMESPACE, &old);

        let audit = audit(cluster, &format!("audit-released-{file}"), &[]);
        for old in old {
            let name = old["metadata"]["name"].as_str().unwrap();
            let new = wait_until(name, PATIENCE, || {
                let report = reports(cluster, resource, NAMESPACE).remove(name).unwrap_or_default();
                if report["summary"]["fail"].as_u64() > Some(0) { Ok(report) } else { Err(audit.log()) }
            });
            for result in results(old) {
                let fingerprint = &result["properties"]["fingerprint"];
                let kept = results(&new).iter().find(|new| new["properties"]["fingerprint"] == *fingerprint);
                assert_eq!(kept.map(|kept| &kept["timestamp"]), Some(&result["timestamp"]), "{result}\n{new}");
            }
        }
        drop(audit);
        let announced = events(cluster, NAMESPACE);
        assert!(!announced.iter().any(|event| event.ends_with(": auth-missing")), "it is not new: {announced:?}");
        cluster.kubectl(&["delete", resource, "--all", "-n", NAMESPACE], "").done();
    }
    // Another test of this control plane begins without the operators' kinds.
    cluster.kubectl(&["delete", "deployments", "--all", "-n", NAMESPACE], "").done();
    let definitions = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/operators/definitions.yaml");
    cluster.kubectl(&["delete", "-f", definitions], "").done();
}

/// Asserts that `report --from-cluster` shows each result of the reports with all that it says.
#[track_caller]
fn assert_shown_whole(cluster: &ControlPlane, namespace: &str, reports: &[&Value]) {
    let shown = plimsoll(cluster, &["report", "--from-cluster", "-n", namespace, "-o", "json"]).json();
    let findings = shown["findings"].as_array().unwrap();
    for result in reports.iter().flat_map(|report| results(report)) {
        let properties = &result["properties"];
        let finding = findings.iter().find(|finding| finding["fingerprint"] == properties["fingerprint"]);
        let finding = finding.unwrap_or_else(|| panic!("{result} is not in {shown}"));
        for field in ["rule", "severity", "message"] {
            assert_eq!(finding[field], result[field], "{finding}");
        }
        for (property, pointer) in
            [("action", "/action"), ("subject", "/subject"), ("place", "/at"), ("fix", "/fix/description")]
        {
            assert_eq!(finding.pointer(pointer).unwrap_or(&Value::Null), &properties[property], "{finding}");
        }
    }
}
