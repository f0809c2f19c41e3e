//! Workloads and report objects of an earlier release on a real API server, after an upgrade.

use serde_json::{Value, json};

use super::continuous::{audit, cluster, events, install, reports};
use super::plimsoll;
use crate::released::stored::{mark_of, own_objects};
use crate::released::{RELEASE_0_2, RELEASE_0_11, file_of, read, read_json};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::operators::install_definitions;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::webhook::{self, Serve, Webhook};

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

#[track_caller]
fn deploy(cluster: &ControlPlane, verb: &[&str], manifest: &Value) {
    wait_until("an update without a conflict with the controller", PATIENCE, || {
        let ran = cluster.kubectl(&[verb, &["-f", "-"]].concat(), &manifest.to_string());
        assert!(!ran.stderr.contains("denied the request"), "{}", ran.stderr);
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

/// The API server adds its defaults here, which the tests in memory lack.
#[test]
fn a_workload_replaced_by_its_manifest_keeps_its_spec() {
    let Some(webhook) = webhook::recommended("a_workload_replaced_by_its_manifest_keeps_its_spec") else { return };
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
        deploy(cluster, &["replace"], &manifest);
        let after = cluster.get(kind, &namespace, name);
        assert_eq!(after["spec"], before["spec"], "{}", stored.title);
        assert_eq!(mark_of(&after), mark_of(&before), "{}", stored.title);
    }
}

/// An upgrade with `--reuse-values` keeps the old chart's defaults, and any other moves to today's.
#[test]
fn an_upgrade_from_the_old_defaults_restarts_nothing() {
    let Some(cluster) = webhook::with_controllers("an_upgrade_from_the_old_defaults_restarts_nothing") else { return };
    let namespace = cluster.namespace("released-defaults");
    let stored = read_json(file_of(RELEASE_0_11, "old-defaults.json"));
    let mut workloads: Vec<Value> =
        stored["items"].as_array().unwrap().iter().map(|object| create(cluster, &namespace, object)).collect();
    workloads.retain(|object| object["apiVersion"] == "apps/v1");
    let manifests = documents(&read(file_of(RELEASE_0_11, "manifests/old-defaults.yaml")));
    let manifests = json!({"apiVersion": "v1", "kind": "List",
        "items": manifests.iter().map(|manifest| moved(manifest, &namespace)).collect::<Vec<_>>()});
    let assert_deploys_restart_nothing = || {
        for verb in [&["apply", "--server-side", "--force-conflicts"][..], &["apply"], &["replace"]] {
            deploy(cluster, verb, &manifests);
            for before in &workloads {
                let name = before["metadata"]["name"].as_str().unwrap();
                let after = cluster.get(before["kind"].as_str().unwrap(), &namespace, name);
                assert_eq!(after["spec"], before["spec"], "{name} after {verb:?}");
            }
        }
    };
    let reused = Serve::from(TestSettings::profile("baseline")).flags(&["--ruleset=0.2"]);
    let mut webhook = Webhook::start(cluster, "released-defaults", reused);
    webhook.cover(&namespace);
    assert_deploys_restart_nothing();
    webhook.restart(TestSettings::recommended(), &namespace);
    assert_deploys_restart_nothing();

    // As new servers, none of them would be admitted as it runs.
    let fresh = webhook.namespace("released-defaults-new");
    let mut compared = 0;
    for manifest in manifests["items"].as_array().unwrap() {
        let ran = cluster.kubectl(&["create", "-f", "-", "-o", "json"], &moved(manifest, &fresh).to_string());
        let new: Value = serde_json::from_str(&ran.stdout).unwrap_or_default();
        assert!(ran.ok || ran.stderr.contains("denied the request"), "{}", ran.stderr);
        let is_same =
            |old: &&Value| old["kind"] == manifest["kind"] && old["metadata"]["name"] == manifest["metadata"]["name"];
        if let Some(old) = workloads.iter().find(is_same) {
            assert_ne!(new["spec"]["template"], old["spec"]["template"]);
            compared += 1;
        }
    }
    assert_eq!(compared, 6);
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
