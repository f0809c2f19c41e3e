//! Two replicas take writes on a real API server for `MINUTES` minutes, an hour by default. Meanwhile the policy changes, the
//! certificate is renewed, the API server restarts, and one replica is killed again and again. Every write has a known right
//! answer, and a wrong one fails the run. It needs etcd, kube-apiserver and kubectl (`make control-plane`).
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark may end at an error")]

#[path = "soak/api_server.rs"]
mod api_server;
#[expect(dead_code, reason = "the soak has no baseline")]
mod builds;
#[path = "soak/events.rs"]
mod events;
#[path = "soak/installation.rs"]
mod installation;
#[expect(dead_code, reason = "the other benchmarks use the rest")]
mod process;
#[path = "soak/report.rs"]
mod report;
#[path = "soak/service.rs"]
mod service;
#[expect(dead_code, reason = "the tests use all of it")]
#[path = "../tests/it/support/mod.rs"]
mod support;
#[path = "soak/tenant.rs"]
mod tenant;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use api_server::ApiServer;
use builds::Build;
use events::Timeline;
use installation::Installation;
use report::Report;
use service::Service;
use support::control_plane::{ControlPlane, PATIENCE, Place, wait_until};
use support::random::Random;
use tenant::Tenant;

const NAMESPACES: usize = 200;
/// The time from one write to the next.
const PACE: Duration = Duration::from_millis(200);
/// The API server keeps its connections, so one replica would get all reviews. They are closed after this many writes.
const WRITES_PER_CONNECTION: usize = 150;

fn main() -> io::Result<ExitCode> {
    let length = match read_length() {
        Ok(length) => length,
        Err(message) => {
            writeln!(io::stderr(), "{message}")?;
            return Ok(ExitCode::FAILURE);
        }
    };
    let cluster = ControlPlane::start("soak", &Place::here()).map_err(io::Error::other)?;
    let folder = cluster.folder().parent().ok_or(io::ErrorKind::NotFound)?.to_owned();
    let api_server = ApiServer::connect(&cluster);
    let service = Service::start();
    let mut installation = Installation::start(cluster, &Build::current(), Arc::clone(&service), length);
    let mut tenants: Vec<Tenant> = (0..NAMESPACES).map(|number| Tenant::create(&api_server, number)).collect();
    wait_until("the API server to trust the webhook", PATIENCE, || tenants[0].probe(&api_server));

    let timeline = Arc::new(Mutex::new(Timeline::default()));
    let mut report = Report::start(length, Arc::clone(&timeline))?;
    let events = thread::spawn({
        let timeline = Arc::clone(&timeline);
        move || {
            events::run(&mut installation, &timeline, length);
            installation
        }
    });
    let mut random = Random::for_test(1);
    let mut writes: usize = 0;
    while !events.is_finished() {
        let began = Instant::now();
        report.add(tenants[writes % NAMESPACES].write(&api_server, &timeline, &mut random))?;
        writes += 1;
        if writes.is_multiple_of(WRITES_PER_CONNECTION) {
            service.close_connections();
        }
        thread::sleep(PACE.saturating_sub(began.elapsed()));
    }
    let is_right = report.finish()?;
    // The servers end with the installation.
    let reviews = match events.join() {
        Ok(mut installation) => installation.count_reviews(),
        Err(_) => Err("an event failed: see the panic above".to_owned()),
    };
    match &reviews {
        Ok(count) => writeln!(io::stdout(), "the steady replica answered {count} reviews")?,
        Err(error) => writeln!(io::stdout(), "{error}")?,
    }
    if is_right && reviews.is_ok() {
        fs::remove_dir_all(folder)?;
        return Ok(ExitCode::SUCCESS);
    }
    writeln!(io::stdout(), "the logs are in {}, until the next test or benchmark starts", folder.display())?;
    Ok(ExitCode::FAILURE)
}

fn read_length() -> Result<Duration, String> {
    let text = env::var("MINUTES").unwrap_or_else(|_| "60".to_owned());
    match text.parse::<u16>() {
        Ok(minutes) if minutes > 0 => Ok(Duration::from_mins(minutes.into())),
        _ => Err(format!("MINUTES is `{text}`: give a whole number above 0, such as MINUTES=60")),
    }
}
