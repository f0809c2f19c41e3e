//! Patching twice is patching once for every change of a request and a limit, those that meet an earlier value among them.

use std::sync::Arc;

use plimsoll::engine::Hook;
use serde_json::{Value, json};

use crate::support::left_out::is_test_all;
use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, statefulset};

const AMOUNTS: [Option<&str>; 5] = [None, Some("0"), Some("256Mi"), Some("1Gi"), Some("1024Mi")];

/// The object with each pair of a request and a limit.
fn with_all_amounts(object: &Value) -> Vec<Value> {
    let mut objects = Vec::new();
    for request in AMOUNTS {
        for limit in AMOUNTS {
            let [requests, limits] =
                [request, limit].map(|amount| amount.map_or(json!({}), |set| json!({"memory": set})));
            let mut object = object.clone();
            object["spec"]["template"]["spec"]["containers"][0]["resources"] =
                json!({"requests": requests, "limits": limits});
            objects.push(object);
        }
    }
    objects
}

fn apply_twice(namespace: &mut Namespace, object: &Value, old: Option<&Arc<Value>>) -> Arc<Value> {
    let (stored, _) = namespace.apply(object, old);
    let again = namespace.decide(Hook::Mutate, &Namespace::request(&stored, old));
    assert_eq!(again.patch, [], "{object}\nover {}\nbecame {stored}", json!(old.map(Arc::as_ref)));
    stored
}

#[test]
fn mutation_is_idempotent_for_every_request_and_limit_change() {
    change_all_amounts(statefulset("cache"));
}

/// A first limit then raises the request with it.
#[test]
fn mutation_is_idempotent_for_resource_changes_with_a_user_set_maxmemory() {
    change_all_amounts(statefulset("cache").args(&["--maxmemory", "700mb"]));
}

#[test]
fn mutation_is_idempotent_if_the_request_beside_a_zero_limit_is_removed() {
    let set = statefulset("cache").namespace("shop");
    let [before, after] = [json!({"memory": "0"}), json!({})].map(|requests| {
        set.clone().container("resources", json!({"requests": requests, "limits": {"memory": "0"}})).build()
    });
    let mut namespace = Namespace::new(TestSettings::recommended());
    let stored = apply_twice(&mut namespace, &before, None);
    assert_eq!(apply_twice(&mut namespace, &after, Some(&stored))["spec"], stored["spec"]);
}

fn change_all_amounts(set: StatefulSet) {
    let manifests = with_all_amounts(&set.namespace("shop").build());
    // `make test` starts from every fourth pair, which still has each request and each limit.
    for manifest in manifests.iter().step_by(if is_test_all() { 1 } else { 4 }) {
        let mut namespace = Namespace::new(TestSettings::recommended());
        let stored = apply_twice(&mut namespace, manifest, None);
        for updated in manifests.iter().chain(&with_all_amounts(&stored)) {
            apply_twice(&mut namespace, updated, Some(&stored));
        }
    }
}
