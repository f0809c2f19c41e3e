//! The webhook's short answer, and the costs that it must tell.

use std::fs;
use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::Snapshot;
use plimsoll::policy::Action;
use serde_json::{Value, json};

use crate::support::command::{plimsoll, root};
use crate::support::namespace::Namespace;
use crate::support::operators::edited;
use crate::support::plans::policies_of;
use crate::support::releases::{Release, documents, own_releases, rendered_charts};
use crate::support::settings::TestSettings;

const SERVER: &str = "/spec/template/spec/containers/0";

#[derive(Debug)]
struct Told {
    stored: Arc<Value>,
    warnings: Vec<String>,
    denial: String,
}

fn namespace(profile: &'static str, objects: &[Value]) -> Namespace {
    let neighbours = objects.iter().filter(|object| object.pointer("/spec/template").is_none());
    Namespace {
        snapshot: Snapshot::complete(&neighbours.cloned().map(Arc::new).collect::<Vec<_>>()),
        ..Namespace::new(TestSettings::profile(profile))
    }
}

/// Asks both hooks, and checks that they name each rule that patched or warned, or else each that denied.
fn ask(namespace: &mut Namespace, object: &Value, old: Option<&Arc<Value>>) -> Told {
    let mutated = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(object.clone()), old));
    let (stored, validated) = namespace.apply(object, old);
    let warnings = [mutated.warnings, validated.warnings].concat();
    let told = Told { stored, warnings, denial: validated.denial.unwrap_or_default() };
    let text = told.warnings.concat() + &told.denial;
    let least = if told.denial.is_empty() { Action::Warn } else { Action::Deny };
    for judged in mutated.judged.iter().chain(&validated.judged).filter(|judged| judged.action >= least) {
        assert!(text.contains(judged.finding.rule.as_str()), "no {}: {text}", judged.finding.rule);
    }
    told
}

fn fixture(name: &str) -> (Namespace, Value) {
    let objects = documents(&fs::read_to_string(root().join("tests/fixtures/engine/taken-over.yaml")).unwrap());
    let objects: Vec<Value> = objects.iter().map(|object| edited(object, "metadata: {namespace: shop}")).collect();
    let object = objects.iter().rfind(|object| object["metadata"]["name"] == name).unwrap();
    (namespace("resilient", &objects[..1]), object.clone())
}

fn with_server(object: &Value, change: &str) -> Value {
    let mut object = object.clone();
    let server = object.pointer_mut(SERVER).unwrap();
    *server = edited(server, change);
    object
}

fn assert_short(releases: &[Release]) {
    let mut counts = Vec::new();
    for release in releases {
        let objects = release.objects();
        // A denial comes without warnings, and this profile denies little.
        let mut namespace = namespace("bounded", &objects);
        let workloads = objects.iter().filter(|object| object["apiVersion"] != "v1");
        let mut warnings = Vec::new();
        for object in workloads {
            let told = ask(&mut namespace, object, None).warnings;
            if !told.is_empty() {
                counts.push(told.len());
            }
            warnings.extend(told);
        }
        assert!(warnings.len() <= 12, "{}: {warnings:#?}", release.name);
    }
    counts.sort_unstable();
    assert!(counts.get(counts.len() / 2) <= Some(&5), "{counts:?}");
}

#[test]
fn fixture_releases_get_few_warnings_that_name_every_rule() {
    assert_short(&own_releases());
}

#[test]
#[ignore = "needs ../shared/charts"]
fn public_charts_get_few_warnings_that_name_every_rule() {
    assert_short(&rendered_charts("public_charts_get_few_warnings_that_name_every_rule"));
}

#[test]
fn standalone_server_warnings_list_changes_and_costs_without_replica_advice() {
    let (mut namespace, pages) = fixture("pages");
    let warnings = ask(&mut namespace, &pages, None).warnings;
    assert!(
        warnings[0].starts_with("Plimsoll changed pages: memory limit 1Gi (memory-limit-missing), maxmemory 632mb "),
        "{warnings:#?}"
    );
    let rest = "readinessProbe timeout 5s (probe-timeout-short)";
    let (changes, costs) = warnings[1].split_once("; cost: ").unwrap();
    assert_eq!(changes, format!("Plimsoll changed pages: {rest}"));
    assert!(costs.contains("evicts any key") && !warnings[2].contains("cost"), "{warnings:#?}");
    let buffer = "client-output-buffer-limit replica 256mb (replica-buffer-not-sized)";
    assert!(!warnings.concat().replace(buffer, "").contains("replica"), "{warnings:#?}");
}

