//! `plimsoll audit --live` on a real node: it reaches Redis in its Pods through the API server, and knows the limits that hold.

use serde_json::Value;

use super::{Node, PATIENCE, shared};
use crate::support::command::root;
use crate::support::control_plane::{Ran, Server, run, wait_until};

const CACHE: &str = include_str!("../../fixtures/node/cache.yaml");

fn plimsoll(node: &Node, arguments: &[&str]) -> Ran {
    let mut command = node.cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(arguments).env("KUBECONFIG", node.cluster.kubeconfig()).env("HOME", node.cluster.folder());
    run(&mut command, "")
}

/// What is said of the running servers, and of nothing else.
#[track_caller]
fn said(node: &Node, namespace: &str, more: &[&str]) -> Vec<String> {
    let ran = plimsoll(node, &[&["audit", "--live", "-n", namespace, "-o", "json"], more].concat());
    let report: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
    let findings = report["findings"].as_array().unwrap().iter();
    let is_live =
        |finding: &&Value| finding["rule"].as_str().unwrap().starts_with("live-") || finding["subject"] == "live";
    findings.filter(is_live).map(|finding| finding["message"].as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn live_audit_reports_maxmemory_drift_and_in_place_resize() {
    let Some(node) = shared("live_audit_reports_maxmemory_drift_and_in_place_resize") else { return };
    let namespace = node.cluster.namespace("running");
    let cache = CACHE.replace("args: [", "args: [--maxmemory, 72mb, ");
    node.cluster.apply(&namespace, &cache);
    node.await_pod_ready(&namespace, "cache-0");
    assert_eq!(said(node, &namespace, &[]), [""; 0]);

    node.redis_cli(&namespace, "cache-0", &["config", "set", "maxmemory", "20mb"], "").done();
    let differs = "cache-0: maxmemory is 20mb, but the configuration sets 72mb";
    assert_eq!(said(node, &namespace, &[]), [differs]);
    node.redis_cli(&namespace, "cache-0", &["config", "set", "maxmemory", "72mb"], "").done();

    let resize = r#"{"spec": {"containers": [{"name": "redis", "resources": {"limits": {"memory": "256Mi"}}}]}}"#;
    node.cluster
        .kubectl(&["patch", "pod", "cache-0", "-n", &namespace, "--subresource", "resize", "-p", resize], "")
        .done();
    wait_until("the new limit", PATIENCE, || {
        let pod = node.cluster.try_get("pod", &namespace, "cache-0")?;
        let limit = &pod["status"]["containerStatuses"][0]["resources"]["limits"]["memory"];
        if limit == "256Mi" { Ok(()) } else { Err(format!("{limit} {}", pod["status"]["conditions"])) }
    });
    let left_behind = "cache-0: runs with maxmemory 72mb, but its Pod's limit was changed to 256Mi, which gives 152mb";
    assert_eq!(said(node, &namespace, &[]), [left_behind]);
}

/// The rights that `generate rbac --live` prints are enough, and without the flag it prints none to reach a Pod.
#[test]
#[ignore = "long: `make test-all` runs it"]
fn live_audit_needs_the_live_rbac_permissions() {
    let Some(node) = shared("live_audit_needs_the_live_rbac_permissions") else { return };
    let namespace = node.cluster.namespace("running-rights");
    node.cluster.apply(&namespace, CACHE);
    node.await_pod_ready(&namespace, "cache-0");
    let binding = ["create", "clusterrolebinding", "auditor", "--clusterrole=plimsoll-audit", "--user=auditor"];
    node.cluster.kubectl(&binding, "").done();
    for (arguments, words) in [(&["generate", "rbac"][..], "forbidden"), (&["generate", "rbac", "--live"], "")] {
        node.cluster.kubectl(&["apply", "-f", "-"], &plimsoll(node, arguments).stdout).done();
        wait_until("the rights", PATIENCE, || {
            let said = said(node, &namespace, &["--as", "auditor"]);
            let is_it = if words.is_empty() { said.is_empty() } else { said.iter().any(|said| said.contains(words)) };
            if is_it { Ok(()) } else { Err(format!("{said:?}")) }
        });
    }
}

/// The node has no image of Bitnami's, so only the template names one: under `OnDelete` the Pod stays as it is.
#[test]
#[ignore = "long: `make test-all` runs it"]
fn live_audit_uses_the_bitnami_port_variable_and_reports_a_closed_port() {
    let Some(node) = shared("live_audit_uses_the_bitnami_port_variable_and_reports_a_closed_port") else { return };
    let namespace = node.cluster.namespace("running-ports");
    let cache = CACHE
        .replace("args: [", "args: [--port, '6380', ")
        .replace("[redis-cli, ping]", "[redis-cli, -p, '6380', ping]");
    node.cluster
        .apply(&namespace, &cache.replace("  replicas: 1", "  replicas: 1\n  updateStrategy: {type: OnDelete}"));
    node.await_pod_ready(&namespace, "cache-0");
    let unreached = |port: &str| {
        let env = [serde_json::json!({"name": "REDIS_PORT_NUMBER", "value": port})];
        let container = serde_json::json!({"name": "redis", "image": "bitnami/redis:7.4", "args": null, "env": env});
        let patch = serde_json::json!({"spec": {"template": {"spec": {"containers": [container]}}}}).to_string();
        node.cluster.kubectl(&["patch", "statefulset", "cache", "-n", &namespace, "-p", &patch], "").done();
        said(node, &namespace, &[]).into_iter().find(|message| message.contains("connection"))
    };
    assert_eq!(unreached("6380"), None);
    let message = unreached("6381").unwrap();
    assert!(message.contains("connection refused on port 6381 of the Pod") && !message.contains("TLS"), "{message}");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_watch_reports_the_pod_that_nears_its_limit() {
    let Some(node) = shared("a_watch_reports_the_pod_that_nears_its_limit") else { return };
    let namespace = node.cluster.namespace("running-watch");
    let definition = std::fs::read_to_string(root().join("deploy/reports/openreports.yaml")).unwrap();
    node.cluster.kubectl(&["apply", "--server-side", "-f", "-"], &definition).done();
    node.cluster.apply(&namespace, CACHE);
    node.await_pod_ready(&namespace, "cache-0");
    let mut command = node.cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    command.args([
        "audit",
        "--watch",
        "--live",
        "--live-interval=1s",
        "-n",
        &namespace,
        "--lease-namespace",
        &namespace,
    ]);
    command.env("KUBECONFIG", node.cluster.kubeconfig()).env("HOME", node.cluster.folder());
    let audit = Server::start("audit-watch-live", &command, node.cluster.folder()).unwrap();
    let wait_for = |is_reported: bool| {
        wait_until("the report", PATIENCE, || {
            let report = node.cluster.try_get("reports.openreports.io", &namespace, "plimsoll-statefulset-cache")?;
            let is_there = report.to_string().contains("of the memory limit 128Mi, and has no maxmemory");
            if is_there == is_reported { Ok(()) } else { Err(format!("{report}\n{}", audit.log())) }
        });
    };
    wait_for(false);
    let fill = "for i=1,100 do redis.call('setrange','k'..i,1000000,'x') end";
    node.redis_cli(&namespace, "cache-0", &["eval", fill, "0"], "").done();
    wait_for(true);
    node.redis_cli(&namespace, "cache-0", &["flushall"], "").done();
    wait_for(false);
}

/// Held against what the kubelet says itself.
#[test]
#[ignore = "long: `make test-all` runs it"]
fn audit_reports_allocatable_node_memory() {
    let Some(node) = shared("audit_reports_allocatable_node_memory") else { return };
    let ran = plimsoll(node, &["audit", "-A", "-o", "json", "--no-exit-codes"]);
    let report: Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
    let seen = node.cluster.get("node", "default", "node");
    let memory = seen["status"]["allocatable"]["memory"].as_str().unwrap();
    let kibibytes: u64 = memory.strip_suffix("Ki").unwrap().parse().unwrap();
    assert_eq!(report["nodes"]["allocatable_bytes"], kibibytes * 1024, "{}", report["nodes"]);
}
