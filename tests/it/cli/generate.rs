//! `generate manifests` and `generate audit`. `chart::rendering` compares their whole output with the chart.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::plimsoll;
use crate::support::releases::documents;
use crate::support::settings::NEWEST_RULESET;

#[track_caller]
fn manifests(options: &[&str]) -> Vec<Value> {
    let answer = plimsoll(&[&["generate", "manifests"][..], options].concat());
    assert_eq!(answer.code, 0, "{}", answer.err);
    documents(&answer.out)
}

#[test]
fn only_one_webhook_fails_closed_outside_enforce_mode() {
    for (mode, stopping) in [("observe", 1), ("warn", 1), ("enforce", 7)] {
        let objects = manifests(&["--mode", mode]);
        let webhooks = objects.iter().filter_map(|object| object["webhooks"].as_array()).flatten();
        assert_eq!(webhooks.filter(|webhook| webhook["failurePolicy"] != "Ignore").count(), stopping, "{mode}");
    }
}

#[test]
fn serve_takes_the_generated_arguments() {
    let objects = manifests(&["--mode=warn", "--profile=production", "--ruleset", NEWEST_RULESET]);
    let deployment = objects.iter().find(|object| object["kind"] == "Deployment").unwrap();
    let args = deployment["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let mut words: Vec<&str> = args.iter().map(|word| word.as_str().unwrap()).collect();
    words.push("--print-config");
    let config = plimsoll(&words).json();
    assert_eq!([&config["mode"], &config["profile"], &config["ruleset"]], ["warn", "production", NEWEST_RULESET]);
    assert_eq!(config["tlsSecret"], "plimsoll-tls");
}

#[test]
fn only_the_default_install_namespace_gets_the_restricted_label() {
    let namespace = |name: &str| {
        manifests(&["--mode=warn", "--namespace", name]).into_iter().find(|object| object["kind"] == "Namespace")
    };
    let own = namespace("plimsoll-system").unwrap();
    assert_eq!(own["metadata"]["labels"]["pod-security.kubernetes.io/enforce"], "restricted");
    assert_eq!(namespace("platform").unwrap()["metadata"], json!({"name": "platform"}));
    assert_eq!(namespace("kube-system"), None);
}

#[test]
fn wrong_options_are_refused() {
    let key = tempfile::NamedTempFile::new().unwrap();
    fs::write(&key, "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n").unwrap();
    let key = key.path().to_str().unwrap();
    for (options, part) in [
        (&["--profile=strict"][..], "baseline, production, cache"),
        (&["--ruleset=new"], "write a number, such as"),
        (&["--namespace=Shop"], "lower-case"),
        (&["--ca-bundle", key], "expected certificates"),
        (&["--ca-bundle", key, "--cert-manager"], "cannot be used with"),
    ] {
        let answer = plimsoll(&[&["generate", "manifests", "--mode=warn"][..], options].concat());
        assert!(answer.code == 2 && answer.out.is_empty() && answer.err.contains(part), "{options:?}: {}", answer.err);
    }
}
