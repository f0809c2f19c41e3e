//! The chart as Argo CD installs it: rendered by `helm template` with the cluster's kinds, applied, and compared.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use super::lifecycle::exclusive;
use super::rendering::{by_name, template};
use crate::support::chart::{SYSTEM, await_nothing_installed, delete_definitions, helms};
use crate::support::control_plane::{ControlPlane, PATIENCE, Server, wait_until};

const VALUES: &str = "mode=enforce,audit.enabled=true,audit.live.enabled=true,dashboard.enabled=true,\
    networkPolicy.enabled=true,networkPolicy.egress.enabled=true,policies.all.extends=production";

/// Collects the paths at which the stored object lacks or changes a rendered value. Defaults that it adds are no drift.
fn find_drift(drift: &mut Vec<String>, path: &str, rendered: &Value, stored: &Value) {
    match (rendered, stored) {
        (Value::Object(fields), Value::Object(_)) => {
            for (key, value) in fields {
                find_drift(drift, &format!("{path}/{key}"), value, &stored[key]);
            }
        }
        (Value::Array(items), Value::Array(others)) if items.len() == others.len() => {
            for (index, item) in items.iter().enumerate() {
                find_drift(drift, &format!("{path}/{index}"), item, &others[index]);
            }
        }
        _ if rendered != stored || rendered.is_null() => drift.push(format!("{path}: {rendered}, stored {stored}")),
        _ => {}
    }
}

/// Runs the audit under the chart's service account until it holds its Lease.
fn take_lease(cluster: &ControlPlane) {
    let token = cluster.kubectl(&["create", "token", "plimsoll-audit", "-n", SYSTEM], "").done();
    let mut kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    let file = cluster.folder().join("audit.kubeconfig");
    fs::write(&file, kubeconfig.to_string()).unwrap();
    let mut audit = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    audit.args(["audit", "--watch", "-A"]).env("KUBECONFIG", file);
    let _audit = Server::start_tidy("audit", &audit, cluster.folder()).unwrap();
    wait_until("the Lease", PATIENCE, || cluster.try_get("lease", SYSTEM, "plimsoll-audit"));
}

#[test]
fn every_object_is_stored_as_rendered_and_pruning_leaves_no_lease() {
    const TEST: &str = "every_object_is_stored_as_rendered_and_pruning_leaves_no_lease";
    let Some(cluster) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    drop(cluster.kubectl(&["create", "namespace", SYSTEM], ""));
    let manifests = template(helm, "plimsoll", SYSTEM, &["--no-hooks", "--set", VALUES]).done();
    let rendered = by_name(&manifests);
    assert!(rendered.contains_key("RedisPolicy/all"));
    assert!(!rendered.contains_key("Lease/plimsoll-audit"), "Argo CD excludes Leases, and warns of them");
    // The policy waits for its definition.
    let applied = wait_until("the sync", PATIENCE, || {
        let ran = cluster.kubectl(&["apply", "--server-side", "-o", "json", "-f", "-"], &manifests);
        if ran.ok { Ok(ran.stdout) } else { Err(ran.stderr) }
    });
    let applied: Value = serde_json::from_str(&applied).unwrap();
    let stored = applied["items"].as_array().unwrap();
    assert_eq!(stored.len(), rendered.len());
    let mut drift = Vec::new();
    for object in stored {
        let name = format!("{}/{}", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        find_drift(&mut drift, &name, &rendered[&name], object);
    }
    assert_eq!(drift, [""; 0]);

    take_lease(&cluster);
    cluster.kubectl(&["delete", "--ignore-not-found", "-f", "-"], &manifests).done();
    await_nothing_installed(&cluster);
    delete_definitions(&cluster);
}

#[test]
fn cleanup_hook_depends_on_the_audit_setting_and_the_report_api() {
    for helm in helms("cleanup_hook_depends_on_the_audit_setting_and_the_report_api") {
        let event = |more: &[&str]| {
            let objects = by_name(&template(helm, "plimsoll", SYSTEM, more).done());
            objects.get("Job/plimsoll-cleanup").map(|job| job["metadata"]["annotations"]["helm.sh/hook"].clone())
        };
        let reports = "--api-versions=openreports.io/v1alpha1/Report";
        let policy_reports = "--api-versions=wgpolicyk8s.io/v1alpha2/PolicyReport";
        assert_eq!(event(&[reports]), Some(json!("post-upgrade")));
        assert_eq!(event(&[reports, "--set=audit.enabled=true"]), Some(json!("post-delete")));
        assert_eq!(event(&[policy_reports]), None);
        assert_eq!(event(&[policy_reports, "--set=audit.installReportDefinition=false"]), Some(json!("post-upgrade")));
    }
}
