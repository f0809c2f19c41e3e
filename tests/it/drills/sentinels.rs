//! Drills on a master, a replica and three Sentinels.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{
    Attempt, CONF, Loopback, POD_ADDRESSES, Stage as _, await_answer, expect, replicated, restart_and_count, run_all,
    seed, stall, start_replica, warns_of_loss, write_with,
};
use crate::support::control_plane::{PATIENCE, free_port, wait_until};
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

#[test]
fn first_suggested_step_resolves_each_sentinel_outage() {
    run_all(&[
        failover,
        handover,
        dead_master,
        lost_quorum,
        tilt,
        disagreement,
        missing_password,
        merged,
        stale_address,
    ]);
}

struct Watched {
    master: Redis,
    replica: Redis,
    sentinels: Vec<Redis>,
    stage: Loopback,
}

fn start_sentinel(program: &Path, master: &Redis) -> Redis {
    let timers = "sentinel down-after-milliseconds main 3000\nsentinel failover-timeout main 3000";
    Redis::start_sentinel(program, &format!("sentinel monitor main 127.0.0.1 {} 2\n{timers}", master.port))
}

fn start(program: &Path, of_replica: &str) -> Watched {
    let master = Redis::start(program, CONF);
    seed(&master, &[]);
    let replica = start_replica(program, &master, of_replica);
    let sentinels: Vec<Redis> = (0..3).map(|_| start_sentinel(program, &master)).collect();
    for sentinel in &sentinels {
        await_answer(sentinel, &["info"], "slaves=1,sentinels=3");
        sentinel.settle();
    }
    let stage = Loopback::new(replicated(2), [&master, &replica].into_iter().chain(&sentinels));
    stage.serves();
    Watched { master, replica, sentinels, stage }
}

/// Writes to the master that each Sentinel names. Like common clients, it takes none that is flagged as down.
fn write(sentinels: &[Redis], options: &[&str]) -> Attempt {
    for sentinel in sentinels {
        let master = sentinel.cli(&["sentinel", "master", "main"]);
        expect(!master.contains("s_down"), &"no master found")?;
        // A Sentinel that was just reset has not asked the master yet.
        expect(!master.contains("runid\n\n"), &"the master is not confirmed")?;
        let port = master.lines().skip_while(|line| *line != "port").nth(1).unwrap();
        write_with(port.parse().unwrap(), options, "order")?;
    }
    Ok(())
}

/// Restarts the Sentinels too.
fn finish(servers: &mut [Redis], mut sentinels: Vec<Redis>, options: &[&str]) {
    sentinels.iter_mut().for_each(Redis::restart);
    restart_and_count(servers, options);
}

fn failover(program: &Path) {
    let Watched { master, replica, sentinels, stage } = start(program, "");
    drop(master);
    wait_until("the failover", PATIENCE, || {
        stage.is_silent();
        write(&sentinels, &[])
    });
    stage.is_silent();
    finish(&mut [replica], sentinels, &[]);
}

/// The old master stays one for some seconds.
fn handover(program: &Path) {
    let set = start(program, "");
    await_answer(&set.sentinels[0], &["sentinel", "failover", "main"], "OK");
    wait_until("the handover", PATIENCE, || {
        set.stage.is_silent();
        expect(set.master.info("master_link_status") == "up", &"two masters")
    });
    set.stage.serves();
    finish(&mut [set.replica, set.master], set.sentinels, &[]);
}

fn dead_master(program: &Path) {
    let announcing = format!("replica-priority 0\n{POD_ADDRESSES}\nreplica-announce-ip 127.0.0.4");
    let Watched { master, replica, sentinels, stage } = start(program, &announcing);
    let address = master.address();
    drop(master);
    for sentinel in &sentinels {
        await_answer(sentinel, &["info"], "status=odown");
    }
    let audit = stage.drill("dead-master", "no master found", || write(&sentinels, &[]));
    assert!(warns_of_loss(&audit) && audit["verdicts"][0]["message"].as_str().unwrap().contains(&address), "{audit:#}");
    assert!(sentinels[2].cli(&["sentinel", "master", "main"]).contains("down-after-milliseconds\n3000\n"));
    assert!(sentinels[2].cli(&["sentinel", "get-master-addr-by-name", "main"]).starts_with("127.0.0.4\n"));
    finish(&mut [replica], sentinels, &[]);
}

fn lost_quorum(program: &Path) {
    let Watched { master, replica, mut sentinels, .. } = start(program, "");
    sentinels.truncate(1);
    let stage = Loopback::new(replicated(2), [&master, &replica, &sentinels[0]]);
    await_answer(&sentinels[0], &["sentinel", "ckquorum", "main"], "NOQUORUM");
    assert_eq!(stage.await_reason("no-quorum")["verdicts"][0]["state"], "degraded");
    drop(master);
    let audit = stage.drill("dead-master", "no master found", || write(&sentinels, &[]));
    assert!(audit["nextSteps"][0]["command"].as_str().unwrap().contains("SENTINEL FAILOVER main"), "{audit:#}");
    finish(&mut [replica], sentinels, &[]);
}

