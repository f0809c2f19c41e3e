//! A server's purpose: how it is declared or inferred, and what it changes.

mod declarations;
mod findings;
mod inference;
mod proxies;
mod updates;

use serde_json::{Value, json};

use crate::support::command::{Answer, fix_stream, piped};
use crate::support::releases::documents;
use crate::support::repository::{Repository, answer};
use crate::support::statefulset::statefulset;

const PURPOSE: &str = "plimsoll.dev/purpose";

/// Returns the StatefulSet `redis` with these arguments, separated by spaces, and a limit of 1Gi.
fn server(arguments: &str) -> Value {
    let words: Vec<&str> = arguments.split_whitespace().map(|word| word.trim_matches('\'')).collect();
    statefulset("redis").args(&[&["redis-server"], words.as_slice()].concat()).build()
}

fn declared(purpose: &str, mut object: Value) -> Value {
    object["metadata"]["annotations"][PURPOSE] = json!(purpose);
    object
}

fn labelled(name: &str, mut object: Value) -> Value {
    object["metadata"]["labels"]["app.kubernetes.io/name"] = json!(name);
    object
}

/// Returns a Deployment whose container has these fields, in YAML.
fn client(name: &str, fields: &str) -> Value {
    let container = documents(&format!("{{name: app, {fields}}}")).remove(0);
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
}

fn to_yaml(objects: &[Value]) -> String {
    objects.iter().map(|object| serde_saphyr::to_string(object).unwrap()).collect::<Vec<_>>().join("---\n")
}

fn run(command: &str, objects: &[Value]) -> Answer {
    piped(&command.split_whitespace().collect::<Vec<_>>(), to_yaml(objects))
}

fn fix(options: &str, objects: &[Value]) -> Answer {
    fix_stream(&options.split_whitespace().collect::<Vec<_>>(), to_yaml(objects))
}

fn run_in(repository: &Repository, command: &str) -> Answer {
    answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(command.split_whitespace()))
}

fn check(profile: &str, objects: &[Value]) -> Value {
    run(&format!("check - -o json --profile {profile}"), objects).json()
}

/// Returns the first finding of a rule; null if there is none.
fn finding(report: &Value, rule: &str) -> Value {
    report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).cloned().unwrap_or_default()
}

fn arguments(workload: &Value) -> String {
    let words = workload["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    words.iter().map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

/// Lists each workload's purpose as `value source`, or `none`.
fn purposes(report: &Value) -> Vec<String> {
    let describe = |workload: &Value| match workload.get("purpose") {
        Some(purpose) => format!("{} {}", purpose["value"].as_str().unwrap(), purpose["source"].as_str().unwrap()),
        None => "none".to_owned(),
    };
    report["workloads"].as_array().unwrap().iter().map(describe).collect()
}
