//! What the user asks for and the quota has no room for: Kubernetes takes it, and says nothing.

use std::sync::Arc;

use plimsoll::engine::{Hook, Request};
use plimsoll::kubernetes::{Inventory as _, Snapshot};
use serde_json::{Value, json};

use super::{RULE, quota, rolled_out, set, stored};
use crate::support::namespace::{Namespace, resolve};
use crate::support::policy::policies_with_only;

/// What a validation says beside its findings, with two Pods of 64Mi running.
fn told(mode: &str, new: &Value, subresource: Option<&str>, quota: Value) -> Vec<String> {
    let old = Arc::new(stored(set(2, "64Mi", "64Mi").build()));
    let policies = policies_with_only("baseline", &[RULE], &format!("mode: {mode}"));
    let snapshot = Snapshot::complete(&[Arc::new(quota), Arc::clone(&old)]);
    let request = Namespace::request(&Arc::new(new.clone()), Some(&old));
    let request = Request { subresource: subresource.map(str::to_owned), ..request };
    resolve(&policies, Hook::Validate, request, &mut |lookup| snapshot.answer(lookup)).warnings
}

fn scaled(replicas: u64) -> Value {
    stored(set(replicas, "64Mi", "64Mi").build())
}

#[test]
fn scale_up_beyond_the_quota_warns_with_the_amounts() {
    let expected = "Plimsoll: not all 5 Pods can run now: ResourceQuota team has 172Mi of requests.memory left, and \
                    this asks for 192Mi more";
    for subresource in [Some("scale"), None] {
        assert_eq!(told("enforce", &scaled(5), subresource, quota("300Mi", "128Mi")), [expected], "{subresource:?}");
        assert_eq!(told("warn", &scaled(5), subresource, quota("300Mi", "128Mi")), [expected]);
        assert_eq!(told("observe", &scaled(5), subresource, quota("300Mi", "128Mi")), [""; 0]);
        assert_eq!(told("enforce", &scaled(4), subresource, quota("300Mi", "128Mi")), [""; 0], "128Mi more");
        assert_eq!(told("enforce", &scaled(1), subresource, quota("100Mi", "128Mi")), [""; 0], "fewer");
    }
}

#[test]
fn larger_pods_warn_only_if_the_increase_exceeds_the_remaining_quota() {
    let larger = rolled_out(set(2, "128Mi", "128Mi").build());
    assert!(told("enforce", &larger, None, quota("250Mi", "128Mi"))[0].contains("has 122Mi of requests.memory left"));
    assert_eq!(told("enforce", &larger, None, quota("256Mi", "128Mi")), [""; 0]);
    let same = rolled_out(set(2, "64Mi", "64Mi").build());
    assert_eq!(told("enforce", &same, None, quota("100Mi", "128Mi")), [""; 0], "it asks for no more");
}

#[test]
fn scoped_or_statusless_quota_causes_no_shortage_warning() {
    let mut scoped = quota("130Mi", "128Mi");
    scoped["spec"]["scopeSelector"] =
        json!({"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In", "values": ["gold"]}]});
    assert_eq!(told("enforce", &scaled(5), Some("scale"), scoped), [""; 0]);
    let mut uncounted = quota("130Mi", "128Mi");
    uncounted.as_object_mut().unwrap().remove("status");
    assert_eq!(told("enforce", &scaled(5), Some("scale"), uncounted), [""; 0]);
}
