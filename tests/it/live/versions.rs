//! Each version at hand is asked, and nothing changes on it.

use std::collections::BTreeSet;
use std::fs;

use super::{audit, messages};
use crate::servers::live::servers_at_hand;
use crate::support::command::plimsoll;
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

const TEST: &str = "running servers of several versions";
/// What redis-cli sends by itself.
const CLIENTS_OWN: [&str; 2] = ["command|docs", "ping"];

/// The commands that a server was ever sent.
fn commands(server: &Redis) -> BTreeSet<String> {
    let stats = server.cli(&["info", "commandstats"]);
    let names = stats.lines().filter_map(|line| line.strip_prefix("cmdstat_")?.split(':').next());
    names.map(str::to_owned).collect()
}

/// Whether a command may write, as the server itself says.
fn writes(server: &Redis, command: &str) -> bool {
    let told = server.cli(&["command", "info", command]);
    told.lines().any(|line| line == "write")
}

#[test]
fn live_audit_is_read_only_on_every_server_version() {
    for (name, program) in servers_at_hand(TEST) {
        let server = Redis::start(&program, "save \"\"\nmaxmemory 100mb\nmaxmemory-policy volatile-lru");
        for key in 0..50 {
            server.cli(&["set", &key.to_string(), "value"]);
        }
        let state = || {
            (server.cli(&["config", "get", "*"]), server.cli(&["dbsize"]), server.info("rdb_changes_since_last_save"))
        };
        let (before, sent_before) = (state(), commands(&server));
        let answer = audit(&[server.address()], &[]);
        assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{name}: {}{}", answer.out, answer.err);
        let set = statefulset("cart").namespace("shop").args(&["--maxmemory", "200mb", "--hz", "20"]).build();
        let dump = server.folder.join("dump.json");
        fs::write(&dump, set.to_string()).unwrap();
        let its = format!("shop/cart={}", server.address());
        let answer = plimsoll(&["audit", "--from-dump", dump.to_str().unwrap(), "--live-address", &its, "-o", "json"]);
        let found = messages(&answer);
        assert!(
            found["live-maxmemory-differs"].contains("maxmemory is 100mb, but the configuration sets 200mb"),
            "{name}"
        );
        assert!(found["live-config-differs"].contains("hz is 10, but the configuration sets 20"), "{name}: {found:#?}");
        assert_eq!(state(), before, "{name}");
        let sent: BTreeSet<String> = commands(&server).difference(&sent_before).cloned().collect();
        assert!(sent.iter().all(|command| !writes(&server, command)), "{name}: {sent:?}");
        let known = ["config|get", "config", "info", "latency|latest", "latency"];
        let other: Vec<&String> = sent
            .iter()
            .filter(|sent| !known.contains(&sent.as_str()) && !CLIENTS_OWN.contains(&sent.as_str()))
            .collect();
        assert!(other.is_empty(), "{name}: {other:?}");
    }
}

/// The line beside the finding does what it says.
#[test]
fn suggested_config_set_resolves_the_finding() {
    for (name, program) in servers_at_hand(TEST) {
        let server = Redis::start(&program, "save \"\"");
        let dump = server.folder.join("dump.json");
        let set = statefulset("cart").namespace("shop").args(&["--maxmemory", "200mb"]).build();
        fs::write(&dump, set.to_string()).unwrap();
        let its = format!("cart={}", server.address());
        let found = || {
            let answer =
                plimsoll(&["audit", "--from-dump", dump.to_str().unwrap(), "--live-address", &its, "-o", "json"]);
            let findings = answer.json()["findings"].as_array().unwrap().clone();
            findings.into_iter().find(|finding| finding["rule"] == "live-maxmemory-differs")
        };
        let fix = found().unwrap()["fix"]["description"].as_str().unwrap().to_owned();
        let line = fix.split('`').nth(1).unwrap();
        assert_eq!(line, "CONFIG SET maxmemory 200mb", "{name}");
        assert_eq!(server.cli(&line.split(' ').collect::<Vec<_>>()).trim(), "OK", "{name}");
        assert_eq!(found(), None, "{name}");
    }
}

#[test]
fn full_server_is_reported_as_near_maxmemory_or_as_evicting() {
    for (name, program) in servers_at_hand(TEST) {
        let server = Redis::start(&program, "save \"\"\nmaxmemory 8mb\nmaxmemory-policy noeviction");
        let value = "x".repeat(100_000);
        for key in 0..100 {
            server.cli(&["set", &key.to_string(), &value]);
        }
        let answer = audit(&[server.address()], &[]);
        let found = messages(&answer);
        assert!(found["live-memory-above-80"].contains("of maxmemory 8mb"), "{name}: {found:#?}");
        assert_eq!(answer.code, 13, "{name}");
        server.cli(&["config", "set", "maxmemory-policy", "allkeys-random"]);
        server.cli(&["set", "one-more", &value]);
        let found = messages(&audit(&[server.address()], &[]));
        assert!(found["live-evicting"].contains("keys (allkeys-random)"), "{name}: {found:#?}");
        assert!(!found.contains_key("live-memory-above-80"), "{name}: a cache is meant to be full");
    }
}

/// Each switch and number of each version is made to differ, in a workload of its own.
#[test]
fn config_set_is_never_suggested_for_an_immutable_directive() {
    for (name, program) in servers_at_hand(TEST) {
        let server = Redis::start(&program, "save \"\"");
        let all = server.cli(&["config", "get", "*"]);
        let image = name.replace("redis-", "redis:").replace("valkey-", "valkey/valkey:");
        let (mut sets, mut addresses, mut immutable) = (Vec::new(), Vec::new(), 0);
        for pair in all.lines().collect::<Vec<_>>().chunks_exact(2) {
            let other = match (pair[1], pair[1].parse::<i32>()) {
                ("yes", _) => "no".to_owned(),
                ("no", _) => "yes".to_owned(),
                (_, Ok(number)) => number.saturating_add(1).to_string(),
                _ => continue,
            };
            let reply = server.cli(&["config", "set", pair[0], pair[1]]);
            let is_immutable = reply.contains("immutable") || reply.contains("Unsupported CONFIG parameter");
            if is_immutable || pair[0] == "hz" {
                immutable += usize::from(is_immutable);
                let args = [format!("--{}", pair[0]), other];
                sets.push(statefulset(pair[0]).namespace("shop").image(&image).args(&[&args[0], &args[1]]).build());
                addresses.push(format!("{}={}", pair[0], server.address()));
            }
        }
        let dump = server.folder.join("dump.json");
        fs::write(&dump, serde_json::json!({"apiVersion": "v1", "kind": "List", "items": sets}).to_string()).unwrap();
        let report = audit(&addresses, &["--from-dump", dump.to_str().unwrap()]).json();
        let differing =
            report["findings"].as_array().unwrap().iter().filter(|one| one["rule"] == "live-config-differs");
        let advice: Vec<&str> = differing.map(|one| one["fix"]["description"].as_str().unwrap()).collect();
        assert!(immutable >= 10 && advice.len() >= 10, "{name}: {advice:#?}");
        let commands: Vec<&&str> = advice.iter().filter(|advice| advice.contains("CONFIG SET")).collect();
        assert!(matches!(commands[..], [only] if only.contains("CONFIG SET hz 11")), "{name}: {commands:#?}");
    }
}
