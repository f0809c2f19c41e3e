//! `plimsoll fix -` as the post-renderer of a real `helm install`, on an API server without the webhook's help.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::support::command::{piped, root};
use crate::support::control_plane::programs::{pinned, run};
use crate::support::control_plane::{CHART, ControlPlane, shared};
use crate::support::left_out::left_out;

/// Returns a command for the Helm of a pinned package, with `plimsoll` on its PATH and a home of its own.
fn helm(cluster: &ControlPlane, programs: &Path, home: &Path) -> Command {
    let mut command = Command::new(programs.join("helm"));
    let path = Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap();
    command.env_clear().env("PATH", path).env("HOME", home).env("KUBECONFIG", cluster.kubeconfig());
    command
}

/// Installs the chart, and upgrades it without and with the option that `fix -` prints. The stored workload is fixed, and
/// does not change again.
fn installs_fixed(test: &str, package: &str, plugin: Option<&str>, options: &[&str]) {
    let Some(programs) = pinned(&[package]).into_iter().find_map(|(_, folder)| folder) else {
        return left_out(test, &format!("{package} is absent; run `make programs`"));
    };
    let Some(cluster) = shared(test) else { return };
    let (namespace, home) = (cluster.namespace(&test.replace('_', "-")), tempfile::tempdir().unwrap());
    if let Some(plugin) = plugin {
        run(helm(cluster, &programs, home.path()).args(["plugin", "install"]).arg(root().join(plugin)), "").done();
    }
    let deploy = |verb: &str, more: &[&str]| {
        let mut command = helm(cluster, &programs, home.path());
        command.args([verb, "cache", CHART, "-n", &namespace, "--post-renderer", "plimsoll"]).args(options).args(more);
        run(&mut command, "")
    };
    let count_revisions = || {
        let mut history = helm(cluster, &programs, home.path());
        run(history.args(["history", "cache", "-n", &namespace]), "").done().lines().count() - 1
    };
    let printed = piped(&["fix", "-"], "").err;
    let step = printed.split('`').find(|part| part.starts_with("--post-renderer-args")).unwrap();
    deploy("install", &[step]).done();
    assert!(!deploy("upgrade", &[]).ok, "an upgrade without the ruleset has to stop");
    assert_eq!(count_revisions(), 1);
    deploy("upgrade", &[step]).done();
    assert_eq!(count_revisions(), 2);
    let stored = cluster.get("statefulset", &namespace, "cache");
    let redis = &stored["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(redis["args"], json!(["/etc/redis/redis.conf", "--maxmemory", "768mb"]));
    assert_eq!(redis["resources"]["requests"]["memory"], "1Gi");
    assert_eq!(stored["metadata"]["generation"], 1);
    assert!(!stored.to_string().contains("plimsoll"), "{stored}");
}

#[test]
fn post_renderer_of_helm_3() {
    let options =
        ["--post-renderer-args", "fix", "--post-renderer-args", "-", "--post-renderer-args=--profile=baseline"];
    installs_fixed("post_renderer_of_helm_3", "kubernetes-", None, &options);
}

#[test]
fn post_renderer_of_helm_4() {
    installs_fixed(
        "post_renderer_of_helm_4",
        "helm-4",
        Some("deploy/helm-plugin"),
        &["--post-renderer-args=--profile=baseline"],
    );
}
