//! What Policy Reporter and the API server demand of the reports and Events of `audit --watch`.

use serde_json::{Value, json};

use super::continuous::{REPORTS, audit, cluster, events, install, reported};
use super::manifests::Release;
use super::plimsoll;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::policy::{file_with_only, only, policy_file};

const REQUEST: &str = "memory-request-below-limit";
const ABOVE: &str = "maxmemory-above-ratio";

#[test]
fn report_of_the_previous_release_is_adopted_and_keeps_its_timestamps() {
    let Some((cluster, _turn)) = cluster("report_of_the_previous_release_is_adopted_and_keeps_its_timestamps") else {
        return;
    };
    for (file, kind) in
        [("policyreports", "clusterpolicyreports.wgpolicyk8s.io"), ("openreports", "clusterreports.openreports.io")]
    {
        install(cluster, &format!("reports/{file}.yaml"));
        wait_until(kind, PATIENCE, || {
            let ran = cluster.kubectl(&["get", kind], "");
            if ran.ok { Ok(()) } else { Err(ran.stderr) }
        });
    }
    let namespace = cluster.namespace("takeover");
    let (cart, mut release) = ((namespace.as_str(), "cart"), Release::new("cart"));
    cluster.apply(&namespace, &release.manifest());
    let uid = cluster.get("statefulset", &namespace, "cart")["metadata"]["uid"].clone();
    let policy = file_with_only("baseline", &[REQUEST, ABOVE]);
    let found = plimsoll(cluster, &["audit", "-n", &namespace, "--policy", &policy, "-o", "json"]).json();
    let old = old_report(&namespace, &uid, &found["findings"][0]["fingerprint"]);
    cluster.kubectl(&["apply", "--server-side", "--field-manager=plimsoll", "-f", "-"], &old.to_string()).done();

    let _audit = audit(cluster, "audit-takeover", &["--policy", &policy]);
    let report = wait_until("the UID", PATIENCE, || {
        let report = reported(cluster, REPORTS, cart, &[REQUEST]);
        if report["scope"]["uid"] == uid { Ok(report) } else { Err(report.to_string()) }
    });
    let created: jiff::Timestamp = report["metadata"]["creationTimestamp"].as_str().unwrap().parse().unwrap();
    assert_eq!(report["results"][0]["timestamp"], json!({"seconds": created.as_second(), "nanos": 0}));
    assert_eq!(report["results"][0]["source"], "plimsoll");
    assert_eq!(events(cluster, &namespace), Vec::<String>::new(), "the finding is not new");

    let long_ago = json!([{"op": "replace", "path": "/results/0/timestamp/seconds", "value": 1000}]).to_string();
    let patch = ["patch", REPORTS, "-n", &namespace, "plimsoll-statefulset-cart", "--type=json", "-p", &long_ago];
    cluster.kubectl(&patch, "").done();
    release.args = json!(["--maxmemory", "2gb"]);
    cluster.apply(&namespace, &release.manifest());
    let results = reported(cluster, REPORTS, cart, &[ABOVE, REQUEST])["results"].take();
    assert!(results[0]["timestamp"]["seconds"].as_i64().unwrap() >= created.as_second());
    assert_eq!(results[1]["timestamp"]["seconds"], 1000);
}

/// Returns a report as 6d993d8 wrote it: without `scope.uid`, and without a source and a time in its result.
fn old_report(namespace: &str, uid: &Value, fingerprint: &Value) -> Value {
    json!({
        "apiVersion": "openreports.io/v1alpha1", "kind": "Report", "source": "plimsoll",
        "metadata": {
            "name": "plimsoll-statefulset-cart", "namespace": namespace,
            "labels": {"app.kubernetes.io/managed-by": "plimsoll"},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart", "uid": uid}],
        },
        "scope": {"apiVersion": "apps/v1", "kind": "StatefulSet", "namespace": namespace, "name": "cart"},
        "summary": {"pass": 0, "fail": 1, "warn": 0, "error": 0, "skip": 0},
        "results": [{
            "policy": "baseline", "rule": REQUEST, "result": "fail", "severity": "high",
            "message": "container redis: memory request 256Mi is below the limit 1Gi",
            "properties": {"action": "mutate", "fingerprint": fingerprint, "subject": "redis"},
        }],
    })
}

#[test]
fn events_are_written_despite_a_terminating_namespace_and_a_long_note() {
    let Some((cluster, _turn)) = cluster("events_are_written_despite_a_terminating_namespace_and_a_long_note") else {
        return;
    };
    install(cluster, "reports/openreports.yaml");
    let (leaving, staying) = (cluster.namespace("aa-leaving"), cluster.namespace("ab-staying"));
    let mut held = Release::new("cart").set();
    held["metadata"]["finalizers"] = json!(["example.com/held"]);
    cluster.apply(&leaving, &held.to_string());
    cluster.kubectl(&["delete", "namespace", &leaving, "--wait=false"], "").done();
    cluster.apply(&staying, &Release::new("cart").manifest());
    let message = "🔥".repeat(256);
    let rule = format!(
        "customRules: [{{name: never, expression: 'false', severity: high, action: audit, message: {message}}}]"
    );
    let policy = policy_file("long-note", &only("baseline", &[REQUEST], &rule));
    let audit = audit(cluster, "audit-refusals", &["--policy", &policy]);
    wait_until("both Events", PATIENCE, || {
        let found = events(cluster, &staying);
        if found.len() == 2 { Ok(()) } else { Err(format!("{found:?} {}", audit.log())) }
    });
    let release = r#"{"metadata": {"finalizers": null}}"#;
    cluster.kubectl(&["patch", "statefulset", "-n", &leaving, "cart", "--type=merge", "-p", release], "").done();
}

#[test]
fn an_audit_reads_the_selector_of_the_registered_webhook() {
    let Some((cluster, _turn)) = cluster("an_audit_reads_the_selector_of_the_registered_webhook") else { return };
    let namespace = cluster.namespace("unreached");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let excluded = || plimsoll(cluster, &["audit", "-n", &namespace, "-o", "json"]).json()["excludedNamespaces"].take();
    assert_eq!(excluded(), Value::Null);
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": "cache-plimsoll", "labels": {"app.kubernetes.io/name": "plimsoll"}},
        "webhooks": [{
            "name": "workloads.mutate.plimsoll.dev", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "clientConfig": {"service": {"namespace": "default", "name": "plimsoll"}},
            "namespaceSelector": {"matchLabels": {"redis": "guarded"}},
        }],
    });
    cluster.kubectl(&["apply", "-f", "-"], &configuration.to_string()).done();
    let found = excluded();
    cluster.kubectl(&["delete", "mutatingwebhookconfiguration", "cache-plimsoll"], "").done();
    assert_eq!(found[0]["namespace"], namespace);
}
