//! Plimsoll's annotations on the resources of OpsTree, which copies annotations into its Pod templates.

use serde_json::{Value, json};

use super::{Admitted, RULES, Shop};
use crate::support::operators::{copied_annotations, edited, resource};
use crate::support::policy::policies_with_only;

const RESTARTS: &str = "this update restarts the Pods now";
const ANNOTATIONS: [(&str, &str); 6] = [
    ("purpose", "store"),
    ("ignore", "no-failover"),
    ("ignore-reason", "a test"),
    ("adopt", "true"),
    ("measured", "{}"),
    ("aof-written", "1"),
];

fn shop(spec: &str) -> Shop {
    Shop::under(policies_with_only("baseline", &RULES, spec))
}

fn enforcing() -> Shop {
    shop("")
}

fn annotated(object: &Value, name: &str, value: Option<&str>) -> Value {
    edited(object, &json!({"metadata": {"annotations": {format!("plimsoll.dev/{name}"): value}}}).to_string())
}

#[track_caller]
fn assert_restarts_nothing(updated: &Admitted, stored: &Value) {
    assert_eq!(copied_annotations(&updated.stored), copied_annotations(stored));
    let unlisted = "spec: {kubernetesConfig: {ignoreAnnotations: null}}";
    assert_eq!(edited(&updated.stored, unlisted)["spec"], edited(stored, unlisted)["spec"]);
    assert!(updated.denial.is_none() && !updated.warnings.contains(RESTARTS), "{updated:?}");
}

#[test]
fn plimsoll_annotation_changes_restart_no_opstree_pods() {
    let mut shop = enforcing();
    for manifest in ["single", "replicated", "sharded"].map(resource) {
        // The second has run since before the webhook was installed, and a restart would bring it fixes.
        for first in [shop.create(&manifest).stored, manifest.clone()] {
            let mut stored = first;
            for (name, value) in ANNOTATIONS {
                for value in [Some(value), Some("cache"), None] {
                    let updated = shop.admit(&annotated(&stored, name, value), Some(&stored));
                    assert_restarts_nothing(&updated, &stored);
                    stored = updated.stored;
                }
            }
        }
    }
}

#[test]
fn annotation_set_at_create_can_change_without_a_restart() {
    let mut shop = enforcing();
    let stored = shop.create(&annotated(&resource("single"), "purpose", Some("queue"))).stored;
    assert_eq!(copied_annotations(&stored), json!({}));
    assert_restarts_nothing(&shop.admit(&annotated(&stored, "purpose", Some("store")), Some(&stored)), &stored);
}

#[test]
fn reapply_keeps_ignore_annotations_under_any_mode() {
    let manifest = annotated(&resource("replicated"), "purpose", Some("store"));
    let created = enforcing().create(&resource("replicated")).stored;
    let stored = enforcing().admit(&annotated(&created, "purpose", Some("store")), Some(&created)).stored;
    for spec in ["", "mode: warn", "mode: observe"] {
        let again = shop(spec).admit(&manifest, Some(&stored));
        assert_eq!((&again.stored["spec"], again.mark().is_string()), (&stored["spec"], true), "{spec}");
    }
}

#[test]
fn annotation_already_in_the_pod_template_stays_and_warns_on_change() {
    let manifest = annotated(&resource("single"), "purpose", Some("store"));
    let stored = manifest.clone();
    assert_eq!(copied_annotations(&stored), json!({"plimsoll.dev/purpose": "store"}));
    let mut shop = enforcing();
    for sent in [&manifest, &stored, &annotated(&stored, "adopt", Some("true"))] {
        assert_restarts_nothing(&shop.admit(sent, Some(&stored)), &stored);
    }
    for value in [Some("cache"), None] {
        let updated = shop.admit(&annotated(&stored, "purpose", value), Some(&stored));
        updated.warns(&format!("single: {RESTARTS}, because the operator copies plimsoll.dev/purpose into"));
    }
}

#[test]
fn new_resource_keeps_the_pod_annotations_of_an_orphaned_statefulset() {
    let manifest = annotated(&resource("single"), "purpose", Some("store"));
    for annotations in [json!({"plimsoll.dev/purpose": "store"}), json!({})] {
        let orphan = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "single", "namespace": "shop"},
            "spec": {"template": {"metadata": {"annotations": annotations}, "spec": {"containers": []}}},
        });
        assert_eq!(copied_annotations(&enforcing().with(&[orphan]).create(&manifest).stored), annotations);
    }
}

#[test]
fn annotation_change_that_restarts_pods_gets_a_warning() {
    let stored = enforcing().create(&resource("single")).stored;
    let updated = shop("mode: warn").admit(&annotated(&stored, "adopt", Some("true")), Some(&stored));
    assert_eq!(copied_annotations(&updated.stored), json!({"plimsoll.dev/adopt": "true"}));
    updated.warns(RESTARTS);
    let out = enforcing().admit(&annotated(&stored, "opt-out", Some("true")), Some(&stored));
    out.warns(RESTARTS);
    enforcing().admit(&annotated(&out.stored, "opt-out", None), Some(&out.stored)).warns(RESTARTS);
}

#[test]
fn other_operators_get_no_ignore_annotations_or_restart_warning() {
    for manifest in ["failover", "nodes"].map(resource) {
        let updated = enforcing().admit(&annotated(&manifest, "purpose", Some("store")), Some(&manifest));
        assert!(!updated.is_patched && !updated.warnings.contains(RESTARTS), "{updated:?}");
    }
}
