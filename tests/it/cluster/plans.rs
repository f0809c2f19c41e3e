//! `writeTo: pods` on a real API server, with the requests of Argo CD and Flux.

use serde_json::{Value, json};

use super::manifests::{Release, list, without_namespace};
use super::webhook::{Serve, Webhook, with_controllers};
use super::{generation, plimsoll, rollouts};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::plans::plan_of;
use crate::support::policy::{RULES_IN_CLUSTER_TESTS, only, policy_file};

const OVERLAID: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");

/// The syncs of Argo CD, by default and with `ServerSideApply`, and that of Flux.
const SYNCS: [&[&str]; 3] = [
    &["apply", "--field-manager=argocd-controller"],
    &["apply", "--field-manager=argocd-controller", "--server-side", "--force-conflicts"],
    &["apply", "--field-manager=kustomize-controller", "--server-side", "--force-conflicts"],
];

fn policy(place: &str) -> String {
    policy_file(&format!("write-to-{place}"), &only("baseline", &RULES_IN_CLUSTER_TESTS, &format!("writeTo: {place}")))
}

#[track_caller]
fn send(cluster: &ControlPlane, namespace: &str, verb: &[&str], objects: &[Value]) -> String {
    cluster.kubectl(&[verb, &["-n", namespace, "-f", "-"]].concat(), &list(objects)).done()
}

/// Waits for a Pod whose spec holds these words.
#[track_caller]
fn await_pod(cluster: &ControlPlane, namespace: &str, words: &str) -> Value {
    wait_until(words, PATIENCE, || {
        let pods = cluster.list("pods", namespace)?;
        pods.iter().find(|pod| pod["spec"].to_string().contains(words)).cloned().ok_or_else(|| format!("{pods:?}"))
    })
}

