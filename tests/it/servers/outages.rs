//! Starts, logins and stops that Plimsoll and real servers both judge: there is a finding exactly where the server fails.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::live::{installed, servers_at_hand};
use crate::rules::outages::{findings, set};
use crate::support::control_plane::{Identity, PATIENCE, Server, free_port, run, run_folder, wait_until};
use crate::support::left_out::left_out;
use crate::support::redis::{Redis, redis_cli};

/// Lists the servers from 7.0 on, each with the image of its version.
pub(super) fn images_and_servers(test: &str) -> Vec<(String, PathBuf)> {
    let servers = servers_at_hand(test).into_iter().filter(|(name, _)| !name.starts_with("redis-6"));
    servers.map(|(name, path)| (name.replace("redis-", "redis:").replace("valkey-", "valkey/valkey:"), path)).collect()
}

/// Writes a certificate with its key and CA, and an ACL file.
fn write_files() -> String {
    let (folder, identity) = (run_folder("outage-files"), Identity::for_loopback());
    let users = "user default on nopass ~* +@all\n".to_owned();
    for (name, text) in
        [("ca", identity.authority), ("crt", identity.certificate), ("key", identity.key), ("acl", users)]
    {
        fs::write(folder.join(name), text).unwrap();
    }
    folder.display().to_string()
}

/// Turns directives with `;` between them into lines. `CERT`, `KEY`, `CA` and `ACL` stand for those that name a file.
fn lines(directives: &str, files: &str) -> String {
    let mut text = String::new();
    for directive in directives.split("; ") {
        let line = match directive {
            "CERT" => format!("tls-cert-file {files}/crt\n"),
            "KEY" => format!("tls-key-file {files}/key\n"),
            "CA" => format!("tls-ca-cert-file {files}/ca\n"),
            "ACL" => format!("aclfile {files}/acl\n"),
            line => format!("{line}\n"),
        };
        text.push_str(&line);
    }
    text
}

/// A container that starts a server with these lines as its file.
pub(super) fn container(image: &str, conf: &str, option: &str) -> Value {
    let script = format!("cat > /tmp/r.conf <<'EOF'\n{conf}\nEOF\nexec redis-server /tmp/r.conf {option}");
    json!({"image": image, "command": ["sh", "-c", script]})
}

pub(super) fn starts(program: &Path, conf: &str) -> bool {
    let folder = run_folder("outage-start");
    fs::write(folder.join("r.conf"), format!("bind 127.0.0.1\ndir {}\n{conf}", folder.display())).unwrap();
    let mut server = Server::start("redis", Command::new(program).arg(folder.join("r.conf")), &folder).unwrap();
    wait_until("a start or an exit", PATIENCE, || match server.check_alive() {
        Err(_) => Ok(false),
        Ok(()) if server.log().contains("Ready to accept") => Ok(true),
        Ok(()) => Err(server.log()),
    })
}

#[test]
#[ignore = "long: starts each server 16 times"]
fn config_conflicts_are_reported_where_real_servers_exit() {
    let files = write_files();
    for (image, program) in images_and_servers("conflicts") {
        for (directives, is_fatal) in [
            ("tls-port OTHER; CERT; KEY; CA", false),
            ("tls-port OTHER; CERT; KEY", true),
            ("tls-port OTHER; CERT; KEY; tls-auth-clients optional", true),
            ("tls-port OTHER; CERT; KEY; tls-auth-clients no", false),
            ("tls-port OTHER; CERT; KEY; tls-auth-clients no; tls-replication yes", true),
            ("tls-port OTHER; CERT; KEY; tls-auth-clients no; tls-cluster yes", true),
            ("tls-port OTHER; CERT; CA", true),
            ("tls-replication yes", true),
            ("tls-port OWN; CERT; KEY; CA", true),
            ("port 0", true),
            ("ACL", false),
            ("ACL; user app on", true),
            ("cluster-enabled yes; cluster-port OTHER; replicaof 127.0.0.1 OTHER", true),
            ("cluster-enabled yes; cluster-port OTHER", false),
            ("cluster-enabled yes; cluster-port OWN", true),
            ("cluster-enabled yes; port 65001", true),
        ] {
            let directives = format!("port OWN; {directives}").replace("OWN", &free_port().to_string());
            let conf = lines(&directives.replace("OTHER", &free_port().to_string()), &files);
            assert_eq!(starts(&program, &conf), !is_fatal, "{image} with {directives}");
            let found = findings("config-not-accepted", &set("main", 1, container(&image, &conf, "")));
            assert_eq!(found.len(), usize::from(is_fatal), "{image} with {directives}");
        }
    }
}

