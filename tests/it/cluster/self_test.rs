//! `plimsoll self-test` against a real webhook in each mode.

use super::plimsoll;
use super::webhook::{Serve, Webhook, with_controllers};
use crate::support::settings::TestSettings;

const DEFAULTS: TestSettings = TestSettings::recommended();

#[test]
fn self_test_distinguishes_enforce_warn_and_observe() {
    let Some(cluster) = with_controllers("self_test_distinguishes_enforce_warn_and_observe") else { return };
    let mut webhook = Webhook::start(cluster, "self-test", DEFAULTS);
    let namespace = webhook.namespace("self-test");
    for (settings, mode, verdict, evidence) in [
        (DEFAULTS, "enforce", "ok", "names no memory is bounded too, with --maxmemory"),
        (DEFAULTS.without_default_memory(), "enforce", "ok", "names no memory is refused"),
        (TestSettings::profile("production"), "enforce", "ok", "--maxmemory 768mb"),
        (TestSettings::profile("baseline"), "enforce", "unbounded", "admitted without maxmemory"),
        (DEFAULTS, "warn", "ok", "warning\nIt stays unbounded"),
        (DEFAULTS, "observe", "ok", "invalid exception\nIt stays unbounded"),
    ] {
        webhook.restart(Serve::from(settings).mode(mode), &namespace);
        let passed = plimsoll(cluster, &["self-test", "-n", &namespace, "--mode", mode, "--wait=60"]);
        assert!(passed.code == 0 && passed.out.contains(evidence), "{mode}: {}{}", passed.out, passed.err);
        assert!(passed.out.starts_with(&format!("{verdict}, mode {mode}: ")), "{}", passed.out);
    }
    let failed = plimsoll(cluster, &["self-test", "-n", &namespace, "--mode=enforce"]);
    assert!(failed.code == 1 && failed.err.contains("expected mode enforce"), "{}", failed.err);
    let stored = cluster.kubectl(&["get", "statefulsets,redispolicyexceptions", "-n", &namespace, "-o", "name"], "");
    assert_eq!(stored.done(), "");
}
