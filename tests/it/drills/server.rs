//! Drills on one server.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::path::Path;

use serde_json::json;

use super::{
    CONF, Certificates, Loopback, Stage as _, await_answer, programs, restart_and_count, run_all, seed, warns_of_loss,
    write, write_with,
};
use crate::support::command::piped;
use crate::support::control_plane::{free_port, run, run_folder};
use crate::support::redis::{Redis, redis_cli};
use crate::support::statefulset::statefulset;

#[test]
fn first_suggested_step_resolves_each_standalone_outage() {
    run_all(&[full, failing_save, busy, loading, expired_certificate, without_config]);
}

fn fill(server: &Redis, keys: u32, bytes: u32) {
    let commands: String = (0..keys).map(|key| format!("setrange {key} {bytes} x\n")).collect();
    run(redis_cli().args(["-p", &server.port.to_string()]), &commands).done();
}

fn full(program: &Path) {
    let server = Redis::start(program, &format!("{CONF}\nmaxmemory 8mb\nmaxmemory-policy allkeys-lru"));
    let stage = Loopback::alone(&server);
    fill(&server, 200, 60_000);
    assert_ne!(server.info("evicted_keys"), "0");
    stage.serves();
    // Room for the numbered keys, so that none is evicted.
    server.cli(&["config", "set", "maxmemory", "9mb"]);
    seed(&server, &[]);
    for policy in ["noeviction", "volatile-lru"] {
        let code = |more: &[&str]| stage.run(more).code;
        let by_findings = code(&[]);
        assert_eq!(code(&["--fail-on", "outage"]), 0);
        server.cli(&["config", "set", "maxmemory-policy", policy]);
        server.cli(&["config", "set", "maxmemory", "6mb"]);
        assert_eq!((code(&[]), code(&["--fail-on", "outage"])), (by_findings, 15));
        assert!(!warns_of_loss(&stage.drill("full", "OOM", || write(&server))));
    }
    // The advice is to remove data before the next restart, which brings back the old maxmemory.
    server.cli(&["eval", "for key = 0, 199 do redis.call('del', key) end", "0"]);
    restart_and_count(&mut [server], &[]);
}

fn failing_save(program: &Path) {
    let server = Redis::start(program, "save 3600 1\nstop-writes-on-bgsave-error no");
    let stage = Loopback::alone(&server);
    seed(&server, &[]);
    fs::create_dir(server.folder.join("dump.rdb")).unwrap();
    server.cli(&["bgsave"]);
    await_answer(&server, &["info"], "rdb_last_bgsave_status:err");
    stage.serves();
    let step = stage.report()["audit"]["nextSteps"][0].to_string();
    assert!(step.contains("--live-address") && step.contains("--from-dump"), "{step}");
    server.cli(&["config", "set", "stop-writes-on-bgsave-error", "yes"]);

    // The ACL user of the manual suffices for the verdict.
    let rights = include_str!("../../../docs/audit.md").lines().find(|line| line.starts_with("-@all ")).unwrap();
    server.cli(&["acl", "setuser", "auditor", "on", ">hush"].into_iter().chain(rights.split(' ')).collect::<Vec<_>>());
    fs::write(server.folder.join("password"), "hush").unwrap();
    let mut as_auditor = Loopback::alone(&server).with("--live-password-file", &server.folder.join("password"));
    as_auditor.arguments.push("--live-user=auditor".to_owned());
    as_auditor.await_reason("save-failing");
    assert!(warns_of_loss(&stage.drill("save-failing", "MISCONF", || write(&server))));
    fs::remove_dir(server.folder.join("dump.rdb")).unwrap();
    restart_and_count(&mut [server], &[]);
}

fn without_config(program: &Path) {
    let server = Redis::start(program, "save 3600 1\nmaxmemory 8mb\nrename-command CONFIG \"\"");
    let stage = Loopback::new(statefulset("cart").args(&["--maxmemory", "8mb"]), [&server]);
    seed(&server, &[]);
    stage.serves();
    fill(&server, 1, 10_000_000);
    let step = stage.await_advice("full");
    assert!(
        step.contains("can lose data") && step.contains("restarts its Pods") && !step.contains("next restart"),
        "{step}"
    );

    server.cli(&["del", "0"]);
    fs::create_dir(server.folder.join("dump.rdb")).unwrap();
    server.cli(&["bgsave"]);
    await_answer(&server, &["set", "order", "1"], "MISCONF");
    let step = stage.await_reason("save-failing")["nextSteps"][0].to_string();
    assert!(step.contains("don't restart") && !step.contains("kubectl edit"), "{step}");
    fs::remove_dir(server.folder.join("dump.rdb")).unwrap();
    restart_and_count(&mut [server], &[]);
}