const APP: &str = "user default off; user app on >a ~* &* +@all";

#[test]
#[ignore = "long: waits for 12 replicas of each server"]
fn replicas_are_reported_if_real_masters_refuse_them() {
    let files = write_files();
    for (image, program) in images_and_servers("refused replicas") {
        for (of_master, of_replica, is_refused) in [
            ("tls-port TLS; CERT; KEY; CA", "replicaof HOST TLS", true),
            ("tls-port TLS; CERT; KEY; CA", "replicaof HOST TLS; tls-replication yes; CERT; KEY; CA", false),
            ("tls-port TLS; CERT; KEY; CA", "replicaof HOST PLAIN", false),
            ("hz 10", "replicaof HOST PLAIN; tls-replication yes; CERT; KEY; CA", true),
            (APP, "replicaof HOST PLAIN; masterauth a", true),
            (APP, "replicaof HOST PLAIN; masterauth a; masteruser app", false),
            (APP, "replicaof HOST PLAIN; masterauth a; masteruser other", true),
            ("user app >a +@all", "replicaof HOST PLAIN; masterauth a; masteruser app", true),
            ("user default on >a +@all -@dangerous", "replicaof HOST PLAIN; masterauth a", true),
            ("user default on nopass ~* +@all -@admin", "replicaof HOST PLAIN", true),
            ("user default on >a +@all -@dangerous +psync +replconf", "replicaof HOST PLAIN; masterauth a", false),
            ("user default on >a +@all -psync", "replicaof HOST PLAIN; masterauth a", false),
        ] {
            let tls = free_port().to_string();
            let of_master = lines(&of_master.replace("TLS", &tls), &files);
            let master = Redis::start(&program, &format!("repl-diskless-sync no\n{of_master}"));
            let of_replica = lines(&of_replica.replace("TLS", &tls).replace("PLAIN", &master.port.to_string()), &files);
            let replica =
                Redis::start(&program, &format!("repl-timeout 2\n{}", of_replica.replace("HOST", "127.0.0.1")));
            let syncs = wait_until("a sync, or a third attempt", PATIENCE, || {
                let log = fs::read_to_string(replica.folder.join("redis.log")).unwrap();
                let is_up = replica.info("master_link_status") == "up";
                if is_up || log.matches("REPLICA sync started").count() > 2 { Ok(is_up) } else { Err(log) }
            });
            assert_eq!(syncs, !is_refused, "{image}: {of_master}{of_replica}");
            let manifests = set("main", 1, container(&image, &format!("port {}\n{of_master}", master.port), ""))
                + &set("copy", 1, container(&image, &of_replica.replace("HOST", "main-0.main"), ""));
            let found = findings("replication-cannot-authenticate", &manifests);
            assert_eq!(found.len(), usize::from(is_refused), "{image}: {of_master}{of_replica}");
        }
    }
}

/// Returns true once two Sentinels know the master's run id and each other; false if they don't within `SETTLED` seconds.
fn watch_together(program: &Path, conf: &str) -> bool {
    /// Five rounds of their greetings.
    const SETTLED: u64 = 10;
    let sentinels = [Redis::start_sentinel(program, conf), Redis::start_sentinel(program, conf)];
    wait_until("Sentinels that have settled", PATIENCE, || {
        let master = sentinels[0].cli(&["sentinel", "master", "main"]);
        let is_watched = master.contains("num-other-sentinels\n1") && !master.contains("runid\n\n");
        let uptime: u64 = sentinels[1].info("uptime_in_seconds").parse().unwrap();
        if is_watched || uptime > SETTLED { Ok(is_watched) } else { Err(master) }
    })
}

