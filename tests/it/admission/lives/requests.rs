//! Memory requests of a workload that runs: raised only by its owner's choice, and restored by a rollback.

use std::sync::Arc;

use plimsoll::engine::Verdict;
use plimsoll::rules::Applicability;
use serde_json::{Value, json};

use super::{cache, configure, edited, namespace, request, rolled_out, undone};
use crate::support::namespace::{Namespace, stuck};

fn configured(profile: &str) -> Namespace {
    let mut namespace = namespace(profile);
    configure(&mut namespace, "maxmemory 100mb\nmaxmemory-policy noeviction\n");
    namespace
}

fn adopted(mut object: Value) -> Value {
    object["metadata"]["annotations"]["plimsoll.dev/adopt"] = json!("true");
    object
}

#[track_caller]
fn assert_warned(verdict: &Verdict, words: &str) {
    assert!(verdict.denial.is_none() && verdict.warnings.iter().any(|told| told.contains(words)), "{verdict:?}");
}

#[test]
fn preexisting_workload_keeps_its_memory_request() {
    for (profile, kind) in [("baseline", "StatefulSet"), ("production", "StatefulSet"), ("production", "Deployment")] {
        let mut namespace = configured(profile);
        let old = Arc::new(cache(&[]).build_as(kind));
        let (next, verdict) = namespace.apply(&cache(&[]).image("redis:8").build_as(kind), Some(&old));
        assert_eq!(request(&next), "64Mi");
        assert_warned(&verdict, "as before: cache: memory-request-below-limit;");
        let (larger, verdict) = namespace.apply(&edited(&next, "limits", "32Gi"), Some(&next));
        assert_eq!(request(&larger), "64Mi");
        assert_warned(&verdict, "or annotate plimsoll.dev/adopt=true; not applied: it might then fit on no node");
        let (_, verdict) = namespace.apply(&edited(&next, "requests", "32Mi"), Some(&next));
        assert_eq!(verdict.denial.is_some(), profile == "production", "a lower request is the user's doing");
    }
}

#[test]
fn existing_request_is_raised_under_the_cache_profile_or_after_adoption() {
    let old = Arc::new(cache(&[]).build());
    let next = rolled_out(&[], "redis:8");
    assert_eq!(request(&configured("cache").apply(&next, Some(&old)).0), "256Mi");
    assert_eq!(request(&configured("baseline").apply(&adopted(next), Some(&old)).0), "256Mi");
}

#[test]
fn audit_marks_a_request_raise_unsafe_unless_the_workload_is_adopted() {
    let mut stored = cache(&[]).build();
    stored["metadata"]["uid"] = json!("u");
    for (object, trust) in [(adopted(stored.clone()), Applicability::Safe), (stored, Applicability::Unsafe)] {
        let judged = configured("baseline").judge(&object);
        assert_eq!(judged[0].finding.fix.as_ref().map(|fix| fix.applicability), Some(trust));
    }
}

#[test]
fn rollback_restores_the_memory_request_of_that_revision_only_if_the_rollout_is_stuck() {
    for profile in ["baseline", "production", "cache"] {
        let mut namespace = configured(profile);
        let first = Arc::new(adopted(cache(&[]).build()));
        let (raised, _) = namespace.apply(&adopted(rolled_out(&[], "redis:8")), Some(&first));
        assert_eq!(request(&raised), "256Mi");
        // `kubectl rollout undo`, and the first manifest.
        for back in [undone(&raised, &first), (*first).clone()] {
            assert_eq!(request(&namespace.apply(&back, Some(&raised)).0), "256Mi", "{profile}");
            let (back, verdict) = namespace.apply(&back, Some(&stuck(&raised)));
            assert_eq!(back["spec"], first["spec"], "{profile}");
            assert_warned(&verdict, "not applied: this revision ran with it");
            let (forward, _) = namespace.apply(&undone(&back, &raised), Some(&back));
            let (synced, _) = namespace.apply(&rolled_out(&[], "redis:8"), Some(&forward));
            assert_eq!(synced["spec"], raised["spec"], "{profile}: the raised request is ours again");
        }
    }
}

#[test]
fn manually_lowered_request_is_raised_again_with_a_warning() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "maxmemory-policy noeviction\n");
    let (ours, _) = namespace.apply(&cache(&[]).build(), None);
    let mut mutate = |object: Value| {
        namespace.decide(plimsoll::engine::Hook::Mutate, &Namespace::request(&Arc::new(object), Some(&ours)))
    };
    let original = edited(&ours, "requests", "64Mi");
    let mut with_image = original.clone();
    with_image["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
    for object in [original, with_image] {
        assert_warned(&mutate(object), "is not lowered to 64Mi; to ask for less, lower the memory limit");
    }
    assert_warned(&mutate(edited(&ours, "requests", "128Mi")), "its Pods request 128Mi more memory");
    assert_eq!(mutate(cache(&[]).build()).warnings, [""; 0], "the same manifest again");
}
