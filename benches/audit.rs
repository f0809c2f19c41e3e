//! `plimsoll audit` of a real API server: first of 2,000 StatefulSets of Redis with their ConfigMaps, then of 10,000 with Services
//! and claims beside 100,000 other objects (`cargo bench --bench audit -- small` leaves that out). Without etcd, kube-apiserver
//! and kubectl (`make control-plane`) nothing is measured, and the output says so.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark may end at an error")]

#[path = "audit/api_server.rs"]
mod api_server;
#[path = "audit/objects.rs"]
mod objects;
mod process;
#[expect(dead_code, reason = "the tests use all of it")]
#[path = "../tests/it/support/mod.rs"]
mod support;

use std::io::{self, Write};
use std::ops::Range;
use std::process::Command;

use api_server::ApiServer;
use process::{Process, run_fastest};
use support::control_plane::{self, ControlPlane};

/// The fastest run is shown, since neighbours only ever add.
const RUNS: u32 = 3;

/// A cluster that grows.
struct Cluster {
    control_plane: &'static ControlPlane,
    api_server: ApiServer,
}

fn main() -> io::Result<()> {
    let Some(control_plane) = control_plane::shared("an audit of a real API server") else { return Ok(()) };
    // Nothing may happen beside the audit: no Pods, no revisions.
    if control_plane::has_controllers() {
        Process::await_child("kube-controller-manager").terminate();
    }
    let cluster = Cluster { control_plane, api_server: ApiServer::connect(control_plane) };
    writeln!(io::stdout(), "| cluster | wall s | CPU s | API server CPU s | calls | MB read | peak MB |")?;
    writeln!(io::stdout(), "|---|---|---|---|---|---|---|")?;
    cluster.add_redis(0..10);
    cluster.audit("1,000 StatefulSets and ConfigMaps", &[])?;
    cluster.add_redis(10..20);
    cluster.audit("2,000 StatefulSets and ConfigMaps", &[])?;
    if std::env::args().any(|word| word == "small") {
        return Ok(());
    }
    cluster.add_redis(20..50);
    cluster.add_surroundings(0..50);
    cluster.audit("5,000 with Services and claims, 50,000 others", &[])?;
    cluster.add_redis(50..100);
    cluster.add_surroundings(50..100);
    cluster.audit("10,000 with Services and claims, 100,000 others", &[])?;
    cluster.audit("the same, one of four shards", &["--shard=0/4"])
}

impl Cluster {
    fn add_redis(&self, teams: Range<usize>) {
        for team in teams {
            let namespace = self.control_plane.namespace(&format!("team-{team}"));
            self.api_server.create_all(&namespace, &objects::redis(&namespace));
        }
    }

    fn add_surroundings(&self, teams: Range<usize>) {
        for namespace in teams.map(|team| format!("team-{team}")) {
            self.api_server.create_all(&namespace, &objects::surroundings(&namespace));
        }
    }

    /// Measures, and writes a row.
    fn audit(&self, name: &str, options: &[&str]) -> io::Result<()> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        command.args(["audit", "--all-namespaces", "--no-exit-codes"]).args(options);
        command.env("KUBECONFIG", self.control_plane.kubeconfig());
        let server = Process::child("kube-apiserver").ok_or(io::ErrorKind::NotFound)?;
        let ((pages_before, bytes_before), time_before) = (self.api_server.count_pages(), server.cpu_time());
        let run = run_fastest(&mut command, RUNS)?;
        let server = server.cpu_time().saturating_sub(time_before) / RUNS;
        let (pages, bytes) = self.api_server.count_pages();
        let [calls, read] = [pages - pages_before, (bytes - bytes_before) / 1e6].map(|all| all / f64::from(RUNS));
        let [wall, processor, server] = [run.wall, run.processor, server].map(|time| time.as_secs_f64());
        let peak = run.memory / 1_000_000;
        writeln!(
            io::stdout(),
            "| {name} | **{wall:.2}** | {processor:.2} | {server:.2} | {calls:.0} | {read:.0} | {peak} |"
        )
    }
}
