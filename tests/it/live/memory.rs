//! Memory in use against the container's limit and against maxmemory.

use super::{audit, audit_as, finding, messages, signal, write};
use crate::servers::live::servers_at_hand;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::left_out::first_or_all;
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

const TEST: &str = "the memory of running servers";
const NEAR: &str = "live-memory-near-limit";
/// A value that fills one size class of jemalloc: 64 KiB with its header.
const VALUE: usize = 65_000;

#[test]
fn server_near_its_limit_is_a_high_finding_and_its_maxmemory_fix_is_unsafe() {
    for (name, program) in servers_at_hand(TEST) {
        let server = Redis::start(&program, "save \"\"");
        let mut set = statefulset("cart").namespace("shop").limit("64Mi").args(&["--save", ""]).build();
        set["metadata"]["annotations"] = serde_json::json!({"plimsoll.dev/adopt": "true"});
        let answer = audit_as(&server, &set);
        assert_eq!(finding(&answer, NEAR), None, "{name}");
        assert_eq!(finding(&answer, "maxmemory-missing").unwrap()["fix"]["applicability"], "safe", "{name}");

        write(&server, (0..810).map(|key| key.to_string()), VALUE);
        let answer = audit_as(&server, &set);
        let near = finding(&answer, NEAR).unwrap_or_else(|| panic!("{name}: {}", answer.out));
        assert_eq!(near["severity"], "high");
        assert!(near["message"].as_str().unwrap().contains("of the memory limit 64Mi, and has no maxmemory"), "{near}");
        let missing = finding(&answer, "maxmemory-missing").unwrap();
        assert_eq!(missing["fix"]["applicability"], "unsafe", "{name}");
        assert!(
            missing["message"].as_str().unwrap().contains("holds more than the derived maxmemory 32mb"),
            "{missing}"
        );

        // A maxmemory that the limit can't hold is no bound.
        server.cli(&["config", "set", "maxmemory", "2gb"]);
        assert!(messages(&audit_as(&server, &set))[NEAR].contains("2048mb does not fit"), "{name}");
    }
}

#[test]
fn a_full_cache_at_the_derived_maxmemory_is_not_near_its_limit() {
    for (name, program) in servers_at_hand(TEST) {
        for (limit, maxmemory) in [("32Mi", "24mb"), ("128Mi", "96mb")] {
            let server =
                Redis::start(&program, &format!("save \"\"\nmaxmemory {maxmemory}\nmaxmemory-policy allkeys-lru"));
            write(&server, (0..2000).map(|key| key.to_string()), VALUE);
            let set = statefulset("cart").namespace("shop").limit(limit).args(&["--maxmemory", maxmemory]).build();
            let found = messages(&audit_as(&server, &set));
            assert!(found.contains_key("live-evicting") && !found.contains_key(NEAR), "{name} {limit}: {found:#?}");
        }
    }
}

#[test]
fn a_running_maxmemory_above_the_limit_is_high() {
    for (name, program) in first_or_all(servers_at_hand(TEST)) {
        let server = Redis::start(&program, "save \"\"\nmaxmemory 2gb");
        let set = |args: &[&str]| statefulset("cart").namespace("shop").limit("256Mi").args(args).build();
        // The configuration sets less, sets none, or can't be read.
        for args in [&["--maxmemory", "192mb"][..], &["--save", ""], &["/etc/unknown.conf"]] {
            let differs = finding(&audit_as(&server, &set(args)), "live-maxmemory-differs").unwrap();
            assert_eq!(differs["severity"], "high", "{name} {args:?}");
            assert!(differs["message"].as_str().unwrap().contains("memory limit 256Mi"), "{differs}");
        }
        server.cli(&["config", "set", "maxmemory", "100mb"]);
        let differs = finding(&audit_as(&server, &set(&["--maxmemory", "192mb"])), "live-maxmemory-differs");
        assert_eq!(differs.unwrap()["severity"], "medium", "{name}");
    }
}

#[test]
fn the_buffer_of_a_stalled_replica_counts_against_the_limit_and_not_against_maxmemory() {
    for (name, program) in first_or_all(servers_at_hand(TEST)) {
        let master = Redis::start(&program, "save \"\"\nmaxmemory 48mb\nrepl-diskless-sync-delay 0");
        let replica = Redis::start(&program, &format!("save \"\"\nreplicaof 127.0.0.1 {}", master.port));
        wait_until("the first sync", PATIENCE, || {
            master.cli(&["set", "key", "value"]);
            let value = replica.cli(&["get", "key"]);
            if value.trim() == "value" && master.info("slave0").contains("online") { Ok(()) } else { Err(value) }
        });
        let process = replica.info("process_id");
        signal(&process, "-STOP");
        write(&master, (0..1300).map(|_| "key".to_owned()), VALUE);
        wait_until("a large buffer", PATIENCE, || {
            let buffer = master.info("mem_not_counted_for_evict");
            if buffer.parse::<u64>().is_ok_and(|bytes| bytes > 55 << 20) { Ok(()) } else { Err(buffer) }
        });
        let alone = messages(&audit(&[master.address()], &[]));
        let set = statefulset("cart").namespace("shop").limit("64Mi").args(&["--maxmemory", "48mb"]).build();
        let limited = messages(&audit_as(&master, &set));
        signal(&process, "-CONT");
        assert!(!alone.contains_key("live-memory-above-80"), "{name}: {alone:#?}");
        assert!(limited[NEAR].contains("its maxmemory is 48mb"), "{name}: {limited:#?}");
    }
}
