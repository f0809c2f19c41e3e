//! Provokes each row of the table of last words on the oldest and the newest servers, and audits a Pod that left that output.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{Certificates, await_answer, expect, programs, stall, write, write_with};
use crate::support::command::piped;
use crate::support::control_plane::{PATIENCE, free_port, run, run_folder, wait_until};
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

/// Shell scripts that end a server. `serve` starts one, and `ask` sends it a command once it answers.
const FATAL: &[(&str, &str)] = &[
    ("volume-full", "ask set a 1 & fill; serve --appendonly yes --appendfsync always"),
    ("sentinel-file-unwritable", "serve --sentinel"),
    ("config-missing", "serve absent.conf"),
    ("tls-files", "serve --tls-replication yes --tls-cert-file a --tls-key-file b --tls-ca-cert-file c"),
    ("module-failed", "serve --loadmodule ./absent.so"),
    ("module-failed", r"printf 'REDIS0009\367\201abcdefgh\002\002' > dump.rdb; serve"),
    ("not-writable", "touch a; setpriv --bounding-set -chown chown 999 a 2>&1"),
    ("not-writable", "mkdir -m 0 lost+found; ${plain:+$plain,-dac_read_search} find . 2>&1"),
    ("not-writable", "setpriv --bounding-set -setuid setpriv --reuid 999 true 2>&1"),
    (
        "loading",
        "(ask eval \"for i=1,400 do redis.call('setrange',i,50000,'x') end\" 0; cli shutdown save) & serve --rdbcompression no >/dev/null; (ask ping; kill $(cat pid)) & serve --pidfile pid --key-load-delay 20000",
    ),
    (
        "loading",
        "(ask mset a 1 b 1; cli shutdown save) & serve >/dev/null; timeout -s KILL 5 $SERVER --port 0 --unixsocket s --key-load-delay 9000000",
    ),
    ("acl-refused", "echo hush > users; serve --aclfile users"),
    ("not-writable", "mkdir -m 555 data; serve --dir data --appendonly yes"),
    ("newer-format", "echo REDIS0079 > dump.rdb; serve"),
    ("too-few-databases", r"printf 'REDIS0009\376\024\377' > dump.rdb; serve"),
    ("aof-unknown-command", r"printf '*1\r\n$4\r\nhush\r\n' > appendonly.aof; serve --appendonly yes"),
    ("aof-damaged", r"printf '*1\r\n$4\r\nPING\r\nhush\r\n' > appendonly.aof; serve --appendonly yes"),
    (
        "aof-incomplete",
        "mkdir appendonlydir; echo 'file a seq 1 type i' > appendonlydir/appendonly.aof.manifest; printf REDIS > appendonly.aof; serve --appendonly yes",
    ),
    ("snapshot-damaged", "echo hush-hush-hush > dump.rdb; serve"),
    ("snapshot-damaged", r"printf 'REDIS0009\000\005ab' > dump.rdb; serve"),
    ("nodes-file-damaged", "echo hush > nodes.conf; serve --cluster-enabled yes"),
    ("host-unresolved", "echo 'sentinel monitor main localhost 6379 2' > s.conf; serve s.conf --sentinel"),
    ("config-refused", "serve --requirepas hush"),
    ("port-taken", "PORT=$TAKEN; serve"),
    ("allocation-failed", "ask setrange a 400000000000000 x & serve --proto-max-bulk-len 900000000000000"),
    ("bug", "(ask ping; kill -SEGV $(cat pid)) & serve --pidfile pid"),
    ("shutdown", "ask shutdown nosave & serve"),
];

