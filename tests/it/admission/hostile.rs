//! What one tenant may send, to a real process under the memory that is shipped: it never takes more than its limit, and
//! answers honest reviews meanwhile.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use plimsoll::admission::Reviewer;
use plimsoll::engine::Hook;
use plimsoll::kubernetes::{MemoryLookups, Snapshot};
use plimsoll::policy::Policies;
use plimsoll::workload::Workload;
use serde_json::Value;
use tokio::task::JoinSet;

use crate::support::attacks::attacks;
use crate::support::client::{Client, post};
use crate::support::floods::{floods, honest, review};
use crate::support::growths::grown_pairs;
use crate::support::processor_time::thread_time;
use crate::support::serving::Serving;
use crate::support::stalls::stalls;

/// What `serve` takes for reviews under the memory limit of `deploy/manifests/server.yaml`, 128Mi.
const BUDGET: &str = "64Mi";
/// What a process may take under it, in bytes. The rest of the limit is for the pages of its program.
const MAX_MEMORY: u64 = 100_000_000;

/// The bytes that a process holds in memory, but for pages of files.
fn memory_of(id: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim().strip_suffix(" kB").unwrap().parse::<u64>().unwrap() * 1024
}

fn serve(folder: &Path) -> (Serving, Arc<Client>) {
    let mut serving = Serving::start(folder, &["--memory-budget", BUDGET]);
    // Read to its end, or a full pipe would stop the server.
    let log = serving.log.take().unwrap();
    std::thread::spawn(move || log.count());
    let port = serving.listen.rsplit(':').next().unwrap().parse().unwrap();
    let client = Arc::new(Client::on_loopback(port, &serving.authority));
    (serving, client)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: `make test-all` runs it"]
async fn request_floods_keep_the_webhook_within_its_memory_limit() {
    if !cfg!(target_os = "linux") {
        return crate::support::left_out::left_out(
            "request_floods_keep_the_webhook_within_its_memory_limit",
            "needs /proc",
        );
    }
    let folder = tempfile::tempdir().unwrap();
    let (serving, client) = serve(folder.path());
    let id = serving.process.id();
    let most = Arc::new(AtomicU64::new(0));
    let over = Arc::new(AtomicBool::new(false));
    let answered = tokio::spawn({
        let (client, over, most) = (Arc::clone(&client), Arc::clone(&over), Arc::clone(&most));
        async move {
            let mut answered = 0;
            while !over.load(Ordering::Acquire) {
                let answer = client.validate(honest()).await;
                assert!(answer["response"]["warnings"].to_string().contains("refuses port"), "{answer}");
                most.fetch_max(memory_of(id), Ordering::AcqRel);
                answered += 1;
            }
            answered
        }
    });
    for (name, count, body) in floods() {
        let mut sent = JoinSet::new();
        for _ in 0..count {
            let (client, body) = (Arc::clone(&client), body.clone());
            sent.spawn(async move { client.validate(body).await });
        }
        while let Some(answer) = sent.join_next().await {
            assert!(answer.unwrap()["response"]["uid"] == "u", "{name}");
            most.fetch_max(memory_of(id), Ordering::AcqRel);
        }
        let taken = most.swap(0, Ordering::AcqRel);
        assert!(taken < MAX_MEMORY, "{name}: {} MiB", taken >> 20);
        println!("{name}: {} MiB", taken >> 20);
    }
    over.store(true, Ordering::Release);
    assert!(answered.await.unwrap() > 0);
}

#[tokio::test]
#[ignore = "long: `make test-all` runs it"]
async fn stalled_connections_neither_block_reviews_nor_exhaust_memory() {
    if !cfg!(target_os = "linux") {
        return crate::support::left_out::left_out(
            "stalled_connections_neither_block_reviews_nor_exhaust_memory",
            "needs /proc",
        );
    }
    let stalls = stalls();
    let folder = tempfile::tempdir().unwrap();
    let (serving, client) = serve(folder.path());
    for stall in stalls {
        let _open = stall.open(&client).await;
        let (status, ..) = client.ask(post("/validate?timeout=30s", honest())).await;
        let taken = memory_of(serving.process.id());
        assert!(status.is_success() && taken < MAX_MEMORY, "{}: {status}, {} MiB", stall.name, taken >> 20);
        println!("{}: {} MiB", stall.name, taken >> 20);
    }
}

/// Built as tests are, an object within its budget is read in a few tens of milliseconds. Without one most took minutes, or all
/// memory.
const MAX_READING: Duration = Duration::from_secs(10);

#[test]
fn pathological_workloads_are_parsed_within_the_time_limit() {
    for attack in attacks() {
        let surroundings: Vec<Arc<Value>> = attack.surroundings.iter().cloned().map(Arc::new).collect();
        let began = thread_time();
        let workload = Workload::read(&attack.set, &Snapshot::complete(&surroundings));
        let took = thread_time().saturating_sub(began);
        assert!(took < MAX_READING, "{}: {took:?}", attack.name);
        assert!(workload.is_none_or(|workload| !workload.is_cut_short), "{}: no review ended", attack.name);
    }
}

#[tokio::test]
#[ignore = "long: `make test-all` runs it"]
async fn reviews_finish_in_time_when_two_input_dimensions_are_large() {
    for (name, attack) in grown_pairs() {
        let lookups = MemoryLookups::new(attack.surroundings.into_iter().map(Arc::new).collect());
        let reviewer = Reviewer::new(Policies::profile("baseline").unwrap(), Arc::new(lookups));
        let body = review("shop", &attack.set.to_string());
        for hook in [Hook::Mutate, Hook::Validate] {
            let answer = reviewer.answer(hook, &body, 2 * MAX_READING).await.expect(&name);
            let answer = String::from_utf8_lossy(&answer);
            assert!(!answer.contains("takes more time") && !answer.contains("internal error"), "{name}: {answer}");
        }
    }
}
