//! A real Prometheus with real exporters, all on loopback.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::support::control_plane::{PATIENCE, Server, free_port, run_folder, tool, wait_until};
use crate::support::left_out::left_out;
use crate::support::plain;
use crate::support::redis::Redis;

/// Returns a program's path, or reports the test as left out.
pub(super) fn program(test: &str, name: &str) -> Option<PathBuf> {
    tool(name).inspect_err(|why| left_out(test, why)).ok()
}

/// The programs of a test, and the targets that its Prometheus will scrape.
pub(super) struct Targets {
    pub(super) redis_server: PathBuf,
    prometheus: PathBuf,
    exporter: PathBuf,
    jobs: Vec<Value>,
    exporters: Vec<Server>,
}

impl Targets {
    /// Returns `None`, and reports the test as left out, if a program is absent.
    pub(super) fn new(test: &str) -> Option<Self> {
        let redis_server = PathBuf::from("redis-server");
        if Command::new(&redis_server).arg("--version").output().is_err() {
            left_out(test, "redis-server is absent");
            return None;
        }
        let (prometheus, exporter) = (program(test, "prometheus")?, program(test, "redis_exporter")?);
        Some(Self { redis_server, prometheus, exporter, jobs: Vec::new(), exporters: Vec::new() })
    }

    /// Starts a server without snapshots, and an exporter for it.
    pub(super) fn start_redis(&mut self, job: &str, conf: &str) -> Redis {
        let redis = Redis::start(&self.redis_server, &format!("save \"\"\nrepl-diskless-sync-delay 0\n{conf}"));
        self.export(job, &redis);
        redis
    }

    /// Starts a replica likewise, and waits until it is in sync.
    pub(super) fn start_replica(&mut self, job: &str, master: &Redis) -> Redis {
        let replica = self.start_redis(job, &format!("replicaof 127.0.0.1 {}", master.port));
        wait_until("the replica to be in sync", PATIENCE, || {
            let state = master.info("slave0");
            if state.contains("state=online") { Ok(()) } else { Err(state) }
        });
        replica
    }

    /// Starts an exporter for a server.
    pub(super) fn export(&mut self, job: &str, redis: &Redis) {
        let address = format!("127.0.0.1:{}", free_port());
        let mut command = Command::new(&self.exporter);
        command.args(["-web.listen-address", &address, "-redis.addr", &redis.address()]);
        self.exporters.push(Server::start("exporter", &command, &redis.folder).unwrap());
        self.add(job, &address);
    }

    /// Adds a target in the namespace `shop`, as a job of its own. Its instance is named after the job.
    pub(super) fn add(&mut self, job: &str, address: &str) {
        let target = json!({"targets": [address], "labels": {"namespace": "shop", "instance": job}});
        self.jobs.push(json!({"job_name": job, "static_configs": [target]}));
    }

    /// Starts Prometheus with this rule file. It scrapes and evaluates every second.
    pub(super) fn scrape(self, rules: &str) -> Prometheus {
        let (folder, address) = (run_folder("prometheus"), SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())));
        let global = json!({"scrape_interval": "1s", "evaluation_interval": "1s"});
        let config = json!({"global": global, "rule_files": ["rules.yaml"], "scrape_configs": self.jobs});
        fs::write(folder.join("rules.yaml"), rules).unwrap();
        fs::write(folder.join("prometheus.yaml"), config.to_string()).unwrap();
        let mut server = start_prometheus(&self.prometheus, &folder, address);
        wait_until("Prometheus", PATIENCE, || {
            server.check_alive().unwrap();
            let (status, body) = plain::get(address, "/-/ready")?;
            if status == 200 { Ok(()) } else { Err(body) }
        });
        Prometheus { address, _server: server, _exporters: self.exporters }
    }
}

fn start_prometheus(program: &Path, folder: &Path, address: SocketAddr) -> Server {
    let mut command = Command::new(program);
    command.arg("--config.file").arg(folder.join("prometheus.yaml"));
    command.arg("--storage.tsdb.path").arg(folder.join("data"));
    command.arg(format!("--web.listen-address={address}"));
    Server::start("prometheus", &command, folder).unwrap()
}

/// A running Prometheus. It ends, with its exporters, when it is dropped.
pub(super) struct Prometheus {
    address: SocketAddr,
    _server: Server,
    _exporters: Vec<Server>,
}

impl Prometheus {
    /// Returns the `data` of an answer of the HTTP API.
    pub(super) fn get(&self, path: &str) -> Value {
        let (status, body) = plain::get(self.address, &format!("/api/v1/{path}")).unwrap();
        assert_eq!(status, 200, "{path}: {body}");
        serde_json::from_str::<Value>(&body).unwrap()["data"].take()
    }

    /// Returns the samples of an instant query.
    pub(super) fn query(&self, expression: &str) -> Vec<Value> {
        let data = self.get(&format!("query?query={}", utf8_percent_encode(expression, NON_ALPHANUMERIC)));
        data["result"].as_array().unwrap().clone()
    }

    /// Waits until a query returns a sample.
    pub(super) fn wait_for(&self, expression: &str) {
        wait_until(expression, PATIENCE, || self.query(expression).pop().ok_or_else(|| "no data".to_owned()));
    }
}
