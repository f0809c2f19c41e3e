//! Checks the invariants of the shipped `matchConditions`. The API has no variables, so several conditions repeat the
//! same text.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use regex::Regex;
use serde_json::{Value, json};

use super::conditions::{CompiledCondition, MatchVariables};
use crate::kubernetes::{array_at, text_at};

const MANIFEST: &str = include_str!("../../deploy/manifests/webhooks.yaml");
const HAS_PLAN: &str = "'plimsoll.dev/plan' in object.metadata.?annotations.orValue({}) || ";
/// Only the validating webhook has to see a maxmemory leave a start script.
const HELD_MAXMEMORY: &str = " || (oldObject != null && size(oldObject.?data.orValue({})) <= 1000 && \
    oldObject.?data.orValue({}).exists(k, oldObject.data[k].contains('maxmemory')))";
/// The end of the Dragonfly check with which the expression of a fail-open webhook begins.
const AFTER_DRAGONFLY: &str = "p.containerPort == 6379)) || ";

/// Returns the match conditions of each webhook, split into terms that must all be true.
fn terms_by_webhook() -> BTreeMap<String, Vec<String>> {
    let configurations: Vec<Value> = serde_saphyr::from_multiple(MANIFEST).unwrap();
    let mut webhooks = BTreeMap::new();
    for webhook in configurations.iter().flat_map(|configuration| array_at(configuration, "/webhooks")) {
        let conditions = array_at(webhook, "/matchConditions").iter();
        let terms = conditions.flat_map(|condition| {
            let expression = text_at(condition, "/expression");
            split_terms(expression.split_once(AFTER_DRAGONFLY).map_or(expression, |(_, rest)| rest))
        });
        webhooks.insert(text_at(webhook, "/name").trim_end_matches(".plimsoll.dev").to_owned(), terms.collect());
    }
    webhooks
}

/// Splits an expression at each `&&` outside of brackets, and takes the brackets off each part.
fn split_terms(expression: &str) -> Vec<String> {
    let (mut terms, mut start, mut depth) = (Vec::new(), 0, 0);
    for (at, character) in expression.char_indices() {
        depth += i32::from(character == '(') - i32::from(character == ')');
        if depth == 0 && expression[at..].starts_with(" && ") {
            terms.push(&expression[start..at]);
            start = at + " && ".len();
        }
    }
    if terms.is_empty() {
        return vec![expression.to_owned()];
    }
    terms.push(&expression[start..]);
    let bare =
        terms.into_iter().map(|term| term.strip_prefix('(').and_then(|inner| inner.strip_suffix(')')).unwrap_or(term));
    bare.map(str::to_owned).collect()
}

/// Unless the fail-open and fail-closed webhooks complement each other, a request would be judged twice or not at all.
#[test]
fn fail_open_and_fail_closed_webhooks_have_complementary_conditions() {
    let webhooks = terms_by_webhook();
    let mut pairs = 0;
    for (name, open) in webhooks.iter().filter(|(name, _)| name.ends_with("-open")) {
        let closed = &webhooks[name.trim_end_matches("-open")];
        let rest: Vec<&String> = open.iter().filter(|term| !closed.contains(term)).collect();
        let mut negated = Vec::new();
        for term in closed.iter().filter(|term| !open.contains(term)) {
            negated.push(term.strip_prefix('!').map_or_else(|| format!("!({term})"), str::to_owned));
        }
        assert_eq!(rest, [&negated.join(" || ")], "{name}");
        pairs += 1;
    }
    assert_eq!(pairs, 6);
}

#[test]
fn webhooks_for_the_same_objects_have_the_same_terms() {
    let webhooks = terms_by_webhook();
    for (webhook_name, other, own_terms) in [
        ("workloads.mutate", "workloads.validate", 1),
        ("workloads.retry", "workloads.validate", 2),
        ("workloads.validate", "controllers.validate", 0),
        ("custom-workloads.mutate", "custom-workloads.validate", 0),
        ("custom-workloads.validate", "workloads.validate", 2),
        ("resources.mutate", "resources.validate", 0),
        ("configmaps.mutate", "configmaps.validate", 0),
        ("pods.mutate", "pods.validate", 1),
        ("resize.mutate", "resize.validate", 0),
        ("resize.validate", "pods.validate", 0),
    ] {
        let terms = webhooks[webhook_name].iter().map(|term| term.trim_start_matches(HAS_PLAN));
        let others: Vec<&str> = webhooks[other].iter().map(|term| term.trim_end_matches(HELD_MAXMEMORY)).collect();
        let own: Vec<&str> = terms.filter(|term| !others.contains(term)).collect();
        assert_eq!(own.len(), own_terms, "{webhook_name} and {other}: {own:#?}");
    }
}

