//! The webhook's memory beside many nodes, through a restart of the API server.

use std::io::{self, Write};
use std::thread;

use serde_json::{Value, json};

use crate::builds::Build;
use crate::process::Process;
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::webhook::Webhook;
use crate::{find_process, options};

const NODES: usize = 5000;
const LABELS: usize = 100;
const POOLS: usize = 4;
const CLIENTS: usize = 4;
/// The webhook has 128Mi, and reviews need the rest.
const MAX_PEAK_MIB: u64 = 80;

/// Prints the peak of each build. Fails if that of the current one is too high.
pub(crate) fn measure(output: &mut impl Write, cluster: &'static ControlPlane) -> io::Result<()> {
    thread::scope(|scope| {
        for client in 0..CLIENTS {
            scope.spawn(move || {
                for number in (client..NODES).step_by(CLIENTS) {
                    create_node(cluster, number);
                }
            });
        }
    });
    let mut running = Vec::new();
    for build in Build::all() {
        let webhook = Webhook::start_program(cluster, &build.name, build.program.clone(), options(&build));
        webhook.namespace(&build.name);
        await_node(cluster, &build.name, NODES - 1);
        let listed = find_process(&build).peak_memory() >> 20;
        running.push((build, webhook, listed));
    }

    // It would wait a minute for the watches to end if it were asked to stop.
    Process::await_child("kube-apiserver").kill();
    wait_until("the API server's port to be free", PATIENCE, || match cluster.api.read_text("/readyz") {
        Err(error) if error.contains("connection refused") => Ok(()),
        other => Err(format!("{other:?}")),
    });
    let _api_server = cluster.start_apiserver();
    wait_until("the API server", PATIENCE, || cluster.api.read_text("/readyz"));
    // Only a webhook that has listed the nodes again learns of this one.
    create_node(cluster, NODES);

    writeln!(output, "| {NODES} nodes of {LABELS} labels | peak MiB | after a restart |\n|---|---|---|")?;
    let mut peak = 0;
    for (build, _, listed) in &running {
        await_node(cluster, &build.name, NODES);
        peak = find_process(build).peak_memory() >> 20;
        writeln!(output, "| {} | {listed} | **{peak}** |", build.name)?;
    }
    if peak >= MAX_PEAK_MIB {
        return Err(io::Error::other(format!("the webhook must peak below {MAX_PEAK_MIB} MiB")));
    }
    Ok(())
}

/// Stores a node with four labels of its own, ten of its pool, and the images that make up most of a list's pages.
fn create_node(cluster: &ControlPlane, number: usize) {
    let name = format!("node-{number}");
    let mut labels = json!({"kubernetes.io/hostname": name, "example.com/instance": format!("i-{number:017}")});
    labels["example.com/serial"] = json!(format!("{number:036}"));
    labels[format!("storage.example.com/{name}")] = json!("true");
    for flag in 4..LABELS {
        let value = if flag < 14 { format!("pool-{}", number % POOLS) } else { "true".to_owned() };
        labels[format!("feature.node.kubernetes.io/cpu-cpuid.FLAG{flag}")] = json!(value);
    }
    let mut images = Vec::new();
    for image in 0..20 {
        let names = [format!("example.com/app-{image}@sha256:{image:064}"), format!("example.com/app-{image}:1.0")];
        images.push(json!({"names": names, "sizeBytes": 100_000_000}));
    }
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels},
        "status": {"allocatable": {"memory": "16Gi"}, "images": images},
    });
    cluster.api.send("POST", "/api/v1/nodes", &node.to_string()).unwrap().into_result().unwrap();
}

/// Waits until the webhook raises a request on this node, and not on one that does not exist.
fn await_node(cluster: &ControlPlane, namespace: &str, number: usize) {
    wait_until("the webhook to know the node", PATIENCE, || {
        let requests = [admit_request(cluster, namespace, NODES + 1)?, admit_request(cluster, namespace, number)?];
        if requests == ["256Mi", "1Gi"] { Ok(()) } else { Err(format!("{requests:?}")) }
    });
}

/// Returns the memory request that a new server gets if it selects this node, and a label that all nodes share.
fn admit_request(cluster: &ControlPlane, namespace: &str, number: usize) -> Result<String, String> {
    let selector = json!({"kubernetes.io/hostname": format!("node-{number}"), "feature.node.kubernetes.io/cpu-cpuid.FLAG50": "true"});
    let resources = json!({"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}});
    let pod = json!({"nodeSelector": selector, "containers": [{"name": "redis", "image": "redis:8.2", "resources": resources}]});
    let labels = json!({"app": "cache"});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "cache"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    });
    let path = format!("/apis/apps/v1/namespaces/{namespace}/deployments?dryRun=All");
    let answer = cluster.api.send("POST", &path, &deployment.to_string())?.into_result()?;
    let admitted: Value = serde_json::from_str(&answer).map_err(|error| error.to_string())?;
    let request = &admitted["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"];
    Ok(request.as_str().unwrap_or_default().to_owned())
}
