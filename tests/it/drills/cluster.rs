//! Drills on a Redis Cluster.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::{
    Attempt, CONF, KEYS, Loopback, POD_ADDRESSES, Stage as _, await_answer, await_keys, expect, restart_and_count,
    run_all, seed, warns_of_loss, write_with,
};
use crate::support::control_plane::{PATIENCE, free_port, run, wait_until};
use crate::support::redis::{Redis, redis_cli};
use crate::support::statefulset::{StatefulSet, statefulset};

#[test]
fn first_suggested_step_resolves_each_redis_cluster_outage() {
    run_all(&[
        old_addresses,
        unassigned_slots,
        failover,
        no_election,
        replaced_master,
        lost_nodes_file,
        lone_node,
        busy_master,
    ]);
}

#[test]
#[ignore = "long: new nodes get five minutes to form a Cluster"]
fn first_suggested_step_forms_a_redis_cluster_from_new_nodes() {
    run_all(&[|program| never_formed(program, 3), |program| never_formed(program, 6)]);
}

#[test]
#[ignore = "long: redis-cli assigns some thousand slots one at a time"]
fn two_suggested_steps_join_nodes_that_have_all_lost_their_nodes_file() {
    run_all(&[|program| {
        let (mut nodes, stage) = form(program, 0, "");
        for node in &mut nodes {
            let conf = node.folder.join("redis.conf");
            fs::write(&conf, fs::read_to_string(&conf).unwrap() + "cluster-config-file new.conf\n").unwrap();
            node.restart();
        }
        let step = stage.await_reason("slots-unassigned")["nextSteps"][0].take();
        stage.shell(step["command"].as_str().unwrap()).done();
        for node in &nodes {
            await_answer(node, &["cluster", "info"], "cluster_known_nodes:3");
        }
        stage.drill("slots-unassigned", "CLUSTERDOWN", || nodes.iter().try_for_each(write));
        restart_and_count(&mut nodes, &[]);
    }]);
}

fn never_formed(program: &Path, count: usize) {
    let mut nodes: Vec<Redis> = (0..count).map(|_| start_node(program, "")).collect();
    let stage = stage_of(&nodes);
    assert_eq!(stage.is_silent()["verdicts"][0]["state"], "unknown");
    wait_until("five minutes", Duration::from_mins(5) + PATIENCE, || {
        let uptime = nodes[count - 1].info("uptime_in_seconds");
        expect(uptime.parse::<u64>().is_ok_and(|uptime| uptime >= 300), &uptime)
    });
    assert!(!warns_of_loss(&stage.drill("slots-unassigned", "CLUSTERDOWN", || nodes.iter().try_for_each(write))));
    assert_eq!(nodes.iter().filter(|node| node.info("role") == "master").count(), 3);
    seed(&nodes[0], &[]);
    restart_and_count(&mut nodes, &[]);
}

fn start_node(program: &Path, more: &str) -> Redis {
    Redis::start(program, &format!("{CONF}\ncluster-enabled yes\ncluster-node-timeout 3000\n{more}"))
}

fn set_of(nodes: &[Redis]) -> StatefulSet {
    let set = statefulset("cart").args(&["--cluster-enabled", "yes"]).claim("data", "/data", "4Gi");
    set.replicas(nodes.len().try_into().unwrap())
}

fn stage_of(nodes: &[Redis]) -> Loopback {
    Loopback::new(set_of(nodes), nodes)
}

/// Forms a Cluster of three masters, and audits it all the while.
fn form(program: &Path, replicas: usize, more: &str) -> (Vec<Redis>, Loopback) {
    let nodes: Vec<Redis> = (0..3 + 3 * replicas).map(|_| start_node(program, more)).collect();
    let stage = stage_of(&nodes);
    nodes.last().unwrap().settle();
    assert_eq!(stage.is_silent()["verdicts"][0]["message"], "the Cluster is forming");
    let mut create = redis_cli();
    create.args(["--cluster", "create"]).args(nodes.iter().map(Redis::address));
    create.args(["--cluster-replicas", &replicas.to_string(), "--cluster-yes"]);
    std::thread::scope(|scope| {
        scope.spawn(|| run(&mut create, "").done());
        stage.serves();
    });
    for replica in &nodes[3..] {
        await_answer(replica, &["info"], "master_link_status:up");
    }
    wait_until("the first writes", PATIENCE, || write(&nodes[0]));
    for node in &nodes {
        wait_until("the roles", PATIENCE, || {
            expect(node.cli(&["cluster", "nodes"]).matches("slave").count() == 3 * replicas, &"")
        });
    }
    wait_until("each node", PATIENCE, || nodes.iter().try_for_each(write));
    seed(&nodes[0], &[]);
    for node in &nodes[..3] {
        node.cli(&["save"]);
    }
    (nodes, stage)
}

/// Writes a key of each shard.
fn write(node: &Redis) -> Attempt {
    ["a", "b", "c"].into_iter().try_for_each(|key| write_with(node.port, &["-c"], key))
}