/// Generates mostly harmless strings. The rest are words from the `search` expression, so a word that is added to
/// `search` must also be added to the cheaper guard condition.
fn string_strategy(search: &str) -> impl Strategy<Value = String> + Clone + use<> {
    let words = Regex::new("[a-z]{4,}").unwrap();
    let mut search_words: Vec<String> = Vec::new();
    for literal in search.split('\'').skip(1).step_by(2) {
        search_words.extend(words.find_iter(literal).map(|word| word.as_str().to_owned()));
    }
    let endings = select(vec!["", "-server", ".conf", "/start.sh", "_ARGS"]);
    let search_words = (select(search_words), endings).prop_map(|(word, ending)| match ending {
        "_ARGS" => word.to_uppercase() + ending,
        _ => word + ending,
    });
    prop_oneof![40 => Just("web".to_owned()), 4 => search_words, 1 => Just("-se".repeat(90))]
}

fn container_strategy(search: &str) -> impl Strategy<Value = Value> + Clone + use<> {
    let (text, port) = (string_strategy(search), prop_oneof![30 => Just(80), 1 => Just(6379), 1 => Just(26379)]);
    let lists = (vec(text.clone(), 0..2), vec(text.clone(), 0..3), vec(text.clone(), 0..3), vec(port, 0..2));
    (text.clone(), text, lists, any::<bool>()).prop_map(|(name, image, (command, args, env, ports), is_sidecar)| {
        let env: Vec<Value> = env.iter().map(|name| json!({"name": name})).collect();
        let ports: Vec<Value> = ports.iter().map(|port| json!({"containerPort": port})).collect();
        let mut container = json!({
            "name": name, "image": image, "command": command, "args": args, "env": env, "ports": ports,
            "restartPolicy": is_sidecar.then_some("Always"),
        });
        container.as_object_mut().unwrap().retain(|_, value| *value != json!([]));
        container
    })
}

fn workload(label: &str, containers: &[Value], init: &[Value]) -> Value {
    let spec = json!({"containers": containers, "initContainers": (!init.is_empty()).then_some(init)});
    json!({"metadata": {"labels": {"app": label}}, "spec": {"template": {"spec": spec}}})
}

/// Returns the cheap guard condition and the full search condition of the mutating and of the validating webhook.
fn guarded_searches() -> [[String; 2]; 2] {
    let webhooks = terms_by_webhook();
    ["workloads.mutate", "workloads.validate"].map(|name| [webhooks[name][1].clone(), webhooks[name][2].clone()])
}

fn holds(condition: &CompiledCondition, object: &Value) -> bool {
    condition.evaluate(&MatchVariables::new(object, None, &json!({}))).unwrap()
}

#[test]
fn the_guard_holds_whenever_the_search_does() {
    for expressions in guarded_searches() {
        let text = &expressions[1];
        let objects = (string_strategy(text), vec(container_strategy(text), 1..3), vec(container_strategy(text), 0..2));
        let [guard, search] = [0, 1].map(|index| CompiledCondition::compile_cel("term", &expressions[index]).unwrap());
        let config = Config { cases: 300, rng_seed: RngSeed::Fixed(7), failure_persistence: None, ..Config::default() };
        let law = TestRunner::new(config).run(&objects, |(label, containers, init)| {
            let object = workload(&label, &containers, &init);
            prop_assert!(holds(&guard, &object) || !holds(&search, &object), "{}", object);
            Ok(())
        });
        law.unwrap();
    }
}

#[test]
fn largest_objects_that_the_guard_skips_are_within_the_limits_of_the_search() {
    let (env, ports) = (vec![json!({"name": "A".repeat(30)}); 150], vec![json!({"containerPort": 80}); 25]);
    let args = vec![format!("-se{}", "x".repeat(215)); 75];
    let full = json!({"name": "web", "image": "w".repeat(256), "args": args, "env": env, "ports": ports});
    let largest = workload("web", &vec![full; 8], &vec![json!({"name": "init"}); 8]);
    for expressions in guarded_searches() {
        let [guard, search] = [0, 1].map(|index| CompiledCondition::compile_cel("term", &expressions[index]).unwrap());
        assert!(!holds(&guard, &largest) && !holds(&search, &largest));
        for at in ["containers", "initContainers", "containers/0/args", "containers/0/env", "containers/0/ports"] {
            let mut larger = largest.clone();
            let items = larger.pointer_mut(&format!("/spec/template/spec/{at}")).unwrap().as_array_mut().unwrap();
            items.push(items[0].clone());
            assert!(holds(&guard, &larger), "{at}");
        }
        assert!(holds(&guard, &workload("web", &[json!({"name": "web", "args": ["x".repeat(16_385)]})], &[])));
    }
}
