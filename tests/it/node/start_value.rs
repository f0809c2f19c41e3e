//! An operator's server under load, with no operator to send it anything. The test makes its StatefulSet.

use std::sync::{OnceLock, PoisonError};

use serde_json::{Value, json};

use super::{BUSY, Node, PATIENCE, start_once};
use crate::support::control_plane::{run, wait_until};
use crate::support::operators::install_definitions;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;
use crate::support::webhook::Webhook;

const IMAGE: &str = "quay.io/opstree/redis:v7.0.15";
/// At 75% of its limit, the server was killed after about 15 seconds of this.
const LOAD: &str = "40 redis-benchmark -t set -r 1000000 -d 1000 -P 8 -c 8 -l -q";
/// The exit code of `timeout` for a command that was still running.
const TIMED_OUT: i32 = 124;

fn cache() -> Value {
    let memory = json!({"memory": "256Mi"});
    let claim = json!({"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    json!({"apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": "Redis",
        "metadata": {"name": "pages", "annotations": {"plimsoll.dev/purpose": "cache"}},
        "spec": {"kubernetesConfig": {"image": IMAGE, "resources": {"limits": memory, "requests": memory}},
            "storage": {"volumeClaimTemplate": claim}}})
}

/// Creates the StatefulSet of the stored resource under an operator's account. The node has no provisioner.
fn create_child(node: &Node, namespace: &str) {
    let owner = node.cluster.get("redis", namespace, "pages");
    let set = statefulset("pages").limit("256Mi").image(IMAGE).container("name", json!("pages"));
    let mut set = set.volume("data", "/data", json!({"emptyDir": {}})).build();
    set["metadata"]["ownerReferences"] = json!([{"apiVersion": owner["apiVersion"], "kind": "Redis", "name": "pages",
        "uid": owner["metadata"]["uid"], "controller": true}]);
    let account = "--as=system:serviceaccount:operators:operator";
    let create = ["create", "-n", namespace, "-f", "-", account, "--as-group=system:masters"];
    node.cluster.kubectl(&create, &set.to_string()).done();
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_cache_survives_heavy_writes_at_its_start_value() {
    static NODE: OnceLock<Result<Node, String>> = OnceLock::new();
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_once(&NODE, "operator", "a_cache_survives_heavy_writes_at_its_start_value") else { return };
    let cluster = &node.cluster;
    install_definitions(cluster);
    let webhook = Webhook::start(cluster, "start-value", TestSettings::recommended());
    let namespace = webhook.namespace("start-value");
    cluster.apply(&namespace, &cache().to_string());
    create_child(node, &namespace);
    let pod = node.await_pod_ready(&namespace, "pages-0");

    let ask = |words: &[&str]| {
        let exec = ["exec", "-n", namespace.as_str(), "pages-0", "--", "redis-cli"];
        cluster.kubectl(&[exec.as_slice(), words].concat(), "").stdout
    };
    // OpsTree's entrypoint writes these for a resource with storage, and the node's image does not.
    wait_until("the server to take its settings", PATIENCE, || {
        let answer =
            ask(&["config", "set", "appendonly", "yes", "save", "900 1 300 10 60 10000", "protected-mode", "no"]);
        if answer.trim() == "OK" { Ok(()) } else { Err(answer) }
    });
    let address = pod["status"]["podIP"].as_str().unwrap();
    let load = run(cluster.place.command("timeout").args(LOAD.split(' ')).args(["-h", address]), "");
    assert_eq!(load.code, TIMED_OUT, "{}", load.stderr);

    let info = ask(&["info"]);
    let number = |name: &str| -> u64 {
        let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.unwrap_or_else(|| panic!("no {name} in {info}")).trim().parse().unwrap()
    };
    assert_eq!(number("maxmemory"), 116 << 20);
    assert!(number("evicted_keys") > 0 && number("aof_rewrites") > 1, "it was never full, or never forked: {info}");
    assert_eq!(cluster.get("pod", &namespace, "pages-0")["status"]["containerStatuses"][0]["restartCount"], 0);
    cluster.delete("statefulset", &namespace, "pages").unwrap();
}
