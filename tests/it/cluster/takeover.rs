//! What Plimsoll wrote, taken over into the user's own manifest: then Plimsoll can go, and nothing rolls out.

use std::fs;

use serde_json::{Value, json};

use super::manifests::{Release, list, without_namespace};
use super::webhook::{BASELINE, Serve, Webhook, with_controllers};
use super::{generation, plimsoll, rollouts};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::left_out::first_or_all;
use crate::support::statefulset::statefulset;

const OVERLAID: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");

/// The user's manifests with the printed lines as a patch, as Kustomize builds them.
pub(super) fn with_lines(
    cluster: &ControlPlane,
    namespace: &str,
    objects: &[Value],
    lines: &str,
    name: &str,
) -> String {
    let folder = cluster.folder().join(format!("kustomize-{namespace}"));
    fs::create_dir_all(&folder).unwrap();
    let target = json!({"kind": "StatefulSet", "name": name});
    let kustomization = json!({"resources": ["release.json"], "patches": [{"path": "ours.yaml", "target": target}]});
    for (file, text) in [
        ("release.json", list(objects)),
        ("ours.yaml", lines.to_owned()),
        ("kustomization.yaml", kustomization.to_string()),
    ] {
        fs::write(folder.join(file), text).unwrap();
    }
    cluster.kubectl(&["kustomize", folder.to_str().unwrap()], "").done()
}

/// Installs a release under Plimsoll, takes its values over, takes Plimsoll away, and applies again.
fn leaves_without_a_rollout(webhook: &Webhook, how: &[&str], objects: &[Value], name: &str) {
    let cluster = webhook.cluster;
    let namespace = &webhook.namespace(&format!("{name}-leaves-{}", how.len()));
    let apply = |manifest: &str| cluster.kubectl(&[how, &["-n", namespace, "-f", "-"]].concat(), manifest).done();
    let template = || cluster.get("statefulset", namespace, name)["spec"]["template"].clone();
    apply(&list(objects));
    let target = format!("sts/{name}");
    let why = plimsoll(cluster, &["why", &target, "-n", namespace]);
    assert_eq!(why.code, 0, "{}", why.err);
    assert!(why.out.contains("maxmemory = ") && why.out.contains("now:    still in effect"), "{}", why.out);
    let lines = plimsoll(cluster, &["generate", "values", &target, "-n", namespace]);
    assert_eq!(lines.code, 0, "{}", lines.err);
    let (with, number) = (template(), generation(cluster, "statefulset", namespace, name));
    let own = with_lines(cluster, namespace, objects, &lines.out, name);

    apply(&own);
    assert_eq!(template(), with, "{name} {how:?}: taken over\n{}", lines.out);
    webhook.unregister();
    webhook.await_silence(namespace);
    apply(&own);
    assert_eq!(template(), with, "{name} {how:?}: without Plimsoll\n{}", lines.out);
    assert_eq!(generation(cluster, "statefulset", namespace, name), number, "{name} {how:?}");
    assert_eq!(rollouts(cluster, "statefulset", namespace, name), 1, "{name} {how:?}");

    // Who takes nothing over pays with a rollout.
    apply(&list(objects));
    assert_ne!(template(), with, "{name} {how:?}");
    webhook.register();
    webhook.await_asked(namespace);
}

#[test]
fn values_copied_into_the_manifest_survive_uninstall_without_a_rollout() {
    let Some(cluster) = with_controllers("values_copied_into_the_manifest_survive_uninstall_without_a_rollout") else {
        return;
    };
    let webhook = Webhook::start(cluster, "takeover", BASELINE);
    let plain = Release::new("cart");
    for how in first_or_all([&["apply"][..], &["apply", "--server-side", "--force-conflicts"]]) {
        leaves_without_a_rollout(&webhook, how, &[plain.service(), plain.set()], "cart");
        leaves_without_a_rollout(&webhook, how, &without_namespace(OVERLAID), "ledger-master");
    }
}

#[test]
fn why_honours_kubectl_namespace_context_and_impersonation_flags() {
    let Some(cluster) = with_controllers("why_honours_kubectl_namespace_context_and_impersonation_flags") else {
        return;
    };
    let namespace = cluster.namespace("asked-for");
    cluster.apply(&namespace, &Release::new("cart").manifest());
    let bare = "StatefulSet asked-for/cart: Plimsoll wrote nothing into it\n";
    assert_eq!(plimsoll(cluster, &["why", "sts/cart", "-n", &namespace]).out, bare);
    assert_eq!(plimsoll(cluster, &["generate", "values", "sts/cart", "-n", &namespace]).code, 3);
    // The context names no namespace, so it is `default`.
    assert_eq!(plimsoll(cluster, &["why", "sts/cart"]).code, 3);
    let forbidden = plimsoll(cluster, &["why", "sts/cart", "-n", &namespace, "--as", "nobody"]);
    assert_eq!(forbidden.code, 1);
    assert!(forbidden.err.contains("StatefulSet asked-for/cart: forbidden"), "{}", forbidden.err);
    let absent = plimsoll(cluster, &["why", "sts/cart", "--context", "elsewhere"]);
    assert_eq!(absent.code, 2);
    assert!(absent.err.contains("context elsewhere"), "{}", absent.err);
}

#[test]
fn all_namespaces_lists_each_workload_with_owned_values_once() {
    let Some(cluster) = with_controllers("all_namespaces_lists_each_workload_with_owned_values_once") else { return };
    for (name, place) in [("listed-marks", "workload"), ("listed-plans", "pods")] {
        let webhook = Webhook::start(cluster, name, Serve::from(BASELINE).flags(&["--write-to", place]));
        let namespace = webhook.namespace(name);
        let web = statefulset("web").build_as("Deployment");
        cluster.apply(&namespace, &list(&[Release::new("cart").service(), Release::new("cart").set(), web]));
        // A ReplicaSet and its Pods get copies of the annotations.
        wait_until("a Pod", PATIENCE, || {
            let pods = cluster.kubectl(&["get", "pods", "-n", &namespace, "-l", "app=web", "-o", "name"], "").done();
            if pods.is_empty() { Err(pods) } else { Ok(()) }
        });
    }
    cluster.apply(&cluster.namespace("listed-none"), &Release::new("cart").manifest());
    let expected = ["marks/web", "marks/cart", "plans/web", "plans/cart"];
    for command in [&["why", "-A"][..], &["generate", "values", "-A"]] {
        let out = plimsoll(cluster, command).out;
        let named: Vec<&str> =
            out.lines().filter_map(|line| line.split_once(" listed-")?.1.split(':').next()).collect();
        assert_eq!(named, expected, "{out}");
        assert!(out.matches("maxmemory").count() >= expected.len(), "{out}");
        let forbidden = plimsoll(cluster, &[command, &["--as", "nobody"]].concat());
        assert!(forbidden.code == 1 && forbidden.err.contains("statefulsets: forbidden"), "{}", forbidden.err);
    }
}
