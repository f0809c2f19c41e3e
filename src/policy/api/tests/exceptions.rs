//! Tests the error messages for invalid `RedisPolicyException` objects.

use super::{assert_load_errors, load_policy_text};

const EXCEPTION: &str = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicyException\nmetadata: {name: x, namespace: platform}\nspec:\n\
                         \x20 workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: ledger}\n  rules: [maxmemory-missing]\n\
                         \x20 reason: a reason\n  expires: 2027-03-01\n";

#[test]
fn reports_misspelt_names_and_invalid_dates() {
    let exception = load_policy_text(EXCEPTION).unwrap().exceptions.pop().unwrap();
    assert_eq!(exception.title(), "RedisPolicyException platform/x");
    let wrong = EXCEPTION
        .replace("maxmemory-missing", "maxmemory-mising")
        .replace("03-01", "02-30")
        .replace("name: ledger", "nam: ledger");
    assert_load_errors(
        &wrong,
        &[
            "mine.yaml:5: spec.workload.nam: there is no field `nam`; did you mean `name`?",
            "mine.yaml:5: spec.workload: `name` is required",
        ],
    );
    let wrong = wrong.replace("nam: ledger", "name: ledger");
    assert_load_errors(
        &wrong,
        &[
            "mine.yaml:6: spec.rules[0]: there is no rule `maxmemory-mising`; did you mean `maxmemory-missing`? (`plimsoll rules` lists them)",
            "mine.yaml:8: spec.expires: `2027-02-30` is not a date; write it as 2027-03-01",
        ],
    );
    assert!(
        load_policy_text(&EXCEPTION.replace(", namespace: platform", ""))
            .unwrap_err()
            .to_string()
            .contains("`namespace` is required")
    );
}

/// Asserts that the sample exception has the `expected` errors once `from` is replaced with `to`.
#[track_caller]
fn assert_load_errors_after_replacing_text_in_exception(from: &str, to: &str, expected_errors: &[&str]) {
    assert!(EXCEPTION.contains(from), "{from}");
    assert_load_errors(&EXCEPTION.replace(from, to), expected_errors);
}

#[test]
fn rejects_an_exception_that_could_never_match() {
    assert_eq!(load_policy_text(EXCEPTION).unwrap().exceptions.len(), 1);
    for (kind, right) in [("Statefulset", "StatefulSet"), ("sts", "StatefulSet"), ("deployments", "Deployment")] {
        let expected = format!("mine.yaml:5: spec.workload.kind: `{kind}` is not a kind; write {right}");
        assert_load_errors_after_replacing_text_in_exception(
            "kind: StatefulSet",
            &format!("kind: {kind}"),
            &[&expected],
        );
    }
    assert_load_errors_after_replacing_text_in_exception(
        "kind: StatefulSet",
        "kind: CronJob",
        &[
            "mine.yaml:5: spec.workload.kind: `CronJob` is not a kind of workload that Plimsoll checks; write one of StatefulSet, Deployment, DaemonSet, Pod, ReplicaSet, ReplicationController",
        ],
    );
    for version in ["apps", "v1"] {
        let expected = format!(
            "mine.yaml:5: spec.workload.apiVersion: a StatefulSet is of `apps/v1`, not of `{version}`; write apps/v1"
        );
        assert_load_errors_after_replacing_text_in_exception(
            "apiVersion: apps/v1",
            &format!("apiVersion: {version}"),
            &[&expected],
        );
    }
    assert_load_errors_after_replacing_text_in_exception(
        "namespace: shop, name: ledger",
        "namespace: 'team-*', name: 'redis-*'",
        &[
            "mine.yaml:5: spec.workload.namespace: `team-*` is not a valid name of a namespace; write one whole name",
            "mine.yaml:5: spec.workload.name: `redis-*` is not a valid name of a StatefulSet; write one whole name",
        ],
    );
    assert_load_errors_after_replacing_text_in_exception(
        "[maxmemory-missing]",
        "[custom/payments/*, custom/lacks-team, lacks-team, unknown-fact]",
        &[
            "mine.yaml:6: spec.rules[0]: `custom/payments/*` names no custom rule; write custom/POLICY/NAME with both names whole",
            "mine.yaml:6: spec.rules[1]: `custom/lacks-team` names no custom rule; write custom/POLICY/NAME with both names whole",
            "mine.yaml:6: spec.rules[2]: there is no rule `lacks-team`; a custom rule is written custom/POLICY/NAME (`plimsoll rules` lists them)",
            "mine.yaml:6: spec.rules[3]: `unknown-fact` is reported and never denied, so no exception applies to it",
        ],
    );
    assert_load_errors(
        &format!("{EXCEPTION}---\n{EXCEPTION}"),
        &["mine.yaml:12: metadata.name: there are two exceptions platform/x; only one of them can be in a cluster"],
    );
    // The kind of an operator, and a custom rule of any policy.
    let other = EXCEPTION.replace("apps/v1, kind: StatefulSet", "databases.spotahome.com/v1, kind: RedisFailover");
    assert!(load_policy_text(&other.replace("[maxmemory-missing]", "[custom/payments.eu/lacks-team]")).is_ok());
}
