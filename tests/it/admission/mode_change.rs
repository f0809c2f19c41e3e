//! While the mode changes, a replica that observes may answer the mutation, and one that enforces the validation.

use std::sync::Arc;

use plimsoll::engine::Hook;
use serde_json::Value;

use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

/// Returns the code and the message with which the enforcing replica refuses what the observing one has passed on.
fn send_to_both(object: &Value, old: Option<&Arc<Value>>) -> (Value, String) {
    let mut observing = Namespace::new(TestSettings::recommended());
    observing.policies = observing.policies.clone().capped(plimsoll::policy::Mode::Observe);
    let (passed, _) = observing.apply(object, old);
    let verdict = Namespace::new(TestSettings::recommended()).decide(Hook::Validate, &Namespace::request(&passed, old));
    let answer: Value =
        serde_json::from_slice(&plimsoll::admission::envelope::write_verdict("1", &verdict).unwrap()).unwrap();
    (answer["response"]["status"]["code"].clone(), verdict.denial.unwrap_or_default())
}

#[test]
fn what_a_patch_would_let_pass_is_tried_again() {
    let limited = || statefulset("cart").limit("1Gi");
    let own = limited().args(&["--maxmemory", "400mb"]).build();
    let (stored, _) = Namespace::new(TestSettings::recommended()).apply(&own, None);
    for (object, old) in [
        (limited().build(), None),
        (statefulset("cart").build(), None),
        (limited().build_pod(), None),
        (limited().build(), Some(&stored)),
    ] {
        let (code, denial) = send_to_both(&object, old);
        assert!(code == 429 && denial.starts_with("try again: "), "{object}: {denial}");
    }
}

#[test]
fn what_no_patch_mends_is_refused_at_once() {
    let (code, denial) = send_to_both(&statefulset("cart").limit("1Gi").args(&["--maxmemory", "2gb"]).build(), None);
    assert!(code == 403 && denial.starts_with("Plimsoll refused"), "{denial}");
}
