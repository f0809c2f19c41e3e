//! `plimsoll audit` reports the Pods that started without their plan.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Inventory as _;
use serde_json::{Value, json};

use crate::support::command::{conforms, piped};
use crate::support::namespace::{Namespace, resolve};
use crate::support::plans::{admit, child_of, writing_to};
use crate::support::policy::file_with_only;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

/// Audits a planned StatefulSet with one Pod, which `start` makes of the controller's.
fn audit(start: impl FnOnce(&Namespace, Value) -> Value) -> Value {
    let mut namespace = Namespace::with_only("baseline", &[]);
    namespace.policies = writing_to(TestSettings::profile("baseline"), "pods");
    let mut set = statefulset("cart").namespace("shop").limit("1Gi").request("256Mi").args(&["--save", ""]).build();
    let request = Namespace::request(&Arc::new(set.clone()), None);
    let verdict = resolve(&namespace.policies, Hook::Mutate, request, &mut |lookup| namespace.snapshot.answer(lookup));
    json_patch::patch(&mut set, &verdict.patch).unwrap();
    let mut pod = child_of(&set);
    pod["metadata"]["ownerReferences"][0]["name"] = json!("cart");
    pod["metadata"]["name"] = json!("cart-0");
    let pod = start(&namespace, pod);
    let policy = file_with_only("baseline", &["maxmemory-missing"]);
    let answer =
        piped(&["audit", "--policy", &policy, "-o", "json", "--from-dump", "-"], json!([set, pod]).to_string());
    assert_eq!(answer.code, 0, "{}{}", answer.out, answer.err);
    let mut report = answer.json();
    conforms(&report, "check.schema.json");
    report["audit"].take()
}

#[test]
fn pod_with_its_plan_applied_has_no_incident() {
    assert_eq!(audit(|namespace, pod| admit(namespace, &pod))["incidents"], json!([]));
}

#[test]
fn pod_that_missed_the_webhook_is_reported_for_replacement() {
    let report = audit(|_, pod| pod);
    let incident = &report["incidents"][0];
    assert_eq!([&incident["kind"], &incident["pods"]], [&json!("without-plan"), &json!(["cart-0"])]);
    let message = incident["message"].as_str().unwrap();
    assert!(message.starts_with("Pod cart-0 started without its plan, and so without maxmemory: "), "{message}");
    assert!(message.ends_with("replace such Pods one at a time"), "{message}");
    assert!(report.to_string().contains("Pods started without the maxmemory of their plan"), "{report}");
}

#[test]
fn pod_changed_by_another_webhook_is_reported_as_a_plan_mismatch() {
    let report = audit(|namespace, mut pod| {
        pod["spec"]["containers"][0]["args"] = json!(["--appendonly", "no"]);
        admit(namespace, &pod)
    });
    assert!(report["incidents"][0]["message"].as_str().unwrap().contains("made for another Pod template"), "{report}");
}
