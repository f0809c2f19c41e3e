//! How soon a change is in force, what its status says, and what stays while the API server is away.

use plimsoll::admission::Handle;
use plimsoll::policy::Mode;
use serde_json::{Value, json};

use super::follower::{Gate, follower, register, serve, serve_in, serve_with, until_failing};
use super::{SOON, cluster, dry_run, exception, install, policy};
use crate::support::control_plane::{ControlPlane, PATIENCE, wait_until};
use crate::support::statefulset::statefulset;

/// A StatefulSet whose maxmemory is above the ratio of its limit.
fn ledger(namespace: &str) -> String {
    let set =
        statefulset("ledger").namespace(namespace).label("tier", "gold").replicas(0).args(&["--maxmemory", "900mb"]);
    let mut ledger = set.build();
    ledger["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "maxmemory-above-ratio"});
    ledger.to_string()
}

#[track_caller]
fn until_denied(cluster: &ControlPlane, namespace: &str) -> String {
    wait_until("the workload to be denied", SOON, || {
        let ran = dry_run(cluster, &ledger(namespace));
        if ran.ok { Err(ran.stdout) } else { Ok(ran.stderr) }
    })
}

#[track_caller]
fn until_allowed(cluster: &ControlPlane, namespace: &str) {
    wait_until("the workload to be allowed", SOON, || {
        let ran = dry_run(cluster, &ledger(namespace));
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

/// Status and message of a condition, once it speaks of the newest generation.
#[track_caller]
fn condition(cluster: &ControlPlane, kind: &str, name: &str, condition: &str, expected: &str) -> String {
    wait_until(&format!("{kind} {name} to be {condition}={expected}"), PATIENCE, || {
        let object = cluster.try_get(kind, "default", name)?;
        let conditions = object.pointer("/status/conditions").and_then(Value::as_array).cloned().unwrap_or_default();
        let found = conditions.iter().find(|one| one["type"] == condition).cloned().unwrap_or_default();
        let newest = found["observedGeneration"] == object["metadata"]["generation"];
        if found["status"] == expected && newest {
            Ok(found["message"].as_str().unwrap_or_default().to_owned())
        } else {
            Err(object["status"].to_string())
        }
    })
}

#[test]
fn policy_and_exception_changes_take_effect_without_a_restart() {
    let Some((cluster, _turn)) = cluster("policy_and_exception_changes_take_effect_without_a_restart") else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let handle = runtime.block_on(serve(cluster));
    register(cluster, &handle);
    let namespace = cluster.namespace("ledgers");
    until_allowed(cluster, &namespace);
    labels_of_a_namespace_decide(cluster, &namespace);
    a_diagnostic_is_told_when_it_is_applied(cluster);
    a_diagnostic_that_got_in_changes_nothing(cluster, &namespace, &handle);
    an_exception_lets_a_workload_through(cluster, &namespace);
    a_custom_rule_denies_in_its_own_words(cluster, &namespace);
    definitions_may_go_and_come(cluster, &namespace);
    cluster.kubectl(&["delete", "redispolicy", "strict"], "").done();
    until_allowed(cluster, &namespace);
    assert!(runtime.block_on(handle.shutdown()));
}

#[test]
fn policy_status_shows_the_effective_mode() {
    let Some((cluster, _turn)) = cluster("policy_status_shows_the_effective_mode") else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let handle = runtime.block_on(async { serve_in(cluster, follower(cluster, None).await, Mode::Warn).await });
    for (name, mode, holds) in [("eager", "enforce", "warn"), ("shy", "observe", "observe")] {
        let spec = format!("{{priority: {}, mode: {mode}}}", name.len());
        cluster.kubectl(&["apply", "-f", "-"], &policy(name, &spec)).done();
        wait_until("the mode to be shown", PATIENCE, || {
            let shown = cluster.kubectl(&["get", "rp", name], "").done();
            let row: Vec<&str> = shown.lines().nth(1).unwrap_or_default().split_whitespace().collect();
            if row.starts_with(&[name, holds]) { Ok(()) } else { Err(shown) }
        });
    }
    assert!(runtime.block_on(handle.shutdown()));
}

/// The API server answers everybody but the one who follows it.
#[test]
fn policies_stay_in_force_while_the_api_server_is_unreachable() {
    const TEST: &str = "policies_stay_in_force_while_the_api_server_is_unreachable";
    let Some((cluster, _turn)) = cluster(TEST) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut gate = runtime.block_on(Gate::open(cluster));
    let handle = runtime.block_on(async {
        let follower = follower(cluster, Some(gate.url())).await;
        serve_with(cluster, follower).await
    });
    register(cluster, &handle);
    let namespace = cluster.namespace("away");
    cluster.kubectl(&["label", "namespace", &namespace, "team=payments"], "").done();
    cluster.kubectl(&["apply", "-f", "-"], &policy("strict", STRICT)).done();
    until_denied(cluster, &namespace);
    gate.close();
    until_failing(&handle, 3);
    cluster.kubectl(&["delete", "redispolicy", "strict"], "").done();
    let ran = dry_run(cluster, &ledger(&namespace));
    assert!(!ran.ok && ran.stderr.contains("maxmemory-above-ratio"), "{}{}", ran.stdout, ran.stderr);
    runtime.block_on(gate.reopen());
    until_allowed(cluster, &namespace);
    until_failing(&handle, 0);
    assert!(runtime.block_on(handle.shutdown()));
}

const STRICT: &str = "{priority: 100, match: {namespaceSelector: {matchLabels: {team: payments}}, selector: {matchLabels: {tier: gold}}, \
                      topologies: [standalone]}, exceptions: {namespaces: [default], maxDays: 30}, rules: {maxmemory-above-ratio: deny}}";

fn labels_of_a_namespace_decide(cluster: &ControlPlane, namespace: &str) {
    cluster.kubectl(&["apply", "-f", "-"], &policy("strict", STRICT)).done();
    condition(cluster, "redispolicy", "strict", "Active", "True");
    assert!(dry_run(cluster, &ledger(namespace)).ok, "the namespace has no such label");
    cluster.kubectl(&["label", "namespace", namespace, "team=payments"], "").done();
    let denial = until_denied(cluster, namespace);
    // The annotation on the workload is for reports: else every developer exempts himself.
    assert!(denial.contains("maxmemory-above-ratio: container redis: maxmemory 900mb is above 0.75"), "{denial}");
    let columns = cluster.kubectl(&["get", "redispolicies"], "").done();
    let words: Vec<&str> = columns.lines().next().unwrap().split_whitespace().collect();
    assert_eq!(words, ["NAME", "MODE", "EXTENDS", "PRIORITY", "ACCEPTED", "ACTIVE", "AGE"]);
    assert!(columns.lines().any(|line| line.contains("strict") && line.contains("True")), "{columns}");
}

fn a_diagnostic_is_told_when_it_is_applied(cluster: &ControlPlane) {
    let spec = "{priority: 7, rules: {maxmemory-mising: deny, probe-delay-short: {action: mutate, params: {minimun: 3}}}, exemptUsers: ['*']}";
    let ran = cluster.kubectl(&["apply", "-f", "-"], &policy("broken", spec));
    insta::assert_snapshot!(ran.stderr, @r#"
    Error from server (Forbidden): error when creating "STDIN": admission webhook "policies.plimsoll.dev" denied the request: 3 errors
    spec.rules.maxmemory-mising: there is no rule `maxmemory-mising`; did you mean `maxmemory-missing`? (`plimsoll rules` lists them)
    spec.rules.probe-delay-short.params.minimun: there is no field `minimun`; did you mean `minimum`?
    spec.exemptUsers[0]: `*` would exempt everybody; use mode: observe for that
    "#);
    let ran = cluster.kubectl(&["apply", "-f", "-"], &policy("rival", "{priority: 100}"));
    insta::assert_snapshot!(ran.stderr, @r#"Error from server (Forbidden): error when creating "STDIN": admission webhook "policies.plimsoll.dev" denied the request: spec.priority: policies strict and rival both have priority 100; the highest matching one wins whole, so give each its own"#);
    let workload = "workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: ledger}";
    let spec = format!("{{{workload}, rules: [maxmemory-mising], reason: a reason, expires: '2027-02-30'}}");
    let ran = cluster.kubectl(&["apply", "-f", "-"], &exception("broken", &spec));
    insta::assert_snapshot!(ran.stderr, @r#"
    Error from server (Forbidden): error when creating "STDIN": admission webhook "policies.plimsoll.dev" denied the request: 2 errors
    spec.rules[0]: there is no rule `maxmemory-mising`; did you mean `maxmemory-missing`? (`plimsoll rules` lists them)
    spec.expires: `2027-02-30` is not a date; write it as 2027-03-01
    "#);
    let never = "{workload: {apiVersion: apps, kind: sts, namespace: shop, name: 'ledger-*'}, rules: ['custom/strict/*'], \
                 reason: a reason, expires: '2027-03-01'}";
    let ran = cluster.kubectl(&["apply", "-f", "-"], &exception("never", never));
    insta::assert_snapshot!(ran.stderr, @r#"
    Error from server (Forbidden): error when creating "STDIN": admission webhook "policies.plimsoll.dev" denied the request: 4 errors
    spec.workload.kind: `sts` is not a kind; write StatefulSet
    spec.workload.apiVersion: a StatefulSet is of `apps/v1`, not of `apps`; write apps/v1
    spec.workload.name: `ledger-*` is not a valid name of a StatefulSet; write one whole name
    spec.rules[0]: `custom/strict/*` names no custom rule; write custom/POLICY/NAME with both names whole
    "#);
    let idle = "{workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: ledger}, \
                rules: [custom/strict/nothing], reason: a reason, expires: '2020-03-01'}";
    let ran = cluster.kubectl(&["apply", "--dry-run=server", "-f", "-"], &exception("idle", idle));
    assert!(ran.ok, "{}", ran.stderr);
    for words in ["it has already expired", "no policy has the rule `custom/strict/nothing`"] {
        assert!(ran.stderr.contains(words), "{}", ran.stderr);
    }
}

fn a_diagnostic_that_got_in_changes_nothing(cluster: &ControlPlane, namespace: &str, handle: &Handle) {
    cluster.kubectl(&["delete", "validatingwebhookconfiguration", "plimsoll"], "").done();
    let broken = STRICT.replace("maxmemory-above-ratio: deny", "maxmemory-above-rati: deny");
    // The configuration may be cached for a moment.
    wait_until("the webhook not to be asked", PATIENCE, || {
        let ran = cluster.kubectl(&["apply", "-f", "-"], &policy("strict", &broken));
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
    let told = condition(cluster, "redispolicy", "strict", "Accepted", "False");
    assert!(
        told.contains("spec.rules.maxmemory-above-rati: there is no rule `maxmemory-above-rati`; did you mean"),
        "{told}"
    );
    let told = condition(cluster, "redispolicy", "strict", "Active", "True");
    assert_eq!(told, "generation 1 of it stays in force");
    register(cluster, handle);
    until_denied(cluster, namespace);
    cluster.kubectl(&["apply", "-f", "-"], &policy("strict", STRICT)).done();
    condition(cluster, "redispolicy", "strict", "Accepted", "True");
}

fn an_exception_lets_a_workload_through(cluster: &ControlPlane, namespace: &str) {
    until_denied(cluster, namespace);
    let spec = |rule: &str| {
        format!(
            "{{workload: {{apiVersion: apps/v1, kind: StatefulSet, namespace: {namespace}, name: ledger}}, rules: [{rule}], \
             reason: a reason, expires: '2199-03-01'}}"
        )
    };
    let ran = cluster.kubectl(&["apply", "-f", "-"], &exception("ledger", &spec("maxmemory-above-ratio")));
    assert!(ran.ok && ran.stderr.contains("it ends after 30 days, the most that a policy allows"), "{}", ran.stderr);
    until_allowed(cluster, namespace);
    condition(cluster, "redispolicyexception", "ledger", "Active", "True");
    cluster.kubectl(&["apply", "-f", "-"], &exception("ledger", &spec("maxmemory-missing"))).done();
    until_denied(cluster, namespace);
    cluster.kubectl(&["delete", "redispolicyexception", "ledger"], "").done();
}

fn a_custom_rule_denies_in_its_own_words(cluster: &ControlPlane, namespace: &str) {
    let with = |rules: &str| {
        let match_it = "{priority: 200, match: {selector: {matchLabels: {tier: gold}}}";
        policy("own", &format!("{match_it}, exceptions: {{namespaces: [default]}}, customRules: {rules}}}"))
    };
    let broken = "[{name: small, expression: 'workload.maxmemory_bytes < 5', message: x}, \
                   {name: typed, expression: 'workload.replica > 2', message: x}, \
                   {name: cut, expression: 'workload.replicas >', message: x}]";
    let ran = cluster.kubectl(&["apply", "-f", "-"], &with(broken));
    insta::assert_snapshot!(ran.stderr, @r#"
    Error from server (Forbidden): error when creating "STDIN": admission webhook "policies.plimsoll.dev" denied the request: 3 errors
    spec.customRules[0].expression: column 9: `workload.maxmemory_bytes` can be null here; write `has(workload.maxmemory_bytes) && …` before it
    spec.customRules[1].expression: column 9: there is no field `replica`; did you mean `replicas`?
    spec.customRules[2].expression: column 20: not valid CEL: unexpected end of expression
    "#);
    let rule = "[{name: big-enough, expression: '!has(workload.maxmemory_bytes) || workload.maxmemory_bytes <= quantity(\"512Mi\")', \
                message: too big for a ledger, messageExpression: '\"a ledger of \" + string(workload.maxmemory_bytes) + \" bytes\"', \
                severity: high, action: deny}]";
    cluster.kubectl(&["apply", "-f", "-"], &with(rule)).done();
    let denial = wait_until("the custom rule to deny", SOON, || {
        let ran = dry_run(cluster, &ledger(namespace));
        if ran.stderr.contains("custom/own/big-enough") { Ok(ran.stderr) } else { Err(ran.stderr + &ran.stdout) }
    });
    assert!(denial.contains("StatefulSet ledger.\ncustom/own/big-enough: a ledger of 943718400 bytes\n"), "{denial}");
    let spec = format!(
        "{{workload: {{apiVersion: apps/v1, kind: StatefulSet, namespace: {namespace}, name: ledger}}, \
         rules: [custom/own/big-enough], reason: a reason, expires: '2199-03-01'}}"
    );
    cluster.kubectl(&["apply", "-f", "-"], &exception("own", &spec)).done();
    until_allowed(cluster, namespace);
    cluster.kubectl(&["delete", "redispolicy/own", "redispolicyexception/own"], "").done();
}

fn definitions_may_go_and_come(cluster: &ControlPlane, namespace: &str) {
    until_denied(cluster, namespace);
    cluster.kubectl(&["delete", "crd", "redispolicies.plimsoll.dev", "redispolicyexceptions.plimsoll.dev"], "").done();
    until_allowed(cluster, namespace);
    install(cluster);
    cluster.kubectl(&["apply", "-f", "-"], &policy("strict", STRICT)).done();
    until_denied(cluster, namespace);
}
