//! What a quota costs: the workloads and LimitRanges of its namespace are listed only where they decide something.

use std::collections::BTreeSet;
use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Inventory as _, Kind, Lookup, Snapshot};
use serde_json::{Value, json};

use super::{baseline, quota, rolled_out, set, stored};
use crate::support::namespace::{Namespace, resolve};

/// The kinds that a hook lists for an object because of its quotas.
fn listed(hook: Hook, object: &Value, old: Option<&Value>, quota: Value) -> BTreeSet<&'static str> {
    let snapshot = Snapshot::complete(&[Arc::new(quota)]);
    let old = old.map(|old| Arc::new(old.clone()));
    let mut kinds = BTreeSet::new();
    let request = Namespace::request(&Arc::new(object.clone()), old.as_ref());
    drop(resolve(&baseline(), hook, request, &mut |lookup| {
        if let Lookup::All(kind, _) = lookup {
            kinds.insert(kind.name);
        }
        snapshot.answer(lookup)
    }));
    kinds.retain(|kind| !["ResourceQuota", "Node", "VerticalPodAutoscaler"].contains(kind));
    kinds
}

#[test]
fn other_workloads_are_listed_only_if_the_quota_has_room() {
    let small = set(3, "512Mi", "1Gi").build();
    let all: BTreeSet<&str> = Kind::with_template().map(|kind| kind.name).chain(["LimitRange"]).collect();
    for hook in [Hook::Mutate, Hook::Validate] {
        assert_eq!(listed(hook, &small, None, quota("4Gi", "0")), all, "{hook:?}");
        assert!(listed(hook, &small, None, quota("2Gi", "0")).is_empty(), "{hook:?}: it can't hold them anyway");
    }
}

#[test]
fn validation_lists_no_workloads_for_an_already_raised_request() {
    let mut raised = set(3, "1Gi", "1Gi").build();
    let mark = r#"{"v":1,"redis/resources.requests.memory":{"set":"1Gi","was":"512Mi"}}"#;
    raised["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark});
    let old = stored(raised.clone());
    let next = rolled_out(raised);
    assert!(listed(Hook::Validate, &next, Some(&old), quota("4Gi", "3Gi")).is_empty());
    let mutating = listed(Hook::Mutate, &next, Some(&old), quota("4Gi", "3Gi"));
    assert!(mutating.contains("StatefulSet"), "it may have to be given back");
}
