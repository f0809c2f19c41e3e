//! Drills: an outage is staged on real servers, a client fails, the audit's first step is run, and the client succeeds.
//!
//! Each drill begins with a healthy twin, which must get no incident and holds numbered keys. It ends with a restart of every
//! server, and counts the keys. Those that need a kubelet are in `node/drills/`.

mod cluster;
mod dumps;
mod files;
mod last_words;
mod memory;
mod replication;
mod restarts;
mod sentinels;
mod server;
mod services;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::support::command::{conforms, plimsoll};
use crate::support::control_plane::programs::pinned;
use crate::support::control_plane::{PATIENCE, Ran, run, run_folder, wait_until};
use crate::support::left_out::{first_or_all, left_out};
use crate::support::redis::{Redis, redis_cli};
use crate::support::statefulset::{StatefulSet, statefulset};

const CONF: &str = "save 3600 1\nrepl-diskless-sync-delay 0";
/// Lets a server stand for any of the Pods of `Loopback::of_pods`.
const POD_ADDRESSES: &str = "bind 127.0.0.1 127.0.0.2 127.0.0.3 127.0.0.4 127.0.0.5\nprotected-mode no";
/// The numbered keys of each drill.
pub(crate) const KEYS: usize = 100;

/// A client's attempt to write, with the error that it got.
pub(crate) type Attempt = Result<(), String>;

/// Lists the newest Redis, the oldest Redis and the newest Valkey.
fn programs() -> Vec<PathBuf> {
    let (redis, valkey) = (pinned(&["redis-"]), pinned(&["valkey-"]));
    let mut programs = Vec::new();
    for (name, folder) in [redis.last(), redis.first(), valkey.last()].into_iter().flatten() {
        match folder {
            Some(folder) => programs.push(folder.join("redis-server")),
            None => left_out("drills", &format!("{name} is absent; run `make programs`")),
        }
    }
    programs
}

/// Runs drills side by side, since they mostly wait for the timers of servers.
fn run_all(drills: &[fn(&Path)]) {
    std::thread::scope(|scope| {
        for program in first_or_all(programs()) {
            for drill in drills {
                let (thread, program) =
                    (std::thread::Builder::new().name(program.display().to_string()), program.clone());
                thread.spawn_scoped(scope, move || drill(&program)).unwrap();
            }
        }
    });
}

/// A way to audit some servers, and a shell for the steps.
pub(crate) trait Stage {
    /// Returns the whole report.
    fn report(&self) -> Value;

    fn shell(&self, line: &str) -> Ran;

    #[track_caller]
    fn is_silent(&self) -> Value {
        let audit = self.report()["audit"].take();
        assert_eq!(audit["incidents"], json!([]), "{audit:#}");
        audit
    }

    /// Waits for the verdict `serving`, with no incident on the way.
    #[track_caller]
    fn serves(&self) {
        wait_until("the verdict `serving`", PATIENCE, || {
            let verdicts = self.is_silent()["verdicts"].take();
            expect(verdicts[0]["state"] == "serving" && verdicts[1].is_null(), &verdicts)
        });
    }

    #[track_caller]
    fn await_reason(&self, reason: &str) -> Value {
        let mut report = wait_until(reason, PATIENCE, || {
            let report = self.report();
            let incidents = report["audit"]["incidents"].as_array().unwrap();
            expect(incidents.iter().any(|it| it["reason"] == reason), &report["audit"]).map(|()| report.clone())
        });
        conforms(&report, "check.schema.json");
        assert!(!report.to_string().contains("hush"), "{report}");
        report["audit"].take()
    }

    /// Runs the first step of an outage, and returns the audit that gave it.
    #[track_caller]
    fn drill(&self, reason: &str, error: &str, client: impl Fn() -> Attempt) -> Value {
        self.drill_with(reason, error, client, || self.await_reason(reason))
    }

    /// Runs the first step of the audit that `await_audit` returns.
    #[track_caller]
    fn drill_with(
        &self,
        reason: &str,
        error: &str,
        client: impl Fn() -> Attempt,
        await_audit: impl FnOnce() -> Value,
    ) -> Value {
        let fails = || match client() {
            Err(got) => expect(got.contains(error), &got),
            Ok(()) => Err("it succeeds".to_owned()),
        };
        wait_until(&format!("the client of {reason} to fail"), PATIENCE, fails);
        let audit = await_audit();
        assert_eq!((&audit["risks"][0]["risk"], fails()), (&"dying".into(), Ok(())), "{audit:#}");
        let step = &audit["nextSteps"][0];
        assert_ne!(step["command"], "", "{step}");
        let ran = self.shell(step["command"].as_str().unwrap());
        assert!(ran.ok, "{step}: {ran:?}");
        wait_until(&format!("the client after {step}: {ran:?}"), PATIENCE, &client);
        audit
    }

