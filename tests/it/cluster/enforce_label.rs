//! `--enforce-label` on a real API server: the labelled namespaces are enforced, and no other needs the webhook for a create.

use serde_json::{Value, json};

use super::webhook::{BASELINE, Serve, Webhook, with_controllers};
use super::{generation, plimsoll};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::statefulset::statefulset;

fn redis(name: &str) -> Value {
    statefulset(name).label("app", "redis").replicas(0).limit("128Mi").build()
}

#[test]
fn only_a_labelled_namespace_is_patched_and_fails_closed() {
    let Some(cluster) = with_controllers("only_a_labelled_namespace_is_patched_and_fails_closed") else { return };
    let options = Serve::from(BASELINE).mode("observe").enforce_label("wave=1");
    let mut webhook = Webhook::start(cluster, "waves", options);
    let other = webhook.namespace("waves-other");
    let pilot = "waves-pilot";
    let label = |namespace: &str, label: &str| cluster.kubectl(&["label", "namespace", namespace, label], "").done();
    let is_patched = |namespace: &str| cluster.get("sts", namespace, "cart")["spec"].to_string().contains("96mb");

    // The webhook may get this Redis before its watch reports the namespace.
    let labels = json!({"wave": "1", "plimsoll.dev/tests": "waves"});
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": pilot, "labels": labels}});
    cluster.apply(pilot, &json!({"apiVersion": "v1", "kind": "List", "items": [namespace, redis("cart")]}).to_string());
    assert_eq!(cluster.apply(&other, &redis("cart").to_string()).stderr, "");
    assert!(is_patched(pilot) && !is_patched(&other));

    // The two change places, and the next sync changes neither workload.
    for (namespace, change, mode) in [(pilot, "wave-", "observe"), (&other, "wave=1", "enforce")] {
        label(namespace, change);
        let tested = plimsoll(cluster, &["self-test", "-n", namespace, "--mode", mode, "--wait=60"]);
        assert_eq!(tested.code, 0, "{}", tested.err);
        cluster.apply(namespace, &redis("cart").to_string());
        assert_eq!(generation(cluster, "sts", namespace, "cart"), 1);
    }

    webhook.kill();
    let create = |namespace: &str| cluster.kubectl(&["create", "-n", namespace, "-f", "-"], &redis("new").to_string());
    create(pilot).done();
    assert!(create(&other).stderr.contains("failed calling webhook"));
    label(&other, "plimsoll.dev/mode=off");
    wait_until("the off switch to win", PATIENCE, || {
        let ran = create(&other);
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}
