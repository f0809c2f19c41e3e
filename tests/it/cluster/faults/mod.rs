//! What an audit makes of an API server that is busy, slow, forgetful or gone: it says all that is true, and nothing else.

mod late_lookups;
mod proxy;

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, json};

use self::proxy::{Fault, FaultyProxy};
use super::continuous::{
    REPORTS, audit_at, cluster as cluster_of_reports, events, install, reported, reports, versions,
};
use super::manifests::Release;
use crate::support::control_plane::{ControlPlane, PATIENCE, Ran, run, shared, wait_until};
use crate::support::plain;
use crate::support::policy::file_with_only;
use crate::support::serving::Serving;
use crate::support::statefulset::headless_service;

const REQUEST: &str = "memory-request-below-limit";

/// A namespace with a Redis, its Service, and more Services than one page of a list holds.
fn many_services(cluster: &ControlPlane, name: &str) -> String {
    let namespace = cluster.namespace(name);
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let services: Vec<Value> = (0..120).map(|number| headless_service(&format!("other-{number}"))).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": services});
    cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &list.to_string()).done();
    namespace
}

fn audit(kubeconfig: &std::path::Path, namespace: &str, arguments: &[&str]) -> Ran {
    let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(["audit", "-n", namespace, "-o", "json", "--no-exit-codes"]).args(arguments);
    run(command.env_clear().env("KUBECONFIG", kubeconfig), "")
}

/// Rule and subject of each finding.
fn findings(ran: &Ran) -> BTreeSet<(String, String)> {
    let report: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|error| panic!("{error}: {}", ran.stderr));
    let text = |finding: &Value, field: &str| finding[field].as_str().unwrap_or_default().to_owned();
    let findings = report["findings"].as_array().unwrap().iter();
    findings.map(|finding| (text(finding, "rule"), text(finding, "subject"))).collect()
}

/// The list of Services, and a page of it that is not the first.
fn is_later_page(request: &str) -> bool {
    request.contains("/services?") && request.contains("continue=")
}

#[test]
fn transient_list_errors_are_retried_and_change_no_finding() {
    let Some(cluster) = shared("transient_list_errors_are_retried_and_change_no_finding") else { return };
    let namespace = many_services(cluster, "faults-passing");
    let whole = findings(&audit(&cluster.kubeconfig(), &namespace, &[]));
    assert!(whole.iter().any(|(rule, _)| rule == REQUEST), "{whole:?}");
    for fault in [Fault::Gone, Fault::Busy] {
        let mut left = 1;
        let proxy = FaultyProxy::start(cluster, move |request| {
            let is_met = is_later_page(request) && left > 0;
            left -= i32::from(is_met);
            is_met.then_some(fault)
        });
        let ran = audit(&proxy.kubeconfig, &namespace, &[]);
        assert_eq!((findings(&ran), ran.stderr.as_str()), (whole.clone(), ""), "{fault:?}");
        assert_eq!(proxy.count(&["/services?"]), 3, "{fault:?}: two pages, and one of them again");
    }
}

