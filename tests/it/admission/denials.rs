//! A refused team can act with only kubectl or Helm.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll::kubernetes::{ObjectRef, Seen, Snapshot};
use plimsoll::rules;
use regex::Regex;
use serde_json::{Value, json};

use crate::rules::examples::failing_example;
use crate::support::namespace::Namespace;
use crate::support::releases::{Release, chart_cases, documents, own_releases};
use crate::support::settings::TestSettings;

const BITNAMI: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");

/// The ways out that no edit can take. Each comes after a fix.
const LINES_WITH_A_COMMAND: [&str; 2] =
    ["To deploy it as it is, ask an administrator ", "  Or: if it holds less, measure it "];

/// Applies the workloads as some chart's. A second one of the same name is an update.
fn list_denials(settings: TestSettings, objects: &[Value]) -> Vec<String> {
    let (workloads, others): (Vec<Value>, Vec<Value>) =
        objects.iter().cloned().partition(|object| object.pointer("/spec/template").is_some());
    let others: Vec<Arc<Value>> = others.into_iter().map(Arc::new).collect();
    let mut namespace = Namespace { snapshot: Snapshot::complete(&others), ..Namespace::new(settings) };
    let mut stored: BTreeMap<ObjectRef, Arc<Value>> = BTreeMap::new();
    let mut denials = Vec::new();
    for mut workload in workloads {
        workload["metadata"]["labels"]["app.kubernetes.io/managed-by"] = json!("Helm");
        let name = ObjectRef::of(&workload);
        let (applied, verdict) = namespace.apply(&workload, stored.get(&name));
        stored.insert(name, applied);
        denials.extend(verdict.denial);
    }
    denials
}

#[test]
fn every_denial_of_the_fixtures_has_a_fix_that_needs_no_plimsoll_command() {
    let mut fixtures: Vec<Vec<Value>> = own_releases().iter().chain(&chart_cases()).map(Release::objects).collect();
    for rule in rules::all().into_iter().filter(|rule| rule.group != "releases") {
        fixtures.push(failing_example(&rule));
    }
    let command = Regex::new("[ `]plimsoll [a-z]").unwrap();
    for (settings, least) in [(TestSettings::recommended(), 10), (TestSettings::profile("production"), 50)] {
        let denials: Vec<String> = fixtures.iter().flat_map(|objects| list_denials(settings, objects)).collect();
        assert!(denials.len() >= least, "only {} denials", denials.len());
        for denial in denials {
            assert!(denial.contains("\n  Fix: "), "{denial}");
            assert_eq!(denial.matches("in the release's Helm values").count(), 1, "{denial}");
            for line in denial.lines().filter(|line| command.is_match(line)) {
                assert!(LINES_WITH_A_COMMAND.iter().any(|start| line.starts_with(start)), "{denial}");
            }
        }
    }
}

/// Returns a namespace with the other objects of a release of Bitnami's chart, its configuration, and its StatefulSet.
fn prepare_release(line: &str) -> (Namespace, Value, Value) {
    let [scripts, mut config, service, mut set]: [Value; 4] = documents(BITNAMI).try_into().unwrap();
    set["metadata"]["labels"] = json!({"helm.sh/chart": "redis-23.1.1", "app.kubernetes.io/component": "master"});
    config["data"]["master.conf"] = json!(format!("dir /data\n{line}\n"));
    let snapshot = Snapshot::complete(&[scripts, config.clone(), service].map(Arc::new));
    (Namespace { snapshot, ..Namespace::new(TestSettings::recommended()) }, config, set)
}

#[track_caller]
fn assert_fix_names(denial: Option<String>, words: &str) {
    let denial = denial.unwrap();
    let fix = denial.lines().find(|line| line.starts_with("  Fix: ")).unwrap();
    assert!(fix.contains(words) && fix.contains("(Helm values of redis)"), "{denial}");
}

#[test]
fn denial_of_a_line_names_the_value_that_has_it() {
    for line in ["bind 127.0.0.1", "daemonize yes", "maxmemory 1Gi", "maxmemory 2gb"] {
        let (mut namespace, _, set) = prepare_release(line);
        assert_fix_names(namespace.apply(&set, None).1.denial, "master.configuration");
    }
}

#[test]
fn denial_of_a_config_map_names_the_value_that_has_the_line() {
    let (mut namespace, config, set) = prepare_release("");
    let (stored, _) = namespace.apply(&set, None);
    namespace.snapshot.insert_workloads("shop", &Seen::Found(vec![stored]));
    let (_, wrong, _) = prepare_release("maxmemory 1Gi");
    assert_fix_names(namespace.apply(&wrong, Some(&Arc::new(config))).1.denial, "see master.configuration");
}

#[test]
fn denial_of_an_upgrade_names_the_values_that_it_changes() {
    for (field, value, words) in [
        ("resources", json!({"limits": {"memory": "256Mi"}}), "see master.resources"),
        ("image", json!("registry.example/bitnami/redis:7.2.5"), "see image"),
    ] {
        let (mut namespace, _, mut set) = prepare_release("");
        let (stored, _) = namespace.apply(&set, None);
        set["spec"]["template"]["spec"]["containers"][0][field] = value;
        assert_fix_names(namespace.apply(&set, Some(&stored)).1.denial, words);
    }
}

#[test]
fn denial_of_a_lowered_request_names_its_value() {
    let (mut namespace, _, mut set) = prepare_release("");
    set["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("1Gi");
    let (stored, _) = namespace.apply(&set, None);
    set["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("256Mi");
    assert_fix_names(namespace.apply(&set, Some(&stored)).1.denial, "master.resources.requests.memory");
}
