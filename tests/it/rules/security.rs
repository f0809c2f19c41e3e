//! The rules on security, networks and configuration, on the incidents that they come from.

use std::sync::Arc;

use plimsoll::engine::Verdict;
use serde_json::Value;

use crate::support::command::{Answer, piped, plimsoll, root};
use crate::support::namespace::Namespace;
use crate::support::releases::documents;

fn path_of(case: &str) -> String {
    format!("tests/fixtures/cases/incidents/{case}.yaml")
}

fn check(case: &str, format: &str) -> Answer {
    plimsoll(&["check", &path_of(case), "--profile", "production", "-o", format])
}

#[test]
fn each_incident_gets_its_findings() {
    for (case, rule, action, words) in [
        ("open-redis5", "auth-missing", "deny", "protected-mode is off"),
        ("open-redis5", "image-known-rce", "warn", "gets no more fixes"),
        ("bind-loopback-daemonize", "unreachable-by-clients", "deny", "binds only loopback"),
        ("bind-loopback-daemonize", "server-leaves-container", "deny", "daemonize yes"),
        ("config-file-not-read", "config-file-not-read", "warn", "/usr/local/etc/redis/redis.conf is mounted"),
        ("mesh-breaks-sentinel", "mesh-breaks-sentinel", "warn", "port 6379,26379"),
        ("not-ready-addresses-hidden", "not-ready-addresses-hidden", "warn", "a probe waits for a peer"),
        ("sentinel-monitors-cluster-ip", "sentinel-config-read-only", "deny", "on a ConfigMap"),
    ] {
        let report = check(case, "json").json();
        let findings = report["findings"].as_array().unwrap();
        let finding = findings.iter().find(|finding| finding["rule"] == rule);
        let finding = finding.unwrap_or_else(|| panic!("no {rule} on {case}"));
        assert_eq!(finding["action"], action, "{finding}");
        assert!(finding["message"].as_str().unwrap().contains(words), "{finding}");
    }
}

#[test]
fn custom_resource_gets_only_findings_that_its_user_can_fix() {
    let resource = "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: cart}, spec: {}}";
    let answer = piped(&["check", "-", "--profile", "production"], resource);
    assert!(answer.out.contains("spec.auth.secretPath"), "{}{}", answer.out, answer.err);
    assert!(!answer.out.contains("sentinel-config-read-only"), "{}", answer.out);
}

#[test]
fn reported_plain_text_password_is_never_printed() {
    let manifest = std::fs::read_to_string(root().join(path_of("config-file-not-read"))).unwrap();
    let reading = "image: redis:7.2.4\n          args: [/usr/local/etc/redis/redis.conf, --masterauth, swordfish]\n          \
                   env:\n            - name: REDISCLI_AUTH\n              value: swordfish";
    let manifest = manifest.replace("image: redis:7.2.4", reading);
    for format in ["text", "json", "sarif"] {
        let arguments = ["check", "-", "--profile", "production", "-o", format];
        let answer = piped(&arguments, manifest.clone());
        assert!(answer.out.contains("holds a password in plain text"), "{}{}", answer.out, answer.err);
        assert!(!answer.out.contains("swordfish") && !answer.err.contains("swordfish"), "{format}: {}", answer.out);
    }
}

/// Sends the update from the first to the second workload of a case.
fn update(case: &str, rule: &str) -> Verdict {
    let mut namespace = Namespace::with_only("production", &[rule]);
    let objects = documents(&std::fs::read_to_string(root().join(path_of(case))).unwrap());
    let (workloads, others): (Vec<Value>, Vec<Value>) =
        objects.into_iter().partition(|object| object["apiVersion"] == "apps/v1");
    for object in others {
        namespace.snapshot.insert_object(Arc::new(object));
    }
    let (before, created) = namespace.apply(&workloads[0], None);
    assert_eq!((created.denial, created.warnings), (None, Vec::new()));
    namespace.apply(&workloads[1], Some(&before)).1
}

#[test]
fn an_image_that_cannot_read_the_claim_is_denied() {
    let denial = update("redis-74-claim-to-valkey-8", "image-cannot-read-data").denial.unwrap();
    assert!(denial.contains("Valkey 8 refuses the files that Redis 7 has written (RDB format 12)"), "{denial}");
}

#[test]
fn a_command_that_is_renamed_over_an_append_only_file_is_a_warning() {
    let verdict = update("rename-while-aof-holds-it", "rename-hides-aof-command");
    assert_eq!(verdict.denial, None);
    assert!(verdict.warnings.iter().any(|warning| warning.contains("renames FLUSHALL")), "{:?}", verdict.warnings);
}
