//! The audit of Pods on a real API server: older revisions, kills, and the names of the cluster and the namespace.

use serde_json::{Value, json};

use super::plimsoll;
use super::webhook::with_controllers;
use crate::support::command::conforms;
use crate::support::control_plane::{ControlPlane, PATIENCE, shared, wait_until};
use crate::support::statefulset::statefulset;

fn await_status(cluster: &ControlPlane, namespace: &str, name: &str, is_done: impl Fn(&Value) -> bool) {
    wait_until("the controller", PATIENCE, || {
        let set = cluster.try_get("statefulset", namespace, name)?;
        let is_seen = set["status"]["observedGeneration"] == set["metadata"]["generation"];
        if is_seen && is_done(&set["status"]) { Ok(()) } else { Err(set["status"].to_string()) }
    });
}

#[test]
fn audit_reports_pods_of_an_older_revision_without_maxmemory() {
    let Some(cluster) = with_controllers("audit_reports_pods_of_an_older_revision_without_maxmemory") else { return };
    let namespace = cluster.namespace("triage-revision");
    let apply = |args: &[&str]| {
        let mut set = statefulset("locks").replicas(2).args(args).build();
        set["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
        set["spec"]["podManagementPolicy"] = json!("Parallel");
        cluster.apply(&namespace, &set.to_string());
        await_status(cluster, &namespace, "locks", |status| status["replicas"] == 2);
    };
    let audit = || plimsoll(cluster, &["audit", "-n", &namespace]).out;
    apply(&["--save", ""]);
    assert!(!audit().contains("older revision"));
    apply(&["--save", "", "--maxmemory", "512mb"]);
    let out = audit();
    assert!(out.contains("2 of 2 Pods run an older revision, without maxmemory"), "{out}");
    assert!(out.contains("Will be OOMKilled as their data grows\n  StatefulSet triage-revision/locks"), "{out}");
    cluster.kubectl(&["delete", "pods", "--all", "-n", &namespace, "--wait=false"], "").done();
    await_status(cluster, &namespace, "locks", |status| status["updatedReplicas"] == 2);
    let out = audit();
    assert!(!out.contains("older revision") && !out.contains("Will be OOMKilled"), "{out}");
}

#[test]
fn audit_finds_an_oom_kill_when_only_the_workload_matches_the_selector() {
    let Some(cluster) = with_controllers("audit_finds_an_oom_kill_when_only_the_workload_matches_the_selector") else {
        return;
    };
    let namespace = cluster.namespace("triage-kill");
    cluster.apply(&namespace, &statefulset("wiki").label("team", "docs").build_as("Deployment").to_string());
    let pod = wait_until("the Pod", PATIENCE, || {
        let names = cluster.kubectl(&["get", "pods", "-n", &namespace, "-o", "name"], "").stdout;
        if names.is_empty() { Err(names) } else { Ok(names.trim().to_owned()) }
    });
    let container = json!({
        "name": "redis", "image": "redis:7.4", "imageID": "", "ready": false, "restartCount": 214,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}},
    });
    let status = json!({"status": {"phase": "Running", "containerStatuses": [container]}}).to_string();
    cluster.kubectl(&["patch", &pod, "-n", &namespace, "--subresource=status", "-p", &status], "").done();
    let context = cluster.kubectl(&["config", "current-context"], "").done().trim().to_owned();
    for more in [&[][..], &["-l", "team=docs"], &["deploy/wiki", "--context", &context]] {
        let report = plimsoll(cluster, &[&["audit", "-n", &namespace, "-o", "json"], more].concat()).json();
        conforms(&report, "check.schema.json");
        let audit = &report["audit"];
        assert_eq!(
            (&audit["incidents"][0]["restarts"], &audit["cluster"]),
            (&json!(214), &json!(context)),
            "{audit:#}"
        );
        let command = audit["nextSteps"][0]["command"].as_str().unwrap();
        assert_eq!(command.contains(&format!(" --context {context}")), more.contains(&"--context"), "{command}");
        let words: Vec<&str> = command.split(' ').skip(1).chain(["--dry-run=server"]).collect();
        cluster.kubectl(&words, "").done();
    }
    let page = plimsoll(cluster, &["audit", "-n", &namespace, "-o", "html"]).out;
    assert!(page.contains(&format!("Cluster <strong><bdi>{context}<")), "{page}");
}

#[test]
fn policy_impact_prints_its_namespace_scope() {
    let Some(cluster) = shared("policy_impact_prints_its_namespace_scope") else { return };
    let impact =
        |more: &[&str]| plimsoll(cluster, &[&["policy", "impact", "cache", "--against", "cluster"], more].concat());
    let out = impact(&[]).out;
    assert!(out.contains(" of namespace default\n") && out.ends_with("`-A` reads all.\n"), "{out}");
    assert!(impact(&["-A", "-l", "app=none"]).out.contains(" of all namespaces\n"));
    let json = impact(&["-o", "json"]).json();
    conforms(&json, "impact.schema.json");
    assert_eq!(json["scope"]["namespace"], "default");
}

#[test]
fn audit_of_several_namespaces_needs_only_namespaced_rbac() {
    let Some(cluster) = shared("audit_of_several_namespaces_needs_only_namespaced_rbac") else { return };
    let [one, two, other] = ["triage-one", "triage-two", "triage-other"].map(|name| cluster.namespace(name));
    for namespace in [&one, &two, &other] {
        cluster.apply(namespace, &statefulset("cart").build().to_string());
    }
    for namespace in [&one, &two] {
        let binding = ["create", "rolebinding", "team", "--clusterrole=cluster-admin", "--user=team", "-n", namespace];
        cluster.kubectl(&binding, "").done();
        cluster.kubectl(&["label", "namespace", namespace, "team=triage"], "").done();
    }
    let report = plimsoll(cluster, &["audit", "-n", &one, "-n", &two, "-n", &one, "--as", "team", "-o", "json"]).json();
    conforms(&report, "check.schema.json");
    assert_eq!(report["summary"]["workloads"], 2);
    assert!(!report.to_string().contains(&other) && !report["audit"]["nextSteps"].to_string().contains(" -A"));
    let csv = plimsoll(cluster, &["audit", "-n", &format!("{one},{two}"), "-o", "csv"]).out;
    assert!(csv.lines().nth(1).unwrap().ends_with(",triage"), "{csv}");
    assert!(plimsoll(cluster, &["audit", "-A", "-l", "team=triage"]).err.contains(&format!("`-n {one},{two}`")));
    assert_eq!(plimsoll(cluster, &["audit", "-n", &one, "-n", "triage-absent"]).code, 2);
}