    /// Waits for a cause whose step has no command, and returns the words of that step.
    #[track_caller]
    fn await_advice(&self, reason: &str) -> String {
        let step = self.await_reason(reason)["nextSteps"][0].take();
        assert_eq!(step["command"], "", "{step}");
        step["message"].as_str().unwrap().to_owned()
    }
}

/// Returns the input with which redis-cli writes the numbered keys.
pub(crate) fn set_keys() -> String {
    (0..KEYS).map(|number| format!("set key:{number} value:{number}\n")).collect()
}

pub(crate) fn get_keys() -> String {
    (0..KEYS).map(|number| format!("get key:{number}\n")).collect()
}

/// Counts the keys that have their values in the answers to `get_keys`.
pub(crate) fn count_keys(answers: &str) -> usize {
    (0..KEYS).filter(|number| answers.lines().any(|line| line == format!("value:{number}"))).count()
}

fn pipe(port: u16, options: &[&str], input: &str) -> String {
    run(redis_cli().args(["-c", "-p", &port.to_string()]).args(options), input).stdout
}

#[track_caller]
fn await_keys(server: &Redis, options: &[&str], wanted: usize) {
    wait_until(&format!("{wanted} keys"), PATIENCE, || {
        let count = count_keys(&pipe(server.port, options, &get_keys()));
        expect(count == wanted, &count)
    });
}

fn seed(server: &Redis, options: &[&str]) {
    pipe(server.port, options, &set_keys());
    await_keys(server, options, KEYS);
}

/// Restarts each server, and expects all keys on each.
#[track_caller]
fn restart_and_count(servers: &mut [Redis], options: &[&str]) {
    for server in &mut *servers {
        await_keys(server, options, KEYS);
        server.restart();
    }
    for server in &*servers {
        await_keys(server, options, KEYS);
    }
}

pub(crate) fn expect(holds: bool, seen: &impl ToString) -> Attempt {
    if holds { Ok(()) } else { Err(seen.to_string()) }
}

pub(crate) fn warns_of_loss(audit: &Value) -> bool {
    audit["nextSteps"][0]["message"]
        .as_str()
        .unwrap()
        .split("; ")
        .nth(1)
        .unwrap()
        .starts_with("this step can lose data")
}

/// Servers on loopback, as those of the workload `cart` in a dump.
struct Loopback {
    arguments: Vec<String>,
    /// The working directory of the steps.
    folder: PathBuf,
}

impl Loopback {
    fn of(arguments: Vec<String>) -> Self {
        Self { arguments, folder: run_folder("step") }
    }

    /// Stages servers as the Pods at 127.0.0.2 and up, behind Services with these names and selectors.
    fn of_pods(set: StatefulSet, servers: &[Redis], services: &[(&str, Value)], more: &[Value]) -> Self {
        let mut stage = Self::of(vec!["audit".to_owned()]);
        let set = set.namespace("shop").build();
        let mut objects = more.to_vec();
        for (index, server) in servers.iter().enumerate() {
            let (name, ip) = (format!("cart-{index}"), format!("127.0.0.{}", index + 2));
            let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart", "controller": true});
            objects.push(json!({
                "apiVersion": "v1", "kind": "Pod",
                "metadata": {"name": name, "namespace": "shop", "labels": {"app": "cart", "pod": name}, "ownerReferences": [owner]},
                "spec": set["spec"]["template"]["spec"],
                "status": {"phase": "Running", "podIP": ip, "conditions": [{"type": "Ready", "status": "True"}]},
            }));
            stage.arguments.push(format!("--live-address=cart={ip}:{}", server.port));
        }
        let ports: Vec<Value> = servers.iter().map(|server| json!({"port": server.port})).collect();
        for (name, selector) in services {
            objects.push(json!({
                "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"},
                "spec": {"selector": selector, "ports": ports},
            }));
        }
        objects.push(set);
        let dump = stage.folder.join("dump.json");
        fs::write(&dump, json!(objects).to_string()).unwrap();
        stage.with("--from-dump", &dump)
    }

    fn new<'a>(set: StatefulSet, servers: impl IntoIterator<Item = &'a Redis>) -> Self {
        let servers: Vec<&Redis> = servers.into_iter().collect();
        let dump = servers[0].folder.join("dump.json");
        fs::write(&dump, set.namespace("shop").build().to_string()).unwrap();
        let mut arguments = vec!["audit".to_owned(), format!("--from-dump={}", dump.display())];
        arguments.extend(servers.iter().map(|server| format!("--live-address=cart={}", server.address())));
        Self::of(arguments)
    }

    fn alone(server: &Redis) -> Self {
        Self::new(statefulset("cart"), [server])
    }

    fn with(mut self, option: &str, file: &Path) -> Self {
        self.arguments.push(format!("{option}={}", file.display()));
        self
    }

    fn run(&self, more: &[&str]) -> crate::support::command::Answer {
        plimsoll(&self.arguments.iter().map(String::as_str).chain(more.iter().copied()).collect::<Vec<_>>())
    }
}

