//! Drills on memory that is not data, and on writes that a server refused earlier.

use std::path::Path;

use super::{CONF, Loopback, Stage as _, await_answer, await_keys, pipe, replicated, run_all, seed, start_replica};
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

#[test]
fn audit_names_what_fills_a_server_and_its_step_makes_room() {
    run_all(&[backlog, scripts, past_burst]);
}

/// Rewrites one key with 16 MB in all, and returns the number of refusals.
fn rewrite(server: &Redis) -> usize {
    pipe(server.port, &[], &format!("set big {}\n", "x".repeat(8000)).repeat(2000)).matches("OOM").count()
}

fn backlog(program: &Path) {
    let master = Redis::start(program, &format!("{CONF}\nrepl-backlog-size 14mb"));
    seed(&master, &[]);
    let keys = master.cli(&["dbsize"]).trim().parse().unwrap();
    let replica = start_replica(program, &master, "");
    master.cli(&["config", "set", "maxmemory", "12mb"]);
    let stage = Loopback::new(replicated(2), [&master, &replica]);
    assert!(rewrite(&master) > 0);

    let audit = stage.await_reason("full");
    let text = audit.to_string();
    assert!(text.contains("is the replication backlog") && !text.contains("remove data"), "{audit:#}");
    stage.shell(audit["nextSteps"][0]["command"].as_str().unwrap()).done();
    await_answer(&master, &["set", "big", "1"], "OK");
    assert_eq!(rewrite(&master), 0);
    await_keys(&replica, &[], keys);
}

fn scripts(program: &Path) {
    let server = Redis::start(program, CONF);
    let loads: String =
        (0..100).map(|number| format!("script load 'return {number} --{}'\n", "x".repeat(80_000))).collect();
    pipe(server.port, &[], &loads);
    server.cli(&["config", "set", "maxmemory", "6mb"]);
    let text = Loopback::alone(&server).await_reason("full").to_string();
    assert!(
        text.contains("is cached scripts") && text.contains("SCRIPT FLUSH") && !text.contains("remove data"),
        "{text}"
    );
    server.cli(&["script", "flush"]);
    await_answer(&server, &["set", "order", "1"], "OK");
}

fn past_burst(program: &Path) {
    let server = Redis::start(program, &format!("{CONF}\nmaxmemory 8mb"));
    let stage = Loopback::new(statefulset("cart").args(&["--maxmemory", "8mb"]), [&server]);
    let burst = || {
        let writes: String = (0..150).map(|key| format!("setrange {key} 60000 x\n")).collect();
        pipe(server.port, &[], &format!("{writes}flushall sync\n")).matches("OOM").count()
    };
    let refused = burst();
    stage.serves();
    let report = stage.report();
    assert!(report["findings"].to_string().contains(&format!("has refused {refused} writes")), "{report:#}");
    assert_eq!(stage.run(&["--rule=live-writes-refused", "--threshold=low"]).code, 13);

    let step = report["audit"]["nextSteps"][0]["message"].as_str().unwrap();
    assert!(step.contains("deploy maxmemory 16mb"), "{step}");
    server.cli(&["config", "set", "maxmemory", "16mb"]);
    assert_eq!(burst(), 0);
    assert!(!stage.report()["audit"]["nextSteps"].to_string().contains("twice the room"));
}
