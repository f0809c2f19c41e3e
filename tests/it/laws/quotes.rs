//! The webhook hides only text of the objects that it looked up, and no word of its own.
//!
//! Each workload here reads a ConfigMap, and repeats the text of all ConfigMaps in an annotation. So nothing is foreign to it.

use std::sync::{Arc, LazyLock};

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Snapshot;
use plimsoll::policy::Policies;
use plimsoll::rules;
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::rules::examples::failing_example;
use crate::support::namespace::Namespace;
use crate::support::releases::{Release, chart_cases, own_cases, own_releases, rendered_charts};
use crate::support::settings::TestSettings;

const HIDDEN: char = '…';

static POLICIES: LazyLock<[Policies; 2]> =
    LazyLock::new(|| ["resilient", "cache"].map(|profile| TestSettings::profile(profile).policies()));

/// Makes each container of a workload take its variables from the ConfigMap `empty` too.
fn read_config_map(workload: &mut Value) {
    let at = if workload["kind"] == "Pod" { "/spec/containers" } else { "/spec/template/spec/containers" };
    for container in workload.pointer_mut(at).and_then(Value::as_array_mut).into_iter().flatten() {
        let mut sources = container["envFrom"].as_array().cloned().unwrap_or_default();
        sources.push(json!({"configMapRef": {"name": "empty"}}));
        container["envFrom"] = sources.into();
    }
}

/// Returns the texts with a hidden word, of all answers to the workloads among these objects.
fn list_hidden(objects: &[Value]) -> Vec<String> {
    let objects: Vec<Arc<Value>> = objects.iter().filter(|object| object.is_object()).cloned().map(Arc::new).collect();
    let snapshot = Snapshot::complete(&objects);
    let mut repeated = String::new();
    for config_map in objects.iter().filter(|object| object["kind"] == "ConfigMap") {
        for (key, text) in config_map["data"].as_object().into_iter().flatten() {
            repeated.extend([key.as_str(), " ", text.as_str().unwrap_or_default(), " "]);
        }
    }
    let mut hidden = Vec::new();
    for object in objects.iter().filter(|object| Workload::read(object, &snapshot).is_some()) {
        let mut workload = Value::clone(object);
        read_config_map(&mut workload);
        workload["metadata"]["annotations"]["example.com/repeated"] = json!(repeated);
        let metadata = json!({"name": "empty", "namespace": workload["metadata"]["namespace"]});
        let mut namespace = Namespace::new(TestSettings::recommended());
        namespace.snapshot = snapshot.clone();
        namespace
            .snapshot
            .insert_object(Arc::new(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})));
        let request = Namespace::request(&Arc::new(workload), None);
        for policies in POLICIES.iter() {
            namespace.policies = policies.clone();
            for judged in namespace.decide(Hook::Validate, &request).judged {
                let finding = judged.finding;
                let texts = [finding.message()].into_iter().chain(finding.advice());
                hidden.extend(texts.filter(|text| text.contains(HIDDEN)));
            }
        }
    }
    hidden
}

#[track_caller]
fn assert_nothing_is_hidden(inputs: impl IntoIterator<Item = (String, Vec<Value>)>) {
    let mut hidden = Vec::new();
    for (name, objects) in inputs {
        hidden.extend(list_hidden(&objects).into_iter().map(|text| format!("{name}: {text}")));
    }
    assert!(hidden.is_empty(), "{hidden:#?}");
}

fn read(release: Release) -> (String, Vec<Value>) {
    let objects = release.objects();
    (release.name, objects)
}

#[test]
fn webhook_redacts_none_of_its_own_text_on_rule_examples() {
    let rules = rules::all().into_iter().filter(|rule| rule.group != "releases");
    assert_nothing_is_hidden(rules.map(|rule| (rule.id.to_owned(), failing_example(&rule))));
}

#[test]
fn webhook_redacts_none_of_its_own_text_on_fixtures() {
    assert_nothing_is_hidden([own_releases(), own_cases(), chart_cases()].concat().into_iter().map(read));
}

#[test]
#[ignore = "needs ../shared/charts"]
fn webhook_redacts_none_of_its_own_text_on_public_charts() {
    assert_nothing_is_hidden(
        rendered_charts("webhook_redacts_none_of_its_own_text_on_public_charts").into_iter().map(read),
    );
}
