//! The webhook behind an API server that does not answer its look-ups in time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::proxy::{Fault, FaultyProxy};
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;
use crate::support::webhook::{Webhook, with_controllers};

#[test]
fn a_create_with_a_late_look_up_is_refused_and_its_retry_is_bounded() {
    let Some(cluster) = with_controllers("a_create_with_a_late_look_up_is_refused_and_its_retry_is_bounded") else {
        return;
    };
    let is_slow = Arc::new(AtomicBool::new(false));
    let switch = Arc::clone(&is_slow);
    let proxy = FaultyProxy::start(cluster, move |request| {
        (switch.load(Ordering::SeqCst) && request.contains("/pods?")).then_some(Fault::Hang)
    });
    let mut webhook = Webhook::start(cluster, "late-lookups", TestSettings::recommended());
    let namespace = webhook.namespace("late-lookups");
    std::fs::copy(&proxy.kubeconfig, cluster.folder().join("webhook-late-lookups/kubeconfig")).unwrap();
    webhook.restart(TestSettings::recommended(), &namespace);

    let manifest = statefulset("pages").limit("1Gi").build_as("Deployment").to_string();
    let apply = || cluster.kubectl(&["apply", "-n", &namespace, "-f", "-"], &manifest);
    is_slow.store(true, Ordering::SeqCst);
    let refused = apply();
    assert!(!refused.ok && refused.stderr.contains("(Forbidden)"), "{}", refused.stderr);
    assert!(refused.stderr.contains("try again: Plimsoll's look-up of pods"), "{}", refused.stderr);
    is_slow.store(false, Ordering::SeqCst);
    apply().done();
    let stored = cluster.get("deployment", &namespace, "pages");
    assert!(stored["spec"].to_string().contains("--maxmemory"), "{stored}");
}
