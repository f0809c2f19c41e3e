//! The steps of docs/moving-data.md, on real servers.

use std::path::Path;

use crate::servers::live::servers_at_hand;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::redis::Redis;

const PAGE: &str = include_str!("../../../docs/moving-data.md");

/// Runs the commands of a step of the page.
fn run_step(number: u32, old: &Redis, new: &Redis) {
    let (_, step) = PAGE.split_once(&format!("**{number}. ")).unwrap();
    let commands = step.split("```").nth(1).unwrap().replace("$OLD_PORT", &old.port.to_string());
    for line in commands.replace("$OLD_HOST", "127.0.0.1").replace("$OLD_PASSWORD", "secret").lines().skip(1) {
        let words: Vec<&str> = line.split(' ').map(|word| word.trim_matches('"')).collect();
        let reply = if words[0] == "old" { ask_old(old, &words[1..].join(" ")) } else { new.cli(&words[1..]) };
        assert!(!reply.is_empty() && !reply.starts_with("ERR"), "{line}: {reply}");
    }
}

fn ask_old(old: &Redis, command: &str) -> String {
    old.cli(&["-a", "secret"].into_iter().chain(command.split(' ')).collect::<Vec<_>>())
}

fn wait_for(server: &Redis, field: &str, value: &str) {
    wait_until(field, PATIENCE, || if server.info(field) == value { Ok(()) } else { Err(server.info(field)) });
}

fn move_data(from: &Path, to: &Path) {
    let old = Redis::start(from, "requirepass secret\nappendonly yes\nsave \"\"\nrepl-diskless-sync-delay 0");
    let new = Redis::start(to, "appendonly yes");
    for command in ["SET session a EX 9000", "RPUSH jobs a b", "HSET cart a b", "ZADD delayed 1 a", "SADD seen a"] {
        ask_old(&old, command);
    }
    if to.ends_with("valkey-server") {
        run_step(2, &old, &new);
    }
    run_step(3, &old, &new);
    wait_for(&new, "master_link_status", "up");
    wait_for(&new, "aof_rewrite_in_progress", "0");
    ask_old(&old, "RPUSH jobs c");
    wait_until("the same offset", PATIENCE, || {
        let line = format!("master_repl_offset:{}", new.info("master_repl_offset"));
        if ask_old(&old, "INFO replication").lines().any(|own| own.trim() == line) { Ok(()) } else { Err(line) }
    });
    run_step(4, &old, &new);
    run_step(5, &old, &new);
    wait_for(&new, "aof_rewrite_in_progress", "0");
    new.cli(&["SHUTDOWN"]);

    let restarted = Redis::start(to, &format!("appendonly yes\ndir {}", new.folder.display()));
    wait_for(&restarted, "loading", "0");
    assert!(restarted.info("db0").starts_with("keys=5,expires=1"), "{}", from.display());
    assert_eq!(restarted.cli(&["LRANGE", "jobs", "0", "-1"]), "a\nb\nc\n");
}

#[test]
fn documented_migration_steps_preserve_the_data() {
    let servers = servers_at_hand("moving_data");
    let find = |version: &str| servers.iter().find(|(name, _)| name.starts_with(version)).map(|(_, program)| program);
    for from in ["redis-7.2", "redis-7.4", "redis-8.8"].into_iter().filter_map(find) {
        for to in ["valkey-9", "redis-8.8"].into_iter().filter_map(find) {
            move_data(from, to);
        }
    }
}

#[test]
fn a_spare_server_keeps_the_keys_while_a_claim_is_added() {
    const SYNCS_AT_ONCE: &str = "repl-diskless-sync-delay 0";
    let Some((_, program)) = servers_at_hand("moving_data::spare").pop() else { return };
    let mut holder = Redis::start(&program, SYNCS_AT_ONCE);
    holder.cli(&["SET", "session", "a"]);
    for configuration in [SYNCS_AT_ONCE, "appendonly yes"] {
        holder.cli(&["CONFIG", "SET", "requirepass", "secret"]);
        let next = Redis::start(&program, configuration);
        run_step(3, &holder, &next);
        wait_for(&next, "master_link_status", "up");
        wait_for(&next, "aof_rewrite_in_progress", "0");
        run_step(5, &holder, &next);
        wait_for(&next, "aof_rewrite_in_progress", "0");
        holder = next;
    }
    holder.cli(&["SHUTDOWN"]);
    let restarted = Redis::start(&program, &format!("appendonly yes\ndir {}", holder.folder.display()));
    wait_for(&restarted, "loading", "0");
    assert_eq!(restarted.cli(&["GET", "session"]), "a\n");
}
