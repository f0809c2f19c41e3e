//! Pods are still created after a LimitRange's default has fallen below the request that Plimsoll wrote from it.

use serde_json::{Value, json};

use super::generation;
use super::manifests::{Release, list};
use super::webhook::{Serve, Webhook, with_controllers};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::policy::{RULES_IN_CLUSTER_TESTS, only, policy_file};

/// Sets the default limit, and waits until the API server's plugin gives it.
fn set_default(cluster: &ControlPlane, namespace: &str, memory: &str) {
    let limits = json!([{"type": "Container", "default": {"memory": memory}, "defaultRequest": {"memory": "64Mi"}}]);
    let range =
        json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "r"}, "spec": {"limits": limits}});
    cluster.apply(namespace, &range.to_string()).done();
    wait_until("the default", PATIENCE, || {
        let args = ["run", "web", "--image=web", "--dry-run=server", "-n", namespace, "-o", "json"];
        let seen = cluster.kubectl(&args, "");
        if seen.stdout.contains(&format!("\"{memory}\"")) { Ok(()) } else { Err(seen.stdout + &seen.stderr) }
    });
}

/// Deletes the Pod, and returns the container of the next one.
fn replace_pod(cluster: &ControlPlane, namespace: &str) -> Value {
    let old = wait_until("the Pod", PATIENCE, || cluster.try_get("pod", namespace, "cart-0"));
    cluster.kubectl(&["delete", "pod", "cart-0", "-n", namespace, "--ignore-not-found"], "").done();
    wait_until("the next Pod", PATIENCE, || {
        let pod = cluster.try_get("pod", namespace, "cart-0")?;
        let is_next = pod["metadata"]["uid"] != old["metadata"]["uid"];
        if is_next { Ok(pod["spec"]["containers"][0].clone()) } else { Err("the old one".to_owned()) }
    })
}

#[test]
fn pod_is_recreated_after_the_limit_range_default_is_lowered() {
    let Some(cluster) = with_controllers("pod_is_recreated_after_the_limit_range_default_is_lowered") else { return };
    for place in ["workload", "pods"] {
        let name = format!("fallen-{place}");
        let spec = format!("writeTo: {place}");
        let policy = policy_file(&name, &only("baseline", &RULES_IN_CLUSTER_TESTS, &spec));
        let webhook = Webhook::start(cluster, &name, Serve::policy(&policy));
        let namespace = webhook.namespace(&name);
        set_default(cluster, &namespace, "1Gi");
        let release = Release::new("cart");
        let mut set = release.set();
        set["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
        let objects = list(&[release.service(), set]);
        cluster.apply(&namespace, &objects).done();

        set_default(cluster, &namespace, "768Mi");
        cluster.apply(&namespace, &objects).done();
        assert_eq!(generation(cluster, "statefulset", &namespace, "cart"), 1, "{place}");
        let evicted = replace_pod(cluster, &namespace);
        cluster.kubectl(&["rollout", "restart", "sts/cart", "-n", &namespace], "").done();
        for container in [evicted, replace_pod(cluster, &namespace)] {
            let expected = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
            assert_eq!(container["resources"], expected, "{place}");
            assert_eq!(container["args"].as_array().unwrap().last().unwrap(), "768mb", "{place}");
        }
    }
}