fn old_addresses(program: &Path) {
    let folders: Vec<_> = form(program, 0, "").0.into_iter().map(|node| node.folder.clone()).collect();
    let mut moved: Vec<Redis> =
        folders.iter().map(|folder| start_node(program, &format!("dir {}", folder.display()))).collect();
    moved[2].settle();
    let audit = stage_of(&moved).drill("old-addresses", "CLUSTERDOWN", || moved.iter().try_for_each(write));
    assert_eq!(audit["incidents"][0]["likelyCause"]["rule"], "cluster-loses-peers");
    restart_and_count(&mut moved, &[]);
}

fn unassigned_slots(program: &Path) {
    let (mut nodes, stage) = form(program, 0, "");
    for node in &nodes {
        node.cli(&["cluster", "delslots", "7"]);
    }
    assert!(warns_of_loss(&stage.drill("slots-unassigned", "CLUSTERDOWN", || write(&nodes[0]))));
    restart_and_count(&mut nodes, &[]);
}

fn failover(program: &Path) {
    let (mut nodes, stage) = form(program, 1, "");
    drop(nodes.remove(0));
    wait_until("the failover", PATIENCE, || {
        stage.is_silent();
        write(&nodes[0])
    });
    restart_and_count(&mut nodes, &[]);
}

fn no_election(program: &Path) {
    let (mut nodes, stage) = form(program, 1, "cluster-replica-no-failover yes");
    drop(nodes.remove(0));
    assert!(warns_of_loss(&stage.drill("shard-down", "CLUSTERDOWN", || write(&nodes[0]))));
    restart_and_count(&mut nodes, &[]);

    // Without a replica, nothing can be promoted.
    let promoted = nodes.iter().rposition(|node| node.info("role") == "master").unwrap();
    drop(nodes.remove(promoted));
    let audit = stage.await_reason("shard-down");
    assert!(stage.shell(audit["nextSteps"][0]["command"].as_str().unwrap()).done().contains("master,fail"));
}

fn replaced_master(program: &Path) {
    let spare = start_node(program, "");
    let mut nodes = form(program, 0, "").0;
    nodes.push(spare);
    assert_eq!(stage_of(&nodes).is_silent()["verdicts"][0]["state"], "unknown");

    // The node gets a new identity at its old address, as after a start without nodes.conf.
    let lost = nodes[2].cli(&["keys", "key:*"]).lines().count();
    nodes[2].cli(&["flushall"]);
    nodes[2].cli(&["cluster", "reset", "hard"]);
    // A reset keeps the uptime, so the audit does not give the peers the time that it gives them after a restart.
    for peer in &nodes[..2] {
        wait_until("the peer to notice", PATIENCE, || {
            let table = peer.cli(&["cluster", "nodes"]);
            expect(table.contains("noaddr") || table.contains("fail"), &table)
        });
    }
    let stage = stage_of(&nodes[..3]);
    assert!(warns_of_loss(&stage.drill("shard-down", "", || write(&nodes[0]))));
    wait_until("the node to join", PATIENCE, || write(&nodes[2]));
    nodes.iter_mut().for_each(Redis::restart);
    await_keys(&nodes[2], &[], KEYS - lost);
}

fn lost_nodes_file(program: &Path) {
    let (mut nodes, stage) = form(program, 0, "");
    // Some servers write the file as they end, so it gets another name.
    let conf = nodes[2].folder.join("redis.conf");
    fs::write(&conf, fs::read_to_string(&conf).unwrap() + "cluster-config-file new.conf\n").unwrap();
    nodes[2].restart();
    assert!(!warns_of_loss(&stage.drill("shard-down", "", || nodes.iter().try_for_each(write))));
    restart_and_count(&mut nodes, &[]);
}

fn lone_node(program: &Path) {
    let mut nodes = form(program, 0, POD_ADDRESSES).0;
    let has_bus_port = !nodes[0].info("redis_version").starts_with("6.");
    let bus = if has_bus_port { format!("cluster-port {}", free_port()) } else { String::new() };
    nodes.push(start_node(program, &format!("{POD_ADDRESSES}\n{bus}")));
    let stage = Loopback::of_pods(set_of(&nodes), &nodes, &[("cart", json!({"app": "cart"}))], &[]);
    assert_eq!(stage.run(&["--fail-on", "outage"]).code, 15);
    stage.drill("nodes-cut-off", "CLUSTERDOWN", || write(&nodes[3]));
    restart_and_count(&mut nodes, &[]);
}

/// The table still has a node that has gone.
fn busy_master(program: &Path) {
    let (mut nodes, stage) = form(program, 0, "lua-time-limit 50");
    let gone = start_node(program, "");
    gone.cli(&["cluster", "meet", "127.0.0.1", &nodes[0].port.to_string()]);
    for node in &nodes {
        await_answer(node, &["cluster", "info"], "cluster_known_nodes:4");
    }
    drop(gone);
    stage.serves();
    let mut script = TcpStream::connect(nodes[1].address()).unwrap();
    script.write_all(b"EVAL 'while true do end' 0\r\n").unwrap();
    stage.drill("busy", "BUSY", || write(&nodes[0]));
    restart_and_count(&mut nodes, &[]);
}
