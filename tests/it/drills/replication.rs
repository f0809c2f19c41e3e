//! Drills on a master with replicas.

use std::path::Path;
use std::{fs, slice};

use serde_json::{Value, json};

use super::{
    Attempt, CONF, KEYS, Loopback, POD_ADDRESSES, Stage as _, await_answer, await_keys, expect, replicated,
    restart_and_count, run_all, seed, start_replica, warns_of_loss, write, write_with,
};
use crate::support::control_plane::free_port;
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

#[test]
fn first_suggested_step_resolves_each_replication_outage() {
    run_all(&[
        too_few_replicas,
        no_master,
        circle,
        foreign_master,
        two_masters,
        first_sync,
        replica_cut_off,
        behind_services,
        no_masterauth,
        closed_network,
    ]);
}

fn start_three(program: &Path) -> ([Redis; 3], Loopback) {
    let master = Redis::start(program, CONF);
    seed(&master, &[]);
    let [second, third] = [(); 2].map(|()| start_replica(program, &master, ""));
    let servers = [master, second, third];
    let stage = Loopback::new(replicated(3), &servers);
    servers[2].settle();
    stage.serves();
    (servers, stage)
}

/// Writes to the first server that takes it, and reads that from all.
fn write_and_read(servers: &[Redis]) -> Attempt {
    let Some(master) = servers.iter().find(|server| write(server).is_ok()) else { return write(&servers[0]) };
    let count = master.cli(&["incr", "count"]);
    expect(servers.iter().all(|server| server.cli(&["get", "count"]) == count), &"a write is missing")
}

fn too_few_replicas(program: &Path) {
    let ([master, second, third], stage) = start_three(program);
    master.cli(&["config", "set", "min-replicas-to-write", "2"]);
    stage.serves();
    drop(third);
    assert!(warns_of_loss(&stage.drill("too-few-replicas", "NOREPLICAS", || write(&master))));
    restart_and_count(&mut [master, second], &[]);
}

fn no_master(program: &Path) {
    let (mut servers, stage) = start_three(program);
    let gone = free_port().to_string();
    for server in &servers {
        server.cli(&["replicaof", "127.0.0.1", &gone]);
    }
    stage.drill("no-master", "READONLY", || write_and_read(&servers));
    restart_and_count(&mut servers, &[]);
}

/// The two servers with all keys follow each other, and the third is behind.
fn circle(program: &Path) {
    let (mut servers, stage) = start_three(program);
    servers[2].cli(&["replicaof", "127.0.0.1", &free_port().to_string()]);
    write_with(servers[0].port, &[], "late").unwrap();
    await_answer(&servers[1], &["exists", "late"], "1");
    servers[0].cli(&["replicaof", "127.0.0.1", &servers[1].port.to_string()]);
    stage.drill("no-master", "READONLY", || write_and_read(&servers));
    assert!(servers.iter().all(|server| server.cli(&["get", "late"]).trim() == "1"));
    restart_and_count(&mut servers, &[]);
}

/// One server still has the set's keys. Another follows a foreign master, and has the higher offset.
fn foreign_master(program: &Path) {
    let ((mut servers, stage), foreign) = (start_three(program), Redis::start(program, CONF));
    assert_eq!(Loopback::new(replicated(3), &servers[1..]).is_silent()["verdicts"][0]["state"], "unknown");
    servers[1].cli(&["replicaof", "127.0.0.1", &foreign.port.to_string()]);
    await_keys(&servers[1], &[], 0);
    foreign.cli(&["set", "theirs", &"x".repeat(50_000)]);
    await_answer(&servers[1], &["dbsize"], "1");
    servers[0].cli(&["replicaof", "127.0.0.1", &free_port().to_string()]);
    let advice = stage.await_advice("foreign-master");
    assert!(
        advice.contains("holds 100 keys") && advice.contains(&format!("1 key of {}", foreign.address())),
        "{advice}"
    );
    restart_and_count(&mut servers[..1], &[]);
}

fn two_masters(program: &Path) {
    let (mut servers, stage) = start_three(program);
    servers[2].cli(&["replicaof", "no", "one"]);
    write(&servers[0]).unwrap();
    write(&servers[2]).unwrap();
    assert!(stage.await_advice("two-masters").contains("Only you can tell"));
    servers[2].cli(&["flushall"]);
    assert!(warns_of_loss(&stage.drill("two-masters", "missing", || write_and_read(&servers))));
    restart_and_count(&mut servers, &[]);
}

fn first_sync(program: &Path) {
    let master = Redis::start(program, "save \"\"\nrepl-diskless-sync yes\nrepl-diskless-sync-delay 600");
    let replica = Redis::start(program, &format!("{CONF}\nreplicaof 127.0.0.1 {}", master.port));
    replica.settle();
    Loopback::new(replicated(2), [&master, &replica]).serves();
    assert_eq!(replica.info("master_link_status"), "down");
}

