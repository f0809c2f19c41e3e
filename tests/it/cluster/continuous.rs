//! `plimsoll audit --watch` on a real API server: its reports follow what is wrong, and nothing is written twice.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use serde_json::{Value, json};

use super::manifests::{Release, list};
use super::plimsoll;
use super::policy_objects::{exception, policy};
use crate::support::command::{conforms, root};
use crate::support::control_plane::{
    ControlPlane, PATIENCE, Place, Server, free_port, has_controllers, run, tool, wait_until,
};
use crate::support::left_out::left_out;
use crate::support::plain;
use crate::support::policy::{all_off_but, file_with_only};
use crate::support::statefulset::config_map;

const REQUEST: &str = "memory-request-below-limit";
const ABOVE: &str = "maxmemory-above-ratio";
const REFUSED: &str = "config-not-accepted";

const SYSTEM: &str = "plimsoll-system";
const POLICY_REPORTS: &str = "policyreports.wgpolicyk8s.io";
pub(super) const REPORTS: &str = "reports.openreports.io";

/// The control plane of these tests. One at a time: definitions are not namespaced.
pub(super) fn cluster(test: &str) -> Option<(&'static ControlPlane, MutexGuard<'static, ()>)> {
    static TURN: Mutex<()> = Mutex::new(());
    static OWN: OnceLock<Result<ControlPlane, String>> = OnceLock::new();
    match OWN.get_or_init(|| ControlPlane::start("reports", &Place::here())) {
        Ok(cluster) => {
            let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
            let own = ["redispolicies.plimsoll.dev", "redispolicyexceptions.plimsoll.dev"];
            let all = [&["delete", "crd", "--ignore-not-found", POLICY_REPORTS, REPORTS], &own[..]].concat();
            cluster.kubectl(&all, "").done();
            Some((cluster, turn))
        }
        Err(why) => {
            left_out(test, &format!("no control plane ({why})"));
            None
        }
    }
}

pub(super) fn install(cluster: &ControlPlane, file: &str) {
    let path = root().join("deploy").join(file);
    cluster.kubectl(&["apply", "--server-side", "-f", path.to_str().unwrap()], "").done();
}

/// The audit as a process, which is asked to end with this value.
pub(super) fn audit(cluster: &ControlPlane, name: &str, arguments: &[&str]) -> Server {
    audit_at(cluster, &cluster.kubeconfig(), name, arguments)
}

/// The same by another way to the API server.
pub(super) fn audit_at(cluster: &ControlPlane, kubeconfig: &Path, name: &str, arguments: &[&str]) -> Server {
    let mut command = audit_command(cluster, arguments);
    Server::start_tidy(name, command.env("KUBECONFIG", kubeconfig), cluster.folder()).unwrap()
}

fn audit_command(cluster: &ControlPlane, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(["audit", "--watch", "-A", "--log-level", "debug", "--lease-namespace", "default"]).args(arguments);
    command.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder());
    command
}

/// The reports of a namespace by their names.
pub(super) fn reports(cluster: &ControlPlane, kind: &str, namespace: &str) -> BTreeMap<String, Value> {
    let items = cluster.list(kind, namespace).unwrap_or_default();
    items.into_iter().map(|item| (item["metadata"]["name"].as_str().unwrap().to_owned(), item)).collect()
}

/// Waits until the report on a StatefulSet names just these rules, beside what can't be seen; without any, until there is none.
#[track_caller]
pub(super) fn reported(cluster: &ControlPlane, kind: &str, (namespace, set): (&str, &str), rules: &[&str]) -> Value {
    wait_until(&format!("{rules:?} on {set}"), PATIENCE, || {
        let report = reports(cluster, kind, namespace).remove(&format!("plimsoll-statefulset-{set}"));
        let results = report.as_ref().and_then(|report| report["results"].as_array()).cloned().unwrap_or_default();
        let found = results.iter().map(|result| result["rule"].as_str().unwrap());
        let found: Vec<&str> = found.filter(|rule| *rule != "unknown-fact").collect();
        if found == rules && report.is_some() != rules.is_empty() {
            Ok(report.unwrap_or_default())
        } else {
            Err(format!("{found:?}"))
        }
    })
}

