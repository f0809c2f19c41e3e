//! Releases whose image decides what is right. Each is a case of the project's own collection of incidents: its first line
//! says what is right.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::support::command::{fix_stream, piped, plimsoll};
use crate::support::repository::Repository;

/// What is found on a release of `tests/fixtures/servers` under a profile.
fn findings(name: &str, profile: &str) -> Vec<Value> {
    let path = format!("tests/fixtures/servers/{name}.yaml");
    let answer = plimsoll(&["check", "--profile", profile, "-o", "json", &path]);
    assert_eq!(answer.err, "", "{name}");
    answer.json()["findings"].as_array().unwrap().clone()
}

fn of_rule<'a>(findings: &'a [Value], rule: &str) -> Vec<&'a Value> {
    findings.iter().filter(|finding| finding["rule"] == rule).collect()
}

#[test]
fn directive_values_of_newer_servers_are_accepted() {
    let findings = findings("values-of-newer-servers", "production");
    assert!(of_rule(&findings, "config-not-accepted").is_empty(), "{findings:#?}");
    let doubted: Vec<_> = of_rule(&findings, "unknown-fact");
    let speaks = |finding: &&Value| {
        let message = finding["message"].as_str().unwrap();
        message.contains("loglevel") || message.contains("maxmemory-policy")
    };
    assert!(!doubted.iter().any(speaks), "{doubted:#?}");
}

#[test]
fn a_directive_that_a_newer_release_may_have_is_a_warning() {
    let findings = findings("newer-directive", "baseline");
    assert!(findings.iter().all(|finding| finding["action"] != "deny"), "{findings:#?}");
    let doubts = of_rule(&findings, "unknown-fact");
    // Redis 8.2.10 is known to have its directive.
    assert_eq!(doubts.len(), 1, "{doubts:#?}");
    for doubt in doubts {
        assert_eq!(doubt["action"], "warn");
        assert!(doubt["message"].as_str().unwrap().contains("unless a newer release"), "{doubt}");
    }
}

#[test]
fn post_renderer_leaves_a_config_with_a_newer_directive_unchanged() {
    let manifest = include_str!("../../fixtures/servers/newer-directive.yaml").replace("--maxmemory, 512mb, ", "");
    assert!(piped(&["check", "-"], manifest.as_str()).out.contains("maxmemory-missing"));
    let unlimited = manifest.replace("limits: {memory: 1Gi}", "limits: {}");
    for (profile, input) in [("cache", &manifest), ("resilient", &manifest), ("baseline", &unlimited)] {
        let answer = fix_stream(&["--profile", profile], input.as_str());
        assert_eq!((answer.code, &answer.out), (0, input), "{profile}");
    }
}

#[test]
fn option_and_value_in_one_argument_are_rejected_on_7_0_2() {
    let findings = findings("one-word-options-7-0-2", "baseline");
    let refused = of_rule(&findings, "config-not-accepted");
    assert_eq!(refused.len(), 1, "{findings:#?}");
    assert!(refused[0]["message"].as_str().unwrap().contains("maxmemory"), "{refused:#?}");
}

/// An option and its value may be one word for 7.4.
#[test]
fn option_and_value_in_one_argument_are_accepted_on_the_bitnami_image() {
    let findings = findings("bitnami-one-word-options", "production");
    assert!(of_rule(&findings, "config-not-accepted").is_empty(), "{findings:#?}");
}

#[test]
fn private_image_config_is_unknown_instead_of_missing_maxmemory() {
    for name in ["private-image-called-redis", "image-bakes-config"] {
        for profile in ["baseline", "production", "cache"] {
            let findings = findings(name, profile);
            let rules: BTreeSet<&str> = findings.iter().map(|finding| finding["rule"].as_str().unwrap()).collect();
            assert!(rules.contains("unknown-fact"), "{name} {profile}: {rules:?}");
            assert!(!rules.contains("maxmemory-missing"), "{name} {profile}: {rules:?}");
            let denied =
                findings.iter().find(|finding| finding["action"] == "deny" && finding["rule"] != "unknown-fact");
            assert!(
                denied.is_none_or(|finding| !finding["rule"].as_str().unwrap().starts_with("maxmemory")),
                "{denied:?}"
            );
        }
    }
    let findings = findings("private-image-called-redis", "production");
    let unknown = of_rule(&findings, "unknown-fact");
    assert!(unknown.iter().any(|finding| finding["needs"] == "the configuration inside the image"), "{unknown:#?}");
}

#[test]
fn redis_module_image_gets_findings() {
    let findings = findings("rejson", "baseline");
    let is_spoken_of = findings.iter().any(|finding| finding["workload"]["name"] == "rejson");
    assert!(is_spoken_of, "{findings:#?}");
}

const CLUSTER: &str = include_str!("../../fixtures/servers/cluster-8.12.yaml");
const LZ4: &str = include_str!("../../fixtures/servers/valkey-lz4.yaml");

/// Checks a manifest under `baseline`. Returns the actions on the findings of one rule.
fn actions(manifest: &str, rule: &str) -> Vec<Value> {
    let answer = piped(&["check", "-", "--profile", "baseline", "-o", "json"], manifest);
    let report = answer.json();
    let found = of_rule(report["findings"].as_array().unwrap(), rule);
    found.iter().map(|finding| finding["action"].clone()).collect()
}

#[test]
fn newer_directive_value_is_denied_only_on_a_pinned_version_that_lacks_it() {
    for image in ["valkey/valkey:9", "valkey/valkey:latest", "bitnami/valkey:latest", "example.com/valkey:9.2.2"] {
        let manifest = LZ4.replace("valkey/valkey:9", image);
        assert!(actions(&manifest, "config-not-accepted").is_empty(), "{image}");
        assert!(actions(&manifest, "unknown-fact").contains(&"warn".into()), "{image}");
    }
    let pinned = LZ4.replace("valkey/valkey:9", "valkey/valkey:9.1.2");
    assert_eq!(actions(&pinned, "config-not-accepted"), ["deny"]);
}

#[test]
fn the_post_renderer_adds_no_directive_beside_a_newer_value() {
    let manifest = LZ4.replace("--maxmemory, 512mb, ", "");
    let answer = fix_stream(&["--profile", "cache"], manifest.as_str());
    assert_eq!(answer.out, manifest);
}

#[test]
fn a_cluster_without_tls_is_denied_on_8_12() {
    const RULE: &str = "config-not-accepted";
    assert_eq!(actions(CLUSTER, RULE), ["deny"]);
    for image in ["redis:8", "redis:latest", "redis"] {
        assert_eq!(actions(&CLUSTER.replace("redis:8.12.0", image), RULE), ["warn"], "{image}");
    }
    let waived = CLUSTER.replace("args: [", "args: [--cluster-bus-port-protected-mode, 'no', ");
    assert!(actions(&waived, RULE).is_empty() && actions(&waived, "unknown-fact").is_empty());
}

#[test]
fn the_upgrade_of_a_cluster_without_tls_to_8_12_fails_the_gate() {
    for old_image in ["redis:8.10.2", "redis:8"] {
        let old = CLUSTER.replace("redis:8.12.0", old_image);
        let repository = Repository::new(&[("old/redis.yaml", &old), ("new/redis.yaml", CLUSTER)]);
        let answer = repository.check("new --before old");
        assert_eq!(answer.code, 14, "{}", answer.out);
        assert!(answer.out.contains("does not start") && !answer.out.contains("comes back"), "{}", answer.out);
    }
}
