//! New servers without memory settings, of hardened, proxied and unknown images.

use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use serde_json::json;

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, read_memory, statefulset};

fn unlimited(image: &str) -> StatefulSet {
    statefulset("cart").namespace("shop").image(image).container("resources", json!({}))
}

#[test]
fn known_image_gets_its_options_behind_its_own_command() {
    for (image, start) in [
        (
            "dhi.io/redis:8-debian13",
            "redis-server /etc/redis/redis.conf --include /etc/redis/conf.d/*.conf --maxmemory 238mb",
        ),
        ("dhi.io/valkey:9", "valkey-server --maxmemory 238mb"),
        ("cgr.dev/chainguard/redis:latest", "--maxmemory 238mb"),
        ("cgr.dev/chainguard/valkey", "--maxmemory 238mb"),
        ("gitlab.example.com:443/group/dependency_proxy/containers/redis:7.4", "--maxmemory 238mb"),
        ("harbor.example.com/dockerhub-proxy/redis:7.4", "--maxmemory 238mb"),
    ] {
        // An entry that an earlier release needed stays valid.
        // Docker's hardened images would be refused for their protected mode.
        let alias = json!({"images": [{"match": image, "like": "redis"}], "rules": {"unreachable-by-clients": "warn"}});
        let api = ApiInMemory::new(TestSettings::recommended().policies_with(alias));
        let admitted = api.admit(&unlimited(image).build(), Call::default());
        assert!(admitted.denial.is_none() && !admitted.warnings[0].contains("unknown"), "{image}: {admitted:?}");
        let args: Vec<String> =
            serde_json::from_value(admitted.object["spec"]["template"]["spec"]["containers"][0]["args"].clone())
                .unwrap();
        assert!(args.join(" ").starts_with(start), "{image}: {args:?}");
    }
}

#[test]
fn unknown_image_is_named_in_the_refusal_or_the_first_warning() {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    let set = unlimited("corp.example/team/redis:7.4");
    let denial = api.admit(&set.clone().build(), Call::default()).denial.unwrap();
    let warning = api.admit(&set.limit("1Gi").request("256Mi").build(), Call::default()).warnings.remove(0);
    for message in [denial, warning] {
        assert!(
            message.contains("is unknown")
                && message.contains("`{match: corp.example/team/redis, like: redis}` to `images`"),
            "{message}"
        );
    }
}

#[test]
fn new_server_is_bounded_although_no_present_node_suits_it() {
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.snapshot = Snapshot::complete(&[Arc::new(
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "system"},
        "spec": {"taints": [{"key": "CriticalAddonsOnly", "effect": "NoSchedule"}]}, "status": {"allocatable": {"memory": "8Gi"}}}),
    )]);
    let created = namespace.apply(&unlimited("redis:7.4").build(), None).0;
    let upgraded = namespace.apply(&unlimited("redis:7.4.11").build(), Some(&created)).0;
    for stored in [created, upgraded] {
        assert_eq!(read_memory(&stored["spec"]["template"]), ["512Mi", "-", "238mb"]);
    }
}
