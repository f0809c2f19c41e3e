//! The audit's advice and order, from the memory of real servers.

use serde_json::json;

use super::{audit_as, finding, installed, write};
use crate::support::command::{conforms, piped};
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

/// A value that fills one size class of jemalloc: 64 KiB with its header.
const VALUE: usize = 65_000;

#[test]
fn suggested_memory_limit_fits_the_measured_data() {
    let Some(program) = installed("suggested_memory_limit_fits_the_measured_data") else { return };
    let server = Redis::start(&program, "save \"\"");
    write(&server, (0..2170).map(|key| key.to_string()), VALUE);
    for (resources, limit) in [
        (json!({"requests": {"memory": "64Mi"}}), "512Mi"),
        (json!({}), "512Mi"),
        (json!({"requests": {"memory": "1Gi"}}), "1Gi"),
    ] {
        let set = statefulset("orders").namespace("shop").container("resources", resources).build();
        let metadata = json!({"name": "other", "namespace": "other"});
        let answer = audit_as(
            &server,
            &json!({"apiVersion": "v1", "kind": "List", "metadata": {"name": "orders"},
            "items": [set, {"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": {}}]}),
        );
        for rule in ["memory-limit-missing", "maxmemory-missing"] {
            let fix = finding(&answer, rule).unwrap()["fix"]["description"].to_string();
            assert!(fix.contains(limit) && fix.contains("holds about 144Mi") == (limit == "512Mi"), "{fix}");
        }
        let report = answer.json();
        conforms(&report, "check.schema.json");
        assert_eq!(report["audit"]["risks"][0]["risk"], "will-die");
        let used = report["audit"]["runningServers"][0]["used_memory"].as_u64().unwrap();
        assert!((135 << 20..144 << 20).contains(&used), "{used}");
    }
}

#[test]
fn runtime_only_maxmemory_is_reported_as_lost_on_restart() {
    let Some(program) = installed("runtime_only_maxmemory_is_reported_as_lost_on_restart") else { return };
    let server = Redis::start(&program, "save \"\"");
    let mut set = statefulset("cart").namespace("shop").limit("128Mi").args(&["--save", ""]).build();
    set["metadata"]["annotations"] = json!({"plimsoll.dev/adopt": "true"});
    let address = format!("cart={}", server.address());
    for (maxmemory, is_bounded) in [("0", false), ("96mb", true), ("2gb", false)] {
        server.cli(&["config", "set", "maxmemory", maxmemory]);
        let out = piped(&["audit", "--live-address", &address, "--from-dump", "-"], set.to_string()).out;
        let says =
            "maxmemory 96mb is set only on the running servers; a Pod that restarts loses it, until the next rollout";
        assert_eq!((out.contains(says), out.contains("Will be OOMKilled")), (is_bounded, !is_bounded), "{out}");
    }
}

#[test]
fn audit_lists_the_fullest_server_first() {
    let Some(program) = installed("audit_lists_the_fullest_server_first") else { return };
    let [empty, full] = [(); 2].map(|()| Redis::start(&program, "save \"\""));
    write(&full, (0..600).map(|key| key.to_string()), VALUE);
    let sets = ["a", "b"].map(|name| statefulset(name).namespace("shop").limit("64Mi").build());
    let addresses = [format!("--live-address=a={}", empty.address()), format!("--live-address=b={}", full.address())];
    let out = piped(&["audit", &addresses[0], &addresses[1], "--all", "--from-dump", "-"], json!(sets).to_string()).out;
    assert!(out.contains("their data grows\n  StatefulSet shop/b: no maxmemory; "), "{out}");
}
