//! New objects from Terraform, from a virtual cluster and from a controller with an unusual name.

use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use serde_json::{Value, json};

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::namespace::Namespace;
use crate::support::operators::resources_to_fix;
use crate::support::plans::{child_of, writing_to};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, in_namespace, read_memory, statefulset};

const TERRAFORM: Call = Call { manager: Some("Terraform"), old: None, subresource: None, user: None };

fn recommended() -> ApiInMemory {
    ApiInMemory::new(TestSettings::recommended().policies())
}

fn unlimited() -> StatefulSet {
    statefulset("cart").namespace("shop").container("resources", json!({}))
}

fn old_claim(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": {}, "status": {"phase": "Bound"},
        "metadata": {"name": name, "creationTimestamp": "2020-01-01T00:00:00Z"}})
}

#[test]
fn terraform_gets_back_what_it_sent() {
    for write_to in ["workload", "pods"] {
        let api = ApiInMemory::new(writing_to(TestSettings::recommended(), write_to));
        let sized = statefulset("cart").args(&["--maxmemory", "481mb"]).build();
        assert_eq!(api.admit(&sized, TERRAFORM).denial, None);
        for object in resources_to_fix().into_iter().chain([sized, unlimited().build(), unlimited().build_pod()]) {
            assert_eq!(api.admit(&object, TERRAFORM).object["spec"], object["spec"]);
        }
        let denial = api.admit(&unlimited().build(), TERRAFORM).denial.unwrap();
        assert!(denial.contains("limits: {memory: 512Mi}") && denial.contains("--maxmemory, 238mb"), "{denial}");
    }
}

#[test]
fn terraform_is_not_refused_for_a_recovery_or_an_old_finding() {
    let api = recommended();
    let running = unlimited().claim("data", "/data", "8Gi");
    let upgraded = running.clone().image("redis:7.4.11").build();
    assert_eq!(api.admit(&upgraded, Call::update(&running.clone().build(), "Terraform")).denial, None);
    api.put(&old_claim("data-cart-0"));
    assert_eq!(api.admit(&running.limit("1Gi").build(), TERRAFORM).denial, None);
}

#[test]
fn terraform_keeps_values_that_are_already_stored() {
    let manifest = statefulset("cart").build();
    let stored = recommended().admit(&manifest, Call::default()).object;
    assert_eq!(read_memory(&stored["spec"]["template"])[2], "481mb");
    assert_eq!(recommended().admit(&manifest, Call::update(&stored, "Terraform")).object, stored);
}

#[test]
fn controllers_pod_is_no_new_server_whoever_sends_it() {
    let pod = child_of(&unlimited().build());
    let admitted = recommended().admit(&pod, Call { user: Some("aksService"), ..Call::default() });
    assert_eq!((admitted.object, admitted.denial), (pod, None));
}

#[test]
fn synced_pod_gets_no_raised_request_and_no_limit_over_old_data() {
    let api = recommended();
    api.put(&old_claim("data"));
    let over_data = unlimited().volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": "data"}}));
    for (set, expected) in [
        (over_data.clone(), ["-"; 3]),
        (over_data.limit("1Gi").args(&["--maxmemory-policy", "allkeys-lru"]), ["1Gi", "1Gi", "-"]),
        (unlimited().limit("1Gi").request("256Mi"), ["1Gi", "256Mi", "481mb"]),
        (unlimited().request("256Mi"), ["512Mi", "256Mi", "238mb"]),
    ] {
        let admitted = api.admit(&set.label("vcluster.loft.sh/managed-by", "team").build_pod(), Call::default());
        assert_eq!((read_memory(&admitted.object), &admitted.denial), (expected, &None));
    }
}

#[test]
fn config_map_that_drops_the_only_maxmemory_names_adopt_first() {
    let conf = |text: &str| Arc::new(in_namespace(config_map("conf", text), "shop"));
    let set = statefulset("cart").namespace("shop").args(&["/conf/redis.conf"]);
    let set = Arc::new(set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}})).build());
    let mut namespace = Namespace::new(TestSettings::recommended());
    for (before, is_lost) in [("maxmemory 100mb", true), ("hz 10", false)] {
        namespace.snapshot = Snapshot::complete(&[Arc::clone(&set), conf(before)]);
        let warnings = namespace.apply(&conf("hz 20"), Some(&conf(before))).1.warnings;
        let names_adopt = warnings.first().is_some_and(|first| first.contains("`plimsoll adopt sts/cart -n shop"));
        assert_eq!(names_adopt, is_lost, "{warnings:?}");
    }
}
