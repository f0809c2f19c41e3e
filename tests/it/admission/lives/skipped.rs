//! Requests that the mutating webhook missed: a create is told why nothing was fixed, an update that would drop owned values
//! is refused.

use std::sync::Arc;

use plimsoll::engine::{Hook, Verdict};
use serde_json::{Value, json};

use super::{MARK, RULES, cache, configure, edited, maxmemory, namespace, request, rolled_out, says_why};
use crate::support::namespace::Namespace;
use crate::support::policy::policies_with_only;

const WHY: &str = "not applied: the mutating webhook gave no answer";

/// What is said of the set where only the validating webhook is asked.
fn created_past_mutation(namespace: &mut Namespace) -> Verdict {
    let set = Arc::new(cache(&[]).build());
    namespace.decide(Hook::Validate, &Namespace::request(&set, None))
}

#[test]
fn create_that_missed_mutation_reports_why_fixes_were_not_applied() {
    for (profile, advice) in [("baseline", "or run `plimsoll adopt`; "), ("cache", "")] {
        let mut namespace = namespace(profile);
        configure(&mut namespace, "appendonly yes\n");
        let verdict = created_past_mutation(&mut namespace);
        says_why(&verdict, &format!("{advice}{WHY}"));
        let mut told = verdict.warnings.iter().filter(|told| told.starts_with("memory-request-below-limit: "));
        assert!(told.all(|told| told.ends_with(&format!("; {WHY}"))), "{:?}", verdict.warnings);
    }
    let mut namespace = namespace("production");
    configure(&mut namespace, "appendonly yes\n");
    let denial = created_past_mutation(&mut namespace).denial.unwrap();
    assert!(denial.contains("because the mutating webhook gave no answer"), "{denial}");
}

#[test]
fn workload_that_missed_mutation_is_fixed_by_a_rollout_with_adopt() {
    let mut namespace = namespace("baseline");
    configure(&mut namespace, "appendonly yes\n");
    let skipped = Arc::new(cache(&[]).build());
    for (adopt, given, asked) in [(json!(null), "", "64Mi"), (json!({"plimsoll.dev/adopt": "true"}), "192mb", "256Mi")]
    {
        let mut next = rolled_out(&[], "redis:8");
        next["metadata"]["annotations"] = adopt;
        let (next, _) = namespace.apply(&next, Some(&skipped));
        assert_eq!((maxmemory(&next), request(&next)), (given, &json!(asked)));
    }
}

#[test]
fn missed_mutation_is_reported_only_if_a_fix_would_have_applied() {
    let mut namespace = namespace("production");
    configure(&mut namespace, "maxmemory 250mb\n");
    let (_, verdict) = namespace.apply(&cache(&[]).build(), None);
    assert!(verdict.denial.is_some_and(|denial| !denial.contains(WHY)), "it was asked");
    namespace.policies = policies_with_only("baseline", &RULES, "mode: warn");
    configure(&mut namespace, "appendonly yes\n");
    let verdict = created_past_mutation(&mut namespace);
    assert!(!verdict.warnings.is_empty() && !verdict.warnings.concat().contains(WHY), "{:?}", verdict.warnings);
}

fn updated_past_mutation(namespace: &mut Namespace, object: &Value, old: &Arc<Value>) -> Verdict {
    namespace.decide(Hook::Validate, &Namespace::request(&Arc::new(object.clone()), Some(old)))
}

/// A manifest as `kubectl apply` sends it: the mark stays.
fn applied(mut manifest: Value, stored: &Value) -> Value {
    manifest["metadata"]["annotations"][MARK] = stored["metadata"]["annotations"][MARK].clone();
    manifest
}

#[test]
fn unmutated_update_that_drops_owned_values_is_denied_and_a_retry_passes() {
    for (profile, kind) in [("baseline", "StatefulSet"), ("production", "StatefulSet"), ("baseline", "Deployment")] {
        let mut namespace = namespace(profile);
        configure(&mut namespace, "appendonly yes\n");
        let manifest = cache(&[]).build_as(kind);
        let (ours, _) = namespace.apply(&manifest, None);
        let upgraded = applied(cache(&[]).image("redis:8").build_as(kind), &ours);
        for object in [applied(manifest.clone(), &ours), manifest, upgraded, edited(&ours, "limits", "1Gi")] {
            let denial = updated_past_mutation(&mut namespace, &object, &ours).denial.unwrap();
            assert!(
                denial.starts_with("try again: ") && denial.contains("(maxmemory, resources.requests.memory)"),
                "{denial}"
            );
            assert_eq!(namespace.apply(&object, Some(&ours)).1.denial, None);
        }
    }
}

#[test]
fn unmutated_update_that_drops_no_owned_value_is_admitted() {
    let mut namespace = namespace("production");
    configure(&mut namespace, "appendonly yes\n");
    let (ours, _) = namespace.apply(&cache(&[]).build(), None);
    let mut with_image = (*ours).clone();
    with_image["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
    let taken_over = cache(&["--maxmemory", "192mb"]).request("256Mi").build();
    let own = applied(cache(&["--maxmemory", "100mb"]).request("256Mi").build(), &ours);
    for object in [with_image, taken_over, own] {
        assert_eq!(updated_past_mutation(&mut namespace, &object, &ours).denial, None, "{object}");
    }
    namespace.policies = policies_with_only("production", &[], "");
    let without = applied(rolled_out(&[], "redis:8"), &ours);
    assert_eq!(updated_past_mutation(&mut namespace, &without, &ours).denial, None, "the rules are off");
    namespace.policies = policies_with_only("production", &RULES, "mode: warn");
    let verdict = updated_past_mutation(&mut namespace, &without, &ours);
    assert!(verdict.denial.is_none() && verdict.warnings[0].contains("loses its maxmemory 192mb"), "{verdict:?}");
    assert!(verdict.warnings[1].contains("drops what Plimsoll wrote"), "{verdict:?}");
}
