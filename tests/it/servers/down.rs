//! Missing files, garbled passwords and moved masters: there is a finding exactly where a real server fails.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::outages::{container, images_and_servers, starts};
use crate::rules::down::findings;
use crate::rules::outages::set;
use crate::support::control_plane::{PATIENCE, Server, free_port, run, run_folder, wait_until};
use crate::support::redis::{Redis, redis_cli};

#[test]
fn a_missing_file_is_reported_where_real_servers_exit() {
    for (image, program) in images_and_servers("missing files") {
        let tls = format!(
            "tls-port {}\ntls-auth-clients no\ntls-cert-file /absent/crt\ntls-key-file /absent/key",
            free_port()
        );
        for (lines, is_fatal) in [
            ("include /absent/tuning.conf", true),
            ("include /absent/*.conf", false),
            ("logfile /opt/absent/server.log", true),
            ("logfile /opt/absent/server.log\nlogfile \"\"", false),
            ("dir /absent", true),
            ("dir /opt/absent", true),
            ("loadmodule /opt/absent/rejson.so", true),
            ("aclfile /absent/users.acl", true),
            ("unixsocket /absent/redis.sock", true),
            ("pidfile /absent/redis.pid", false),
            ("tls-cert-file /absent/crt", false),
            (&tls, true),
        ] {
            let conf = format!("port {}\n{lines}", free_port());
            assert_eq!(starts(&program, &conf), !is_fatal, "{image}: {lines}");
            let reported = findings(&set("cache", 1, container(&image, &conf, "")));
            assert_eq!(reported.len(), usize::from(is_fatal), "{image}: {lines}: {reported:?}");
        }
        assert!(!run(Command::new(&program).arg("/absent/redis.conf"), "").ok, "{image}");
        assert_eq!(findings(&set("cache", 1, json!({"image": image, "args": ["/absent/redis.conf"]}))).len(), 1);
        // The folder of a wrong subPath reads as an empty file.
        assert!(
            starts(&program, &format!("port {}\ninclude {}", free_port(), run_folder("empty").display())),
            "{image}"
        );
    }
}

fn shell(script: &str, password: &str) -> Command {
    let mut command = Command::new("env");
    command.arg(format!("REDISCLI_AUTH={password}")).args(["sh", "-c", script]);
    command
}

fn probe_passes(program: &Path, word: &str, options: &str, password: &str) -> bool {
    let port = free_port();
    let script = format!("exec {} --bind 127.0.0.1 --port {port} --save '' --requirepass {word}", program.display());
    let server = Server::start("redis", &shell(&script, password), &run_folder("password")).unwrap();
    wait_until(
        "a start",
        PATIENCE,
        || if server.log().contains("Ready to accept") { Ok(()) } else { Err(server.log()) },
    );
    let probe = format!("{} -p {port} {options} ping | grep -q PONG", redis_cli().get_program().display());
    run(&mut shell(&probe, password), "").ok
}

#[test]
fn password_mismatch_is_reported_where_a_real_probe_fails() {
    for (image, program) in images_and_servers("passwords") {
        for (word, options, password, passes) in [
            ("$REDISCLI_AUTH", "", "pw", true),
            ("$REDISCLI_AUTH", "", "pw\n", false),
            ("$REDISCLI_AUTH", "-a $REDISCLI_AUTH", "pw\n", true),
            ("$REDISCLI_AUTH", "-a \"$REDISCLI_AUTH\"", "pw\n", false),
            ("\"$REDISCLI_AUTH\"", "", "pw\n", true),
            ("\"$REDISCLI_AUTH\"", "-a $REDISCLI_AUTH", "pw\n", false),
            ("$REDISCLI_AUTH", "-a \"$(REDISCLI_AUTH)\"", "pw", false),
            ("'${REDISCLI_AUTH}'", "", "pw", false),
            ("one", "-a two", "pw", false),
            ("one", "-a one", "pw", true),
        ] {
            let case = format!("{image}: {word}, {options}, {password:?}");
            assert_eq!(probe_passes(&program, word, options, password), passes, "{case}");
            // A word in single quotes arrives as it does without a shell.
            let command = if word.starts_with('\'') {
                json!(["redis-server", "--requirepass", word.trim_matches('\'')])
            } else {
                json!(["sh", "-c", format!("exec redis-server --requirepass {word}")])
            };
            let variable =
                json!({"name": "REDISCLI_AUTH", "valueFrom": {"secretKeyRef": {"name": "cache", "key": "password"}}});
            let probe = json!({"exec": {"command": ["sh", "-c", format!("redis-cli {options} ping | grep -q PONG")]}});
            let server = set(
                "cache",
                1,
                json!({"image": image, "command": command, "env": [variable], "readinessProbe": probe}),
            );
            let metadata = json!({"name": "cache", "namespace": "shop"});
            let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"password": password}});
            assert_eq!(findings(&format!("{server}---\n{secret}")).is_empty(), passes, "{case}");
        }
    }
}

#[test]
fn a_real_sentinel_keeps_the_address_that_its_master_has_left() {
    let Some((_, program)) = images_and_servers("a moved master").pop() else { return };
    let master = Redis::start(&program, "save \"\"\nbind 127.0.0.1 127.0.0.2");
    let conf = format!("sentinel monitor main 127.0.0.2 {} 1\nsentinel down-after-milliseconds main 500", master.port);
    let sentinel = Redis::start_sentinel(&program, &conf);
    let wait_for = |words: &str| {
        wait_until(words, PATIENCE, || {
            let state = sentinel.cli(&["sentinel", "master", "main"]);
            if state.contains(words) { Ok(()) } else { Err(state) }
        });
    };
    wait_for(&master.info("run_id"));
    master.cli(&["config", "set", "bind", "127.0.0.1"]);
    master.cli(&["client", "kill", "laddr", &format!("127.0.0.2:{}", master.port)]);
    wait_for("o_down");
    assert_eq!(master.cli(&["ping"]).trim(), "PONG");
    assert!(sentinel.cli(&["sentinel", "get-master-addr-by-name", "main"]).starts_with("127.0.0.2"));
}
