//! The alerts end to end: real servers are made to fill up, evict, lag and die, next to healthy ones.
//!
//! The rules run 60 times as fast as shipped: each minute in them becomes a second. Their thresholds are the defaults.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use regex::Regex;
use serde_json::json;

use super::default_rules;
use super::prometheus::{Prometheus, Targets};
use crate::support::control_plane::{run, wait_until};
use crate::support::redis::Redis;

/// Every alert that must fire, after its job. The jobs `idle`, `idle-replica` and `cache` must have none.
const EXPECTED: [&str; 16] = [
    "abandoned RedisCommandsDropped",
    "cold-cache RedisHitRatioLow",
    "crowded RedisClientsNearLimit",
    "crowded RedisClientsSpike",
    "dead RedisDown",
    "frozen-replica RedisScrapeFailing",
    "master RedisEvictingKeys",
    "master RedisMemoryHigh",
    "master RedisReplicaBehind",
    "master RedisReplicaSilent",
    "orphan RedisReplicaLinkDown",
    "queue RedisMemoryHigh",
    "queue RedisQueueFilling",
    "queue RedisWritesRefused",
    "sentinel RedisSentinelQuorumLost",
    "unsaved RedisSnapshotFailing",
];

const TICK: Duration = Duration::from_millis(100);

fn fast_rules() -> String {
    let minutes = Regex::new(r"\b(\d+)m\b").unwrap();
    let mut rules = default_rules();
    for rule in &mut rules {
        for field in ["expr", "for"] {
            let text = rule[field]
                .as_str()
                .unwrap()
                .replace("[1h]", "[60m]")
                .replace("> 3600", "> 60")
                .replace(", 3600)", ", 60)");
            rule[field] = json!(minutes.replace_all(&text, "${1}s"));
        }
    }
    json!({"groups": [{"name": "fast", "rules": rules}]}).to_string()
}

/// Sends the inline commands of each tick, ten ticks a second, until the result is dropped. Ticks that a busy machine
/// missed are made up for, so the rate is steady.
fn send_traffic(redis: &Redis, commands: fn(u32) -> String) -> Sender<()> {
    let mut stream = TcpStream::connect(redis.address()).unwrap();
    let mut replies = BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
    let (running, stopped) = mpsc::channel();
    std::thread::spawn(move || {
        let began = Instant::now();
        for tick in 0.. {
            let is_answered = stream.write_all(format!("{}PING\r\n", commands(tick)).as_bytes()).is_ok()
                && replies.any(|reply| reply == "+PONG");
            let pause = (TICK * tick).saturating_sub(began.elapsed());
            if !is_answered || stopped.recv_timeout(pause) == Err(RecvTimeoutError::Disconnected) {
                return;
            }
        }
    });
    running
}

/// Writes 100 KB of keys that expire.
fn writes(tick: u32) -> String {
    let mut commands = String::new();
    for key in 0..10 {
        write!(commands, "SET {tick}:{key} {} EX 1000\r\n", "x".repeat(10_000)).unwrap();
    }
    commands
}

fn hits(tick: u32) -> String {
    format!("{}SET hot 1\r\n{}", writes(tick), "GET hot\r\n".repeat(5))
}

fn misses(_tick: u32) -> String {
    "GET absent\r\n".repeat(50)
}

fn signal(redis: &Redis, name: &str) {
    run(Command::new("kill").args([name, &redis.info("process_id")]), "").done();
}

/// Returns each alert that has fired at any time, after its job.
fn fired(prometheus: &Prometheus) -> BTreeSet<String> {
    let mut fired = BTreeSet::new();
    for sample in prometheus.query(r#"last_over_time(ALERTS{alertstate="firing"}[1h])"#) {
        let [job, alert] = ["job", "alertname"].map(|label| sample["metric"][label].as_str().unwrap());
        fired.insert(format!("{job} {alert}"));
    }
    fired
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn troubled_servers_fire_their_alerts_and_healthy_ones_none() {
    const TEST: &str = "troubled_servers_fire_their_alerts_and_healthy_ones_none";
    let Some(mut targets) = Targets::new(TEST) else { return };
    let idle = targets.start_redis("idle", "");
    let _idle_replica = targets.start_replica("idle-replica", &idle);
    let cache = targets.start_redis("cache", "maxmemory 4mb\nmaxmemory-policy allkeys-lru");
    let cold_cache = targets.start_redis("cold-cache", "maxmemory 4mb\nmaxmemory-policy allkeys-lru");
    let master = targets.start_redis("master", "maxmemory 8mb\nmaxmemory-policy volatile-lru");
    let frozen = targets.start_replica("frozen-replica", &master);
    let queue = targets.start_redis("queue", "maxmemory 4mb");
    let crowded = targets.start_redis("crowded", "maxclients 100");
    let abandoned = targets.start_redis("abandoned", "");
    let unsaved = targets.start_redis("unsaved", "");
    let dead = targets.start_redis("dead", "");
    let _orphan = targets.start_replica("orphan", &dead);
    let sentinel =
        Redis::start_sentinel(&targets.redis_server, &format!("sentinel monitor m 127.0.0.1 {} 2", dead.port));
    targets.export("sentinel", &sentinel);
    let prometheus = targets.scrape(&fast_rules());

    let _traffic = [send_traffic(&cache, hits), send_traffic(&cold_cache, misses)];
    let until_abandoned = send_traffic(&abandoned, misses);
    prometheus.wait_for("min(count_over_time(redis_up[1h])) > 25 and count(redis_up) == 13");

    drop((until_abandoned, dead));
    signal(&frozen, "-STOP");
    let _filling = [send_traffic(&master, writes), send_traffic(&queue, writes)];
    let _leaked: Vec<TcpStream> = (0..90).map(|_| TcpStream::connect(crowded.address()).unwrap()).collect();
    // A snapshot can't be renamed over a folder.
    std::fs::create_dir(unsaved.folder.join("dump.rdb")).unwrap();
    unsaved.cli(&["bgsave"]);

    let expected = BTreeSet::from(EXPECTED.map(str::to_owned));
    let fired = wait_until("the alerts", Duration::from_mins(4), || {
        let fired = fired(&prometheus);
        if fired.is_superset(&expected) { Ok(fired) } else { Err(format!("{:?}", expected.difference(&fired))) }
    });
    assert_eq!(fired, expected);
    prometheus.wait_for(r#"redis_evicted_keys_total{job="cache"} > 1000 and redis_memory_used_bytes > 0.9 * 4 * 2^20"#);
    assert_rules_are_sound(&prometheus);
}

/// Asserts that every rule evaluates, that its templates expand, and that the exporter has its metrics.
fn assert_rules_are_sound(prometheus: &Prometheus) {
    let metric = Regex::new(r"redis_\w+").unwrap();
    for rule in prometheus.get("rules")["groups"][0]["rules"].as_array().unwrap() {
        assert_eq!(rule["health"], "ok", "{rule}");
        for alert in rule["alerts"].as_array().unwrap() {
            let description = alert["annotations"]["description"].as_str().unwrap();
            assert!(!description.contains(['<', '{']) && !description.contains("  "), "{description}");
        }
        // Only newer exporters have `redis_max_clients`.
        for name in
            metric.find_iter(rule["query"].as_str().unwrap()).filter(|name| name.as_str() != "redis_max_clients")
        {
            prometheus.wait_for(&format!("last_over_time({}[1h])", name.as_str()));
        }
    }
}
