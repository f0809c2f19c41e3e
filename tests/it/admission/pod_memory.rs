//! A Pod-level memory request is raised, owned and restored as a container's is.

use plimsoll::patch::{Key, Mark};
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

/// A Deployment with this Pod-level memory, whose server requests 256Mi of its limit of 1Gi.
fn deployment(resources: &Value) -> Value {
    let mut object = statefulset("cart").namespace("shop").limit("1Gi").request("256Mi").build_as("Deployment");
    object["spec"]["template"]["spec"]["resources"] = resources.clone();
    object
}

fn pod_request(object: &Value) -> &Value {
    &object["spec"]["template"]["spec"]["resources"]["requests"]["memory"]
}

#[test]
fn low_or_missing_request_is_raised_and_kept_through_updates() {
    for (resources, raised) in [
        (json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "2Gi"}}), "2Gi"),
        (json!({"limits": {"memory": "2Gi"}}), "2Gi"),
        (json!({"requests": {"memory": "512Mi"}}), "1Gi"),
    ] {
        let mut namespace = Namespace::new(TestSettings::recommended());
        let mut manifest = deployment(&resources);
        let (stored, verdict) = namespace.apply(&manifest, None);
        assert_eq!((verdict.denial, pod_request(&stored)), (None, &json!(raised)), "{resources}");
        let key = Key { container: "Pod".to_owned(), path: "resources.requests.memory".to_owned() };
        assert_eq!(Mark::of(&stored).entries[&key].set, raised);

        let (again, verdict) = namespace.apply(&manifest, Some(&stored));
        assert_eq!((verdict.denial, &again["spec"]), (None, &stored["spec"]), "{resources}");

        manifest["spec"]["template"]["metadata"]["annotations"] = json!({"checksum/config": "2"});
        let (rolled, verdict) = namespace.apply(&manifest, Some(&again));
        assert_eq!((verdict.denial, pod_request(&rolled)), (None, &json!(raised)), "{resources}");
    }
}

#[test]
fn a_server_that_names_memory_only_for_its_pod_is_bounded() {
    for (resources, limit, request) in [
        (json!({"requests": {"memory": "128Mi"}}), json!("512Mi"), "512Mi"),
        (json!({"requests": {"memory": "2Gi"}}), json!("2048Mi"), "2Gi"),
        (json!({"requests": {"memory": "128Mi"}, "limits": {"memory": "1Gi"}}), Value::Null, "1Gi"),
    ] {
        let mut namespace = Namespace::new(TestSettings::recommended());
        let mut manifest = deployment(&resources);
        manifest["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
        let (stored, verdict) = namespace.apply(&manifest, None);
        let server = &stored["spec"]["template"]["spec"]["containers"][0];
        assert_eq!((verdict.denial, pod_request(&stored)), (None, &json!(request)), "{resources}");
        assert_eq!((&server["resources"]["limits"]["memory"], &server["args"][0]), (&limit, &json!("--maxmemory")));

        manifest["spec"]["template"]["metadata"]["annotations"] = json!({"checksum/config": "2"});
        let (rolled, verdict) = namespace.apply(&manifest, Some(&stored));
        assert_eq!((verdict.denial, &rolled["spec"]["template"]["spec"]), (None, &stored["spec"]["template"]["spec"]));
    }
}

#[test]
fn owned_request_follows_a_lowered_limit() {
    let mut namespace = Namespace::new(TestSettings::recommended());
    let manifest = deployment(&json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "4Gi"}}));
    let (stored, _) = namespace.apply(&manifest, None);
    let mut edited = Value::clone(&stored);
    edited["spec"]["template"]["spec"]["resources"]["limits"]["memory"] = json!("2Gi");
    let (lowered, verdict) = namespace.apply(&edited, Some(&stored));
    assert_eq!((verdict.denial, pod_request(&lowered)), (None, &json!("2Gi")));
}

#[test]
fn request_above_the_limits_of_the_containers_is_admitted_as_it_is() {
    let manifest = deployment(&json!({"requests": {"memory": "2Gi"}}));
    let (stored, verdict) = Namespace::new(TestSettings::recommended()).apply(&manifest, None);
    assert!(verdict.warnings.iter().all(|warning| !warning.contains("Kubernetes refuses")), "{verdict:?}");
    assert_eq!((verdict.denial, pod_request(&stored)), (None, &json!("2Gi")));
}
