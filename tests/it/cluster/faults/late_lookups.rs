//! The webhook behind an API server that does not answer its look-ups.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::proxy::{Fault, FaultyProxy};
use crate::support::chart::helms;
use crate::support::command::plimsoll;
use crate::support::control_plane::run;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;
use crate::support::webhook::{Webhook, with_controllers};

#[test]
fn deployers_try_again_after_failed_look_ups_and_give_up_in_the_end() {
    const TEST: &str = "deployers_try_again_after_failed_look_ups_and_give_up_in_the_end";
    let Some(cluster) = with_controllers(TEST) else { return };
    let failures_left = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&failures_left);
    let proxy = FaultyProxy::start(cluster, move |request| {
        let count_down = || counter.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1));
        (request.contains("/namespaces/late-lookups") && request.contains("/pods") && count_down().is_ok())
            .then_some(Fault::Hang)
    });
    let mut webhook = Webhook::start(cluster, "late-lookups", TestSettings::recommended());
    let namespace = webhook.namespace("late-lookups");
    fs::copy(&proxy.kubeconfig, cluster.folder().join("webhook-late-lookups/kubeconfig")).unwrap();
    webhook.restart(TestSettings::recommended(), &namespace);
    let manifest = |name: &str| statefulset(name).replicas(0).limit("1Gi").build_as("Deployment").to_string();
    let apply = |name: &str| cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &manifest(name));
    let chart = tempfile::tempdir().unwrap();
    fs::create_dir(chart.path().join("templates")).unwrap();
    fs::write(chart.path().join("Chart.yaml"), "{apiVersion: v2, name: redis, version: 1.0.0}").unwrap();

    for tool in ["kubectl"].into_iter().chain(helms(TEST)) {
        let denied = webhook.reviews(&["denied"]);
        failures_left.store(2, Ordering::SeqCst);
        if tool == "kubectl" {
            apply(tool).done();
        } else {
            fs::write(chart.path().join("templates/redis.yaml"), manifest(tool)).unwrap();
            run(cluster.command(tool, &["install", tool, "-n", &namespace]).arg(chart.path()), "").done();
        }
        let stored = cluster.get("deployment", &namespace, tool);
        assert!(stored["spec"].to_string().contains("--maxmemory"), "{stored}");
        assert_eq!(webhook.reviews(&["denied"]) - denied, 2, "{tool}");
    }

    failures_left.store(u64::MAX, Ordering::SeqCst);
    let refused = apply("never");
    assert!(!refused.ok && refused.stderr.contains("(TooManyRequests)"), "{}", refused.stderr);
    assert!(refused.stderr.contains("try again: Plimsoll's look-up of pods"), "{}", refused.stderr);
    let tested = plimsoll(&["self-test", "-n", &namespace, "--kubeconfig", cluster.kubeconfig().to_str().unwrap()]);
    assert!(tested.code == 1 && tested.err.contains("try again: "), "{}{}", tested.out, tested.err);
}
