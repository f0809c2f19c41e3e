//! Messages use the terms of Kubernetes and Redis, spell values as the user did, and suggest commands that are safe to paste.

use std::fs;

use regex::Regex;
use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};

/// Folders of `tests/fixtures` that hold manifests.
const FIXTURES: [&str; 9] =
    ["cases", "check", "harm", "operators", "releases", "servers", "starts", "stored", "well-run"];

/// Returns the lines that use the project's internal terms. File names and keys of JSON don't count.
fn jargon_in(text: &str) -> Vec<String> {
    let jargon = Regex::new(r#"(?i)(^|[^\w/"-])(seen|doors?|it\s+needs)($|[^\w/"-])"#).unwrap();
    let mut lines = Vec::new();
    for found in jargon.find_iter(text) {
        let start = text[..found.start()].rfind('\n').map_or(0, |at| at + 1);
        lines.push(text[start..found.end()].to_owned());
    }
    lines
}

#[track_caller]
fn assert_plain(arguments: &[&str]) -> String {
    let answer = plimsoll(arguments);
    let text = format!("{}{}", answer.out, answer.err);
    assert!(!text.is_empty(), "{arguments:?}");
    assert_eq!(jargon_in(&text), [""; 0], "{arguments:?}");
    answer.out
}

#[test]
fn jargon_is_recognised() {
    assert_eq!(jargon_in("a could not be seen: it\n needs b, at this door.").len(), 3);
    assert!(jargon_in("unseen-file.yaml, /data/seen, doorbell, a unit needs").is_empty());
}

#[test]
fn help_has_no_jargon() {
    let commands = super::shell::commands();
    assert!(commands.len() > 25);
    for path in &commands {
        for flag in ["--help", "-h"] {
            assert_plain(&path.iter().map(String::as_str).chain([flag]).collect::<Vec<_>>());
        }
    }
}

#[test]
fn rule_pages_have_no_jargon() {
    assert_plain(&["rules"]);
    assert_plain(&["explain", "unknown-fact"]);
    // Another test holds these files against what `explain` prints.
    let rules = plimsoll::rules::all();
    for id in rules.iter().map(|rule| rule.id).chain(plimsoll::rules::NOTICES.iter().map(|notice| notice.id)) {
        let page = fs::read_to_string(root().join(format!("docs/rules/{id}.md"))).unwrap();
        assert_eq!(jargon_in(&page), [""; 0], "{id}");
    }
}

#[test]
fn output_for_the_fixtures_has_no_jargon() {
    for folder in FIXTURES {
        let folder = format!("tests/fixtures/{folder}");
        assert_plain(&["check", "--all", "--profile", "production", &folder]);
        assert_plain(&["inspect", &folder]);
    }
    assert_plain(&["check", "-o", "markdown", "tests/fixtures/cases"]);
    assert_plain(&["audit", "--from-dump", "tests/fixtures/stored"]);
    assert_plain(&["try"]);
    assert_plain(&["try", "tests/fixtures/releases"]);
}

/// A `StatefulSet` whose container has these fields too.
fn stateful_set(fields: &Value) -> Value {
    let mut container = json!({"name": "redis", "image": "redis:7.4.11", "resources": {"limits": {"memory": "1Gi"}}});
    container.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart", "namespace": "shop"},
        "spec": {"serviceName": "cart", "selector": {"matchLabels": {"app": "cart"}},
            "template": {"metadata": {"labels": {"app": "cart"}}, "spec": {"containers": [container]}}},
    })
}

#[track_caller]
fn assert_says(command: &str, input: &str, expected: &str) -> String {
    let out = piped(&command.split(' ').chain(["-"]).collect::<Vec<_>>(), input).out;
    let words: Vec<&str> = out.split_whitespace().collect();
    assert!(words.join(" ").contains(expected), "{out}");
    out
}

#[test]
fn maxmemory_is_spelled_as_written() {
    for written in ["9gb", "2G", "2000000000", "1024MB"] {
        let set = stateful_set(&json!({"args": ["--maxmemory", written]})).to_string();
        assert_says("check", &set, &format!("maxmemory {written} is too high"));
        assert_says("inspect", &set, &format!("maxmemory {written}, from"));
    }
}

#[test]
fn an_unknown_fact_names_its_cause() {
    let probe = stateful_set(&json!({"livenessProbe": {"tcpSocket": {"port": 6379}, "timeoutSeconds": "2"}}));
    assert_says("check", &probe.to_string(), "timeoutSeconds is the string \"2\"; remove the quotes");
    let mut set = stateful_set(&json!({"args": ["/c/redis.conf"], "volumeMounts": [{"name": "c", "mountPath": "/c"}]}));
    set["spec"]["template"]["spec"]["volumes"] = json!([{"name": "c", "secret": {"secretName": "s"}}]);
    assert_says("check", &set.to_string(), "/c/redis.conf comes from Secret s, which Plimsoll does not read");
}

#[test]
fn a_no_break_space_is_named_and_reveals_no_password() {
    for line in ["maxmemory\u{a0}900mb", "maxmemory 900mb\u{a0}", "requirepass\u{a0}hunter2"] {
        let mut set =
            stateful_set(&json!({"args": ["/c/redis.conf"], "volumeMounts": [{"name": "c", "mountPath": "/c"}]}));
        set["spec"]["template"]["spec"]["volumes"] = json!([{"name": "c", "configMap": {"name": "c"}}]);
        let config_map = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "namespace": "shop"},
            "data": {"redis.conf": line},
        });
        let out = assert_says("check --details", &format!("{config_map}\n---\n{set}"), "a no-break space (U+00A0)");
        assert!(!out.contains("hunter2"), "{out}");
    }
}

#[test]
fn a_suggested_command_quotes_its_arguments() {
    for (name, argument) in [("cart", "cart`"), ("x; touch PWN", "'x; touch PWN'`"), ("--all", "-- --all`")] {
        let mut set = stateful_set(&json!({}));
        set["spec"]["serviceName"] = json!(name);
        set["spec"]["replicas"] = json!(3);
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"},
            "spec": {"selector": {"app": "cart"}, "ports": [{"port": 6379}]},
        });
        assert_says(
            "check --all",
            &format!("{service}\n---\n{set}"),
            &format!("kubectl -n shop delete service {argument}"),
        );
    }
}