pub(super) fn versions(reports: &BTreeMap<String, Value>) -> BTreeMap<&str, &Value> {
    reports.iter().map(|(name, report)| (name.as_str(), &report["metadata"]["resourceVersion"])).collect()
}

#[test]
fn report_tracks_workload_and_config_map_changes() {
    let Some((cluster, _turn)) = cluster("report_tracks_workload_and_config_map_changes") else { return };
    install(cluster, "reports/policyreports.yaml");
    let namespace = cluster.namespace("follows");
    let policy = file_with_only("baseline", &[REQUEST, ABOVE, REFUSED]);
    let _audit = audit(cluster, "audit-follows", &["--policy", &policy]);
    let cart = (namespace.as_str(), "cart");

    let mut release = Release::new("cart");
    cluster.apply(&namespace, &release.manifest());
    let report = reported(cluster, POLICY_REPORTS, cart, &[REQUEST]);
    let owner = &report["metadata"]["ownerReferences"][0];
    assert_eq!(owner["uid"], cluster.get("statefulset", &namespace, "cart")["metadata"]["uid"]);
    assert_eq!(report["summary"], json!({"pass": 0, "fail": 1, "warn": 0, "error": 0, "skip": 0}));

    // What a ConfigMap says is told to nobody who reads reports.
    release.args = json!(["/conf/redis.conf", "--maxmemory", "2gb"]);
    let mut set = release.set();
    let volumes = json!([{"name": "conf", "configMap": {"name": "cart"}}]);
    set["spec"]["template"]["spec"]["volumes"] = volumes;
    let mounts = json!([{"name": "conf", "mountPath": "/conf"}]);
    set["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = mounts;
    let map = config_map("cart", "hunter2 hunter3\n");
    cluster.apply(&namespace, &list(&[map, set.clone()]));
    let report = reported(cluster, POLICY_REPORTS, cart, &[REFUSED, REQUEST]);
    assert!(!report.to_string().contains("hunter"), "{report:#}");
    // The ConfigMap alone changes.
    cluster.apply(&namespace, &list(&[config_map("cart", "timeout 0\n")]));
    reported(cluster, POLICY_REPORTS, cart, &[ABOVE, REQUEST]);

    release.args = json!(["--maxmemory", "512mb"]);
    release.request = release.limit;
    cluster.apply(&namespace, &release.manifest());
    reported(cluster, POLICY_REPORTS, cart, &[]);
}

#[test]
fn report_action_follows_the_webhook_namespace_selector() {
    let Some((cluster, _turn)) = cluster("report_action_follows_the_webhook_namespace_selector") else { return };
    install(cluster, "reports/policyreports.yaml");
    let namespace = cluster.namespace("excluded");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let _audit = audit(cluster, "audit-excluded", &["--policy", &file_with_only("baseline", &[REQUEST])]);
    let await_action = |action: &str| {
        wait_until(action, PATIENCE, || {
            let report = reported(cluster, POLICY_REPORTS, (&namespace, "cart"), &[REQUEST]);
            if report["results"][0]["properties"]["action"] == action { Ok(()) } else { Err(report.to_string()) }
        });
    };
    await_action("mutate");

    // It has no rules, so the API server never calls it.
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": "excluding", "labels": {"app.kubernetes.io/name": "plimsoll"}},
        "webhooks": [{
            "name": "workloads.plimsoll.dev", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": "https://127.0.0.1/mutate"},
            "namespaceSelector": {"matchExpressions": [
                {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [namespace]},
            ]},
        }],
    });
    cluster.kubectl(&["create", "-f", "-"], &configuration.to_string()).done();
    await_action("audit");
    cluster.kubectl(&["delete", "mutatingwebhookconfiguration", "excluding"], "").done();
    await_action("mutate");
}

