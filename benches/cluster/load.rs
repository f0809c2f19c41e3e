//! Creates objects through the API server and measures what each costs.

use std::cell::Cell;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::future::{Either, join_all, select};
use hyper::{Method, Request};
use kube::Client;
use kube::config::{Config, KubeConfigOptions, Kubeconfig};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::process::Process;
use crate::support::control_plane::ControlPlane;

/// Kinds that a hook may look up; nobody else reads them while objects are created.
const LOOKED_UP: [&str; 11] = [
    "statefulsets",
    "deployments",
    "daemonsets",
    "replicasets",
    "pods",
    "configmaps",
    "services",
    "persistentvolumeclaims",
    "limitranges",
    "resourcequotas",
    "poddisruptionbudgets",
];

/// What a number of creates cost.
#[derive(Debug, Default)]
pub(crate) struct Cost {
    /// Of each create.
    pub(crate) latencies: Vec<Duration>,
    /// Processor time of the API server.
    pub(crate) api_server: Duration,
    /// Processor time of the hook.
    pub(crate) hook: Duration,
    /// Single objects and lists that the API server handed out.
    pub(crate) look_ups: u32,
}

impl Cost {
    /// Adds what another round cost.
    pub(crate) fn add(&mut self, other: Self) {
        self.latencies.extend(other.latencies);
        self.api_server += other.api_server;
        self.hook += other.hook;
        self.look_ups += other.look_ups;
    }

    /// The latency below which this percentage of all creates stayed.
    pub(crate) fn percentile(&self, percent: usize) -> Duration {
        let mut sorted = self.latencies.clone();
        sorted.sort_unstable();
        let index = sorted.len() * percent / 100;
        sorted[index.min(sorted.len() - 1)]
    }

    /// How many were created.
    pub(crate) fn creates(&self) -> u32 {
        u32::try_from(self.latencies.len()).unwrap()
    }
}

/// Creates objects, beside steady writes or on an idle cluster.
pub(crate) struct Load {
    runtime: Runtime,
    client: Client,
    api_server: Process,
    /// How many objects were created: no name comes twice.
    created: Cell<usize>,
}

/// What is created, and by how many at once.
#[derive(Clone, Copy)]
pub(crate) struct Work<'a> {
    /// The namespace.
    pub(crate) namespace: &'a str,
    /// The object; each but a ConfigMap gets a name of its own, and its number in place of `SERIAL`.
    pub(crate) object: &'a Value,
    /// Clients at once, each with one request in flight.
    pub(crate) clients: usize,
    /// Objects, all clients together.
    pub(crate) count: usize,
    /// Whether another client writes 20 times a second meanwhile, as the controllers of any real cluster do.
    pub(crate) is_busy: bool,
}

