//! `plimsoll audit -A` holds what rollouts add against the memory of nodes, as a real API server tells of it.

use serde_json::{Value, json};

use super::manifests::{Release, list};
use super::plimsoll;
use crate::support::command::conforms;
use crate::support::control_plane::{ControlPlane, PATIENCE, Place, has_controllers, wait_until};
use crate::support::left_out::left_out;
use crate::support::policy::file_with_only;

const MIB: u64 = 1 << 20;

/// Two nodes of 4Gi, of which one is cordoned, and a Pod on the other. No kubelet speaks for them.
fn create_nodes(cluster: &ControlPlane, namespace: &str) {
    let node = |name: &str| json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}});
    cluster.kubectl(&["create", "-f", "-"], &list(&[node("large"), node("cordoned")])).done();
    let memory = json!({"memory": "4Gi", "pods": "110"});
    let ready = json!([{"type": "Ready", "status": "True"}]);
    let status = json!({"status": {"allocatable": memory, "capacity": memory, "conditions": ready}}).to_string();
    for name in ["large", "cordoned"] {
        cluster.kubectl(&["patch", "node", name, "--subresource=status", "-p", &status], "").done();
    }
    cluster.kubectl(&["cordon", "cordoned"], "").done();
    let container = json!({"name": "web", "image": "nginx", "resources": {"requests": {"memory": "2Gi"}}});
    let spec = json!({"nodeName": "large", "containers": [container]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec});
    cluster.apply(namespace, &pod.to_string());
}

#[test]
fn audit_compares_raised_memory_requests_with_node_capacity() {
    const TEST: &str = "audit_compares_raised_memory_requests_with_node_capacity";
    if !has_controllers() {
        return left_out(TEST, "kube-controller-manager is absent");
    }
    let cluster = match ControlPlane::start("nodes", &Place::here()) {
        Ok(cluster) => cluster,
        Err(why) => return left_out(TEST, &format!("no control plane ({why})")),
    };
    let namespace = cluster.namespace("nodes");
    create_nodes(&cluster, &namespace);
    let mut ledger = Release::new("ledger");
    ledger.limit = "8Gi";
    for release in [Release::new("cart"), ledger] {
        cluster.apply(&namespace, &release.manifest());
    }
    let policy = file_with_only("cache", &["memory-request-below-limit"]);
    let audit = |format: &str| plimsoll(&cluster, &["audit", "-A", "--policy", &policy, "-o", format]);
    // Two Pods of 256Mi wait for a node beside the one of 2Gi.
    let nodes = json!({
        "allocatable_bytes": 4096 * MIB, "requested_bytes": (2048 + 2 * 256) * MIB, "largest_bytes": 4096 * MIB,
    });
    let report = wait_until("the nodes and Pods", PATIENCE, || {
        let report = audit("json").json();
        if report["nodes"] == nodes { Ok(report) } else { Err(report["nodes"].to_string()) }
    });
    conforms(&report, "check.schema.json");
    let too_large = |name: &str| -> Value {
        let mut rollouts = report["rollouts"].as_array().unwrap().iter();
        rollouts.find(|rollout| rollout["workload"]["name"] == name).unwrap()["exceeds_nodes_bytes"].clone()
    };
    assert_eq!((too_large("cart"), too_large("ledger")), (Value::Null, json!(8192 * MIB)));
    let text = audit("text").out;
    for line in [
        "    its Pods will wait for a larger node: each asks for 8192Mi then\n",
        "  nodes that take Pods have 4096Mi; 2560Mi requested now, 7168Mi will be missing\n",
    ] {
        assert!(text.contains(line), "{text}");
    }
    let page = audit("html").out;
    assert!(page.contains("<strong>7 GiB will be missing</strong>"), "{page}");
    assert!(page.contains("<strong>Its Pods will wait for a larger node</strong>"), "{page}");
}