#[test]
fn reports_are_unchanged_by_a_restart_and_deleted_with_their_workload() {
    const TEST: &str = "reports_are_unchanged_by_a_restart_and_deleted_with_their_workload";
    let Some((cluster, _turn)) = cluster(TEST) else { return };
    install(cluster, "reports/policyreports.yaml");
    let namespace = cluster.namespace("restarts");
    let policy = file_with_only("baseline", &[REQUEST]);
    let mut first = audit(cluster, "audit-first", &["--policy", &policy]);
    for name in ["one", "two"] {
        cluster.apply(&namespace, &Release::new(name).manifest());
        reported(cluster, POLICY_REPORTS, (&namespace, name), &[REQUEST]);
    }
    let before = reports(cluster, POLICY_REPORTS, &namespace);
    first.terminate();

    let mut second = audit(cluster, "audit-second", &["--policy", &policy]);
    cluster.apply(&namespace, &Release::new("three").manifest());
    reported(cluster, POLICY_REPORTS, (&namespace, "three"), &[REQUEST]);
    let mut after = reports(cluster, POLICY_REPORTS, &namespace);
    after.remove("plimsoll-statefulset-three");
    assert_eq!(versions(&after), versions(&before));
    // What somebody takes away comes back.
    cluster.kubectl(&["delete", POLICY_REPORTS, "-n", &namespace, "plimsoll-statefulset-one"], "").done();
    reported(cluster, POLICY_REPORTS, (&namespace, "one"), &[REQUEST]);
    second.terminate();

    if has_controllers() {
        cluster.kubectl(&["delete", "statefulset", "-n", &namespace, "two"], "").done();
        reported(cluster, POLICY_REPORTS, (&namespace, "two"), &[]);
    } else {
        left_out(TEST, "no controllers: nothing collects what has lost its owner");
    }
}

/// The notes of the Events on workloads of a namespace.
pub(super) fn events(cluster: &ControlPlane, namespace: &str) -> Vec<String> {
    let events = cluster.list("events.events.k8s.io", namespace).unwrap();
    let ours = events.iter().filter(|event| event["reason"] == "RedisAtRisk");
    let said = |event: &Value| {
        let name = event["regarding"]["name"].as_str().unwrap();
        format!("{name}: {}", event["note"].as_str().unwrap().split(':').next().unwrap())
    };
    let mut notes: Vec<String> = ours.map(said).collect();
    notes.sort();
    notes
}

/// `kubectl describe` shows it. Neither a restart nor a report that moves is news.
#[test]
fn new_severe_finding_emits_exactly_one_event() {
    let Some((cluster, _turn)) = cluster("new_severe_finding_emits_exactly_one_event") else { return };
    install(cluster, "reports/policyreports.yaml");
    let namespace = cluster.namespace("events");
    let policy = file_with_only("baseline", &[REQUEST, REFUSED]);
    let mut first = audit(cluster, "audit-events", &["--policy", &policy]);
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let expect = |wanted: &[&str]| {
        wait_until(&format!("{wanted:?}"), PATIENCE, || {
            let found = events(cluster, &namespace);
            if found == wanted { Ok(()) } else { Err(format!("{found:?}")) }
        });
    };
    expect(&["cart: memory-request-below-limit"]);
    let described = cluster.kubectl(&["describe", "statefulset", "-n", &namespace, "cart"], "").done();
    assert!(described.contains("RedisAtRisk"), "{described}");
    first.terminate();
    install(cluster, "reports/openreports.yaml");
    let _second = audit(cluster, "audit-events-again", &["--policy", &policy]);
    reported(cluster, REPORTS, (&namespace, "cart"), &[REQUEST]);
    let mut refused = Release::new("cart");
    refused.args = json!(["--maxmemory", "512Mi"]);
    cluster.apply(&namespace, &refused.manifest());
    expect(&["cart: config-not-accepted", "cart: memory-request-below-limit"]);
}

#[test]
fn reports_start_once_their_crd_exists_and_migrate_to_openreports() {
    let Some((cluster, _turn)) = cluster("reports_start_once_their_crd_exists_and_migrate_to_openreports") else {
        return;
    };
    let namespace = cluster.namespace("definitions");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let audit = audit(cluster, "audit-definitions", &["--policy", &file_with_only("baseline", &[REQUEST])]);
    wait_until("the missing definition to be told", PATIENCE, || {
        let log = audit.log();
        if log.contains("no kind of report is installed") { Ok(()) } else { Err(log) }
    });
    for (file, kind) in [("policyreports", POLICY_REPORTS), ("openreports", REPORTS)] {
        install(cluster, &format!("reports/{file}.yaml"));
        reported(cluster, kind, (&namespace, "cart"), &[REQUEST]);
    }
    reported(cluster, POLICY_REPORTS, (&namespace, "cart"), &[]);
}

