//! The shipped files inside a cluster: Plimsoll's own Pods on a real node, called by the API server through their Service,
//! asking it with their own rights; and a rolling restart under way of which nobody notices anything.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{OnceLock, PoisonError};

use serde_json::{Value, json};

use super::{BUSY, Node, PATIENCE, shared};
use crate::support::control_plane::{ControlPlane, run, wait_until};
use crate::support::statefulset::statefulset;
use crate::support::webhook;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Where Plimsoll runs.
pub(super) const SYSTEM: &str = "plimsoll-system";
/// The other tests of the node must not meet this webhook: it is asked only about namespaces with this label.
const LABEL: &str = "tests.plimsoll.dev/in-cluster";
/// What the default profile derives from 128Mi for a server that saves.
const MAXMEMORY: &str = "55mb";

/// Installs it once, as docs/install.md says, one step after the other. The folder of its certificate.
pub(super) fn install(cluster: &ControlPlane) -> &'static Path {
    static MADE: OnceLock<PathBuf> = OnceLock::new();
    MADE.get_or_init(|| install_once(cluster))
}

fn install_once(cluster: &ControlPlane) -> PathBuf {
    webhook::install(cluster);
    let apply = |objects: &[Value]| {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        cluster.kubectl(&["apply", "-f", "-"], &list.to_string()).done();
    };
    let made = cluster.folder().join("plimsoll-tls");
    run(Command::new(format!("{ROOT}/certs/self-signed.sh")).arg("--out").arg(&made), "").done();
    cluster.kubectl(&["apply", "-f", made.join("secret.yaml").to_str().unwrap()], "").done();
    let (webhooks, others): (Vec<Value>, Vec<Value>) =
        webhook::generated_manifests("enforce", &made.join("trusted.crt")).into_iter().partition(is_registration);
    apply(&others);
    await_rollout(cluster);
    apply(&restricted(webhooks));
    made
}

fn is_registration(object: &Value) -> bool {
    object["webhooks"].is_array()
}

/// The shipped configurations with one more restriction.
fn restricted(mut items: Vec<Value>) -> Vec<Value> {
    let hooks = items.iter_mut().flat_map(|item| item["webhooks"].as_array_mut().unwrap());
    for hook in hooks {
        let only = json!({"key": LABEL, "operator": "Exists"});
        // Our own kinds are asked about wherever they are.
        if let Some(selector) = hook["namespaceSelector"]["matchExpressions"].as_array_mut() {
            selector.push(only);
        }
    }
    items
}

fn await_rollout(cluster: &ControlPlane) {
    wait_until("Plimsoll's Pods", PATIENCE, || {
        let seen = cluster.try_get("deployment", SYSTEM, "plimsoll")?;
        let (spec, status) = (&seen["spec"], &seen["status"]);
        let current = status["observedGeneration"] == seen["metadata"]["generation"];
        let all = ["updatedReplicas", "availableReplicas", "replicas"].iter().all(|at| status[at] == spec["replicas"]);
        if current && all { Ok(()) } else { Err(format!("{status}{}", pods(cluster))) }
    });
}

/// A rollout counts as done while its last old Pod still serves.
fn await_exit_of_old_pods(cluster: &ControlPlane) {
    wait_until("the old Pods to end", PATIENCE, || {
        let args = ["get", "pods", "-n", SYSTEM, "-o", "jsonpath={.items[*].metadata.deletionTimestamp}"];
        let ran = cluster.kubectl(&args, "");
        if ran.ok && ran.stdout.trim().is_empty() { Ok(()) } else { Err(pods(cluster)) }
    });
}

fn pods(cluster: &ControlPlane) -> String {
    let seen =
        cluster.kubectl(&["get", "pods", "-n", SYSTEM, "-o", "jsonpath={.items[*].status.containerStatuses}"], "");
    let logs = cluster.kubectl(&["logs", "-n", SYSTEM, "-l", "app.kubernetes.io/name=plimsoll", "--tail=5"], "");
    format!("\n{}\n{}{}", seen.stdout, logs.stdout, logs.stderr)
}

fn set(name: &str) -> String {
    statefulset(name).label("app", "redis").replicas(0).limit("128Mi").build().to_string()
}

/// Creates one set, and says whether it was let in, and fixed.
fn create(cluster: &ControlPlane, namespace: &str, name: &str) -> Result<(), String> {
    let ran = cluster.kubectl(&["create", "-n", namespace, "-o", "json", "-f", "-"], &set(name));
    let fixed = ran.stdout.contains("--maxmemory") && ran.stdout.contains(MAXMEMORY);
    if ran.ok && fixed { Ok(()) } else { Err(format!("{}{}", ran.stdout, ran.stderr)) }
}

fn guarded(node: &Node) -> String {
    let namespace = node.cluster.namespace("in-cluster");
    node.cluster.kubectl(&["label", "namespace", &namespace, &format!("{LABEL}=true")], "").done();
    wait_until("the API server to ask Plimsoll's Pods", PATIENCE, || {
        let args = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let ran = node.cluster.kubectl(&args, &set("probe"));
        if ran.stdout.contains(MAXMEMORY) { Ok(()) } else { Err(format!("{}{}", ran.stderr, pods(&node.cluster))) }
    });
    namespace
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn in_cluster_webhook_patches_every_create_during_a_rolling_restart() {
    let Some(node) = shared("in_cluster_webhook_patches_every_create_during_a_rolling_restart") else { return };
    // The shipped timeout of 3 s holds here, which a starved Pod misses.
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    install(&node.cluster);
    let namespace = guarded(node);

    node.cluster.apply(&namespace, include_str!("../../fixtures/node/cache.yaml"));
    node.await_pod_ready(&namespace, "cache-0");
    assert_eq!(node.config_get(&namespace, "cache-0", "maxmemory"), (72 * 1024 * 1024).to_string(), "it never forks");

    let over = AtomicBool::new(false);
    let created = std::thread::scope(|scope| {
        let creating = scope.spawn(|| {
            let mut count = 0;
            while !over.load(Ordering::Acquire) || count < 20 {
                create(&node.cluster, &namespace, &format!("set-{count}")).map_err(|why| format!("{count}: {why}"))?;
                count += 1;
            }
            Ok::<_, String>(count)
        });
        node.cluster.kubectl(&["rollout", "restart", "-n", SYSTEM, "deployment/plimsoll"], "").done();
        await_rollout(&node.cluster);
        await_exit_of_old_pods(&node.cluster);
        over.store(true, Ordering::Release);
        creating.join().unwrap()
    });
    if let Err(why) = created {
        panic!("a create was lost, or not fixed, while Plimsoll restarted: {why}{}", pods(&node.cluster));
    }
}
