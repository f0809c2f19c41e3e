//! `plimsoll check`: findings that an annotation or an exception suppresses.

use std::fs;
use std::slice::from_ref;

use serde_json::json;

use super::check::{RULES, check, check_by_any_policy, exits, finding, good, rules};
use crate::support::command::conforms;
use crate::support::policy::only;

#[test]
fn ignore_annotation_suppresses_listed_rules_and_reports_unused_ones() {
    let mut object = good("a").build();
    object["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "probe-delay-short, governing-service-missing"});
    let answer = check(&[object.clone()], &["-o", "json", "--threshold=low"]);
    exits(&answer, 0);
    assert_eq!(finding(&answer, "governing-service-missing")["suppressedBy"], "annotation plimsoll.dev/ignore");
    assert!(check(&[object.clone()], &[]).out.contains("1 suppressed"));
    let unused = finding(&answer, "ignore-unused");
    assert_eq!(unused["subject"], "probe-delay-short");
    assert_eq!(unused["at"], "/metadata/annotations/plimsoll.dev~1ignore");
    assert_eq!(rules(&answer).len(), 2);
    object["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "*"});
    exits(&check(&[object.clone()], &["--threshold=low"]), 0);
    object["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "governing-service-mising"});
    let answer = check(&[object], &["--threshold=low"]);
    exits(&answer, 12);
    assert!(answer.err.contains("`governing-service-mising`, which is not a rule"), "{}", answer.err);
}

const EXCEPTIONS: &str = "\
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicyException
metadata: {name: used, namespace: platform}
spec:
  workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: a}
  rules: [governing-service-missing]
  reason: its Service comes with another release
  expires: 2199-01-01
---
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicyException
metadata: {name: past, namespace: platform}
spec:
  workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: elsewhere}
  rules: [memory-limit-missing]
  reason: until the summer
  expires: 2026-06-01
---
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicyException
metadata: {name: idle, namespace: platform}
spec:
  workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: a}
  rules: [memory-limit-missing]
  reason: for a trial
  expires: 2199-01-01
---
";

#[test]
fn exceptions_suppress_findings_and_are_reported_if_expired_or_unused() {
    let folder = tempfile::tempdir().unwrap();
    let policy = folder.path().join("policy.yaml");
    let honouring = only("baseline", &RULES, "priority: 1\nexceptions: {namespaces: [platform], maxDays: 90}");
    fs::write(&policy, format!("{EXCEPTIONS}{honouring}")).unwrap();
    let policy = policy.to_str().unwrap();
    let object = good("a").namespace("shop").build();
    let answer = check_by_any_policy(from_ref(&object), &["-o", "json", "--policy", policy, "--threshold=low"]);
    exits(&answer, 12);
    let json = answer.json();
    conforms(&json, "check.schema.json");
    assert_eq!(rules(&answer), ["governing-service-missing", "exception-expired", "exception-unused"]);
    let [used, past, idle] = [0, 1, 2].map(|index| &json["findings"][index]);
    assert_eq!(used["suppressedBy"], "RedisPolicyException platform/used");
    assert_eq!(past["object"]["name"], "past");
    assert_eq!((&past["workload"]["name"], &past["action"]), (&json!("elsewhere"), &json!("audit")));
    assert_eq!(
        (past["file"].as_str().unwrap(), &past["line"], &past["at"]),
        (policy, &json!(17), &json!("/spec/expires"))
    );
    assert_eq!((&idle["object"]["name"], &idle["line"]), (&json!("idle"), &json!(24)));
    assert_eq!((&json["summary"]["suppressed"], &json["summary"]["bySeverity"]["low"]), (&json!(1), &json!(2)));
    let text = check_by_any_policy(&[object], &["--policy", policy, "--threshold=low"]);
    exits(&text, 12);
    let expected = format!("RedisPolicyException platform/past\n  low     exception-expired  {policy}:17:12\n");
    assert!(text.out.contains(&expected), "{}", text.out);
    assert!(text.out.contains("2 low, 1 suppressed"), "{}", text.out);
}
