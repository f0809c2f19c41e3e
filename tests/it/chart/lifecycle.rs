//! Installing, upgrading, taking over and uninstalling on a real API server. No Pod runs here; `node::installation` has that.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use serde_json::{Value, json};

use crate::support::chart::{
    CHART, CHART_0_11, CONFIGURATIONS, ChartRelease, SYSTEM, await_nothing_installed, ca_bundles, delete_definitions,
    helms, install_before_the_chart, installed_objects, paths, run_documented, run_printed,
};
use crate::support::command::plimsoll;
use crate::support::control_plane::{ControlPlane, PATIENCE, Place, has_controllers, run, wait_until};
use crate::support::left_out::left_out;

const POLICY: &str =
    "---\n{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {name: kept}, spec: {priority: 1}}";
/// Base64, in place of what Plimsoll writes.
const WRITTEN: &str = "d3JpdHRlbg==";
const WRITTEN_PATH: &str = "/written";
const PLAIN_PATHS: [&str; 2] = ["/mutate", "/validate"];

/// A control plane for one of these tests at a time: an installation covers the whole cluster.
pub(super) fn exclusive(test: &str) -> Option<MutexGuard<'static, ControlPlane>> {
    static CLUSTER: OnceLock<Result<Mutex<ControlPlane>, String>> = OnceLock::new();
    if !has_controllers() {
        left_out(test, "kube-controller-manager is absent");
        return None;
    }
    match CLUSTER.get_or_init(|| ControlPlane::start("chart", &Place::here()).map(Mutex::new)) {
        Ok(cluster) => Some(cluster.lock().unwrap_or_else(PoisonError::into_inner)),
        Err(why) => {
            left_out(test, why);
            None
        }
    }
}

/// Writes the Secret and every `caBundle` and path under another field manager, as Plimsoll does.
fn write_certificates(cluster: &ControlPlane) {
    let data = json!({"data": {"tls.crt": WRITTEN}}).to_string();
    cluster.kubectl(&["patch", "secret", "plimsoll-tls", "-n", SYSTEM, "-p", &data], "").done();
    for kind in CONFIGURATIONS {
        let mut configuration = cluster.get(kind, SYSTEM, "plimsoll");
        for webhook in configuration["webhooks"].as_array_mut().unwrap() {
            webhook["clientConfig"]["caBundle"] = json!(WRITTEN);
            webhook["clientConfig"]["service"]["path"] = json!(WRITTEN_PATH);
        }
        cluster.kubectl(&["replace", "-f", "-"], &configuration.to_string()).done();
    }
}

/// Returns every `caBundle` and the Secret's data. A webhook that is new has none until the first new Pod starts.
fn certificates(cluster: &ControlPlane) -> (Vec<String>, Value) {
    let mut bundles = ca_bundles(cluster, "plimsoll");
    bundles.retain(|bundle| !bundle.is_empty());
    (bundles, cluster.get("secret", SYSTEM, "plimsoll-tls")["data"].clone())
}

pub(super) fn failure_policy(cluster: &ControlPlane) -> String {
    cluster.get(CONFIGURATIONS[1], SYSTEM, "plimsoll")["webhooks"][0]["failurePolicy"].as_str().unwrap().to_owned()
}

#[test]
fn upgrades_keep_the_certificates_and_an_uninstall_keeps_only_policies() {
    const TEST: &str = "upgrades_keep_the_certificates_and_an_uninstall_keeps_only_policies";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        let release = ChartRelease::usual(&cluster, helm);
        release.install_as_documented();
        assert_eq!(failure_policy(&cluster), "Ignore");
        assert_eq!(paths(&cluster, "plimsoll"), [""]);
        write_certificates(&cluster);
        release.set("mode=enforce,excludedNamespaces={legacy}");
        assert_eq!(failure_policy(&cluster), "Fail");
        release.run("rollback", &[]).done();
        assert_eq!(failure_policy(&cluster), "Ignore");
        assert!(ca_bundles(&cluster, "plimsoll").iter().all(|bundle| bundle == WRITTEN), "{helm}");
        assert_eq!(paths(&cluster, "plimsoll"), [WRITTEN_PATH], "{helm}");
        assert_eq!(cluster.get("secret", SYSTEM, "plimsoll-tls")["data"]["tls.crt"], WRITTEN, "{helm}");

        cluster.kubectl(&["apply", "-f", "-"], POLICY).done();
        let kubeconfig = cluster.kubeconfig();
        let test = plimsoll(&["self-test", "--kubeconfig", kubeconfig.to_str().unwrap()]);
        assert!(test.code == 1 && test.err.contains("no answer from the webhook"), "{}{}", test.out, test.err);
        release.run("uninstall", &[]).done();
        await_nothing_installed(&cluster);
        cluster.get("redispolicy", SYSTEM, "kept");

        release.run("install", &[CHART, "--set", "crds.keep=false"]).done();
        release.run("uninstall", &[]).done();
        wait_until("the definitions to go", PATIENCE, || {
            let left = cluster.kubectl(&["get", "customresourcedefinitions", "-o", "name"], "").done();
            if left.is_empty() { Ok(()) } else { Err(left) }
        });
    }
}

