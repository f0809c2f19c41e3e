//! The options of `generate alerts`, and its page.

use serde_json::{Value, json};

use super::{default_rules, rule_file};
use crate::support::command::{plimsoll, root};

#[test]
fn prometheus_rule_spec_equals_the_rule_file() {
    let labels = ["--label", "release=kube-prometheus-stack", "--label", "example.com/on=true"];
    let answer = plimsoll(&[&["generate", "alerts", "--name", "shop", "-n", "monitoring"], &labels[..]].concat());
    let object: Value = serde_saphyr::from_str(&answer.out).unwrap();
    let labels = json!({"release": "kube-prometheus-stack", "example.com/on": "true"});
    let expected = json!({
        "apiVersion": "monitoring.coreos.com/v1", "kind": "PrometheusRule",
        "metadata": {"name": "shop", "namespace": "monitoring", "labels": labels},
        "spec": serde_saphyr::from_str::<Value>(&rule_file(&["--name", "shop"])).unwrap(),
    });
    assert_eq!(object, expected);
}

#[test]
fn invalid_alert_option_is_rejected_with_a_hint() {
    for (option, advice) in [
        ("--memory-ratio=80", "0.8 for 80%"),
        ("--memory-ratio=80%", "0.8 for 80%"),
        ("--hit-ratio=NaN", "below 1"),
        ("--clients-ratio=1", "below 1"),
        ("--commands-ratio=0", "above 0"),
        ("--clients-factor=0.5", "from 1"),
        ("--clients-factor=inf", "to 1000"),
        ("--evicted-keys=-1", "invalid digit"),
        ("--lag-seconds=0", "not in 1.."),
        ("--lag-bytes=16m", "such as 16M"),
        ("--lag-bytes=16mb", "such as 16M"),
        ("--match=shop", "namespace=shop"),
        ("--match=namespace=shop,job=cart", "repeat the option"),
        ("--match=job=~(", "not a regular expression"),
        ("--name=My_Rules", "lower-case"),
        ("--namespace=a.b", "lower-case"),
        ("--label=release", "KEY=VALUE"),
        ("--label=a=b c", "KEY=VALUE"),
    ] {
        let answer = plimsoll(&["generate", "alerts", option]);
        assert_eq!((answer.code, answer.out.as_str()), (2, ""), "{option}");
        let flag = option.split('=').next().unwrap();
        assert!(answer.err.contains(flag) && answer.err.contains(advice), "{option}: {}", answer.err);
    }
    let answer = plimsoll(&["generate", "alerts", "-o", "rules", "-n", "shop"]);
    assert!(answer.code == 2 && answer.err.contains("use --match"), "{}", answer.err);
}

#[test]
fn alert_reference_lists_each_alert_with_its_duration_and_severity() {
    let page = std::fs::read_to_string(root().join("docs/reference/alerts.md")).unwrap();
    let rows: Vec<&str> = page.lines().filter(|line| line.starts_with("| `Redis")).collect();
    let rules = default_rules();
    assert_eq!(rows.len(), rules.len());
    for (row, rule) in rows.iter().zip(&rules) {
        let [name, pending, severity] =
            [&rule["alert"], &rule["for"], &rule["labels"]["severity"]].map(|value| value.as_str().unwrap());
        assert!(row.starts_with(&format!("| `{name}` | {severity} | {pending} |")), "{row}");
    }
}