/// Root ignores permissions unless it gives that up.
const FUNCTIONS: &str = r#"
ulimit -c 0
[ "$(id -u)" != 0 ] || plain='setpriv --bounding-set -dac_override'
serve() { timeout -s KILL 60 $plain "$SERVER" "$@" --port $PORT --bind 127.0.0.1 2>&1; }
cli() { "${SERVER%server}cli" -p $PORT "$@" >/dev/null 2>&1; }
ask() { for _ in $(seq 3000); do cli ping && break; done; cli "$@"; }
fill() {
  mkdir appendonlydir; echo 'file full seq 1 type i' > appendonlydir/appendonly.aof.manifest
  ln -s /dev/full appendonlydir/full; ln -s /dev/full appendonly.aof
}
"#;

fn provoke(program: &Path, script: &str, taken: u16) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{FUNCTIONS}{script}")]).current_dir(run_folder("last-words")).env("SERVER", program);
    run(shell.env("PORT", free_port().to_string()).env("TAKEN", taken.to_string()), "").stdout
}

fn await_log(server: &Redis, text: &str) -> String {
    wait_until(text, PATIENCE, || {
        let log = fs::read_to_string(server.folder.join("redis.log")).unwrap();
        expect(log.contains(text), &log).map(|()| log)
    })
}

/// Returns the outputs of servers that go on running.
fn provoke_lasting(program: &Path, server: &Redis) -> Vec<(&'static str, String)> {
    let replica = Redis::start(program, &format!("replicaof 127.0.0.1 {}\nmasterauth hush", server.port));
    await_log(&replica, "AUTH");
    let sentinels = [Redis::start_sentinel(program, "")];
    stall(&sentinels, server);
    let (folder, port) = (run_folder("tls"), free_port());
    let expired = Redis::start(program, &Certificates::new().configure(&folder, port));
    write_with(port, &["--tls", "--cacert", folder.join("ca-cert").to_str().unwrap()], "a").unwrap_err();
    fs::create_dir(server.folder.join("dump.rdb")).unwrap();
    server.cli(&["bgsave"]);
    await_answer(server, &["info"], "rdb_last_bgsave_status:err");
    vec![
        // The log also quotes the failure of the master.
        ("master-refuses-login", await_log(&replica, "MISCONF")),
        ("tilt", await_log(&sentinels[0], "tilt")),
        ("certificate-expired", await_log(&expired, "Error accepting")),
        ("save-failing", write(server).unwrap_err()),
    ]
}

/// Returns the reason that the audit gives for a container that was stopped with this termination message.
fn find_reason(output: &str) -> String {
    let set = statefulset("cart").namespace("shop").container("livenessProbe", json!({"tcpSocket": {"port": 6379}}));
    let exit = json!({"exitCode": 137, "message": format!("requirepass hush\n{output}")});
    let mut pod = set.build_pod();
    pod["status"] = json!({"containerStatuses": [{"name": "redis", "restartCount": 1, "state": {"terminated": exit}}]});
    let answer = piped(&["audit", "-o", "json", "--from-dump", "-"], pod.to_string());
    assert!(!answer.out.contains("hush") && !answer.err.contains("hush"), "{}", answer.out);
    answer.json()["audit"]["incidents"][0]["reason"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn each_log_pattern_matches_the_output_of_real_servers() {
    let table = include_str!("../../../src/diagnosis/last_words.toml");
    let rows: BTreeSet<&str> =
        table.lines().filter_map(|line| line.strip_prefix("fault = \"")?.strip_suffix('"')).collect();
    let mut wrong = Vec::new();
    for program in programs() {
        let server = Redis::start(&program, "save 3600 1");
        assert_eq!(find_reason(&await_log(&server, "Ready")), "");
        let mut outputs = provoke_lasting(&program, &server);
        outputs.extend(FATAL.iter().map(|&(reason, script)| (reason, provoke(&program, script, server.port))));
        assert_eq!(rows, outputs.iter().map(|(reason, _)| *reason).collect());
        for (reason, output) in outputs.iter().filter(|(reason, output)| find_reason(output) != *reason) {
            wrong.push(format!("{}, {reason}: {output:.2500}", program.display()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
