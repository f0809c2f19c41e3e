//! Tests the verdicts of custom rules at admission and on files.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::engine::testing::decide;
use crate::engine::{Hook, Operation, Request, Verdict, judge};
use crate::kubernetes::{Lookup, ObjectRef, Seen, Snapshot};
use crate::policy::action::Action;
use crate::policy::set::Policies;
use crate::workload::Workload;

fn parse_policy_with_custom_rules(custom_rules_yaml: &str) -> Policies {
    let head =
        "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: payments}\nspec:\n  customRules:\n";
    Policies::parse(&[("mine.yaml".into(), format!("{head}{custom_rules_yaml}"))]).unwrap()
}

fn build_stateful_set(replicas: u64, command: &Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {"replicas": replicas, "serviceName": "cache", "template": {"spec": {"containers": [{
            "name": "redis", "image": "redis:7.4", "command": command,
            "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
        }]}}},
    })
}

fn redis_command_with_maxmemory_and_lru() -> Value {
    json!(["redis-server", "--maxmemory", "700mb", "--maxmemory-policy", "allkeys-lru"])
}

fn run_validating_webhook(
    policies: &Policies,
    object: Value,
    old: Option<Value>,
    subresource: Option<&str>,
) -> Verdict {
    let request = Request {
        operation: if old.is_some() { Operation::Update } else { Operation::Create },
        subresource: subresource.map(str::to_owned),
        target: ObjectRef::of(&object),
        object: Arc::new(object),
        old: old.map(Arc::new),
        user: "somebody".into(),
    };
    let mut inventory = Snapshot::new();
    for (kind, name) in [("Service", "cache"), ("Pod", "cache-0")] {
        inventory.insert(Lookup::Object(ObjectRef::new("v1", kind, "shop", name)), Seen::Absent);
    }
    decide(policies, Hook::Validate, &request, &inventory)
}

fn list_messages_and_actions_of_custom_findings(verdict: &Verdict) -> Vec<(String, Action)> {
    let by_custom_rules = verdict.judged.iter().filter(|judged| judged.finding.rule.is_custom());
    by_custom_rules.map(|judged| (judged.finding.message(), judged.action)).collect()
}

const NO_LRU: &str = "  - name: no-lru-on-ledger
    expression: workload.maxmemory_policy == null || !workload.maxmemory_policy.endsWith('-lru')
    message: this namespace evicts nothing
    messageExpression: \"'this namespace evicts nothing, ' + workload.name + ' has ' + (has(workload.maxmemory_policy) ? workload.maxmemory_policy : 'none')\"
    action: deny
    severity: high
";

#[test]
fn a_custom_rule_denies_with_its_message() {
    let verdict = run_validating_webhook(
        &parse_policy_with_custom_rules(NO_LRU),
        build_stateful_set(1, &redis_command_with_maxmemory_and_lru()),
        None,
        None,
    );
    let denial = verdict.denial.unwrap();
    let message = "custom/payments/no-lru-on-ledger: this namespace evicts nothing, cache has allkeys-lru";
    assert_eq!(denial.lines().nth(1), Some(message));
    assert!(verdict.audit_annotations["findings"].contains("custom/payments/no-lru-on-ledger=deny"));
    let compliant = json!(["redis-server", "--maxmemory", "700mb", "--maxmemory-policy", "noeviction"]);
    assert_eq!(
        run_validating_webhook(&parse_policy_with_custom_rules(NO_LRU), build_stateful_set(1, &compliant), None, None)
            .denial,
        None
    );
}

#[test]
fn existing_violation_only_warns_on_update() {
    let mut new = build_stateful_set(1, &redis_command_with_maxmemory_and_lru());
    new["metadata"]["labels"] = json!({"team": "shop"});
    let verdict = run_validating_webhook(
        &parse_policy_with_custom_rules(NO_LRU),
        new,
        Some(build_stateful_set(1, &redis_command_with_maxmemory_and_lru())),
        None,
    );
    assert_eq!(verdict.denial, None);
    assert_eq!(list_messages_and_actions_of_custom_findings(&verdict)[0].1, Action::Warn);
    let verdict = run_validating_webhook(
        &parse_policy_with_custom_rules(NO_LRU),
        build_stateful_set(1, &redis_command_with_maxmemory_and_lru()),
        Some(build_stateful_set(1, &json!(["redis-server"]))),
        None,
    );
    assert!(verdict.denial.is_some(), "it got worse");
}