#[test]
fn excepted_finding_is_reported_after_the_exception_expires() {
    let Some((cluster, _turn)) = cluster("excepted_finding_is_reported_after_the_exception_expires") else { return };
    install(cluster, "reports/openreports.yaml");
    install(cluster, "crds");
    let namespace = cluster.namespace("exceptions");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let _audit = audit(cluster, "audit-exceptions", &[]);
    // Our kinds are served a moment after their definitions are there.
    let apply = |text: &str| {
        wait_until("our kinds", PATIENCE, || {
            let ran = cluster.kubectl(&["apply", "-f", "-"], text);
            if ran.ok { Ok(()) } else { Err(ran.stderr) }
        });
    };
    let head = "\n  extends: baseline\n  exceptions: {namespaces: [default]}\n";
    let spec = format!("{head}{}", all_off_but(&[REQUEST]));
    apply(&policy("only", &spec));
    reported(cluster, REPORTS, (&namespace, "cart"), &[REQUEST]);
    let workload = format!("{{apiVersion: apps/v1, kind: StatefulSet, namespace: {namespace}, name: cart}}");
    let excepted = |expires: &str| {
        let spec = format!("{{workload: {workload}, rules: [{REQUEST}], reason: moves soon, expires: '{expires}'}}");
        exception("moving", &spec)
    };
    apply(&excepted("2099-01-01"));
    reported(cluster, REPORTS, (&namespace, "cart"), &[]);
    apply(&excepted("2026-01-01"));
    reported(cluster, REPORTS, (&namespace, "cart"), &[REQUEST]);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn an_api_server_that_restarts_loses_no_report() {
    const TEST: &str = "an_api_server_that_restarts_loses_no_report";
    let mut cluster = match ControlPlane::start("restarted", &Place::here()) {
        Ok(cluster) => cluster,
        Err(why) => return left_out(TEST, &format!("no control plane ({why})")),
    };
    install(&cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("restarted");
    let _audit = audit(&cluster, "audit", &["--policy", &file_with_only("baseline", &[REQUEST])]);
    cluster.apply(&namespace, &Release::new("one").manifest());
    let before = reported(&cluster, REPORTS, (&namespace, "one"), &[REQUEST]);
    cluster.restart_apiserver();
    cluster.apply(&namespace, &Release::new("two").manifest());
    reported(&cluster, REPORTS, (&namespace, "two"), &[REQUEST]);
    let after = reported(&cluster, REPORTS, (&namespace, "one"), &[REQUEST]);
    assert_eq!(after["metadata"], before["metadata"]);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn only_the_leader_writes_reports_and_the_follower_takes_over() {
    let Some((cluster, _turn)) = cluster("only_the_leader_writes_reports_and_the_follower_takes_over") else { return };
    install(cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("replicas");
    let command = audit_command(cluster, &["--policy", &file_with_only("baseline", &[REQUEST])]);
    let start = |name: &str, says: &str| {
        let replica = Server::start(name, &command, cluster.folder()).unwrap();
        wait_until(says, PATIENCE, || if replica.log().contains(says) { Ok(()) } else { Err(replica.log()) });
        replica
    };
    let first = start("audit-leader", "this replica leads");
    let second = start("audit-follower", "another replica leads");
    cluster.apply(&namespace, &Release::new("one").manifest());
    let before = reported(cluster, REPORTS, (&namespace, "one"), &[REQUEST]);
    assert!(!second.log().contains("reports written"), "{}", second.log());

    drop(first); // Killed: it gives nothing up.
    // Its clock may have been ahead: nobody waits for that.
    let renewed = r#"{"spec": {"renewTime": "2099-01-01T00:00:00.000000Z"}}"#;
    cluster.kubectl(&["patch", "lease", "-n", "default", "plimsoll-audit", "-p", renewed], "").done();
    cluster.apply(&namespace, &Release::new("two").manifest());
    reported(cluster, REPORTS, (&namespace, "two"), &[REQUEST]);
    assert!(second.log().contains("this replica leads"), "{}", second.log());
    assert_eq!(reported(cluster, REPORTS, (&namespace, "one"), &[REQUEST])["metadata"], before["metadata"]);

    let mut second = second;
    second.terminate();
    let lease = cluster.get("lease", "default", "plimsoll-audit");
    assert_eq!(lease["spec"]["holderIdentity"], "", "who ends gives it up");
}

/// The commands of a page's section, run as they are.
fn run_section(cluster: &ControlPlane, title: &str) {
    let page = include_str!("../../../docs/continuous-audit.md");
    let section = page.split_once(&format!("\n## {title}\n")).unwrap().1;
    let commands = section.split_once("```sh\n").unwrap().1.split_once("```").unwrap().0;
    let programs = tool("kubectl").unwrap().parent().unwrap().display().to_string();
    let own = std::path::Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap().display();
    let path = format!("{own}:{programs}:{}", std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-e", "-c", commands]).current_dir(root()).env("PATH", path).env("KUBECONFIG", cluster.kubeconfig());
    run(&mut shell, "").done();
}

/// With the shipped role and arguments, and then away again.
#[test]
fn shipped_audit_deployment_reports_all_findings_and_uninstalls_cleanly() {
    const TEST: &str = "shipped_audit_deployment_reports_all_findings_and_uninstalls_cleanly";
    let Some((cluster, _turn)) = cluster(TEST) else { return };
    run_section(cluster, "In the cluster");
    let namespace = cluster.namespace("shipped");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let deployment = cluster.get("deployment", SYSTEM, "plimsoll-audit");
    let arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    let port = free_port();
    let here = |argument: &Value| argument.as_str().unwrap().replace("[::]:8080", &format!("127.0.0.1:{port}"));
    command.args(arguments.iter().map(here));
    command.args(["--as", &format!("system:serviceaccount:{SYSTEM}:plimsoll-audit")]);
    command.env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder());
    let mut audit = Server::start("audit-shipped", &command, cluster.folder()).unwrap();
    wait_until("the report", PATIENCE, || {
        let found = reports(cluster, REPORTS, &namespace);
        if found.is_empty() { Err(audit.log()) } else { Ok(()) }
    });
    assert!(!audit.log().contains("forbidden"), "{}", audit.log());

    let findings = |arguments: &[&str]| -> BTreeSet<String> {
        let report = plimsoll(cluster, &[arguments, &["-n", &namespace, "-o", "json"]].concat()).json();
        conforms(&report, "check.schema.json");
        let findings = report["findings"].as_array().unwrap().iter();
        findings
            .map(|finding| json!([finding["rule"], finding["fingerprint"], finding["action"]]).to_string())
            .collect()
    };
    assert_eq!(findings(&["report", "--from-cluster"]), findings(&["audit"]));

    let ask = |path| plain::get(([127, 0, 0, 1], port).into(), path).unwrap();
    assert_eq!(ask("/readyz"), (200, "ok\n".to_owned()));
    let count = format!(r#"plimsoll_audit_findings{{rule="{REQUEST}",severity="high",namespace="{namespace}"}} 1"#);
    let metrics = ask("/metrics").1;
    assert!(metrics.contains(&count), "{metrics}");

    if has_controllers() {
        // Pod Security refuses Pods that are not as restricted as the namespace says.
        wait_until("its Pods", PATIENCE, || {
            let list = ["get", "pods", "-n", SYSTEM, "-l", "app.kubernetes.io/name=plimsoll-audit", "-o", "name"];
            let pods = cluster.kubectl(&list, "").done();
            if pods.lines().count() == 2 { Ok(()) } else { Err(pods) }
        });
    } else {
        left_out("the Pods of the shipped audit", "kube-controller-manager is absent");
    }
    audit.terminate();
    run_section(cluster, "Taking it away");
    assert_eq!(reports(cluster, REPORTS, &namespace), BTreeMap::new());
    let kinds = "leases,roles,rolebindings,clusterroles,clusterrolebindings,serviceaccounts,deployments";
    let left = cluster.kubectl(&["get", kinds, "-n", SYSTEM, "-o", "name"], "").done();
    assert!(!left.contains("plimsoll"), "{left}");
}
