//! `plimsoll self-test` against a real webhook in each mode.

use super::plimsoll;
use super::webhook::{PRODUCTION, Serve, Webhook, with_controllers};

#[test]
fn self_test_distinguishes_enforce_warn_and_observe() {
    let Some(cluster) = with_controllers("self_test_distinguishes_enforce_warn_and_observe") else { return };
    let mut webhook = Webhook::start(cluster, "self-test", PRODUCTION);
    let namespace = webhook.namespace("self-test");
    for (mode, evidence) in [("enforce", "--maxmemory 768mb"), ("warn", "warning"), ("observe", "invalid exception")] {
        webhook.restart(Serve::from(PRODUCTION).mode(mode), &namespace);
        let passed = plimsoll(cluster, &["self-test", "-n", &namespace, "--mode", mode, "--wait=60"]);
        assert!(passed.code == 0 && passed.out.contains(evidence), "{mode}: {}{}", passed.out, passed.err);
    }
    let failed = plimsoll(cluster, &["self-test", "-n", &namespace, "--mode=enforce"]);
    assert!(failed.code == 1 && failed.err.contains("expected mode enforce"), "{}", failed.err);
    let stored = cluster.kubectl(&["get", "statefulsets,redispolicyexceptions", "-n", &namespace, "-o", "name"], "");
    assert_eq!(stored.done(), "");
}
