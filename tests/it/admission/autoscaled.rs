//! Pods that a VerticalPodAutoscaler resizes, which was created after their workload.

use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::plans::{admit, child_of, writing_to};
use crate::support::releases::second_day;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{in_namespace, read_memory};

/// Applies the first object, then stores the others. Returns a Pod that the autoscaler gives 250Mi between two calls.
fn resize_pod(objects: &[Value], write_to: &str) -> Value {
    let mut objects: Vec<_> = objects.iter().map(|object| Arc::new(in_namespace(object.clone(), "shop"))).collect();
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.policies = writing_to(TestSettings::recommended(), write_to);
    objects[0] = namespace.apply(&objects[0], None).0;
    namespace.snapshot = Snapshot::complete(&objects);
    let mut pod = child_of(&objects[0]);
    pod["metadata"]["ownerReferences"][0]["name"] = objects[0]["metadata"]["name"].clone();
    pod = admit(&namespace, &pod);
    pod["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": "250Mi"}, "limits": {"memory": "250Mi"}});
    pod = admit(&namespace, &pod);
    assert_eq!(admit(&namespace, &pod), pod);
    pod
}

fn with_resources(resources: Value) -> Vec<Value> {
    let mut objects = second_day("autoscaler-shrinks");
    objects[0]["spec"]["template"]["spec"]["containers"][0]["resources"] = resources;
    objects
}

#[test]
fn pod_gets_the_higher_of_the_floor_and_the_limit_by_the_users_ratio() {
    for write_to in ["workload", "pods"] {
        assert_eq!(read_memory(&resize_pod(&second_day("autoscaler-shrinks"), write_to)), ["1023Mi", "250Mi", "481mb"]);
        assert_eq!(read_memory(&resize_pod(&second_day("autoscaler-grows"), write_to)), ["375Mi", "250Mi", "250mb"]);
    }
}

#[test]
fn pod_keeps_the_limit_that_its_maxmemory_needs() {
    for limits in [json!({}), json!({"memory": "1Gi"})] {
        let objects = with_resources(json!({"requests": {"memory": "1Gi"}, "limits": limits}));
        assert_eq!(read_memory(&resize_pod(&objects, "workload")), ["1023Mi", "250Mi", "481mb"]);
    }
}

#[test]
fn maxmemory_falls_to_75_percent_where_the_limit_must_stay() {
    let mut capped = second_day("autoscaler-shrinks");
    capped.push(json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "cap"},
        "spec": {"limits": [{"type": "Container", "max": {"memory": "300Mi"}}]}}));
    assert_eq!(read_memory(&resize_pod(&capped, "workload")), ["250Mi", "250Mi", "187mb"]);
}

#[test]
fn new_image_beside_an_autoscaler_keeps_limit_and_maxmemory() {
    for objects in [second_day("autoscaler-shrinks"), with_resources(json!({"requests": {"memory": "1Gi"}}))] {
        let [mut set, autoscaler] = [0, 1].map(|index| in_namespace(objects[index].clone(), "shop"));
        let mut namespace = Namespace::new(TestSettings::recommended());
        let stored = namespace.apply(&set, None).0;
        namespace.snapshot = Snapshot::complete(&[Arc::new(autoscaler)]);
        set["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.1");
        let updated = namespace.apply(&set, Some(&stored)).0;
        let [limit, _, maxmemory] = read_memory(&updated["spec"]["template"]);
        assert_eq!([limit, maxmemory], ["1Gi", "481mb"]);
    }
}
