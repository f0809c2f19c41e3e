//! Servers that belong together: replicas, a trio of Sentinels, a Redis Cluster of six nodes.

use std::path::Path;

use super::{audit, installed, messages};
use crate::servers::live::servers_at_hand;
use crate::support::control_plane::{PATIENCE, run, wait_until};
use crate::support::redis::{Redis, redis_cli};

fn addresses(servers: &[Redis]) -> Vec<String> {
    servers.iter().map(Redis::address).collect()
}

/// Of a server that nothing is wrong with.
const CONF: &str = "save \"\"\nmaxmemory 100mb";

/// Waits until a field of `INFO` or `CLUSTER INFO` has a value.
fn wait_for(server: &Redis, words: &[&str], line: &str) {
    wait_until(line, PATIENCE, || {
        let said = server.cli(words);
        if said.lines().any(|said| said.trim() == line) { Ok(()) } else { Err(said) }
    });
}

#[test]
fn replica_that_lost_its_master_is_reported() {
    let Some(program) = installed("replica_that_lost_its_master_is_reported") else { return };
    let master = Redis::start(&program, CONF);
    let replica = Redis::start(&program, &format!("{CONF}\nreplicaof 127.0.0.1 {}", master.port));
    wait_for(&replica, &["info"], "master_link_status:up");
    replica.settle();
    let answer = audit(&[master.address(), replica.address()], &[]);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}", answer.out);
    drop(master);
    wait_until("a link that is down for long", PATIENCE, || {
        let since = replica.info("master_link_down_since_seconds");
        if since.parse::<u64>().is_ok_and(|since| since >= 10) { Ok(()) } else { Err(since) }
    });
    let found = messages(&audit(&[replica.address()], &[]));
    assert!(found["live-replication-lag"].contains("the link to its master has been down for 1"), "{found:#?}");
}

#[test]
fn unreachable_sentinel_quorum_is_reported() {
    let Some(program) = installed("unreachable_sentinel_quorum_is_reported") else { return };
    let master = Redis::start(&program, "save \"\"");
    let watch = format!(
        "sentinel monitor mymaster 127.0.0.1 {} 2\nsentinel down-after-milliseconds mymaster 1000",
        master.port
    );
    let mut sentinels: Vec<Redis> = (0..3).map(|_| Redis::start_sentinel(&program, &watch)).collect();
    for sentinel in &sentinels {
        wait_until("three Sentinels", PATIENCE, || {
            let verdict = sentinel.cli(&["sentinel", "ckquorum", "mymaster"]);
            if verdict.starts_with("OK 3 usable") { Ok(()) } else { Err(verdict) }
        });
        sentinel.settle();
    }
    let answer = audit(&addresses(&sentinels), &[]);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}", answer.out);
    sentinels.truncate(1);
    wait_until("a lost quorum", PATIENCE, || {
        let verdict = sentinels[0].cli(&["sentinel", "ckquorum", "mymaster"]);
        if verdict.contains("NOQUORUM 1 usable") { Ok(()) } else { Err(verdict) }
    });
    let answer = audit(&addresses(&sentinels), &[]);
    let found = messages(&answer);
    assert!(
        found["live-quorum-unreachable"].contains("1 of 3 Sentinels are reachable, and the quorum is 2"),
        "{found:#?}"
    );
    assert_eq!(answer.code, 14);
}

fn cluster(program: &Path, more: &str) -> Vec<Redis> {
    let conf = format!("{CONF}\ncluster-enabled yes\ncluster-node-timeout 2000\n{more}");
    let nodes: Vec<Redis> = (0..6).map(|_| Redis::start(program, &conf)).collect();
    let mut create = redis_cli();
    create.args(["--cluster", "create"]).args(addresses(&nodes)).args(["--cluster-replicas", "1", "--cluster-yes"]);
    run(&mut create, "").done();
    for node in &nodes {
        wait_for(node, &["cluster", "info"], "cluster_state:ok");
        node.settle();
    }
    nodes
}

#[test]
fn uncovered_cluster_slots_are_reported() {
    let Some(program) = installed("uncovered_cluster_slots_are_reported") else { return };
    let mut nodes = cluster(&program, "");
    let answer = audit(&addresses(&nodes), &[]);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}", answer.out);
    // The first master has slots 0 to 5460; it goes together with its replica.
    let id = nodes[0].cli(&["cluster", "myid"]);
    let is_its_replica = |node: &Redis| {
        node.cli(&["cluster", "nodes"]).lines().any(|line| line.contains("myself,slave") && line.contains(id.trim()))
    };
    let replica = nodes.iter().position(is_its_replica).unwrap();
    drop(nodes.remove(replica));
    drop(nodes.remove(0));
    wait_for(&nodes[0], &["cluster", "info"], "cluster_slots_fail:5461");
    let found = messages(&audit(&[nodes[0].address()], &[]));
    let told = &found["live-slots-uncovered"];
    assert!(told.contains("5461 of 16384 slots have no working master (0-5460)"), "{told}");
    assert!(!found.contains_key("live-cluster-not-ok"), "one cause is told once");
}

/// Only Valkey's debug filter cuts a node off.
#[test]
fn partitioned_node_is_not_reported_as_uncovered_slots() {
    let servers = servers_at_hand("partitioned_node_is_not_reported_as_uncovered_slots");
    let Some((_, program)) = servers.iter().find(|(name, _)| name.starts_with("valkey-")) else { return };
    let nodes = cluster(program, "enable-debug-command yes");
    let replica = nodes.iter().find(|node| node.info("role") == "slave").unwrap();
    replica.cli(&["debug", "drop-cluster-packet-filter", "-2"]);
    wait_for(replica, &["cluster", "info"], "cluster_slots_pfail:16384");
    wait_for(replica, &["cluster", "info"], "cluster_state:fail");
    let answer = audit(&[replica.address()], &[]);
    let found = messages(&answer);
    assert!(found["live-cluster-not-ok"].contains("can't reach the masters of 16384 slots"), "{found:#?}");
    assert!(!found.contains_key("live-slots-uncovered") && !answer.out.contains("FAILOVER"), "{}", answer.out);
}
