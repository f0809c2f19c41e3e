//! Healthy replication gives no finding, however busy or new it is; broken replication does.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::{audit, messages, signal, write};
use crate::servers::live::servers_at_hand;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::left_out::first_or_all;
use crate::support::redis::Redis;

const TEST: &str = "the replication of running servers";
const LAG: &str = "live-replication-lag";
const CONF: &str = "save \"\"\nmaxmemory 100mb";

fn wait_for(server: &Redis, field: &str, value: &str) {
    wait_until(field, PATIENCE, || {
        let now = server.info(field);
        if now == value { Ok(()) } else { Err(now) }
    });
}

/// Writes a key and waits for both replicas' offsets, because the audit takes a replica at offset 0 to be loading.
fn await_first_acknowledgements(master: &Redis) {
    master.cli(&["set", "key", "first"]);
    wait_until("the replicas' acknowledgements", PATIENCE, || {
        let now = master.cli(&["info", "replication"]);
        if now.matches("state=online").count() == 2 && !now.contains(",offset=0,") { Ok(()) } else { Err(now) }
    });
}

#[test]
fn ten_audits_of_a_busy_master_with_two_replicas_find_nothing() {
    for (name, program) in first_or_all(servers_at_hand(TEST)) {
        let master = Redis::start(&program, &format!("{CONF}\nrepl-backlog-size 64kb"));
        let replicas = [0, 1].map(|_| Redis::start(&program, &format!("{CONF}\nreplicaof 127.0.0.1 {}", master.port)));
        for replica in &replicas {
            wait_for(replica, "master_link_status", "up");
            replica.settle();
        }
        await_first_acknowledgements(&master);
        let addresses = [master.address(), replicas[0].address(), replicas[1].address()];
        let is_writing = AtomicBool::new(true);
        // About 4 MB a second: sixty backlogs between two acknowledgements.
        let keys = std::iter::from_fn(|| {
            std::thread::park_timeout(Duration::from_millis(5));
            is_writing.load(Ordering::Relaxed).then(|| "key".to_owned())
        });
        let answers: Vec<_> = std::thread::scope(|scope| {
            scope.spawn(|| write(&master, keys, 20_000));
            let answers = std::panic::catch_unwind(|| (0..10).map(|_| audit(&addresses, &[])).collect());
            is_writing.store(false, Ordering::Relaxed);
            answers.unwrap()
        });
        assert!(master.info("master_repl_offset").parse::<u64>().unwrap() > 1 << 20, "{name}: the master was idle");
        for answer in &answers {
            assert_eq!((answer.code, messages(answer).len()), (0, 0), "{name}: {}", answer.out);
        }

        let process = replicas[0].info("process_id");
        signal(&process, "-STOP");
        write(&master, (0..100).map(|_| "key".to_owned()), 20_000);
        let found = messages(&audit(&addresses[..1], &[]));
        let replication = master.cli(&["info", "replication"]);
        signal(&process, "-CONT");
        assert!(found.get(LAG).is_some_and(|lag| lag.contains("mb behind")), "{name}: {found:#?}\n{replication}");
    }
}

#[test]
fn unsynced_replica_is_reported_for_a_wrong_password_but_not_a_pending_sync() {
    for (name, program) in first_or_all(servers_at_hand(TEST)) {
        let master = Redis::start(&program, &format!("{CONF}\nrepl-diskless-sync yes\nrepl-diskless-sync-delay 5"));
        let follow = format!("{CONF}\nreplicaof 127.0.0.1 {}\nmasteruser nobody\nmasterauth wrong", master.port);
        let (locked_out, new) = (Redis::start(&program, &follow), Redis::start(&program, CONF));
        new.settle();
        new.cli(&["replicaof", "127.0.0.1", &master.port.to_string()]);
        let answer = audit(&[new.address(), locked_out.address()], &["--live-timeout", "5s"]);
        assert_eq!(answer.json()["findings"].as_array().unwrap().len(), 1, "{name}: {}", answer.out);
        assert_eq!(messages(&answer)[LAG], format!("{}: has never synced with its master", locked_out.address()));
    }
}

#[test]
fn replica_loading_its_rdb_file_is_not_reported_as_lagging() {
    // Redis 6 can't be made to answer while it loads slowly.
    let servers = servers_at_hand(TEST).into_iter().filter(|(name, _)| !name.starts_with("redis-6"));
    for (name, program) in first_or_all(servers) {
        let master = Redis::start(&program, &format!("{CONF}\nrdbcompression no"));
        write(&master, (0..3000).map(|key| key.to_string()), 2000);
        master.cli(&["save"]);
        let slowly = "key-load-delay 100000\nloading-process-events-interval-bytes 1024";
        let conf = format!("{CONF}\n{slowly}\ndir {}\nreplicaof 127.0.0.1 {}", master.folder.display(), master.port);
        let replica = Redis::start(&program, &conf);
        replica.settle();
        let found = messages(&audit(&[replica.address()], &[]));
        assert_eq!(replica.info("loading"), "1", "{name}");
        assert!(!found.contains_key(LAG), "{name}: {found:#?}");
    }
}