#[test]
fn an_upgrade_that_forgets_the_mode_changes_nothing() {
    const TEST: &str = "an_upgrade_that_forgets_the_mode_changes_nothing";
    let Some(cluster) = exclusive(TEST) else { return };
    let arguments =
        || cluster.get("deployment", SYSTEM, "plimsoll")["spec"]["template"]["spec"]["containers"][0]["args"].take();
    for helm in helms(TEST) {
        let release = ChartRelease::usual(&cluster, helm);
        release.install_as_documented();
        let observing = arguments();
        for (values, argument) in [
            ("enforceLabel=a=b", "--enforce-label=a=b"),
            ("mode=warn", "--mode=warn"),
            ("mode=enforce", "--mode=enforce"),
        ] {
            release.run("upgrade", &[CHART, "--set", values]).done();
            let before = arguments();
            let refused = release.run("upgrade", &[CHART, "--set=replicas=3"]);
            assert!(!refused.ok && refused.stderr.contains(argument), "{helm}, {values}: {}", refused.stderr);
            release.set("replicas=3");
            assert_eq!(arguments(), before, "{helm}, {values}");
        }
        release.run("upgrade", &[CHART, "--set=mode=observe"]).done();
        assert_eq!(arguments(), observing, "{helm}");

        release.set("mode=enforce");
        let as_flux = ["label", "deployment/plimsoll", "-n", SYSTEM, "helm.toolkit.fluxcd.io/name=plimsoll"];
        cluster.kubectl(&as_flux, "").done();
        release.run("upgrade", &[CHART, "--reset-values"]).done();
        assert_eq!(arguments(), observing, "{helm}: a revert under Flux");
        release.run("uninstall", &[]).done();
        await_nothing_installed(&cluster);
        delete_definitions(&cluster);
    }
}

#[test]
fn unusual_release_names_install_and_disabling_the_webhook_keeps_the_audit() {
    const TEST: &str = "unusual_release_names_install_and_disabling_the_webhook_keeps_the_audit";
    const LONGEST: &str = "1.a-release-name-that-is-as-long-as-helm-allows-it-be";
    let Some(cluster) = exclusive(TEST) else { return };
    for (helm, (name, namespace)) in helms(TEST).into_iter().zip([(LONGEST, "123"), ("true", "no")]) {
        cluster.namespace(namespace);
        cluster.kubectl(&["label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted"], "").done();
        let release = ChartRelease { cluster: &cluster, helm, name, namespace };
        release.run("install", &[CHART, "--set", "mode=enforce,audit.enabled=true,networkPolicy.enabled=true"]).done();
        wait_until("Pod Security to admit all Pods", PATIENCE, || {
            let count = cluster.list("pods", namespace)?.len();
            if count == 4 { Ok(()) } else { Err(format!("{count} Pods")) }
        });
        release.set("webhook.enabled=false");
        assert_only_the_audit_remains(&cluster);
        // The hook that deletes reports needs a node.
        release.run("uninstall", &["--no-hooks"]).done();
        await_nothing_installed(&cluster);
        delete_definitions(&cluster);
    }
}

#[track_caller]
fn assert_only_the_audit_remains(cluster: &ControlPlane) {
    wait_until("the webhook's objects to go", PATIENCE, || {
        let mut left = installed_objects(cluster);
        assert!(left.iter().any(|name| name.starts_with("deployment") && name.ends_with("-audit")), "{left:?}");
        // The name of a Pod may be cut short.
        left.retain(|name| !["-audit", "sh.helm.release", "pod/"].iter().any(|part| name.contains(part)));
        if left.is_empty() { Ok(()) } else { Err(left.join(" ")) }
    });
}

