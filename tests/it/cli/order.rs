//! A finding that keeps a server from starting or from being reached comes first, and then memory leads each severity.

use serde_json::json;

use crate::support::command::piped;
use crate::support::policy::file_with_only;
use crate::support::statefulset::statefulset;

#[test]
fn the_fatal_finding_of_the_last_workload_comes_first_in_every_format() {
    let as_root = statefulset("zebra").container("securityContext", json!({"runAsNonRoot": true})).build();
    let spec = json!({"selector": {"app": "zebra"}, "ports": [{"name": "redis", "port": 6379, "targetPort": 9121}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "front"}, "spec": spec});
    let unbounded = statefulset("alpha").build();
    for (fatal, objects) in [
        ("root-cannot-start", json!([unbounded, as_root])),
        ("unreachable-by-clients", json!([unbounded, statefulset("zebra").build(), service])),
    ] {
        let policy = file_with_only("baseline", &[fatal, "maxmemory-missing"]);
        for format in ["text", "short", "json", "sarif", "junit", "markdown", "csv", "html", "github", "gitlab"] {
            for command in [&["check", "-"][..], &["audit", "--from-dump", "-"]] {
                let out = piped(&[command, &["--policy", &policy, "-o", format]].concat(), objects.to_string()).out;
                let [first, later] = [fatal, "maxmemory-missing"].map(|rule| out.find(rule));
                assert!(first.is_some() && first < later, "{command:?} -o {format}: {out}");
            }
        }
    }
}

#[test]
fn memory_comes_first_among_the_findings_of_its_severity() {
    let set = statefulset("cart").container("image", json!("redis:7.0.0")).build();
    for command in ["check -", "check - -o short", "check - -o markdown", "audit --from-dump -"] {
        let out = piped(&command.split(' ').collect::<Vec<_>>(), set.to_string()).out;
        let [memory, other] = ["maxmemory-missing", "image-known-rce"].map(|rule| out.find(rule));
        assert!(memory.is_some() && memory < other, "{command}: {out}");
    }
}