#[test]
fn first_limit_for_a_large_maxmemory_names_the_added_request_once() {
    let (mut namespace, pages) = fixture("pages");
    let pages = with_server(&edited(&pages, "spec: {replicas: 2}"), "args: [--requirepass, x, --maxmemory, 1gb]");
    let created = ask(&mut namespace, &pages, None);
    assert_eq!(created.stored.pointer(SERVER).unwrap()["resources"]["requests"]["memory"], "2163Mi");
    // Each of the two Pods asked for 1024Mi.
    assert!(created.warnings.concat().contains("its Pods request 2278Mi more memory"), "{:#?}", created.warnings);
    let reapplied = ask(&mut namespace, &edited(&pages, "metadata: {labels: {team: web}}"), Some(&created.stored));
    assert!(!reapplied.warnings.concat().contains("more memory"), "{:#?}", reapplied.warnings);
}

#[test]
fn default_limit_raised_for_a_large_maxmemory_names_the_whole_request() {
    let (mut namespace, pages) = fixture("pages");
    let rules = json!({"memory-limit-missing": {"action": "mutate", "params": {"default": "512Mi"}}});
    namespace.policies = policies_of(&json!({"extends": "bounded", "rules": rules}));
    let pages = with_server(&edited(&pages, "spec: {replicas: 1}"), "{args: [--maxmemory, 1gb], resources: null}");
    let warnings = ask(&mut namespace, &pages, None).warnings;
    assert!(warnings.concat().contains("its Pods request 2163Mi more memory"), "{warnings:#?}");
}

#[test]
fn missing_limit_denial_has_one_cause_and_a_working_exception_command() {
    let (mut namespace, pages) = fixture("pages");
    namespace.policies = TestSettings::recommended().without_default_memory().policies();
    let denial = ask(&mut namespace, &with_server(&pages, "resources: null"), None).denial;
    let lines: Vec<&str> = denial.lines().filter(|line| !line.starts_with(' ')).collect();
    let ["Plimsoll refused Deployment pages.", cause, offer] = lines[..] else { panic!("{denial}") };
    assert!(cause.starts_with("memory-limit-missing: "), "{denial}");
    let made = plimsoll(&offer.split_once(": plimsoll ").unwrap().1.split(' ').collect::<Vec<_>>());
    assert_eq!(made.code, 0, "{}", made.err);
    for word in ["Deployment", "pages", "memory-limit-missing", "maxmemory-missing"] {
        assert!(made.out.contains(word), "{}", made.out);
    }
}

#[test]
fn lowered_maxmemory_warns_of_evictions_or_refused_writes() {
    for (purpose, effect) in [("cache", "evicts keys"), ("null", "refuses every write")] {
        let (mut namespace, cart) = fixture("cart");
        let cart = edited(&cart, &format!("metadata: {{annotations: {{plimsoll.dev/purpose: {purpose}}}}}"));
        let stored = ask(&mut namespace, &cart, None).stored;
        for change in
            ["resources: {limits: {memory: 224Mi}}", "args: [--save, '', --requirepass, x, --maxmemory, 132mb]"]
        {
            let lowered = ask(&mut namespace, &with_server(&cart, change), Some(&stored));
            let cost = format!("from 152mb to 132mb, and a server that holds more {effect}; `plimsoll adopt -n shop ");
            assert!(lowered.warnings.concat().contains(&cost), "{:#?}", lowered.warnings);
            assert!(!ask(&mut namespace, &cart, Some(&lowered.stored)).warnings.concat().contains("falls"));
        }
    }
    let (mut namespace, nodes) = fixture("nodes");
    let stored = ask(&mut namespace, &nodes, None).stored;
    let lowered = ask(&mut namespace, &edited(&nodes, "spec: {resources: {limits: {memory: 192Mi}}}"), Some(&stored));
    assert!(lowered.warnings.concat().contains("maxmemory falls from 116mb to 85mb"), "{:#?}", lowered.warnings);
}

#[test]
fn opstree_maxmemory_gives_way_to_one_in_its_config_map() {
    let (mut namespace, replicated) = fixture("replicated");
    let created = ask(&mut namespace, &replicated, None);
    assert!(created.stored["spec"]["redisConfig"]["dynamicConfig"].to_string().contains("maxmemory 116mb"));
    namespace.snapshot.insert_object(Arc::new(json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "memory", "namespace": "shop"}, "data": {"redis-additional.conf": "maxmemory 116mb\n"}})));
    let followed = edited(&replicated, "spec: {redisConfig: {additionalRedisConfig: memory}}");
    let updated = ask(&mut namespace, &followed, Some(&created.stored));
    assert_eq!(updated.denial, "");
    assert!(!updated.stored["spec"]["redisConfig"]["dynamicConfig"].to_string().contains("maxmemory "));
    let lowered = edited(&followed, "spec: {kubernetesConfig: {resources: {limits: {memory: 128Mi}}}}");
    let denial = ask(&mut namespace, &lowered, Some(&updated.stored)).denial;
    assert!(denial.contains("change it in ConfigMap memory too"), "{denial}");
}
