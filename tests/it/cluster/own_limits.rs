//! New servers that need their own limit, on a real API server; and real servers under the limit that the denial advises.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};

use super::bad_config_maps::assert_answer;
use super::manifests::list;
use super::takeover_walk::{Tool, send};
use crate::servers::live::servers_at_hand;
use crate::support::command::piped;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::redis::Redis;
use crate::support::releases::documents;
use crate::support::statefulset::read_memory;
use crate::support::webhook::{Webhook, recommended};

const REPLICA: &str = include_str!("../../data/own-limits/replica.yaml");
const RESTORE: &str = include_str!("../../data/own-limits/restore.yaml");
const EVICTING: &str = include_str!("../../data/own-limits/woken-eviction.yaml");
const PRIVATE: &str = include_str!("../../data/own-limits/private-image.yaml");

/// Asserts that the manifest is refused with this text, and returns its stored Pod template once it has this limit.
fn follow_denial(webhook: &Webhook, namespace: &str, manifest: &str, text: &str, limit: &str) -> Value {
    let mut objects = documents(manifest);
    let refused = send(webhook.cluster, Tool::ClientSide, namespace, &objects);
    assert_answer(&refused, false, &[text, "2.2 times your data", "limits: {memory: 1Gi}"]);
    objects[0]["spec"]["template"]["spec"]["containers"][0]["resources"] =
        json!({"requests": {"memory": limit}, "limits": {"memory": limit}});
    send(webhook.cluster, Tool::ClientSide, namespace, &objects).done();
    let (kind, name) = (objects[0]["kind"].as_str().unwrap(), objects[0]["metadata"]["name"].as_str().unwrap());
    webhook.cluster.get(&kind.to_lowercase(), namespace, name)["spec"]["template"].clone()
}

fn start_with_maxmemory_of(program: &Path, template: &Value, conf: &str) -> Redis {
    let [_, _, maxmemory] = read_memory(template);
    Redis::start_as(program, &["--maxmemory", maxmemory], &format!("save \"\"\n{conf}"))
}

/// Writes keys of 100 kB.
fn fill(server: &Redis, keys: u32) {
    server.cli(&["eval", &format!("for key = 1, {keys} do redis.call('setrange', key, 100000, 'x') end"), "0"]);
}

fn await_keys(server: &Redis, is_expected: impl Fn(u32) -> bool) {
    wait_until("the number of keys", PATIENCE, || {
        let answer = server.cli(&["dbsize"]);
        if answer.trim().parse::<u32>().is_ok_and(&is_expected) { Ok(()) } else { Err(answer) }
    });
}

#[test]
fn audit_forecasts_each_refusal() {
    let Some(webhook) = recommended("own_limits::forecast") else { return };
    let objects: Vec<Value> = [REPLICA, RESTORE, EVICTING, PRIVATE].into_iter().flat_map(documents).collect();
    let running = webhook.cluster.namespace("own-limits-running");
    webhook.cluster.apply(&running, &list(&objects));
    let dump = webhook.cluster.kubectl(&["get", "sts,deploy", "-n", &running, "-o", "json"], "").done();
    let report = piped(&["audit", "-o", "json", "--from-dump", "-"], dump).json();
    let refusals = report["refusedIfCreated"].as_array().unwrap();
    let forecast: BTreeSet<&str> = refusals.iter().map(|one| one["workload"]["name"].as_str().unwrap()).collect();
    assert_eq!(forecast, BTreeSet::from(["copy", "logins", "restored", "tokens"]));
}

#[test]
fn servers_keep_their_keys_under_the_advised_limit() {
    let Some(webhook) = recommended("own_limits::keys") else { return };
    let Some((_, program)) = servers_at_hand("own_limits::keys").pop() else { return };
    let namespace = webhook.namespace("own-limits");
    follow_denial(webhook, &namespace, PRIVATE, "[[image]]", "1Gi");

    let evicting = follow_denial(webhook, &namespace, EVICTING, "would begin to evict keys", "1Gi");
    let server = start_with_maxmemory_of(&program, &evicting, "maxmemory-policy allkeys-lru");
    fill(&server, 3000);
    assert_eq!(server.cli(&["set", "last", "x"]), "OK\n");
    assert_eq!(server.cli(&["dbsize"]), "3001\n");
    server.cli(&["config", "set", "maxmemory", "238mb"]); // What the default limit gives.
    await_keys(&server, |keys| keys < 3000);
    drop(server);

    let master = Redis::start(&program, "save \"\"\nrepl-diskless-sync-delay 0");
    fill(&master, 5600);
    assert_eq!(master.cli(&["save"]), "OK\n");
    let limit = (master.info("used_memory").parse::<u64>().unwrap() * 11 / 5) >> 20;
    for (manifest, text, conf) in [
        (RESTORE, "init container restore may restore data", format!("dir {}", master.folder.display())),
        (REPLICA, "a master whose size is unknown", format!("replicaof 127.0.0.1 {}", master.port)),
    ] {
        let template = follow_denial(webhook, &namespace, manifest, text, &format!("{limit}Mi"));
        let server = start_with_maxmemory_of(&program, &template, &conf);
        await_keys(&server, |keys| keys == 5600);
        let peak = server.info("used_memory_peak").parse::<u64>().unwrap() >> 20;
        assert!((512..limit).contains(&peak), "{text}: {peak} MiB");
    }
}
