//! `plimsoll audit` of thirty workloads on a real node, where the kernel and the kubelet kill some of them.

use std::sync::PoisonError;

use serde_json::{Value, json};

use super::{BUSY, Node, PATIENCE, start_own};
use crate::support::command::conforms;
use crate::support::control_plane::{run, wait_until};
use crate::support::statefulset::{StatefulSet, headless_service, statefulset};

fn plimsoll(node: &Node, arguments: &[&str]) -> String {
    let mut command = node.cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(arguments).env("KUBECONFIG", node.cluster.kubeconfig()).env("HOME", node.cluster.folder());
    let ran = run(&mut command, "");
    assert!(!ran.stdout.is_empty(), "{arguments:?}: {}", ran.stderr);
    ran.stdout
}

/// Repeats a live audit until each set has a verdict. New Sentinels have none yet, and neither has a server while it restarts.
fn audit_when_settled(node: &Node, arguments: &[&str]) -> String {
    wait_until("a verdict on each set", PATIENCE, || {
        let text = plimsoll(node, arguments);
        if text.contains(": unknown: ") { Err(text) } else { Ok(text) }
    })
}

fn plain(name: &str) -> StatefulSet {
    statefulset(name).limit("64Mi").args(&["--save", ""])
}

fn bounded(name: &str) -> StatefulSet {
    plain(name).args(&["--save", "", "--maxmemory", "40mb"])
}

fn apply(node: &Node, namespace: &str, sets: &[StatefulSet]) {
    let mut items = Vec::new();
    for set in sets {
        let mut set = set.clone().build();
        set["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
        set["spec"]["template"]["spec"]["automountServiceAccountToken"] = json!(false);
        items.extend([headless_service(set["metadata"]["name"].as_str().unwrap()), set]);
    }
    node.cluster.apply(namespace, &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
}

/// Starts the fleet, and fills two of its servers: one until it is killed.
fn start_fleet(node: &Node) {
    let [shop, jobs] = ["shop", "jobs"].map(|name| node.cluster.namespace(name));
    let probe = json!({"tcpSocket": {"port": 6380}, "initialDelaySeconds": 3, "periodSeconds": 1});
    // These Sentinels have no master. By default they would notice after 30 seconds, which is before or after the audit.
    let sentinel = "echo 'sentinel monitor m 127.0.0.1 6379 2' > /tmp/s.conf; \
        echo 'sentinel down-after-milliseconds m 3600000' >> /tmp/s.conf; exec redis-sentinel /tmp/s.conf";
    let special = [
        plain("wiki"),
        plain("votes"),
        plain("locks").replicas(2),
        plain("orders").container("resources", json!({"requests": {"memory": "32Mi"}})),
        bounded("probed").container("livenessProbe", probe),
        bounded("tokens"),
        plain("typo").args(&["--maxmemory", "40Mi"]),
        plain("watch").replicas(3).args(&[]).command(&["sh", "-c", sentinel]),
    ];
    apply(node, &shop, &special);
    let usual = (0..22).map(|number| [plain, bounded][number % 2](&format!("cache-{number}")));
    apply(node, &jobs, &usual.collect::<Vec<_>>());
    let spec = json!({"type": "LoadBalancer", "selector": {"app": "tokens"}, "ports": [{"port": 6379}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "public"}, "spec": spec});
    node.cluster.apply(&shop, &service.to_string());
    for pod in ["locks-1", "watch-2"] {
        node.await_pod_ready(&shop, pod);
    }
    apply(node, &shop, &[bounded("locks").replicas(2)]);
    for (pod, megabytes) in [("votes-0", "48"), ("orders-0", "137"), ("wiki-0", "200")] {
        node.config_get(&shop, pod, "maxmemory");
        let fill = "for i=1,ARGV[1]*16 do redis.call('setrange','k'..i,65000,'x') end";
        node.redis_cli(&shop, pod, &["eval", fill, "0", megabytes], "");
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn fleet_audit_lists_crashing_servers_first() {
    // Thirty Pods that start beside the lives starve the API server.
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_own("incidents", "fleet_audit_lists_crashing_servers_first") else {
        return;
    };
    start_fleet(&node);
    let expected = [
        "locks older-revision null",
        "probed probe-killed probe-cannot-pass",
        "typo crashed config-not-accepted",
        "watch sentinels-on-one-node spread-missing",
        "wiki oom-killed maxmemory-missing",
    ];
    let report = wait_until("the incidents", PATIENCE, || {
        let report: Value = serde_json::from_str(&plimsoll(&node, &["audit", "-A", "-o", "json"])).unwrap();
        let describe =
            |one: &Value| format!("{} {} {}", one["workload"]["name"], one["kind"], one["likelyCause"]["rule"]);
        let incidents = report["audit"]["incidents"].as_array().unwrap();
        let mut found: Vec<String> = incidents.iter().map(|one| describe(one).replace('"', "")).collect();
        found.sort();
        if found == expected { Ok(report) } else { Err(format!("{incidents:#?}")) }
    });
    conforms(&report, "check.schema.json");

    let text = audit_when_settled(&node, &["audit", "-A", "--live"]);
    // The order of these three depends on which is between two restarts.
    let mut rows: Vec<&str> = text.lines().skip(3).take(3).collect();
    rows.sort_unstable();
    let happened = text.split_once("What has happened").unwrap().1;
    for (row, name) in rows.iter().zip(["probed", "typo", "wiki"]) {
        assert!(row.starts_with("dying now") && row.contains(&format!("sts/{name} ")), "{text}");
        assert!(happened.contains(&format!("StatefulSet shop/{name}\n")), "{text}");
    }
    assert!(rows[2].contains("OOMKilled"), "{text}");
    assert!(happened.contains("shop/wiki\n    container redis was OOMKilled"), "{text}");
    assert!(text.contains("all 3 Sentinels run on node") && text.contains("`plimsoll explain RULE`"), "{text}");
    assert!(text.contains(" sets of servers are serving."), "{text}");
    let all = audit_when_settled(&node, &["audit", "-A", "--live", "--all"]);
    assert!(all.contains("shop/votes: serving: ") && all.contains("its log: kubectl logs pod/typo-0"), "{all}");
    assert!(all.contains("nodes that take Pods have"), "{all}");
    let will_die = text.lines().find(|line| line.starts_with("will die")).unwrap();
    assert!(will_die.contains("sts/votes") && will_die.contains("% full"), "{text}");
    for command in ["plimsoll adopt sts/wiki -n shop", "kubectl edit service/public -n shop", "enforce there first"] {
        assert!(text.rsplit_once("Next steps").unwrap().1.contains(command), "{text}");
    }
    let probed = plimsoll(&node, &["audit", "sts/probed", "-n", "shop", "--rule", "probe-cannot-pass"]);
    assert!(probed.contains("port 6380"), "{probed}");
    let events =
        node.cluster.kubectl(&["get", "events", "-n", "shop", "--field-selector", "reason=Killing"], "").done();
    assert!(events.contains("failed liveness probe"), "{events}");
    let orders = plimsoll(&node, &["audit", "orders", "-n", "shop", "--live", "--details", "--profile=baseline"]);
    assert!(
        orders.contains("and the request to 256Mi (orders-0 holds about 144Mi; 224Mi more to schedule)"),
        "{orders}"
    );
    println!("{text}\n{orders}");
}