#[test]
fn failing_message_expression_falls_back_to_the_message() {
    let rule =
        "  - {name: index, expression: 'false', message: plain, messageExpression: 'workload.containers[9].name'}\n";
    assert_eq!(
        list_messages_and_actions_of_custom_findings(&run_validating_webhook(
            &parse_policy_with_custom_rules(rule),
            build_stateful_set(1, &redis_command_with_maxmemory_and_lru()),
            None,
            None
        )),
        [("plain".to_owned(), Action::Warn)]
    );
    let rule = "  - {name: lines, expression: 'false', message: plain, messageExpression: '\"a\\nb\"'}\n";
    assert_eq!(
        list_messages_and_actions_of_custom_findings(&run_validating_webhook(
            &parse_policy_with_custom_rules(rule),
            build_stateful_set(1, &redis_command_with_maxmemory_and_lru()),
            None,
            None
        ))[0]
            .0,
        "plain"
    );
}

#[test]
fn unknown_fact_warns_and_does_not_deny() {
    let mut object = build_stateful_set(1, &json!(["redis-server", "/conf/redis.conf"]));
    let pod = &mut object["spec"]["template"]["spec"];
    pod["containers"][0]["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
    pod["volumes"] = json!([{"name": "conf", "configMap": {"name": "cache"}}]);
    let rule = "  - {name: capped, action: deny, message: x, expression: 'has(workload.maxmemory_bytes)'}\n";
    let verdict = run_validating_webhook(&parse_policy_with_custom_rules(rule), object, None, None);
    assert_eq!(verdict.denial, None);
    let unknown = verdict.judged.iter().find(|judged| judged.finding.subject == "custom/payments/capped").unwrap();
    assert_eq!(unknown.finding.rule, "unknown-fact");
    assert_eq!(unknown.finding.needs.as_ref().map(ToString::to_string).as_deref(), Some("ConfigMap shop/cache"));
    assert!(
        verdict.warnings.iter().any(|warning| warning.contains("custom/payments/capped")),
        "{:?}",
        verdict.warnings
    );
}

#[test]
fn an_error_at_run_time_is_an_unknown_fact() {
    let rule = "  - {name: index, action: deny, message: x, expression: \"workload.containers[9].name == ''\"}\n";
    let verdict = run_validating_webhook(
        &parse_policy_with_custom_rules(rule),
        build_stateful_set(1, &redis_command_with_maxmemory_and_lru()),
        None,
        None,
    );
    assert_eq!(verdict.denial, None);
    let unknown = verdict.judged.iter().find(|judged| judged.finding.subject == "custom/payments/index").unwrap();
    assert!(unknown.finding.needs.as_ref().unwrap().to_string().contains("a list has no such entry"), "{unknown:?}");
}

#[test]
fn a_scale_may_be_denied_but_never_to_zero() {
    let rule = "  - {name: three, action: deny, message: three at least, expression: 'has(workload.replicas) && workload.replicas >= 3'}\n";
    let scale = |replicas| {
        run_validating_webhook(
            &parse_policy_with_custom_rules(rule),
            build_stateful_set(replicas, &redis_command_with_maxmemory_and_lru()),
            Some(build_stateful_set(3, &redis_command_with_maxmemory_and_lru())),
            Some("scale"),
        )
    };
    assert_eq!(scale(2).denial.unwrap().lines().nth(1), Some("custom/payments/three: three at least"));
    assert_eq!(scale(4).denial, None);
    assert_eq!(scale(0).denial, None);
}

#[test]
fn custom_rule_applies_to_files_too() {
    let object = build_stateful_set(1, &redis_command_with_maxmemory_and_lru());
    let inventory = Snapshot::new();
    let workload = Workload::read(&object, &inventory).unwrap();
    let judged = judge(&parse_policy_with_custom_rules(NO_LRU), &workload, &object, &inventory);
    let custom = judged.iter().find(|judged| judged.finding.rule.is_custom()).unwrap();
    assert_eq!((custom.action, custom.finding.severity.name()), (Action::Deny, "high"));
    assert_eq!(custom.finding.fingerprint().len(), 32);
}