fn tilt(program: &Path) {
    let Watched { master, replica, sentinels, stage } = start(program, "");
    stall(&sentinels, &master);
    assert_eq!(stage.await_reason("tilt")["verdicts"][0]["state"], "degraded");
    drop(master);
    for sentinel in &sentinels {
        await_answer(sentinel, &["sentinel", "master", "main"], "disconnected");
    }
    stage.drill("tilt", "refused", || write(&sentinels, &[]));
    finish(&mut [replica], sentinels, &[]);
}

fn disagreement(program: &Path) {
    let (set, foreign) = (start(program, ""), Redis::start(program, CONF));
    set.sentinels[2].cli(&["sentinel", "remove", "main"]);
    set.sentinels[2].cli(&["sentinel", "monitor", "main", "127.0.0.1", &foreign.port.to_string(), "2"]);
    set.stage.drill("sentinels-disagree", "missing", || {
        write(&set.sentinels[2..], &[])?;
        expect(set.master.cli(&["del", "order"]).trim() == "1", &"a write is missing")
    });
    finish(&mut [set.master, set.replica], set.sentinels, &[]);
}

fn merged(program: &Path) {
    let set = start(program, "");
    let _foreign = start_sentinel(program, &set.master);
    let audit = set.stage.await_reason("foreign-sentinels");
    assert_eq!(audit["verdicts"][0]["state"], "degraded");
    let listed = set.stage.shell(audit["nextSteps"][0]["command"].as_str().unwrap()).done();
    assert_eq!(listed.matches("runid").count(), 3, "{listed}");
    finish(&mut [set.master, set.replica], set.sentinels, &[]);
}

fn missing_password(program: &Path) {
    let Watched { master, replica, sentinels, stage } = start(program, "replica-priority 0");
    let file = master.folder.join("password");
    fs::write(&file, "hush\n").unwrap();
    replica.cli(&["config", "set", "masterauth", "hush"]);
    master.cli(&["config", "set", "requirepass", "hush"]);
    master.cli(&["-a", "hush", "client", "kill", "type", "normal"]);
    for sentinel in &sentinels {
        await_answer(sentinel, &["info"], "status=odown");
    }
    stage
        .with("--live-password-file", &file)
        .drill("sentinels-cut-off", "no master found", || write(&sentinels, &["-a", "hush"]));
    finish(&mut [master, replica], sentinels, &["-a", "hush"]);
}

/// Sentinels in a workload of their own have looked up an address that the master no longer has.
fn stale_address(program: &Path) {
    let master = Redis::start(program, &format!("{CONF}\n{POD_ADDRESSES}"));
    seed(&master, &[]);
    let replica = start_replica(program, &master, POD_ADDRESSES);
    let sentinels: Vec<Redis> = (0..3).map(|_| start_sentinel(program, &master)).collect();
    let mut servers = [master, replica];
    let stage_with = |host: &str| {
        let script = format!(
            "IP=$(nslookup {host} | tail -n 1); echo sentinel monitor main $IP 6379 2 > s.conf; exec redis-sentinel s.conf"
        );
        let watch = statefulset("watch").namespace("shop").replicas(3).command(&["sh", "-c", &script]).build();
        let mut stage = Loopback::of_pods(replicated(2), &servers, &[("cart-read", json!({"app": "cart"}))], &[watch]);
        stage.arguments.extend(sentinels.iter().map(|sentinel| format!("--live-address=watch={}", sentinel.address())));
        stage
    };
    let lose_master = || {
        let gone = free_port().to_string();
        for sentinel in &sentinels {
            sentinel.cli(&["sentinel", "remove", "main"]);
        }
        for sentinel in &sentinels {
            sentinel.cli(&["sentinel", "monitor", "main", "127.0.0.1", &gone, "2"]);
            sentinel.cli(&["sentinel", "set", "main", "down-after-milliseconds", "3000"]);
        }
        for sentinel in &sentinels {
            await_answer(sentinel, &["sentinel", "master", "main"], "s_down");
        }
    };
    let stage = stage_with("cart-0.cart");
    stage.serves();
    lose_master();
    let audit = stage.drill("dead-master", "no master found", || write(&sentinels, &[]));
    assert!(audit["verdicts"][0]["message"].as_str().unwrap().contains("no Sentinel watches the master"), "{audit:#}");

    // Nothing shows that this master is theirs, so the step has no command.
    lose_master();
    let advice = stage_with("wiki-0.wiki").await_advice("dead-master");
    assert!(advice.contains("of StatefulSet shop/cart; if it is theirs"), "{advice}");
    for command in advice.split('`').skip(1).step_by(2) {
        for sentinel in &sentinels {
            assert_eq!(sentinel.cli(&command.split(' ').collect::<Vec<_>>()).trim(), "OK", "{command}");
        }
    }
    wait_until("the master", PATIENCE, || write(&sentinels, &[]));
    finish(&mut servers, sentinels, &[]);
}
