//! What is seen of a namespace once nothing moves in it any more: its servers as they run, and what is stored.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::super::{Node, PATIENCE};
use crate::support::control_plane::{run, wait_until};

/// A running Redis container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Redis {
    /// Another one after each start.
    pub(super) container: String,
    /// In bytes, as `CONFIG GET` reports it.
    pub(super) maxmemory: u64,
}

/// A namespace at rest.
#[derive(Debug, Clone, Default)]
pub(super) struct Observed {
    /// By Pod.
    pub(super) servers: BTreeMap<String, Redis>,
    /// The memory request of the template that is stored; empty where there is none.
    pub(super) request: String,
    /// Whether a Redis ends whenever it is started.
    pub(super) is_broken: bool,
}

/// What the API server has of a namespace at rest.
struct Stored {
    workloads: Vec<Value>,
    /// Those whose Redis runs.
    pods: Vec<Value>,
    is_broken: bool,
}

impl Observed {
    /// Waits until every workload of the namespace runs as it is stored, and asks its servers.
    pub(super) fn at_rest(node: &Node, namespace: &str) -> Self {
        let what = format!("{namespace} to be at rest");
        let stored = wait_until(&what, PATIENCE, || stored_at_rest(node, namespace));
        let template = stored.workloads.first().map(|workload| &workload["spec"]["template"]);
        let request = template.or(stored.pods.first()).map(|pod| {
            let request = &redis(&pod["spec"]["containers"])["resources"]["requests"]["memory"];
            request.as_str().unwrap_or_default().to_owned()
        });
        let servers = stored.pods.iter().map(|pod| {
            let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
            let container = redis(&pod["status"]["containerStatuses"])["containerID"].as_str().unwrap().to_owned();
            (name, Redis { container, maxmemory: maxmemory(node, pod["status"]["podIP"].as_str().unwrap()) })
        });
        let (servers, request) = (servers.collect(), request.unwrap_or_default());
        Self { servers, request, is_broken: stored.is_broken }
    }

    /// How many containers run that did not before.
    pub(super) fn started_since(&self, before: &Self) -> usize {
        let containers = |observed: &Self| -> BTreeSet<String> {
            observed.servers.values().map(|server| server.container.clone()).collect()
        };
        containers(self).difference(&containers(before)).count()
    }
}

/// The workloads and Pods of a namespace in which nothing is under way; else what is.
fn stored_at_rest(node: &Node, namespace: &str) -> Result<Stored, String> {
    let mut workloads = node.cluster.list("statefulsets", namespace)?;
    workloads.extend(node.cluster.list("deployments", namespace)?);
    let mut pods = node.cluster.list("pods", namespace)?;
    let crashes =
        |pod: &Value| redis(&pod["status"]["containerStatuses"])["state"]["waiting"]["reason"] == "CrashLoopBackOff";
    if pods.iter().any(crashes) {
        pods.retain(|pod| !crashes(pod));
        return Ok(Stored { workloads, pods, is_broken: true });
    }
    let mut wanted = pods.iter().filter(|pod| pod["metadata"]["labels"]["bare"] == "true").count() as u64;
    for workload in &workloads {
        let (spec, status) = (&workload["spec"], &workload["status"]);
        let is_seen = status["observedGeneration"] == workload["metadata"]["generation"];
        let replicas = spec["replicas"].as_u64().unwrap_or_default();
        // A StatefulSet calls its rollout over once both revisions are the same; a Deployment has none.
        let is_rolled_out = status["currentRevision"] == status["updateRevision"]
            && status["updatedReplicas"].as_u64().unwrap_or_default() == replicas;
        let is_complete = status["readyReplicas"].as_u64().unwrap_or_default() == replicas;
        if !(is_seen && is_rolled_out && is_complete) {
            return Err(status.to_string());
        }
        wanted += replicas;
    }
    for pod in &pods {
        let is_ready = redis(&pod["status"]["containerStatuses"])["ready"] == true;
        if !is_ready || !pod["metadata"]["deletionTimestamp"].is_null() {
            return Err(format!("{}: {}", pod["metadata"]["name"], pod["status"]));
        }
    }
    if pods.len() as u64 != wanted {
        return Err(format!("{} of {wanted} Pods", pods.len()));
    }
    Ok(Stored { workloads, pods, is_broken: false })
}

/// The entry of a list of containers that is called redis.
fn redis(containers: &Value) -> &Value {
    let mut named = containers.as_array().into_iter().flatten().filter(|container| container["name"] == "redis");
    named.next().unwrap_or(&Value::Null)
}

/// Asks the server of a Pod, as soon as it answers.
fn maxmemory(node: &Node, address: &str) -> u64 {
    wait_until(&format!("the Redis at {address}"), PATIENCE, || {
        let mut command = node.cluster.place.command("redis-cli");
        let ran = run(command.args(["-h", address, "config", "get", "maxmemory"]), "");
        let value = ran.stdout.lines().nth(1).and_then(|line| line.parse().ok());
        value.ok_or_else(|| format!("{}{}", ran.stdout, ran.stderr))
    })
}
