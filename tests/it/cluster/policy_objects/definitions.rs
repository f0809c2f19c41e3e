//! What the definitions of our kinds take and refuse by themselves.

use std::path::Path;

use plimsoll::policy::Policies;
use serde_json::Value;

use super::{ROOT, cluster, dry_run, exception, policy};

#[test]
fn crd_schemas_accept_shipped_policies_and_reject_invalid_objects() {
    const TEST: &str = "crd_schemas_accept_shipped_policies_and_reject_invalid_objects";
    let Some((cluster, _turn)) = cluster(TEST) else { return };
    for name in ["baseline", "production", "cache"] {
        let file = Path::new(ROOT).join(format!("policies/{name}.yaml"));
        cluster.kubectl(&["apply", "--dry-run=server", "-f", file.to_str().unwrap()], "").done();
    }
    let good = "{priority: 5, match: {namespaceSelector: {matchExpressions: [{key: team, operator: Exists}]}}, ruleset: '0.1', \
                rules: {too-few-sentinels: off, memory-limit-missing: {action: mutate, otherwise: deny, params: {default: 512Mi}}}}";
    dry_run(cluster, &policy("good", good)).done();
    for pin in ["0.2", "latest", ""] {
        dry_run(cluster, &policy("pinned", &format!("{{ruleset: '{pin}'}}"))).done();
    }
    for (spec, words) in [
        ("{maxmemory: {ratio: 1.5}}", "spec.maxmemory.ratio in body should be less than or equal to 1"),
        ("{maxmemory: {ratio: 0}}", "spec.maxmemory.ratio in body should be greater than 0"),
        ("{mode: strict}", r#"Unsupported value: "strict": supported values: "observe", "warn", "enforce""#),
        ("{ruleset: v0.12}", "write a number"),
        ("{maxmemori: {ratio: 0.5}}", r#"unknown field "spec.maxmemori""#),
        ("{exceptions: {maxDays: 0}}", "spec.exceptions.maxDays in body should be greater than or equal to 1"),
        (
            "{maxmemory: {writesPerSecond: 9999999999}}",
            "spec.maxmemory.writesPerSecond in body should be less than or equal to 4294967295",
        ),
    ] {
        let ran = dry_run(cluster, &policy("bad", spec));
        assert!(!ran.ok && ran.stderr.contains(words), "{spec}: {}", ran.stderr);
    }
    // kubectl reads a bare `off` as `false`.
    let off =
        "{customRules: [{name: a, expression: 'true', message: m, action: off}], rules: {too-few-sentinels: off}}";
    let stored = cluster.kubectl(&["apply", "--dry-run=server", "-o", "json", "-f", "-"], &policy("quiet", off)).done();
    let stored: Value = serde_json::from_str(&stored).unwrap();
    assert_eq!(stored["spec"]["customRules"][0]["action"], false);
    assert_eq!(Policies::profile("baseline").unwrap().review(&stored).diagnostics, []);
    // What the API server refuses is an error to us too.
    for (manifest, words, ours) in [
        (policy("bare", "").replace("spec: \n", ""), "spec: Required value", "`spec` is required"),
        (policy("bare", ""), "spec: Required value", "spec: is empty"),
        (policy("My_Policy", "{}"), r#"metadata.name: Invalid value: "My_Policy""#, "metadata.name: `My_Policy`"),
    ] {
        let ran = dry_run(cluster, &manifest);
        assert!(!ran.ok && ran.stderr.contains(words), "{manifest}: {}", ran.stderr);
        let told = Policies::parse(&[("mine.yaml".to_owned(), manifest)]).unwrap_err().to_string();
        assert!(told.contains(ours), "{told}");
    }
    let workload = "workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: ledger}";
    let good = format!("{{{workload}, rules: [maxmemory-missing], reason: a reason, expires: '2027-03-01'}}");
    dry_run(cluster, &exception("good", &good)).done();
    dry_run(cluster, &exception("hours", &good.replace("'2027-03-01'", "2027-03-01T14:00:00Z"))).done();
    let bad = good.replace("'2027-03-01'", "soon").replace("[maxmemory-missing]", "[]");
    let ran = dry_run(cluster, &exception("bad", &bad));
    assert!(!ran.ok && ran.stderr.contains("write a day as 2027-03-01"), "{}", ran.stderr);
    assert!(ran.stderr.contains("spec.rules in body should have at least 1 items"), "{}", ran.stderr);
}