impl Stage for Loopback {
    fn report(&self) -> Value {
        self.run(&["-o", "json"]).json()
    }

    fn shell(&self, line: &str) -> Ran {
        let cli = PathBuf::from(redis_cli().get_program());
        let path = format!("{}:/usr/bin:/bin", cli.parent().unwrap().display());
        run(Command::new("timeout").args(["600", "sh", "-c", line]).env("PATH", path).current_dir(&self.folder), "")
    }
}

/// Returns a workload whose first Pod starts as the master of the others.
fn replicated(replicas: u64) -> StatefulSet {
    let script =
        "if [ $HOSTNAME = cart-0 ]; then exec redis-server; else exec redis-server --replicaof cart-0.cart 6379; fi";
    statefulset("cart").replicas(replicas).command(&["sh", "-c", script])
}

fn write_with(port: u16, options: &[&str], key: &str) -> Attempt {
    let mut client = Command::new("timeout");
    client.arg("3").arg(redis_cli().get_program()).args(["-p", &port.to_string()]).args(options);
    let ran = run(client.args(["set", key, "1"]), "");
    expect(ran.stdout.trim().ends_with("OK"), &format!("{}{}", ran.stdout, ran.stderr))
}

fn write(server: &Redis) -> Attempt {
    write_with(server.port, &[], "order")
}

#[track_caller]
fn await_answer(server: &Redis, words: &[&str], text: &str) {
    wait_until(text, PATIENCE, || {
        let answer = server.cli(words);
        expect(answer.contains(text), &answer)
    });
}

fn start_replica(program: &Path, master: &Redis, more: &str) -> Redis {
    let replica = Redis::start(program, &format!("{CONF}\nreplicaof 127.0.0.1 {}\n{more}", master.port));
    await_answer(&replica, &["info"], "master_link_status:up");
    replica
}

/// Stops Sentinels until their clocks have jumped, as a slow look-up of a name does.
fn stall(sentinels: &[Redis], clock: &Redis) {
    let processes: Vec<String> = sentinels.iter().map(|sentinel| sentinel.info("process_id")).collect();
    run(Command::new("kill").arg("-STOP").args(&processes), "").done();
    let uptime = || clock.info("uptime_in_seconds").parse::<u64>().unwrap();
    let end = uptime() + 4;
    wait_until("the stall", PATIENCE, || expect(uptime() >= end, &end));
    run(Command::new("kill").arg("-CONT").args(&processes), "").done();
    for sentinel in sentinels {
        await_answer(sentinel, &["info"], "sentinel_tilt:1");
    }
}

/// An authority, and a key with a certificate that has expired and one that has not, as PEM.
pub(crate) struct Certificates {
    pub(crate) authority: String,
    pub(crate) key: String,
    pub(crate) expired: String,
    pub(crate) renewed: String,
}

impl Certificates {
    pub(crate) fn new() -> Self {
        let (mut params, signer) = (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        params.distinguished_name.push(rcgen::DnType::CommonName, "authority");
        let authority = params.self_signed(&signer).unwrap().pem();
        let (issuer, key) = (rcgen::Issuer::new(params, signer), rcgen::KeyPair::generate().unwrap());
        let [expired, renewed] = [2020, 2120].map(|year| {
            let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            params.signed_by(&key, &issuer).unwrap().pem()
        });
        Self { authority, key: key.serialize_pem(), expired, renewed }
    }

    /// Writes the files with the expired certificate, and returns the configuration that serves it.
    fn configure(&self, folder: &Path, port: u16) -> String {
        let mut lines = vec![format!("tls-port {port}\ntls-auth-clients no")];
        for (name, text) in [("ca-cert", &self.authority), ("key", &self.key), ("cert", &self.expired)] {
            fs::write(folder.join(name), text).unwrap();
            lines.push(format!("tls-{name}-file {}", folder.join(name).display()));
        }
        lines.join("\n")
    }
}