#[test]
fn no_sync_changes_a_planned_template_with_plimsoll_switched_off_or_gone() {
    let Some(cluster) = with_controllers("no_sync_changes_a_planned_template") else { return };
    let webhook = Webhook::start(cluster, "planned", Serve::policy(&policy("pods")));
    let cart = Release::new("cart");
    let objects = [vec![cart.service(), cart.set()], without_namespace(OVERLAID)].concat();
    let namespaces = [0, 1, 2].map(|index| webhook.namespace(&format!("planned-{index}")));
    for (sync, namespace) in SYNCS.iter().zip(&namespaces) {
        send(cluster, namespace, sync, &objects);
        let pod = await_pod(cluster, namespace, r#""--maxmemory","768mb""#);
        assert_eq!(pod["spec"]["containers"][0]["resources"]["requests"]["memory"], "1Gi");
        await_pod(cluster, namespace, "config-plimsoll");
        let dry_run = send(cluster, namespace, &[*sync, &["--dry-run=server", "-o", "json"]].concat(), &objects);
        let predicted: Value = serde_json::from_str(&dry_run).unwrap();
        assert_eq!(predicted["items"][1]["spec"], cluster.get("statefulset", namespace, "cart")["spec"]);
        send(cluster, namespace, sync, &objects);
    }
    send(cluster, &namespaces[1], &["replace", "--field-manager=argocd-controller"], &[cart.set()]);
    cluster.kubectl(&["label", "namespace", &namespaces[0], "plimsoll.dev/mode=off"], "").done();
    webhook.await_silence(&namespaces[0]);
    send(cluster, &namespaces[0], SYNCS[0], &objects);
    webhook.unregister();
    webhook.await_silence(&namespaces[1]);
    for (sync, namespace) in SYNCS.iter().zip(&namespaces) {
        send(cluster, namespace, sync, &objects);
        for name in ["cart", "ledger-master"] {
            assert_eq!(generation(cluster, "statefulset", namespace, name), 1, "{sync:?} {name}");
        }
    }
    let diff = cluster.kubectl(&["diff", "-n", &namespaces[0], "-f", "-"], &list(&objects));
    assert!(diff.ok, "the three-way merge differs: {}{}", diff.stdout, diff.stderr);
    let why = plimsoll(cluster, &["why", "sts/cart", "-n", &namespaces[0]]);
    assert!(why.out.contains("768mb") && why.out.contains("256Mi"), "{}{}", why.out, why.err);
}

#[test]
fn write_to_change_takes_effect_only_at_the_next_rollout() {
    let Some(cluster) = with_controllers("write_to_change_takes_effect_only_at_the_next_rollout") else { return };
    let mut webhook = Webhook::start(cluster, "two-ways", Serve::policy(&policy("workload")));
    let namespace = webhook.namespace("two-ways");
    let objects = [Release::new("cart").service(), Release::new("cart").set()];
    send(cluster, &namespace, SYNCS[0], &objects);
    for (before, place) in [(1, "pods"), (2, "workload")] {
        webhook.restart(Serve::policy(&policy(place)), &namespace);
        send(cluster, &namespace, SYNCS[0], &objects);
        cluster.kubectl(&["label", "statefulset", "cart", "-n", &namespace, &format!("{place}=yes")], "").done();
        assert_eq!(rollouts(cluster, "statefulset", &namespace, "cart"), before, "{place}");
        cluster.kubectl(&["rollout", "restart", "statefulset/cart", "-n", &namespace], "").done();
        send(cluster, &namespace, SYNCS[0], &objects);
        assert_eq!(rollouts(cluster, "statefulset", &namespace, "cart"), before + 1, "{place}");
        let stored = cluster.get("statefulset", &namespace, "cart");
        let has_values = stored["spec"]["template"]["spec"].to_string().contains("768mb");
        assert_eq!((plan_of(&stored).is_some(), has_values), (place == "pods", place == "workload"), "{stored}");
    }
}

#[test]
fn plan_is_unchanged_after_rollout_undo_and_orphan_adoption() {
    let Some(cluster) = with_controllers("each_revision_of_a_deployment_keeps_its_plan") else { return };
    let webhook = Webhook::start(cluster, "revisions", Serve::policy(&policy("pods")));
    let namespace = webhook.namespace("planned-revisions");
    let [small, large] = ["1Gi", "2Gi"].map(|limit| {
        let mut deployment = Release { limit, ..Release::new("cart") }.set();
        deployment["kind"] = json!("Deployment");
        deployment["spec"].as_object_mut().unwrap().remove("serviceName");
        [deployment]
    });
    send(cluster, &namespace, SYNCS[2], &small);
    await_pod(cluster, &namespace, "768mb");
    let first = cluster.get("deployment", &namespace, "cart");
    send(cluster, &namespace, SYNCS[2], &large);
    await_pod(cluster, &namespace, "1536mb");
    cluster.kubectl(&["rollout", "undo", "deployment/cart", "-n", &namespace], "").done();
    assert_eq!(cluster.get("deployment", &namespace, "cart")["spec"], first["spec"]);
    assert_eq!(rollouts(cluster, "deployment", &namespace, "cart"), 2);

    let set = [Release { limit: "4Gi", ..Release::new("ledger") }.set()];
    send(cluster, &namespace, SYNCS[0], &set);
    await_pod(cluster, &namespace, "3072mb");
    let first = cluster.get("statefulset", &namespace, "ledger");
    cluster.kubectl(&["delete", "statefulset", "ledger", "-n", &namespace, "--cascade=orphan"], "").done();
    send(cluster, &namespace, SYNCS[0], &set);
    assert_eq!(cluster.get("statefulset", &namespace, "ledger")["spec"], first["spec"]);
}

#[test]
fn planned_request_overrides_the_limit_range_default_request() {
    let Some(cluster) = with_controllers("planned_request_overrides_the_limit_range_default_request") else { return };
    let webhook = Webhook::start(cluster, "ranged", Serve::policy(&policy("pods")));
    let namespace = webhook.namespace("planned-ranged");
    let limits = json!([{"type": "Container", "default": {"memory": "512Mi"}, "defaultRequest": {"memory": "64Mi"}}]);
    let range =
        json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "r"}, "spec": {"limits": limits}});
    cluster.apply(&namespace, &range.to_string());
    let mut set = Release::new("cart").set();
    set["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    let planned = wait_until("the LimitRange", PATIENCE, || {
        let planned = send(cluster, &namespace, &["create", "--dry-run=server", "-o", "json"], &[set.clone()]);
        if planned.contains("384mb") { Ok(planned) } else { Err(planned) }
    });
    send(cluster, &namespace, SYNCS[0], &[set]);
    let pod = await_pod(cluster, &namespace, "384mb");
    assert_eq!(pod["spec"]["containers"][0]["resources"]["requests"]["memory"], "512Mi", "{planned}");
}
