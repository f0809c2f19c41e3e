//! The denial of a low memory request names a way that works, where raising it would not.

use serde_json::json;

use super::manifests::{Release, list};
use super::other_hook::OtherHook;
use super::webhook::production;
use crate::support::control_plane::{PATIENCE, wait_until};

#[test]
fn a_denial_says_that_another_webhook_changed_the_request() {
    let Some(webhook) = production("a_denial_says_that_another_webhook_changed_the_request") else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("overwritten-request"));
    let _hook = OtherHook::setting_request(cluster, &namespace, "then-again", "IfNeeded");
    let release = Release::new("cart");
    let mut set = release.set();
    set["metadata"]["labels"]["hook"] = json!("then-again");
    let mut apply = |memory: &str| {
        let resources = json!({"requests": {"memory": memory}, "limits": {"memory": memory}});
        set["spec"]["template"]["spec"]["containers"][0]["resources"] = resources;
        cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &list(&[release.service(), set.clone()]))
    };
    let told = apply("1Gi");
    let (_, denial) = told.stderr.split_once("denied the request").unwrap();
    assert!(denial.contains("another mutating webhook changed it after Plimsoll had set 1Gi"), "{denial}");
    assert!(denial.contains("set the limit to 512Mi too") && !denial.contains("raise the request"), "{denial}");
    apply("512Mi").done();
}

#[test]
fn a_denial_for_a_pending_pod_says_to_lower_the_limit() {
    let Some(webhook) = production("a_denial_for_a_pending_pod_says_to_lower_the_limit") else { return };
    let cluster = webhook.cluster;
    // Plimsoll raises the first request. The second is the user's own.
    for request in ["128Mi", "1Gi"] {
        let namespace = webhook.namespace(&format!("pending-denied-{}", request.to_lowercase()));
        cluster.apply(&namespace, &Release { request, ..Release::new("cart") }.manifest());
        // No scheduler runs here.
        wait_until("the Pod", PATIENCE, || cluster.try_get("pod", &namespace, "cart-0"));
        let lower = ["set", "resources", "sts/cart", "-n", &namespace, "--requests=memory=256Mi"];
        let told = cluster.kubectl(&lower, "");
        assert!(!told.ok && told.stderr.contains("lower the limit to 256Mi too"), "{request}: {}", told.stderr);
        cluster.kubectl(&[&lower[..], &["--limits=memory=256Mi"]].concat(), "").done();
    }
}
