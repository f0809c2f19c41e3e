//! The answers to the deploys that could take a bound away.

use serde_json::json;

use super::site::{Manifest, Memory, Site};
use crate::support::command::piped;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::read_memory;

pub(super) fn raise_by_hand(write_to: &str, old: Manifest) -> Site {
    let mut site = Site::running(TestSettings::recommended(), write_to, old);
    let raised = Manifest { limit: Some(1024), request: Some(1024), maxmemory: Some(481), ..old };
    assert_eq!(site.apply(raised, "helm").denial, None);
    site
}

#[test]
fn rollback_below_the_data_passes_only_if_the_rollout_is_stuck() {
    let pod_is_refused = json!({"observedGeneration": 2, "replicas": 0});
    let pod_is_pending = json!({"observedGeneration": 2, "replicas": 1, "updatedReplicas": 1});
    for status in [pod_is_refused, pod_is_pending] {
        let mut site = raise_by_hand("workload", Manifest::store(256));
        let denial = site.undo().denial.unwrap();
        assert!(denial.contains("keep the limit 1Gi") && denial.contains("--rule memory-limit-below-data"), "{denial}");
        site.stored["status"] = status;
        let undone = site.undo();
        assert!(undone.denial.is_none() && undone.warnings[0].contains("loses its maxmemory 481mb"), "{undone:?}");
    }
}

#[test]
fn old_manifest_is_refused_after_a_raise_and_an_adoption() {
    let mut site = Site::running(TestSettings::recommended(), "workload", Manifest::store(256));
    site.apply(Manifest::store(1024), "helm");
    site.adopt();
    assert!(site.apply(Manifest::store(256), "helm").denial.unwrap().contains("memory-limit-below-data"));
}

#[test]
fn adoption_ends_only_on_purpose() {
    let both = json!({"plimsoll.dev/adopt": null, "plimsoll.dev/measured": null});
    for (manager, annotations, ends) in [
        ("helm", &both, false),
        ("HashiCorp", &both, false),
        ("plimsoll-adopt", &both, true),
        ("kubectl-annotate", &both, true),
        ("kubectl-edit", &both, true),
        ("kubectl-patch", &both, true),
        ("helm", &json!({"plimsoll.dev/adopt": null}), true),
        ("helm", &json!({"plimsoll.dev/adopt": "false", "plimsoll.dev/measured": null}), true),
    ] {
        let mut site = Site::adopted("workload", Manifest::store(256));
        let warnings = site.annotate(manager, annotations).warnings;
        assert_eq!(Memory::of(&site.next_pod()).maxmemory, (!ends).then_some(116), "{manager} {annotations}");
        assert_eq!(
            warnings.first().is_some_and(|first| first.contains("loses its maxmemory 116mb")),
            ends,
            "{warnings:?}"
        );
    }
}

#[test]
fn stuck_rollback_says_that_the_adoption_stays_and_how_to_end_it() {
    let mut site = Site::adopted("workload", Manifest::store(256));
    site.restart();
    site.set_ready_pods(0);
    let warnings = site.undo().warnings.join("\n");
    assert!(warnings.starts_with("Plimsoll: cart is still adopted, so its Pods get maxmemory 116mb"), "{warnings}");
    assert!(warnings.contains("--undo`") && warnings.contains("kubectl annotate sts/cart -n shop plimsoll.dev/adopt-"));
}

#[test]
fn update_before_the_rollout_says_that_the_adoption_holds() {
    let mut site = Site::adopted("workload", Manifest::store(256));
    let warnings = site.annotate("kubectl-annotate", &json!({"plimsoll.dev/purpose": "store"})).warnings;
    assert!(warnings[0].starts_with("Plimsoll: cart is adopted, so its new Pods get maxmemory 116mb"), "{warnings:?}");
    assert!(!site.restart().warnings.join("\n").contains("is adopted"));
}

#[test]
fn values_for_an_uninstall_include_an_adoption_before_its_rollout() {
    let mut site = Site::adopted("workload", Manifest::default());
    let why = piped(&["why", "-A", "-f", "-"], site.stored.to_string()).out;
    assert!(why.contains("maxmemory = 238mb") && why.contains("recorded by `plimsoll adopt`"), "{why}");
    let values = piped(&["generate", "values", "-A", "-f", "-"], site.stored.to_string());
    assert_eq!(values.code, 0, "{}", values.err);
    assert_eq!(read_memory(&documents(&values.out)[0]["spec"]["template"]), ["512Mi", "512Mi", "238mb"]);

    let without_now = json!({"v": 1, "time": "2030-01-01T00:00:00Z", "data": {"redis": 1}});
    site.annotate("plimsoll-adopt", &json!({"plimsoll.dev/measured": without_now.to_string()}));
    let values = piped(&["generate", "values", "-A", "-f", "-"], site.stored.to_string());
    assert!(values.code == 1 && values.err.contains("container redis of StatefulSet shop/cart"), "{}", values.err);
}
