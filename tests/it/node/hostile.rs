//! A Pod of Plimsoll's on a real node, under the memory limit that is shipped: whatever is sent to it, it is never killed, and
//! honest reviews are answered all the while.

use std::fs::File;
use std::net::SocketAddr;
use std::ops::Range;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use hyper::client::conn::http1::SendRequest;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde_json::{Value, json};
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::in_cluster::{SYSTEM, install};
use super::{BUSY, Node, shared};
use crate::support::attacks::{Attack, attacks};
use crate::support::client::{Client, Retry, post, read};
use crate::support::control_plane::run;
use crate::support::floods::{floods, floods_in, honest, review};
use crate::support::growths::grown_pairs;
use crate::support::stalls::stalls;

/// How many honest reviews are sent a second. Built as tests are one takes ten times as long as in a release.
const HONEST: u32 = if cfg!(debug_assertions) { 20 } else { 200 };
/// How many of them may wait for an answer at once: an API server bounds its requests as well.
const MAX_WAITING: usize = 50;
/// How long an API server keeps an idle connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// What reviews take of the limit that is shipped.
const BUDGET: &str = "--memory-budget=64Mi";
/// How often each object of a tenant is sent at once.
const AT_ONCE: usize = 8;
/// The namespaces that flood together.
const TENANTS: usize = 4;
/// The most requests that one of those has in flight. Together they reach the webhook's limit for one address.
const MAX_PER_TENANT: usize = 50;
/// The pair of growths whose review takes the most memory in `make bench-hostile`.
const LARGEST_PAIR: &str = "a probe with timeouts and plain servers";

type Http1 = SendRequest<Full<Bytes>>;

/// Returns the shipped memory limit, unless the Pod runs a debug build, which takes more itself.
fn memory_limit() -> &'static str {
    let has_shipped_image = std::env::var_os("PLIMSOLL_TEST_IMAGE").is_some_and(|path| !path.is_empty());
    if has_shipped_image || !cfg!(debug_assertions) { "128Mi" } else { "256Mi" }
}

/// A Pod like those of the shipped Deployment, which no Service leads to.
fn start_pod(node: &Node, name: &str, limit: &str, options: &[&str]) -> Value {
    let deployment = node.cluster.try_get("deployment", SYSTEM, "plimsoll").unwrap();
    let mut spec = deployment["spec"]["template"]["spec"].clone();
    let container = &mut spec["containers"][0];
    for which in ["requests", "limits"] {
        container["resources"][which]["memory"] = json!(limit);
    }
    container["args"].as_array_mut().unwrap().extend(options.iter().map(|option| json!(option)));
    let metadata = json!({"name": name, "namespace": SYSTEM});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec});
    node.cluster.kubectl(&["create", "-f", "-"], &pod.to_string()).done();
    node.await_pod_ready(SYSTEM, name)
}

/// Creates what an object names in a namespace of its own; its review there.
fn prepare(node: &Node, namespace: &str, mut attack: Attack) -> Bytes {
    let namespace = node.cluster.namespace(namespace);
    for object in &mut attack.surroundings {
        object["metadata"]["namespace"] = json!(namespace);
    }
    if !attack.surroundings.is_empty() {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": attack.surroundings});
        node.cluster.kubectl(&["create", "-f", "-"], &list.to_string()).done();
    }
    attack.set["metadata"]["namespace"] = json!(namespace);
    review(&namespace, &attack.set.to_string())
}

/// Sends honest reviews at their pace until it is over; when each was sent, and how long it took. As an API server does, it
/// speaks HTTP/1.1, takes the connection that was used last, and opens another where none is idle.
async fn send_honest(client: Arc<Client>, over: Arc<Notify>) -> Vec<(Instant, Duration)> {
    let mut pace = interval(Duration::from_secs(1) / HONEST);
    pace.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let waiting = Arc::new(Semaphore::new(MAX_WAITING));
    let idle = Arc::new(Mutex::new(Vec::new()));
    let mut sent = JoinSet::new();
    loop {
        tokio::select! {
            () = over.notified() => break,
            _ = pace.tick() => {}
        }
        let permit = Arc::clone(&waiting).acquire_owned().await.unwrap();
        let (client, idle) = (Arc::clone(&client), Arc::clone(&idle));
        sent.spawn(async move {
            let _permit = permit;
            let began = Instant::now();
            let mut connection = take_connection(&client, &idle).await;
            // It is not sent again: a refusal costs an API server a second.
            let answer = connection.send_request(post("/validate?timeout=30s", honest())).await.unwrap();
            let (status, _, answer) = read(answer).await;
            let answer = String::from_utf8_lossy(&answer);
            assert!(answer.contains("refuses port"), "{status}: {answer}");
            idle.lock().unwrap().push((connection, Instant::now()));
            (began, began.elapsed())
        });
    }
    sent.join_all().await
}