fn replica_cut_off(program: &Path) {
    let (mut servers, stage) = start_three(program);
    servers[2].cli(&["config", "set", "masterauth", "hush"]);
    servers[2].cli(&["client", "kill", "type", "master"]);
    let audit = stage.await_reason("replica-cut-off");
    assert!(audit["verdicts"][0]["state"] == "degraded" && audit["risks"][0]["risk"] != "dying", "{audit:#}");
    let shown = stage.shell(audit["nextSteps"][0]["command"].as_str().unwrap()).done();
    assert!(shown.contains("master_link_status:down"), "{shown}");
    restart_and_count(&mut servers, &[]);
}

fn behind_services(program: &Path) {
    let master = Redis::start(program, &format!("{CONF}\n{POD_ADDRESSES}"));
    seed(&master, &[]);
    let [second, third] = [(); 2].map(|()| start_replica(program, &master, POD_ADDRESSES));
    let mut servers = [master, second, third];
    servers[2].settle();
    let all = || json!({"app": "cart"});
    let stage_with = |services: &[(&str, Value)]| Loopback::of_pods(replicated(3), &servers, services, &[]);
    stage_with(&[("cart-read", all())]).serves();
    stage_with(&[("cart", all()), ("cart-master", json!({"pod": "cart-0"}))]).serves();
    stage_with(&[("cart", all())]).await_reason("service-misses-master");

    let stage = stage_with(&[("cart", all()), ("cart-master", json!({"pod": "cart-1"}))]);
    servers[1].cli(&["replicaof", "no", "one"]);
    write_with(servers[1].port, &[], "new").unwrap();
    write_with(servers[0].port, &[], "late").unwrap();
    stage.drill("two-masters", "missing", || write_and_read(&servers));
    assert_eq!((write(&servers[1]), servers[0].cli(&["get", "new"]).trim()), (Ok(()), "1"));

    // The copy has what only the other master had.
    let copy = stage.shell("ls replaced-*.rdb").done();
    let restored = Redis::start(program, &format!("dir {}\ndbfilename {}", stage.folder.display(), copy.trim()));
    await_keys(&restored, &[], KEYS);
    assert_eq!(restored.cli(&["get", "late"]).trim(), "1");
    restart_and_count(&mut servers, &[]);
}

fn closed_network(program: &Path) {
    let server = Redis::start(program, &format!("{CONF}\n{POD_ADDRESSES}"));
    seed(&server, &[]);
    let stage_with = |port: u16| {
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "only", "namespace": "shop"},
            "spec": {"podSelector": {}, "ingress": [{"ports": [{"port": port}]}]},
        });
        let set = statefulset("cart").args(&["--port", &server.port.to_string(), "--protected-mode", "no"]);
        Loopback::of_pods(set, slice::from_ref(&server), &[("cart", json!({"app": "cart"}))], &[policy])
    };
    stage_with(server.port).serves();
    let stage = stage_with(9121);
    stage.await_advice("nobody-admitted");
    assert_eq!(stage.run(&["--fail-on", "outage"]).code, 15);

    // A client that is connected shows that the network may not enforce the policy.
    let _client = std::net::TcpStream::connect(server.address()).unwrap();
    await_answer(&server, &["info"], "connected_clients:2");
    let verdict = stage.is_silent()["verdicts"][0].take();
    assert!(verdict["state"] == "unknown" && verdict["message"].as_str().unwrap().contains("only"), "{verdict}");
    restart_and_count(&mut [server], &[]);
}

fn no_masterauth(program: &Path) {
    let master = Redis::start(program, &format!("{CONF}\nrequirepass hush"));
    let replica = Redis::start(program, &format!("{CONF}\nreplicaof 127.0.0.1 {}", master.port));
    seed(&master, &["-a", "hush"]);
    replica.settle();
    replica.cli(&["config", "set", "requirepass", "hush"]);
    let file = master.folder.join("password");
    fs::write(&file, "hush").unwrap();
    let stage = Loopback::new(replicated(2), [&master, &replica]).with("--live-password-file", &file);
    assert_eq!(stage.report()["audit"]["verdicts"][0]["reason"], "replica-cut-off");

    master.cli(&["-a", "hush", "config", "set", "min-replicas-to-write", "1"]);
    let audit = stage.drill("too-few-replicas", "NOREPLICAS", || write_with(master.port, &["-a", "hush"], "order"));
    assert!(audit["incidents"][0]["message"].as_str().unwrap().contains(&replica.address()), "{audit:#}");
    restart_and_count(&mut [master], &["-a", "hush"]);
}