#[test]
fn the_chart_takes_over_an_installation_with_its_certificate() {
    const TEST: &str = "the_chart_takes_over_an_installation_with_its_certificate";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        install_before_the_chart(&cluster);
        let before = certificates(&cluster);
        let release = ChartRelease::usual(&cluster, helm);
        release.take_over();
        assert_eq!(failure_policy(&cluster), "Fail");
        assert_eq!(paths(&cluster, "plimsoll"), PLAIN_PATHS, "the running replicas know no token");
        finish_rollout(&cluster);
        // kubectl set these fields: a server-side apply would conflict with it.
        release.set("mode=warn,excludedNamespaces={legacy}");
        assert_eq!(paths(&cluster, "plimsoll"), [""], "{helm}");
        assert!(certificates(&cluster) == before, "{helm} changed the certificates");
        release.run("uninstall", &[]).done();
        await_nothing_installed(&cluster);
        delete_definitions(&cluster);
    }
}

#[test]
fn plain_manifest_upgrade_keeps_certificates_and_webhook_removal_keeps_audit() {
    let Some(cluster) = exclusive("plain_manifest_upgrade_keeps_certificates_and_webhook_removal_keeps_audit") else {
        return;
    };
    install_before_the_chart(&cluster);
    let before = certificates(&cluster);
    run_documented(&cluster, "kubectl", "docs/reference/certificates.md", "last-applied-configuration-", &[]);
    for arguments in [&["generate", "manifests", "--mode=enforce"][..], &["generate", "audit"]] {
        cluster.kubectl(&["apply", "-f", "-"], &plimsoll(arguments).out).done();
    }
    assert!(paths(&cluster, "plimsoll").contains(&"/mutate".to_owned()), "the running replicas know no token");
    let mut edit = cluster.command("kubectl", &["edit", &CONFIGURATIONS.join(","), "plimsoll"]);
    run(edit.env("KUBE_EDITOR", "sed -i.old '/^ *path: /d'"), "").done();
    assert_eq!(paths(&cluster, "plimsoll"), [""]);
    assert!(certificates(&cluster) == before, "kubectl changed the certificates");
    for part in ["mutatingwebhookconfiguration plimsoll", "delete -l app.kubernetes.io/name=plimsoll "] {
        run_documented(&cluster, "kubectl", "docs/reference/installation.md", part, &[]);
    }
    assert_only_the_audit_remains(&cluster);
    run_documented(&cluster, "kubectl", "docs/reference/installation.md", "app.kubernetes.io/name=plimsoll-audit", &[]);
    await_nothing_installed(&cluster);
    delete_definitions(&cluster);
}

/// Removes the replicas of earlier revisions, as a node would once the new ones are ready.
fn finish_rollout(cluster: &ControlPlane) {
    cluster.kubectl(&["delete", "replicasets", "-n", SYSTEM, "--all", "--cascade=foreground"], "").done();
}

#[test]
fn paths_stay_plain_while_an_unproven_replica_runs() {
    const TEST: &str = "paths_stay_plain_while_an_unproven_replica_runs";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        let release = ChartRelease::usual(&cluster, helm);
        release.run("install", &[CHART_0_11, "--create-namespace", "--set=image.tag=build-417"]).done();
        await_pods(&cluster);
        let upgrade = || release.run("upgrade", &[CHART, "--reset-then-reuse-values"]).done();
        upgrade();
        assert_eq!(paths(&cluster, "plimsoll"), PLAIN_PATHS, "{helm}");
        cluster.kubectl(&["delete", &CONFIGURATIONS.join(","), "plimsoll"], "").done();
        let notes = upgrade();
        assert_eq!(paths(&cluster, "plimsoll"), PLAIN_PATHS, "{helm}: after the off switch");

        finish_rollout(&cluster);
        run_printed(&cluster, &notes, "--for=delete");
        assert!(!upgrade().contains("stay plain"), "{helm}");
        assert_eq!(paths(&cluster, "plimsoll"), [""], "{helm}");
        release.run("rollback", &["1"]).done();
        assert_eq!(paths(&cluster, "plimsoll"), PLAIN_PATHS, "{helm}");
        release.run("uninstall", &[]).done();
        await_nothing_installed(&cluster);
        delete_definitions(&cluster);
    }
}

fn await_pods(cluster: &ControlPlane) {
    wait_until("the webhook's Pods", PATIENCE, || cluster.list("pods", SYSTEM)?.pop().ok_or("none".to_owned()));
}