impl Load {
    /// For this API server, which has to be a child of ours.
    pub(crate) fn new(cluster: &ControlPlane) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let kubeconfig = Kubeconfig::read_from(cluster.kubeconfig()).unwrap();
        let client = runtime.block_on(async {
            let options = KubeConfigOptions::default();
            let config = Config::from_custom_kubeconfig(kubeconfig, &options).await.unwrap();
            Client::try_from(config).unwrap()
        });
        let api_server = Process::child("kube-apiserver").unwrap();
        Self { runtime, client, api_server, created: Cell::new(0) }
    }

    /// Measures dry runs, which meet the same webhooks and leave the namespace as it is.
    pub(crate) fn measure(&self, work: &Work<'_>, hook: Option<&Process>) -> Cost {
        let look_ups = self.look_ups();
        let api_server = self.api_server.cpu_time();
        let hook_time = hook.map(Process::cpu_time).unwrap_or_default();
        let latencies = self.create(work, "?dryRun=All");
        Cost {
            latencies,
            api_server: self.api_server.cpu_time().saturating_sub(api_server),
            hook: hook.map(Process::cpu_time).unwrap_or_default().saturating_sub(hook_time),
            look_ups: self.look_ups() - look_ups,
        }
    }

    /// Stores the objects.
    pub(crate) fn store(&self, namespace: &str, object: &Value, count: usize) {
        self.create(&Work { namespace, object, clients: 8, count, is_busy: false }, "");
    }

    /// Creates the objects; how long each took.
    fn create(&self, work: &Work<'_>, query: &str) -> Vec<Duration> {
        let first = self.created.get();
        self.created.set(first + work.count);
        let each = work.count / work.clients;
        let clients = (0..work.clients).map(|client| {
            let names = first + client * each..first + (client + 1) * each;
            create_in_turn(self.client.clone(), work, query, names)
        });
        let creates = join_all(clients);
        if !work.is_busy {
            return self.runtime.block_on(creates).concat();
        }
        match self.runtime.block_on(select(pin!(creates), pin!(write_steadily(&self.client)))) {
            Either::Left((latencies, _)) => latencies.concat(),
            Either::Right(_) => panic!("the steady writes ended"),
        }
    }

    /// How many single objects and lists of these kinds the API server has handed out.
    fn look_ups(&self) -> u32 {
        let metrics = self.send(Method::GET, "/metrics", Vec::new());
        let mut count = 0;
        for line in metrics.lines().filter(|line| line.starts_with("apiserver_request_total{")) {
            let is_read = ["GET", "LIST"].iter().any(|verb| line.contains(&format!("verb=\"{verb}\"")));
            let is_theirs = LOOKED_UP.iter().any(|kind| line.contains(&format!("resource=\"{kind}\"")));
            if is_read && is_theirs {
                count += line.rsplit(' ').next().and_then(|number| number.parse::<u32>().ok()).unwrap_or(0);
            }
        }
        count
    }

    fn send(&self, method: Method, path: &str, body: Vec<u8>) -> String {
        self.runtime.block_on(send(&self.client, method, path, body)).1
    }
}

/// Changes a Lease 20 times a second.
async fn write_steadily(client: &Client) {
    let path = "/apis/coordination.k8s.io/v1/namespaces/default/leases/steady?fieldManager=bench";
    let mut ticks = tokio::time::interval(Duration::from_millis(50));
    for number in 0..u32::MAX {
        ticks.tick().await;
        let spec = json!({"holderIdentity": number.to_string()});
        let metadata = json!({"name": "steady"});
        let lease =
            json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec});
        let request = Request::patch(path).header("content-type", "application/apply-patch+yaml");
        client.request_text(request.body(lease.to_string().into_bytes()).unwrap()).await.unwrap();
    }
}

/// One client: the next create is sent when the last is answered.
async fn create_in_turn(
    client: Client,
    work: &Work<'_>,
    query: &str,
    numbers: std::ops::Range<usize>,
) -> Vec<Duration> {
    let base = work.object["metadata"]["name"].as_str().unwrap_or("created");
    let mut latencies = Vec::new();
    for number in numbers {
        let mut object = work.object.clone();
        object["metadata"]["namespace"] = json!(work.namespace);
        // A workload finds its ConfigMap by name.
        if object["kind"] != "ConfigMap" {
            object["metadata"]["name"] = json!(format!("{base}-{number}"));
        }
        let body = object.to_string().replace("SERIAL", &number.to_string()).into_bytes();
        let (latency, _) = send(&client, Method::POST, &(path(work) + query), body).await;
        latencies.push(latency);
    }
    latencies
}

/// Asks the API server; the time from the first byte sent to the last byte read, and the answer.
async fn send(client: &Client, method: Method, path: &str, body: Vec<u8>) -> (Duration, String) {
    let request = Request::builder().method(method).uri(path).header("content-type", "application/json");
    let request = request.body(body).unwrap();
    let began = Instant::now();
    let answer = client.request_text(request).await;
    let latency = began.elapsed();
    (latency, answer.unwrap_or_else(|error| panic!("{path}: {error}")))
}

fn path(Work { namespace, object, .. }: &Work<'_>) -> String {
    let group = if object["apiVersion"] == "v1" { "api" } else { "apis/apps" };
    let kind = object["kind"].as_str().unwrap().to_lowercase();
    format!("/{group}/v1/namespaces/{namespace}/{kind}s")
}