#[test]
#[ignore = "long: gives Sentinels ten seconds to find each other"]
fn sentinels_are_reported_if_real_masters_refuse_them() {
    const AS_APP: &str = "sentinel monitor main HOST PLAIN 2; sentinel auth-pass main a; sentinel auth-user main app";
    const LEAST: &str = "user app on >a &* +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info \
                         +client +script|kill";
    let files = write_files();
    let Some((image, program)) = images_and_servers("refused Sentinels").pop() else { return };
    for (of_master, of_sentinel, is_refused) in [
        ("tls-port TLS; CERT; KEY; CA", "sentinel monitor main HOST TLS 2", true),
        ("tls-port TLS; CERT; KEY; CA", "sentinel monitor main HOST TLS 2; tls-replication yes; CERT; KEY; CA", false),
        (APP, "sentinel monitor main HOST PLAIN 2; sentinel auth-pass main a", true),
        (LEAST, AS_APP, false),
        ("user app on >a &* +@all -@dangerous", AS_APP, true),
        ("user app on >a ~* +@all", AS_APP, true),
    ] {
        let tls = free_port().to_string();
        let of_master = lines(&of_master.replace("TLS", &tls), &files);
        let master = Redis::start(&program, &of_master);
        let conf = lines(&of_sentinel.replace("TLS", &tls).replace("PLAIN", &master.port.to_string()), &files);
        assert_eq!(watch_together(&program, &conf.replace("HOST", "127.0.0.1")), !is_refused, "{of_master}{conf}");
        let conf = format!("sentinel resolve-hostnames yes\n{}", conf.replace("HOST", "main-0.main"));
        let manifests = set("main", 1, container(&image, &format!("port {}\n{of_master}", master.port), ""))
            + &set("watch", 3, container(&image, &conf, "--sentinel"));
        let found = findings("replication-cannot-authenticate", &manifests);
        assert_eq!(found.len(), usize::from(is_refused), "{of_master}{conf}");
    }
}

#[test]
fn probes_are_reported_if_a_real_client_fails() {
    const TLS: &str = "redis-cli -p TLS --tls --cacert FILES/ca";
    let Some((_, program)) = installed() else { return left_out("failing probes", "no redis-server is installed") };
    let files = write_files();
    for (directives, probe, fails) in [
        ("tls-port TLS; CERT; KEY; CA", format!("{TLS} ping"), true),
        ("tls-port TLS; CERT; KEY; CA", format!("{TLS} --cert FILES/crt --key FILES/key ping"), false),
        ("tls-port TLS; CERT; KEY; CA; tls-auth-clients optional", format!("{TLS} ping"), false),
        (APP, "redis-cli -p PLAIN -a a ping | grep PONG".to_owned(), true),
        (APP, "redis-cli -p PLAIN -a a ping".to_owned(), false),
        (APP, "redis-cli -p PLAIN --user app -a a ping | grep PONG".to_owned(), false),
        ("user default on >a +@read", "redis-cli -p PLAIN -a a ping | grep PONG".to_owned(), true),
        ("user app off >a", "redis-cli -p PLAIN --user app -a a ping | grep PONG".to_owned(), false),
    ] {
        let tls = free_port().to_string();
        let conf = lines(&directives.replace("TLS", &tls), &files);
        let server = Redis::start(&program, &conf);
        let probe = probe.replace("TLS", &tls).replace("PLAIN", &server.port.to_string()).replace("FILES", &files);
        let script = probe.replace("redis-cli", redis_cli().get_program().to_str().unwrap());
        assert_eq!(Command::new("sh").args(["-c", &script]).output().unwrap().status.success(), !fails, "{probe}");
        let mut container = container("redis:7.4.9", &format!("port {}\n{conf}", server.port), "");
        container["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", probe]}});
        assert_eq!(findings("probe-cannot-pass", &set("main", 1, container)).len(), usize::from(fails), "{probe}");
    }
}

