//! `plimsoll audit --watch` with a running server: its findings reach reports, Events and metrics, and hold still.

use std::fs;
use std::net::SocketAddr;

use serde_json::json;

use super::continuous::{REPORTS, audit_at, cluster, events, install, reported, reports, versions};
use super::manifests::Release;
use crate::servers::live::installed;
use crate::support::command::plimsoll;
use crate::support::control_plane::{PATIENCE, Server, free_port, wait_until};
use crate::support::left_out::left_out;
use crate::support::plain;
use crate::support::policy::file_with_only;
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

const TEST: &str = "live_findings_reach_reports_events_and_metrics_without_rewrites";
const DIFFERS: &str = "live-maxmemory-differs";

fn wait_for_rounds(audit: &Server, more: usize) {
    let count = || audit.log().matches("queried the running servers").count();
    let wanted = count() + more;
    wait_until("more rounds", PATIENCE, || if count() >= wanted { Ok(()) } else { Err(audit.log()) });
}

#[test]
fn live_findings_reach_reports_events_and_metrics_without_rewrites() {
    let Some((_, program)) = installed() else { return left_out(TEST, "no redis-server is installed") };
    let Some((cluster, _turn)) = cluster(TEST) else { return };
    install(cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("live");
    let mut release = Release::new("cart");
    release.args = json!(["--maxmemory", "100mb"]);
    cluster.apply(&namespace, &release.manifest());
    let server = Redis::start(&program, "save \"\"\nmaxmemory 100mb\nuser auditor on >hush-first +@all");
    let logins = server.folder.join("logins.yaml");
    let write_login = |password: &str| {
        let text = format!("servers: [{{namespace: {namespace}, user: auditor, password: {password}}}]");
        fs::write(&logins, text).unwrap();
    };
    write_login("hush-first");
    let metrics = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let arguments = [
        format!("--policy={}", file_with_only("baseline", &[DIFFERS])),
        format!("--live-address={namespace}/cart={}", server.address()),
        format!("--live-credentials={}", logins.display()),
        format!("--metrics-listen={metrics}"),
        "--live-interval=1s".to_owned(),
    ];
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let cart = (namespace.as_str(), "cart");
    let mut first = audit_at(cluster, &cluster.kubeconfig(), "audit-live", &arguments);
    wait_for_rounds(&first, 2);
    reported(cluster, REPORTS, cart, &[]);

    server.cli(&["config", "set", "maxmemory", "64gb"]);
    let report = reported(cluster, REPORTS, cart, &[DIFFERS]);
    assert_eq!(events(cluster, &namespace), [format!("cart: {DIFFERS}")]);
    let series = format!("plimsoll_audit_findings{{rule=\"{DIFFERS}\",severity=\"high\",namespace=\"{namespace}\"}} 1");
    let (_, text) = plain::get(metrics, "/metrics").unwrap();
    assert!(text.contains(&series), "{text}");

    // Neither further rounds, a rotated password nor a restart write anything.
    let before = reports(cluster, REPORTS, &namespace);
    server.cli(&["acl", "setuser", "auditor", ">hush-second"]);
    write_login("hush-second");
    wait_for_rounds(&first, 2);
    server.cli(&["acl", "setuser", "auditor", "<hush-first"]);
    wait_for_rounds(&first, 5);
    first.terminate();
    let second = audit_at(cluster, &cluster.kubeconfig(), "audit-live-again", &arguments);
    wait_for_rounds(&second, 4);
    assert_eq!(versions(&reports(cluster, REPORTS, &namespace)), versions(&before));

    server.cli(&["config", "set", "maxmemory", "100mb"]);
    reported(cluster, REPORTS, cart, &[]);
    assert!(![first.log(), second.log(), report.to_string()].concat().contains("hush"));
}

#[test]
fn audit_watch_rejects_invalid_live_options() {
    for (arguments, words) in [
        (&["--watch", "--live-address", "127.0.0.1:1"][..], "NAMESPACE/NAME=HOST:PORT"),
        (&["--watch", "--live", "--live-interval", "0"], "at least 1s"),
        (&["--live", "--live-interval", "5s"], "--watch"),
    ] {
        let answer = plimsoll(&[&["audit"], arguments].concat());
        assert!(answer.code == 2 && answer.err.contains(words), "{arguments:?}: {}", answer.err);
    }
}

#[test]
fn watch_rbac_grants_port_forward_only_with_live() {
    let roles = |more: &[&str]| plimsoll(&[&["generate", "rbac", "--watch"], more].concat()).out;
    assert!(roles(&["--live"]).contains("pods/portforward") && roles(&["--live"]).contains("leases"));
    assert!(!roles(&[]).contains("pods/portforward"));
}

#[test]
fn live_verdict_reaches_events_and_metrics_until_its_namespace_is_deleted() {
    let Some((_, program)) = installed() else { return left_out(TEST, "no redis-server is installed") };
    let Some((cluster, _turn)) = cluster(TEST) else { return };
    install(cluster, "reports/openreports.yaml");
    let namespace = cluster.namespace("verdict");
    cluster.kubectl(&["label", "namespace", &namespace, "plimsoll.dev/mode=enforce"], "").done();
    let mut set = statefulset("cart").build();
    set["metadata"]["finalizers"] = json!(["tests.plimsoll.dev/kept"]);
    cluster.apply(&namespace, &set.to_string());
    let (server, metrics) = (Redis::start(&program, "save \"\""), SocketAddr::from(([127, 0, 0, 1], free_port())));
    let (address, listen) =
        (format!("--live-address=verdict/cart={}", server.address()), format!("--metrics-listen={metrics}"));
    let audit = audit_at(cluster, &cluster.kubeconfig(), "audit-verdict", &[&address, &listen, "--live-interval=1s"]);
    let await_series = |labels: &str, is_there: bool| {
        let series =
            format!(r#"plimsoll_audit_verdicts{{namespace="verdict",kind="StatefulSet",workload="cart",{labels}"#);
        wait_until(&series, PATIENCE, || {
            let (_, text) = plain::get(metrics, "/metrics")?;
            if text.contains(&series) == is_there { Ok(()) } else { Err(text) }
        });
    };
    for (maxmemory, labels, reason) in [
        ("1", r#"state="not-serving",reason="full"} 1"#, "RedisNotServing"),
        ("0", r#"state="serving""#, "RedisServing"),
    ] {
        server.cli(&["config", "set", "maxmemory", maxmemory]);
        await_series(labels, true);
        wait_for_rounds(&audit, 2);
        let events = cluster.kubectl(&["get", "events", "-n", &namespace], "").done();
        assert_eq!(events.matches(reason).count(), 1, "{events}");
    }
    cluster.kubectl(&["delete", "namespace", &namespace, "--wait=false"], "").done();
    server.cli(&["config", "set", "maxmemory", "1"]);
    await_series("", false);
    assert!(
        !audit.log().contains("has no effect") && !audit.log().contains("outage can't be written"),
        "{}",
        audit.log()
    );
    cluster
        .kubectl(
            &["patch", "sts/cart", "-n", &namespace, "--type=merge", "-p", r#"{"metadata":{"finalizers":null}}"#],
            "",
        )
        .done();
    cluster.kubectl(&["delete", "sts/cart", "-n", &namespace, "--ignore-not-found"], "").done();
}