/// The idle connection that was used last, or a new one.
async fn take_connection(client: &Client, idle: &Mutex<Vec<(Http1, Instant)>>) -> Http1 {
    loop {
        let last = idle.lock().unwrap().pop();
        let Some((mut connection, since)) = last else { return client.h1().await };
        if since.elapsed() < IDLE_TIMEOUT && connection.ready().await.is_ok() {
            return connection;
        }
    }
}

/// Sends each so many times at once, one after the other, and then lets connections hang. Returns when each attack ran.
async fn attack(client: Arc<Client>, bodies: Vec<(&'static str, usize, Bytes)>, pod: &Value) -> Vec<Phase> {
    let mut phases = Vec::new();
    for (name, count, body) in bodies {
        let began = Instant::now();
        send_at_once(&client, name, vec![body; count], Retry::AtOnce).await;
        phases.push(Phase { name, peak: peak(pod), time: began..Instant::now() });
    }
    for stall in stalls() {
        let began = Instant::now();
        let _open = stall.open(&client).await;
        client.validate(honest()).await;
        phases.push(Phase { name: stall.name, peak: peak(pod), time: began..Instant::now() });
    }
    phases
}

/// Sends the reviews at once, and waits until each has its answer.
async fn send_at_once(client: &Arc<Client>, name: &str, reviews: Vec<Bytes>, retry: Retry) {
    let mut sent = JoinSet::new();
    for review in reviews {
        let client = Arc::clone(client);
        sent.spawn(async move { client.validate_with_retry(review, retry).await });
    }
    for answer in sent.join_all().await {
        assert!(answer["response"]["uid"] == "u", "{name}: {answer}");
    }
}

/// The reviews that several namespaces send at once.
struct Flood {
    name: &'static str,
    reviews: Vec<Bytes>,
}

/// Returns each flood and each attack, with the reviews of all tenants.
fn prepare_joint_floods(node: &Node) -> Vec<Flood> {
    let mut joint: Vec<Flood> = Vec::new();
    for tenant in 0..TENANTS {
        for (at, (name, count, body)) in floods_in(&format!("tenant-{tenant}")).into_iter().enumerate() {
            if tenant == 0 {
                joint.push(Flood { name, reviews: Vec::new() });
            }
            joint[at].reviews.extend(vec![body; count.min(MAX_PER_TENANT)]);
        }
    }
    let (_, largest) = grown_pairs().find(|(name, _)| name == LARGEST_PAIR).unwrap();
    let mut attacks = attacks();
    attacks.push(Attack { name: LARGEST_PAIR, ..largest });
    for (at, attack) in attacks.into_iter().enumerate() {
        let mut reviews = Vec::new();
        for tenant in 0..TENANTS {
            reviews.extend(vec![prepare(node, &format!("tenant-{tenant}-{at}"), attack.clone()); AT_ONCE / 2]);
        }
        joint.push(Flood { name: attack.name, reviews });
    }
    joint
}

/// Sends the floods one after the other, and an honest review after each. Prints a line for each flood.
#[expect(clippy::print_stdout, reason = "the lines show how far a failed run got")]
async fn send_floods(client: Arc<Client>, floods: Vec<Flood>, pod: &Value) {
    for Flood { name, reviews } in floods {
        let began = Instant::now();
        // Tenants reach the webhook through the API server.
        send_at_once(&client, name, reviews, Retry::AsTold).await;
        let answer = client.validate(honest()).await;
        assert!(answer.to_string().contains("refuses port"), "after {name}: {answer}");
        println!("{name}, from {TENANTS} namespaces: {:.1?}; {} MiB", began.elapsed(), peak(pod));
    }
}

fn client_of(pod: &Value, certificate: &Path) -> Client {
    let address = pod["status"]["podIP"].as_str().unwrap().parse().unwrap();
    let authority = std::fs::read_to_string(certificate.join("ca.crt")).unwrap();
    Client { address: SocketAddr::new(address, 9443), name: "plimsoll.plimsoll-system.svc", authority }
}

/// One attack as it ran.
struct Phase {
    name: &'static str,
    time: Range<Instant>,
    /// The most that the Pod had taken by its end, in MiB.
    peak: u64,
}

impl Phase {
    fn describe(&self, honest: &[(Instant, Duration)]) -> String {
        let Self { name, time, peak } = self;
        let mut took: Vec<Duration> =
            honest.iter().filter(|(sent, _)| time.contains(sent)).map(|(_, took)| *took).collect();
        took.sort();
        let [median, late] = [50, 99].map(|percent| took.get(took.len() * percent / 100).copied().unwrap_or_default());
        let (count, lasted) = (took.len(), time.end - time.start);
        format!("{name}: {count} honest reviews in {lasted:.1?}, p50 {median:.0?}, p99 {late:.0?}; {peak} MiB")
    }
}

/// Runs it in the network of the node, to its end or until it panics.
fn in_network<T: Send>(node: &Node, what: impl Future<Output = T> + Send) -> std::thread::Result<T> {
    let network = File::open(format!("/proc/{}/ns/net", node.pid)).unwrap();
    std::thread::scope(|scope| {
        let running = scope.spawn(|| {
            move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
            // Threads that it starts are where it is.
            tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap().block_on(what)
        });
        running.join()
    })
}

/// The most memory that the Pod took, with the pages of its files, in MiB.
fn peak(pod: &Value) -> u64 {
    let find = format!(
        "find /sys/fs/cgroup -path '*pod{}/memory*' '(' -name memory.peak -o -name memory.max_usage_in_bytes ')' | head -n 1 | xargs cat",
        pod["metadata"]["uid"].as_str().unwrap()
    );
    run(Command::new("sh").args(["-c", &find]), "").stdout.trim().parse::<u64>().unwrap_or_default() >> 20
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn webhook_pod_survives_floods_and_hostile_requests() {
    let Some(node) = shared("webhook_pod_survives_floods_and_hostile_requests") else { return };
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let certificate: &Path = install(&node.cluster);
    let pod = start_pod(node, "attacked", memory_limit(), &[BUDGET]);
    let mut bodies = floods();
    bodies.extend(
        attacks()
            .into_iter()
            .enumerate()
            .map(|(at, attack)| (attack.name, AT_ONCE, prepare(node, &format!("hostile-{at}"), attack))),
    );

    let client = client_of(&pod, certificate);
    let (client, over, began) = (Arc::new(client), Arc::new(Notify::new()), Instant::now());
    // On threads of their own, or honest reviews would wait for the sender of the attacks.
    let (phases, honest) = std::thread::scope(|scope| {
        let sending = scope.spawn(|| in_network(node, send_honest(Arc::clone(&client), Arc::clone(&over))));
        let phases = in_network(node, attack(Arc::clone(&client), bodies, &pod));
        over.notify_one();
        (phases, sending.join().unwrap())
    });
    let all = Phase { name: "all", time: began..Instant::now(), peak: peak(&pod) };

    let pod = node.cluster.try_get("pod", SYSTEM, "attacked").unwrap();
    assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0, "{}", pod["status"]);
    let honest = honest.unwrap();
    for phase in phases.unwrap().iter().chain([&all]) {
        println!("{}", phase.describe(&honest));
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_pod_survives_floods_from_several_namespaces_at_once() {
    let Some(node) = shared("a_pod_survives_floods_from_several_namespaces_at_once") else { return };
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let certificate: &Path = install(&node.cluster);
    let pod = start_pod(node, "flooded", memory_limit(), &[BUDGET]);
    let client = Arc::new(client_of(&pod, certificate));
    let sent = in_network(node, send_floods(client, prepare_joint_floods(node), &pod));
    println!("floods from {TENANTS} namespaces: the Pod peaks at {} MiB of {}", peak(&pod), memory_limit());

    let pod = node.cluster.try_get("pod", SYSTEM, "flooded").unwrap();
    node.cluster.kubectl(&["delete", "pod", "flooded", "-n", SYSTEM, "--wait=false"], "").done();
    let status = &pod["status"]["containerStatuses"][0];
    assert!(status["restartCount"] == 0 && status["state"]["running"].is_object(), "{status}");
    sent.unwrap();
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn the_memory_budget_is_half_of_the_limit() {
    let Some(node) = shared("the_memory_budget_is_half_of_the_limit") else { return };
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    install(&node.cluster);
    start_pod(node, "limited", "300Mi", &[]);
    let log = node.cluster.kubectl(&["logs", "limited", "-n", SYSTEM], "").done();
    node.cluster.kubectl(&["delete", "pod", "limited", "-n", SYSTEM, "--wait=false"], "").done();
    assert!(log.contains(&format!(r#""memory_budget":{}"#, 150 << 20)), "{log}");
}