fn busy(program: &Path) {
    let server = Redis::start(program, &format!("{CONF}\nlua-time-limit 50\nrequirepass hush"));
    let file = server.folder.join("password");
    let stage = Loopback::alone(&server).with("--live-password-file", &file);
    fs::write(&file, "only-ours-is-wrong").unwrap();
    assert_eq!(stage.is_silent()["verdicts"][0]["state"], "unknown");
    let gate = stage.run(&["--fail-on", "outage"]);
    assert!(gate.code == 1 && gate.err.contains("1 of 1 set of servers could not be judged"), "{}", gate.err);
    fs::write(&file, "hush\n").unwrap();
    stage.serves();
    let steps = stage.report()["audit"]["nextSteps"].to_string();
    assert!(steps.contains("plimsoll adopt sts/cart -n shop --live-password-file "), "{steps}");
    seed(&server, &["-a", "hush"]);
    let mut script = TcpStream::connect(server.address()).unwrap();
    script.write_all(b"AUTH hush\r\nEVAL 'while true do end' 0\r\n").unwrap();
    let client = || write_with(server.port, &["-a", "hush"], "order");
    stage.drill("busy", "BUSY", client);

    let library = "#!lua name=stuck\nredis.register_function('spin', function() while true do end end)";
    let loaded = server.cli(&["-a", "hush", "function", "load", library]);
    // Redis 6 has no functions.
    if !loaded.contains("unknown command") {
        script.write_all(b"FCALL spin 0\r\n").unwrap();
        stage.drill("busy", "FUNCTION KILL", client);
    }
    restart_and_count(&mut [server], &["-a", "hush"]);
}

fn loading(program: &Path) {
    let first = Redis::start(program, "rdbcompression no");
    // A server that loads answers once in 2 MB.
    fill(&first, 400, 150_000);
    seed(&first, &[]);
    first.cli(&["save"]);
    Loopback::alone(&first).serves();
    let slowly = "key-load-delay 32000";
    let server = Redis::start(program, &format!("dir {}\n{slowly}", first.folder.display()));
    Loopback::alone(&server).drill("loading", "LOADING", || write(&server));
    let conf = server.folder.join("redis.conf");
    fs::write(&conf, fs::read_to_string(&conf).unwrap().replace(slowly, "")).unwrap();
    restart_and_count(&mut [server], &[]);
}

fn expired_certificate(program: &Path) {
    let (certificates, folder, port) = (Certificates::new(), run_folder("tls"), free_port());
    let mut server = Redis::start(program, &certificates.configure(&folder, port));
    seed(&server, &[]);
    let plain = std::mem::replace(&mut server.port, port);
    let (file, authority) = (folder.join("cert"), folder.join("ca-cert"));
    let set = statefulset("cart").args(&["--tls-cert-file", file.to_str().unwrap()]);
    let stage = Loopback::new(set, [&server]).with("--live-ca", &authority);
    fs::write(&file, &certificates.renewed).unwrap();
    let client = || write_with(port, &["--tls", "--cacert", authority.to_str().unwrap()], "order");
    stage.drill("certificate-expired", "certificate verify failed", client);
    stage.serves();
    server.port = plain;
    restart_and_count(&mut [server], &[]);
}

#[test]
fn suggested_step_ends_a_long_client_pause_on_valkey() {
    let Some(program) = programs().into_iter().find(|it| it.with_file_name("valkey-server").exists()) else { return };
    let server = Redis::start(&program, CONF);
    let stage = Loopback::of(vec!["audit".to_owned(), format!("--live-address={}", server.address())]);
    seed(&server, &[]);
    server.cli(&["client", "pause", "20000", "write"]);
    stage.serves();
    server.cli(&["client", "pause", "900000", "write"]);
    stage.drill("paused", "", || write(&server));
    restart_and_count(&mut [server], &[]);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn live_audit_of_200_servers_connects_once_each_and_repeats_no_query() {
    let Some(program) = programs().into_iter().next() else { return };
    let servers: Vec<Redis> = (0..200).map(|_| Redis::start(&program, "save \"\"\nmaxmemory 100mb\nhz 1")).collect();
    let (mut sets, mut arguments) = (Vec::new(), vec!["audit".to_owned(), "--from-dump=-".to_owned()]);
    for (number, server) in servers.iter().enumerate() {
        sets.push(statefulset(&format!("cache-{number}")).namespace("shop").args(&["--maxmemory", "100mb"]).build());
        arguments.push(format!("--live-address=cache-{number}={}", server.address()));
        server.cli(&["config", "resetstat"]);
    }
    let out = piped(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), json!(sets).to_string()).out;
    assert!(out.contains("\n200 sets of servers are serving.") && !out.contains("Running servers"), "{out}");
    for server in &servers {
        let info = server.cli(&["info", "all"]);
        let mut calls: Vec<&str> =
            info.lines().filter_map(|line| line.strip_prefix("cmdstat_")?.split(',').next()).collect();
        calls.sort_unstable();
        assert_eq!(calls, ["config|get:calls=2", "config|resetstat:calls=1", "info:calls=1", "latency|latest:calls=1"]);
        // The second is the one that asks.
        assert!(info.contains("total_connections_received:2\r"), "{info}");
    }
}
