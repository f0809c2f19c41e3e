//! Which Pods a Service selects, in files and in the dump of a cluster.

use serde_json::Value;

use super::outages::outage;
use crate::support::command::piped;
use crate::support::policy::file_with_only;

const OTHER_PODS: &str = "service-selects-other-pods";
const CHECK: &[&str] = &["check", "-"];
const AUDIT: &[&str] = &["audit", "-A", "--from-dump", "-"];

/// Lists the messages of one rule.
#[track_caller]
fn messages(command: &[&str], rule: &str, manifests: &str) -> Vec<String> {
    let policy = file_with_only("production", &[rule]);
    let report = piped(&[command, &["--policy", &policy, "-o", "json"]].concat(), manifests).json();
    let findings: Vec<&Value> = report["findings"].as_array().unwrap().iter().filter(|it| it["rule"] == rule).collect();
    findings.iter().map(|finding| finding["message"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_service_that_also_selects_other_pods_is_reported_unless_it_names_the_port() {
    let with_exporter = outage("service-selects-exporter", &[]);
    // Only a few fields are parsed of a workload that never mentions Redis.
    let with_application = outage(
        "service-selects-exporter",
        &[
            ("oliver006/redis_exporter:v1.80.1", "nginx:1.27"),
            (r#"{name: REDIS_ADDR, value: "redis://quotes-redis:6379"}"#, ""),
        ],
    );
    for command in [CHECK, AUDIT] {
        for manifests in [&with_exporter, &with_application] {
            let found = messages(command, OTHER_PODS, manifests);
            let expected = "Service quotes-redis also selects the Pods of Deployment quotes-metrics";
            assert!(found.len() == 1 && found[0].starts_with(expected), "{command:?}: {found:?}");
        }
    }
}

#[test]
fn in_a_cluster_the_name_of_the_master_must_exist() {
    const RULE: &str = "master-unreachable";
    let stored = ("name: book-copy,", "name: book-copy, uid: a,");
    let following = |host: &str| outage("master-without-service", &[("redis-master", host), stored]);
    for host in ["redis-master", "redis-master.shop", "redis-master.shop.svc.cluster.local", "main-0.main"] {
        let found = messages(AUDIT, RULE, &following(host));
        assert!(found.len() == 1 && found[0].contains("no Service has the name"), "{host}: {found:?}");
    }
    for host in ["book-main-3f9a", "book-main-3f9a.shop.svc", "redis.example.com", "10.0.0.1", "main.unread.svc"] {
        assert_eq!(messages(AUDIT, RULE, &following(host)), [""; 0], "{host}");
    }
    assert_eq!(messages(CHECK, RULE, &outage("master-without-service", &[])), [""; 0], "files prove no absence");
    let unsaved = outage("master-without-service", &[("kind: Service", "kind: Endpoints"), stored]);
    assert_eq!(messages(AUDIT, RULE, &unsaved), [""; 0], "the dump has no Services");
}