/// Returns true if the server takes the place of the shell, and so gets its signals.
fn replaces_shell(shell: &[&str], script: &str, file: &str) -> bool {
    let (folder, port) = (run_folder("outage-shell"), free_port().to_string());
    let (path, pid) = (folder.join("start.sh"), folder.join("pid"));
    let server = format!("redis-server --bind 127.0.0.1 --port {port} --dir {}", folder.display());
    fs::write(&path, format!("#!/bin/sh\n{}\n", file.replace("SERVER", &server))).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    let script = script.replace("SERVER", &server).replace("FILE", path.to_str().unwrap());
    let mut command = Command::new("sh");
    command.args(["-c", "echo $$ > \"$0\"; exec \"$@\""]).arg(&pid).args(shell).args(["-c", &script]);
    let _shell = Server::start("shell", &command, &folder).unwrap();
    let info = wait_until("the server", PATIENCE, || {
        let info = run(redis_cli().args(["-p", &port, "info", "server"]), "").stdout;
        if info.is_empty() { Err("no answer".to_owned()) } else { Ok(info) }
    });
    run(redis_cli().args(["-p", &port, "shutdown", "nosave"]), "");
    let own = format!("process_id:{}", fs::read_to_string(pid).unwrap().trim());
    info.lines().any(|line| line.trim() == own)
}

#[test]
#[ignore = "long: starts a server from 24 scripts"]
fn stop_signal_lost_is_reported_where_a_real_shell_does_not_exec() {
    const TEST: &str = "shells that stay";
    if installed().is_none() || !Path::new("/etc/debian_version").exists() {
        return left_out(TEST, "it needs Debian's dash and redis-server");
    }
    for (real, image, shell) in [
        (&["dash"][..], "redis:7.4.9", "sh"),
        (&["bash"][..], "redis:7.4.9", "bash"),
        (&["busybox", "sh"][..], "redis:7.4.9-alpine", "sh"),
    ] {
        for (script, file) in [
            ("SERVER", ""),
            ("echo a\nSERVER\n", ""),
            ("echo a && exec SERVER", ""),
            ("SERVER; echo a", ""),
            ("SERVER | cat", ""),
            ("if true; then SERVER; fi", ""),
            ("FILE", "SERVER"),
            ("FILE", "exec SERVER"),
        ] {
            let server = "redis-server --save '60 1'";
            let command = json!([shell, "-c", script.replace("SERVER", server).replace("FILE", "/s/start.sh")]);
            let mounts = json!([{"name": "s", "mountPath": "/s"}]);
            let volumes = r#""volumes":[{"name":"s","configMap":{"name":"s","defaultMode":493}}],"containers":"#;
            let workload = set("main", 1, json!({"image": image, "command": command, "volumeMounts": mounts}));
            let data = json!({"start.sh": format!("#!/bin/sh\n{}\n", file.replace("SERVER", server))});
            let metadata = json!({"name": "s", "namespace": "shop"});
            let config_map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data});
            let manifests = format!("{}---\n{config_map}", workload.replace(r#""containers":"#, volumes));
            let is_reported = !findings("stop-signal-lost", &manifests).is_empty();
            assert_eq!(is_reported, !replaces_shell(real, script, file), "{real:?} -c {script:?} with {file:?}");
        }
    }
}

#[test]
fn lone_cluster_node_and_lone_sentinel_fail_their_health_checks() {
    let Some((_, program)) = installed() else { return left_out("lone peers", "no redis-server is installed") };
    let node = Redis::start(&program, &format!("cluster-enabled yes\ncluster-port {}", free_port()));
    assert!(node.cli(&["cluster", "info"]).contains("cluster_state:fail"));
    let master = Redis::start(&program, "");
    let sentinel = Redis::start_sentinel(&program, &format!("sentinel monitor main 127.0.0.1 {} 2", master.port));
    assert!(sentinel.cli(&["sentinel", "ckquorum", "main"]).contains("NOQUORUM"));
}
