//! What GitOps tools see of a release that Plimsoll changed on its way in, by the calls that they make: a server-side apply
//! as a dry run (Argo CD with `ServerSideDiff`, Flux, Helm 4), and the three-way merge of the manifest, what was applied last
//! and what is stored (Argo CD by default, `kubectl diff`), which asks no webhook.

use serde_json::{Value, json};

use super::manifests::{Release, list, without_namespace};
use super::webhook::{BASELINE, Serve, Webhook, with_controllers};
use super::{generation, rollouts, scrubbed};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::left_out::first_or_all;

const OVERLAID: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");

/// Who applies: Argo CD, the two controllers of Flux, Helm 4.
const MANAGERS: [&str; 4] = ["argocd-controller", "kustomize-controller", "helm-controller", "helm"];

fn apply(cluster: &ControlPlane, namespace: &str, manager: &str, more: &[&str], objects: &[Value]) -> Vec<Value> {
    let manager = format!("--field-manager={manager}");
    let apply = ["apply", "--server-side", "--force-conflicts", &manager, "-n", namespace, "-o", "json", "-f", "-"];
    let text = cluster.kubectl(&[&apply[..], more].concat(), &list(objects)).done();
    serde_json::from_str::<Value>(&text).unwrap()["items"].as_array().unwrap().clone()
}

/// The paths at which a dry run differs from what is stored.
fn drift(cluster: &ControlPlane, namespace: &str, manager: &str, objects: &[Value]) -> Vec<String> {
    let mut paths = Vec::new();
    for predicted in apply(cluster, namespace, manager, &["--dry-run=server"], objects) {
        let (kind, name) = (predicted["kind"].as_str().unwrap(), predicted["metadata"]["name"].as_str().unwrap());
        let live = cluster.get(kind, namespace, name);
        let differing = plimsoll::patch::diff(&scrubbed(live), &scrubbed(predicted.clone()));
        paths.extend(differing.iter().map(|operation| format!("{kind} {}", operation.path())));
    }
    paths
}

#[test]
fn server_side_dry_run_shows_no_drift() {
    let Some(cluster) = with_controllers("server_side_dry_run_shows_no_drift") else { return };
    let webhook = Webhook::start(cluster, "dry-run", BASELINE);
    let plain = Release::new("cart");
    for manager in first_or_all(MANAGERS) {
        for (name, objects) in
            [("cart", vec![plain.service(), plain.set()]), ("ledger-master", without_namespace(OVERLAID))]
        {
            let namespace = webhook.namespace(&format!("{manager}-{name}"));
            apply(cluster, &namespace, manager, &[], &objects);
            assert_eq!(drift(cluster, &namespace, manager, &objects), [""; 0], "{manager} {name}");
            // A sync all the same, as one by hand, changes nothing either.
            apply(cluster, &namespace, manager, &[], &objects);
            assert_eq!(generation(cluster, "statefulset", &namespace, name), 1, "{manager} {name}");
            assert_eq!(rollouts(cluster, "statefulset", &namespace, name), 1, "{manager} {name}");
        }
    }
}

/// The lines that a three-way merge takes away from what is stored, without their blanks.
fn taken_away(cluster: &ControlPlane, namespace: &str, objects: &[Value]) -> Vec<String> {
    let diff = cluster.kubectl(&["diff", "-n", namespace, "-f", "-"], &list(objects));
    let lines = diff.stdout.lines().filter(|line| line.starts_with('-') && !line.starts_with("---"));
    let lines = lines.map(|line| line.trim_start_matches('-').trim().to_owned());
    lines.filter(|line| !line.starts_with("generation:")).collect()
}

#[test]
fn three_way_merge_shows_drift_only_for_replaced_fields() {
    let Some(cluster) = with_controllers("three_way_merge_shows_drift_only_for_replaced_fields") else { return };
    let webhook = Webhook::start(cluster, "three-way", BASELINE);
    let namespace = webhook.namespace("three-way");
    let named = Release::new("named");
    let mut unnamed = Release { request: "1Gi", ..Release::new("unnamed") }.set();
    unnamed["spec"]["template"]["spec"]["containers"][0].as_object_mut().unwrap().remove("args");
    let mut without_request = unnamed.clone();
    without_request["metadata"]["name"] = json!("bare");
    for object in [&named.set(), &unnamed, &without_request] {
        cluster.apply(&namespace, &object.to_string());
    }
    let overlaid = without_namespace(OVERLAID);
    cluster.apply(&namespace, &list(&overlaid));
    webhook.unregister();
    webhook.await_silence(&namespace);
    let seen = |objects: &[Value]| taken_away(cluster, &namespace, objects);
    assert_eq!(seen(&[named.set()]), ["- --maxmemory", "- 768mb", "memory: 1Gi"], "what the manifest names");
    assert_eq!(seen(&[unnamed]), [""; 0], "what it does not name is added, and nobody misses it");
    assert_eq!(seen(&overlaid), ["memory: 1Gi", "name: config-plimsoll"], "an overlay takes the place of a mount");
}

/// Under the policy of docs/reference/gitops.md the manifest has to hold every value, and then a three-way merge shows nothing.
#[test]
fn three_way_merge_shows_no_drift_under_the_documented_gitops_policy() {
    let Some(cluster) = with_controllers("three_way_merge_shows_no_drift_under_the_documented_gitops_policy") else {
        return;
    };
    let policy = cluster.folder().join("replaces-nothing.yaml");
    let page = include_str!("../../../docs/reference/gitops.md");
    let text = page.split("```yaml\n").find(|block| block.contains("kind: RedisPolicy")).unwrap();
    std::fs::write(&policy, text.split("```").next().unwrap().replace("extends: production", "extends: baseline"))
        .unwrap();
    let webhook = Webhook::start(cluster, "replaces-nothing", Serve::policy(policy.to_str().unwrap()));
    let namespace = cluster.namespace("storefront");
    webhook.label(&namespace);
    let wrong = Release::new("cart").set();
    let denied = wait_until("a denial", PATIENCE, || {
        let ran = cluster.kubectl(&["apply", "--dry-run=server", "-n", &namespace, "-f", "-"], &wrong.to_string());
        if ran.ok { Err(ran.stderr) } else { Ok(ran.stderr) }
    });
    assert!(denied.contains("memory-request-below-limit") && denied.contains("maxmemory-missing"), "{denied}");
    let unbounded = Release { request: "1Gi", ..Release::new("cart") }.set();
    let refused = cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &unbounded.to_string());
    assert!(!refused.ok && refused.stderr.contains("768mb"), "{}", refused.stderr);
    let args = json!(["--maxmemory", "768mb"]);
    let right = Release { request: "1Gi", args, ..Release::new("cart") }.set();
    cluster.apply(&namespace, &right.to_string());
    webhook.unregister();
    wait_until("no denial", PATIENCE, || {
        let ran = cluster.kubectl(&["apply", "--dry-run=server", "-n", &namespace, "-f", "-"], &wrong.to_string());
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
    assert_eq!(taken_away(cluster, &namespace, &[right]), [""; 0]);
}
