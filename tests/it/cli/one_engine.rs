//! An operator's resource hears what a Deployment hears, in the terms of its own fields.

use serde_json::Value;

use crate::support::command::plimsoll;

/// Returns the answers of `try` to the last request for the Deployment and for the resource, each on one line.
fn last_answers(file: &str) -> [String; 2] {
    let out = plimsoll(&["try", &format!("tests/fixtures/engine/{file}")]).out;
    let out = out.split_whitespace().collect::<Vec<_>>().join(" ");
    let (before, operated) = out.rsplit_once("redisfailover.databases.spotahome.com/operated ").unwrap();
    let (_, plain) = before.rsplit_once("deployment.apps/plain ").unwrap();
    let plain = plain.split("redisfailover.databases.spotahome.com/operated ").next().unwrap();
    [plain.to_owned(), operated.to_owned()]
}

#[test]
fn an_overridden_request_is_reported() {
    for answer in last_answers("request-overridden.yaml") {
        assert!(answer.contains(": memory request 1Gi (memory-request-below-limit)"), "{answer}");
    }
}

#[test]
fn a_full_quota_is_reported() {
    let warning =
        "not all 9 Pods can run now: ResourceQuota team has 832Mi of requests.memory left, and this asks for 6Gi more";
    for answer in last_answers("over-quota.yaml") {
        assert!(answer.contains(warning), "{answer}");
    }
}

#[test]
fn changes_carry_one_hint_for_argo_cd() {
    for answer in last_answers("argo-hint.yaml") {
        assert_eq!(answer.matches("Argo CD may see drift until Git has").count(), 1, "{answer}");
    }
}

/// Returns the advice for each missing maxmemory of a file, under a policy that writes no directive.
fn advice_by_hand(file: &str) -> Vec<String> {
    let checked =
        plimsoll(&["check", file, "--policy", "tests/fixtures/engine/gitops-policy.yaml", "-o", "json"]).json();
    let missing: Vec<&Value> =
        checked["findings"].as_array().unwrap().iter().filter(|one| one["rule"] == "maxmemory-missing").collect();
    assert!(missing.iter().all(|one| one["fix"]["applicability"] == "display"), "{missing:?}");
    missing.iter().map(|one| one["fix"]["description"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn advice_names_a_field_and_no_config_map_of_the_operator() {
    let advice = advice_by_hand("tests/fixtures/engine/operator-advice.yaml");
    assert!(advice[0].starts_with("add `maxmemory 768mb` to spec.redisConfig.dynamicConfig "), "{advice:?}");
    let advice = advice_by_hand("tests/fixtures/operators/to-fix.yaml").join("\n");
    assert!(!advice.contains("ConfigMap"), "{advice}");
    for field in ["spec.redis.customConfig", "spec.redisConfig.dynamicConfig", "spec.config"] {
        assert!(advice.contains(field), "no {field} in:\n{advice}");
    }
}

#[test]
fn operator_findings_do_not_name_generated_containers() {
    let checked =
        plimsoll(&["check", "tests/fixtures/operators/to-fix.yaml", "--profile", "production", "-o", "json"]).json();
    let messages: Vec<&str> =
        checked["findings"].as_array().unwrap().iter().map(|one| one["message"].as_str().unwrap()).collect();
    assert!(messages.iter().any(|message| message.contains(": its container runs ")), "{messages:?}");
    assert!(messages.iter().all(|message| !message.contains(": container ")), "{messages:?}");
}
