//! `plimsoll audit` of a real API server: first of 2,000 StatefulSets of Redis with their ConfigMaps, then of 10,000 with Services
//! and claims beside 100,000 other objects (`cargo bench --bench audit -- small` leaves that out), and last of many
//! servers in one namespace, also with `adopt` (`-- growth` measures only that). Without etcd, kube-apiserver
//! and kubectl (`make control-plane`) nothing is measured, and the output says so.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark may end at an error")]

#[path = "audit/api_server.rs"]
mod api_server;
mod builds;
mod crowd;
#[path = "audit/objects.rs"]
mod objects;
mod outputs;
#[expect(dead_code, reason = "benches/soak.rs uses the rest")]
mod process;
#[expect(dead_code, reason = "the tests use all of it")]
#[path = "../tests/it/support/mod.rs"]
mod support;

use std::io::{self, Write};
use std::ops::Range;
use std::process::Command;

use api_server::ApiServer;
use builds::Build;
use process::{Process, Run, run_fastest};
use support::control_plane::{self, ControlPlane};

/// The fastest run is shown, since neighbours only ever add.
const RUNS: u32 = 3;
const AUDIT: &str = "audit --no-exit-codes";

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
    if std::env::args().any(|word| word == "growth") {
        return cluster.measure_growth();
    }
    writeln!(io::stdout(), "| cluster | build | {} | API server CPU s | calls | MB read |", Run::COLUMNS)?;
    writeln!(io::stdout(), "|{}", "---|".repeat(8))?;
    cluster.add_redis(0..20);
    let mut comparisons = cluster.audit("2,000 StatefulSets and ConfigMaps", RUNS)?;
    let is_small = std::env::args().any(|word| word == "small");
    if !is_small {
        cluster.add_redis(20..100);
        cluster.add_surroundings(0..100);
        // This row is for the memory, which hardly varies.
        comparisons += &cluster.audit("10,000 with Services and claims, 100,000 others", 1)?;
    }
    writeln!(io::stdout(), "\n{comparisons}")?;
    if is_small { Ok(()) } else { cluster.measure_growth() }
}

impl Cluster {
    /// Measures each command on many servers in one namespace, and once on ten times as many.
    fn measure_growth(&self) -> io::Result<()> {
        let builds = Build::all();
        let namespaces = crowd::SERVERS.map(|servers| {
            let namespace = self.control_plane.namespace(&format!("crowd-{servers}"));
            self.api_server.create_all(&namespace, &crowd::build_objects(&namespace, servers));
            namespace
        });
        writeln!(io::stdout(), "{}", crowd::HEADING)?;
        // No Pod runs, so no server is queried. But `--live` diagnoses each set, and `adopt` tries each rollout.
        for (work, words) in
            [("`audit`", AUDIT), ("`audit --live`", "audit --no-exit-codes --live"), ("`adopt`, its plan", "adopt")]
        {
            let [mut few, mut many] = namespaces.each_ref().map(|namespace| {
                let scope = ["-n", namespace.as_str()];
                builds.iter().map(|build| self.build_command(build, words, &scope)).collect::<Vec<Command>>()
            });
            let (few, many) = (run_fastest(&mut few, RUNS)?, run_fastest(&mut many, 1)?);
            for (index, build) in builds.iter().enumerate() {
                writeln!(io::stdout(), "{}", crowd::format_row(work, &build.name, &few[index], &many[index]))?;
            }
        }
        Ok(())
    }

    fn build_command(&self, build: &Build, words: &str, scope: &[&str]) -> Command {
        let mut command = Command::new(&build.program);
        command.args(words.split(' ')).args(scope).args(build.options());
        command.env("KUBECONFIG", self.control_plane.kubeconfig());
        command
    }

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

    /// Measures, and writes a row for each build. The figures of the API server are the mean of all.
    /// Returns the comparison of the builds' outputs.
    fn audit(&self, name: &str, rounds: u32) -> io::Result<String> {
        let builds = Build::all();
        let mut commands: Vec<Command> = builds.iter().map(|build| self.build_command(build, AUDIT, &["-A"])).collect();
        let server = Process::child("kube-apiserver").ok_or(io::ErrorKind::NotFound)?;
        let (pages_before, bytes_before) = self.api_server.count_pages();
        let time_before = server.cpu_time();
        let runs = run_fastest(&mut commands, rounds)?;
        let count = f64::from(rounds * u32::try_from(builds.len()).map_err(io::Error::other)?);
        let server = server.cpu_time().saturating_sub(time_before).as_secs_f64() / count;
        let (pages, bytes) = self.api_server.count_pages();
        let calls = (pages - pages_before) / count;
        let read = (bytes - bytes_before) / 1e6 / count;
        for (build, run) in builds.iter().zip(&runs) {
            let cells = run.cells(&runs[0]);
            writeln!(io::stdout(), "| {name} | {} | {cells} | {server:.2} | {calls:.0} | {read:.0} |", build.name)?;
        }
        outputs::compare(name, &mut commands)
    }
}
