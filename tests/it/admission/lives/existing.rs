//! Servers that may hold data already: what keeps a maxmemory away from them, and how they come under the line.

use std::sync::Arc;

use plimsoll::engine::Verdict;
use serde_json::{Value, json};

use super::{RULES, cache, configure, maxmemory, namespace, request, rolled_out, says_why};
use crate::support::policy::policies_with_only;

/// A claim of the set, in this state.
fn claim(more: &Value) -> Value {
    let mut claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data-cache-0", "namespace": "shop", "creationTimestamp": "2026-01-01T10:00:00Z"},
        "spec": {}, "status": {"phase": "Bound"},
    });
    for (at, value) in more.as_object().unwrap() {
        let (parent, key) = at.rsplit_once('/').unwrap();
        claim.pointer_mut(parent).unwrap()[key] = value.clone();
    }
    claim
}

#[test]
fn pvc_that_may_hold_data_withholds_maxmemory_under_keep_and_waives_only_that_denial() {
    const OLD: &str = "claim data-cache-0 is bound and over ten minutes old";
    for (time, state, why) in [
        ("10:10", json!({}), OLD),
        ("10:09", json!({}), ""),
        ("12:00", json!({"/status/phase": "Pending"}), ""),
        ("12:00", json!({"/metadata/deletionTimestamp": "2026-01-01T11:00:00Z"}), ""),
        ("10:01", json!({"/spec/dataSource": {"kind": "VolumeSnapshot"}}), "claim data-cache-0 has a dataSource"),
        ("10:01", json!({"/metadata/labels": {"velero.io/restore-name": "a"}}), "claim data-cache-0 was restored"),
    ] {
        let keep = "maxmemory: {existing: keep}";
        for (profile, spec) in [("baseline", keep), ("production", keep), ("production", ""), ("cache", "")] {
            let mut namespace = namespace(profile);
            let now = format!("2026-01-01T{time}:00Z").parse().unwrap();
            namespace.policies = policies_with_only(profile, &RULES, spec).at(now);
            configure(&mut namespace, "appendonly yes\n");
            namespace.snapshot.insert_object(Arc::new(claim(&state)));
            let (stored, verdict) = namespace.apply(&cache(&[]).build(), None);
            let is_given = why.is_empty() || spec != keep;
            assert_eq!(maxmemory(&stored), if is_given { "192mb" } else { "" }, "{time} {state} {profile}");
            assert_eq!(request(&stored), "256Mi", "a fix that harms no data");
            match profile {
                "baseline" if !is_given => says_why(&verdict, &format!("not applied: {why}")),
                "production" => {
                    assert_eq!(verdict.denial, None);
                    assert_eq!(
                        verdict.audit_annotations.get("existing").map(String::as_str),
                        Some(why).filter(|_| !is_given)
                    );
                    let above = namespace.apply(&cache(&["--maxmemory", "250mb"]).build(), None).1;
                    assert!(above.denial.is_some(), "a claim softens no other denial");
                }
                _ => assert_eq!(verdict.denial, None),
            }
        }
    }
}

/// A set that ran before us, and its next rollout under this policy.
fn next_rollout(spec: &str, before: &[&str], annotations: Value) -> (String, Verdict) {
    let mut namespace = namespace("baseline");
    namespace.policies = policies_with_only("baseline", &RULES, spec);
    configure(&mut namespace, "appendonly yes\n");
    let old = Arc::new(cache(before).build());
    let mut new = rolled_out(&[], "redis:8");
    new["metadata"]["annotations"] = annotations;
    let (stored, verdict) = namespace.apply(&new, Some(&old));
    (maxmemory(&stored).to_owned(), verdict)
}

#[test]
fn existing_statefulset_gets_maxmemory_according_to_maxmemory_existing() {
    const HIGHER: &[&str] = &["--maxmemory", "230mb"];
    const LOWER: &[&str] = &["--maxmemory", "100mb"];
    for (existing, before, after) in [
        ("keep", &[][..], ""),
        ("keep", LOWER, ""),
        ("raise", &[], ""),
        ("raise", LOWER, "192mb"),
        ("raise", HIGHER, "230mb"),
        ("keep", HIGHER, ""),
        ("atRollout", &[], "192mb"),
        ("atRollout", HIGHER, "192mb"),
    ] {
        let spec = format!("maxmemory: {{existing: {existing}}}");
        let (given, verdict) = next_rollout(&spec, before, json!(null));
        assert_eq!(given, after, "{existing} {before:?}");
        if after.is_empty() && before.is_empty() {
            let first = &verdict.warnings[0];
            assert!(first.contains("may hold data") && first.contains("`plimsoll adopt sts/cache"), "{first}");
        } else if after.is_empty() {
            let why = if before == HIGHER { "it had 230mb" } else { "it may already hold data" };
            says_why(&verdict, &format!("or run `plimsoll adopt`; not applied: {why}"));
        }
        assert_eq!(next_rollout(&spec, before, json!({"plimsoll.dev/adopt": "true"})).0, "192mb");
    }
    let (_, verdict) = next_rollout("mode: warn", &[], json!(null));
    assert!(
        verdict.warnings.iter().all(|told| !told.contains("not applied")),
        "nobody asked for it: {:?}",
        verdict.warnings
    );
}

#[test]
fn adopt_annotation_takes_effect_at_the_next_rollout() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    let old = Arc::new(cache(&[]).build());
    let mut annotated = (*old).clone();
    annotated["metadata"]["annotations"] = json!({"plimsoll.dev/adopt": "true"});
    let (stored, _) = namespace.apply(&annotated, Some(&old));
    assert_eq!(*stored, annotated, "the annotation restarts nothing");
    let mut rolled = annotated.clone();
    rolled["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
    assert_eq!(maxmemory(&namespace.apply(&rolled, Some(&stored)).0), "192mb");
}