#[test]
fn partially_read_list_is_treated_as_unknown() {
    let Some(cluster) = shared("partially_read_list_is_treated_as_unknown") else { return };
    let namespace = many_services(cluster, "faults-lasting");
    for (fault, says) in [(Fault::Hang, "no answer within 2s"), (Fault::Cut, "the API server answered 502")] {
        let proxy = FaultyProxy::start(cluster, move |request| is_later_page(request).then_some(fault));
        let ran = audit(&proxy.kubeconfig, &namespace, &["--request-timeout", "2s"]);
        let requests = proxy.count(&["/services?"]);
        assert!(requests <= 8, "{fault:?}: it gives up only after {requests} requests");
        assert!(ran.stderr.contains("services can't be read") && ran.stderr.contains(says), "{}", ran.stderr);
        let found = findings(&ran);
        let has = |rule: &str| found.iter().any(|(found, _)| found == rule);
        assert!(has(REQUEST) && has("unknown-fact") && !has("governing-service-missing"), "{fault:?}: {found:?}");
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn interrupted_watches_neither_lose_nor_rewrite_reports() {
    const TEST: &str = "interrupted_watches_neither_lose_nor_rewrite_reports";
    let Some((cluster, _turn)) = cluster_of_reports(TEST) else { return };
    install(cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("faults-watching");
    let mut gone = 0;
    let proxy = FaultyProxy::start(cluster, move |request| {
        // Every fifth watch began too long ago, as after a long silence.
        gone += i32::from(request.contains("watch=true"));
        (request.contains("watch=true") && gone % 5 == 0).then_some(Fault::Gone)
    });
    let policy = file_with_only("baseline", &[REQUEST]);
    let _audit = audit_at(cluster, &proxy.kubeconfig, "audit-faults", &["--policy", &policy]);
    let mut before = Vec::new();
    for name in ["one", "two", "three"] {
        cluster.apply(&namespace, &Release::new(name).manifest());
        reported(cluster, REPORTS, (&namespace, name), &[REQUEST]);
        let found = reports(cluster, REPORTS, &namespace);
        for (name, version) in &before {
            assert_eq!(versions(&found).get(name as &str).copied(), Some(version), "{name} was written again");
        }
        before = versions(&found).into_iter().map(|(name, version)| (name.to_owned(), version.clone())).collect();
        proxy.cut();
    }
    // What changes while nobody watches is not lost.
    let mut fixed = Release::new("two");
    fixed.request = fixed.limit;
    cluster.apply(&namespace, &fixed.manifest());
    reported(cluster, REPORTS, (&namespace, "two"), &[]);
    // What a watch does not tell of for ten seconds is sent again; what is stored does not change by that.
    let found = reports(cluster, REPORTS, &namespace);
    for (name, version) in before.iter().filter(|(name, _)| !name.ends_with("two")) {
        assert_eq!(versions(&found).get(name as &str).copied(), Some(version), "{name} was written again");
    }
}

/// Reviews are answered by the profile until the policies were listed, and an administrator hears of it.
#[test]
fn hanging_policy_list_at_startup_shows_in_log_and_metrics() {
    let Some(cluster) = shared("hanging_policy_list_at_startup_shows_in_log_and_metrics") else { return };
    let proxy = FaultyProxy::start(cluster, |request| request.contains("/redispolicies?").then_some(Fault::Hang));
    let folder = tempfile::tempdir().unwrap();
    let mut serving = Serving::start_at(&proxy.kubeconfig, folder.path(), &[]);
    let mut log = serving.log.take().unwrap();
    let told = log.find(|line| line.as_ref().unwrap().contains("were not listed yet")).unwrap().unwrap();
    assert!(told.contains("policies and exceptions were not listed yet"), "{told}");
    wait_until("the metric", PATIENCE, || {
        let (_, metrics) = plain::get(serving.metrics.parse().unwrap(), "/metrics")?;
        if metrics.contains("\nplimsoll_watches_failing 1\n") { Ok(()) } else { Err(metrics) }
    });
}

/// Whichever of the two was not written yet when the process ended.
#[test]
fn restart_between_event_and_report_writes_each_exactly_once() {
    const TEST: &str = "restart_between_event_and_report_writes_each_exactly_once";
    let Some((cluster, _turn)) = cluster_of_reports(TEST) else { return };
    install(cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("faults-events");
    let policy = file_with_only("baseline", &[REQUEST]);
    let mut expected = Vec::new();
    for (name, method, path) in [("event", "POST", "/events"), ("report", "PATCH", "/reports/")] {
        cluster.apply(&namespace, &Release::new(name).manifest());
        let proxy = FaultyProxy::start(cluster, move |request| {
            (request.starts_with(method) && request.contains(path)).then_some(Fault::Hang)
        });
        let mut first = audit_at(cluster, &proxy.kubeconfig, &format!("audit-{name}"), &["--policy", &policy]);
        wait_until(path, PATIENCE, || if proxy.count(&[method, path]) > 0 { Ok(()) } else { Err(first.log()) });
        first.terminate();
        let mut second =
            audit_at(cluster, &cluster.kubeconfig(), &format!("audit-{name}-again"), &["--policy", &policy]);
        reported(cluster, REPORTS, (&namespace, name), &[REQUEST]);
        expected.push(format!("{name}: {REQUEST}"));
        assert_eq!(events(cluster, &namespace), expected);
        second.terminate();
    }
}
