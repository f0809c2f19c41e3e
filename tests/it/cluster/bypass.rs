//! Outside enforced namespaces, a rollout can't drop Plimsoll's values while the webhook is down.

use serde_json::{Value, json};

use super::kinds::{KINDS, install, workload};
use super::webhook::{Serve, Webhook, with_controllers};
use crate::support::control_plane::{PATIENCE, Ran, wait_until};
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

/// A server that names no memory, and so gets both its limit and its maxmemory from Plimsoll.
fn server(name: &str, image: &str) -> Value {
    let server = statefulset(name).replicas(0).image(image).args(&["--appendonly", "no"]);
    server.container("resources", json!({})).build_as("Deployment")
}

#[track_caller]
fn assert_unanswered(ran: &Ran) {
    assert!(ran.stderr.contains("failed calling webhook \"workloads.retry"), "{}{}", ran.stdout, ran.stderr);
}

/// Enforces first, and then goes back to these options.
fn check_rollouts_without_the_webhook(name: &str, options: Serve) {
    let Some(cluster) = with_controllers(name) else { return };
    install(cluster);
    let mut webhook = Webhook::start(cluster, name, TestSettings::recommended());
    let namespace = webhook.namespace(name);
    let kubectl = |words: &[&str], input: &str| cluster.kubectl(&[words, &["-n", &namespace]].concat(), input);
    let send = |words: &[&str], object: &Value| kubectl(&[words, &["-f", "-"]].concat(), &object.to_string());
    let rollout = workload(KINDS[0], "pages", &["--save", ""]);
    send(&["apply"], &server("pages", "redis:7.4.1")).done();
    send(&["apply"], &rollout).done();

    // Without a gap, the API server might still use the old registration.
    webhook.unregister();
    webhook.await_silence(&namespace);
    webhook.restart(options, &namespace);
    send(&["apply"], &server("pages", "redis:7.4.2")).done();
    let template = cluster.get("deployment", &namespace, "pages")["spec"]["template"].to_string();
    assert!(template.contains("redis:7.4.2") && template.contains("--maxmemory"), "{template}");

    webhook.kill();
    let changed = server("pages", "redis:7.4.3");
    assert_unanswered(&send(&["apply"], &changed));
    assert_unanswered(&send(&["replace"], &changed));
    assert_unanswered(&send(&["apply"], &rollout));
    // With Plimsoll's limit, this request is invalid. Flux would answer that by deleting the workload.
    assert_unanswered(&kubectl(&["set", "resources", "deployment/pages", "--requests=memory=2Gi"], ""));

    let argo = ["apply", "--server-side", "--force-conflicts", "--dry-run=server", "--field-manager=argocd-controller"];
    send(&argo, &changed).done();
    kubectl(&["label", "deployment/pages", "team=shop"], "").done();
    kubectl(&["patch", "deployment/pages", "--dry-run=server", "-p", r#"{"spec":{"replicas":2}}"#], "").done();
    send(&["apply"], &server("unmarked", "redis:7.4.1")).done();
    send(&["apply"], &server("unmarked", "redis:7.4.2")).done();

    cluster.kubectl(&["label", "namespace", &namespace, "plimsoll.dev/mode=off"], "").done();
    wait_until("the off switch", PATIENCE, || {
        let ran = send(&["apply"], &changed);
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

#[test]
fn rollout_that_could_drop_values_fails_closed_under_observe() {
    check_rollouts_without_the_webhook("bypass-observe", Serve::from(TestSettings::recommended()).mode("observe"));
}

#[test]
fn rollout_that_could_drop_values_fails_closed_without_the_enforce_label() {
    let options = Serve::from(TestSettings::recommended()).mode("observe").enforce_label("wave=1");
    check_rollouts_without_the_webhook("bypass-label", options);
}
