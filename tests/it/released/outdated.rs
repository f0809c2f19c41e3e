//! What 0.12.0 wrote and this version would not: it stays until the next rollout, and is mended then.

use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use plimsoll::policy::{Mode, Policies};
use serde_json::{Value, json};

use super::stored::{Manifests, Stored, mark_of, own_objects};
use super::{RELEASE_0_12, file_of, read, read_json};
use crate::support::command::{piped, plimsoll};
use crate::support::namespace::Namespace;
use crate::support::operators::edited;
use crate::support::plans::{as_run, plan_of, writing_to};
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;

const TOTAL: &str = "maxmemory-clients";
const DELETED_RULE: &str = "total-buffer-not-sized";
const SAVE_POINTS: &str = "--save 3600 1 --save 300 100 --save 60 10000";

fn outdated() -> Vec<Stored> {
    let mut all = own_objects();
    all.retain(|stored| stored.title.contains("/outdated--"));
    assert_eq!(all.len(), 11);
    all
}

fn find(name: &str) -> Stored {
    outdated().into_iter().find(|stored| stored.title.ends_with(&format!("--{name}--bounded.json"))).unwrap()
}

/// Returns the namespace of a stored object, and its manifest.
fn open(stored: &Stored) -> (Namespace, Value) {
    let place = if plan_of(&stored.object).is_some() { "pods" } else { "workload" };
    let mut namespace = Namespace::under(writing_to(TestSettings::recommended(), place));
    let Manifests { workload, neighbours } = stored.read_manifests();
    for config_map in neighbours.into_iter().filter(|object| object["kind"] == "ConfigMap") {
        namespace.snapshot.insert_object(Arc::new(config_map));
    }
    (namespace, workload)
}

/// Returns the object with a change that replaces its Pods, and nothing else.
fn restarted(object: &Value) -> Value {
    let change = match object["kind"].as_str().unwrap() {
        "StatefulSet" => "spec: {template: {spec: {nodeSelector: {pool: b}}}}",
        "ValkeyCluster" => "spec: {scheduling: {nodeSelector: {pool: b}}}",
        "RedisFailover" => "spec: {redis: {nodeSelector: {pool: b}}}",
        _ => "spec: {nodeSelector: {pool: b}}",
    };
    edited(object, change)
}

/// Returns the spec that a new Pod gets, with the words of each list joined.
fn describe_start(namespace: &Namespace, object: &Value) -> String {
    as_run(namespace, object)["spec"].to_string().replace("\",\"", " ")
}

#[test]
fn the_next_rollout_drops_the_total_and_brings_the_save_points() {
    for stored in outdated() {
        let is_old = stored.title.contains("orders") || stored.title.contains("ledger");
        for mode in [Mode::Enforce, Mode::Warn] {
            let (mut namespace, manifest) = open(&stored);
            let before = describe_start(&namespace, &stored.object);
            assert!(before.contains(TOTAL) != is_old && !before.contains(SAVE_POINTS), "{before}");
            namespace.policies = namespace.policies.clone().capped(mode);
            // An apply sends the manifest, and `kubectl patch` the stored object.
            for sent in [&manifest, &stored.object] {
                let (rolled, verdict) = namespace.apply(&restarted(sent), Some(&stored.object));
                let (start, title) = (describe_start(&namespace, &rolled), format!("{} {mode:?}", stored.title));
                assert_eq!(verdict.denial, None, "{title}");
                assert!(start.contains("maxmemory") && !start.contains(TOTAL), "{title}: {start}");
                assert_eq!(start.contains(SAVE_POINTS), is_old, "{title}: {start}");
                let mut mark = mark_of(&rolled);
                mark["revisions"].take();
                assert!(!mark.to_string().contains(TOTAL), "{title}: {mark}");
                assert_eq!(namespace.apply(&restarted(&manifest), Some(&rolled)).0["spec"], rolled["spec"], "{title}");
            }
        }
    }
}

#[test]
fn the_total_goes_although_the_configuration_is_unread() {
    let stored = find("carts");
    let (mut namespace, manifest) = open(&stored);
    namespace.snapshot = Snapshot::new();
    let start = namespace.apply(&restarted(&manifest), Some(&stored.object)).0["spec"].to_string();
    assert!(start.contains("maxmemory 116mb") && !start.contains(TOTAL), "{start}");
}

#[test]
fn a_total_of_the_owner_stays() {
    let stored = find("jobs");
    let (mut namespace, mut manifest) = open(&stored);
    manifest["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--maxmemory-clients", "5%"]);
    let (rolled, _) = namespace.apply(&manifest, Some(&stored.object));
    assert!(describe_start(&namespace, &rolled).contains("--maxmemory-clients 5%"), "{rolled}");
}

#[test]
fn only_a_rollback_out_of_an_unfinished_rollout_returns_to_the_old_template() {
    for stored in ["jobs", "mails", "carts", "views", "orders", "ledger"].map(find) {
        let (mut namespace, manifest) = open(&stored);
        let (rolled, _) = namespace.apply(&restarted(&manifest), Some(&stored.object));
        for ready in [0, 1] {
            let status = json!({"observedGeneration": 2, "replicas": 1, "updatedReplicas": 1, "readyReplicas": ready});
            let mut now = Value::clone(&rolled);
            now["status"] = status.clone();
            // Helm sends the old manifest, and `kubectl rollout undo` the old template.
            let mut undone = now.clone();
            undone["spec"]["template"] = stored.object["spec"]["template"].clone();
            let mut from_helm = manifest.clone();
            from_helm["status"] = status;
            for sent in [from_helm, undone] {
                let (back, verdict) = namespace.apply(&sent, Some(&Arc::new(now.clone())));
                let mut wanted = if ready == 0 { &stored.object } else { &rolled }["spec"]["template"].clone();
                wanted["spec"].as_object_mut().unwrap().shift_remove("nodeSelector");
                assert_eq!((&back["spec"]["template"], verdict.denial), (&wanted, None), "{} {ready}", stored.title);
            }
        }
    }
}

#[test]
fn an_old_server_that_was_patched_is_known_to_save_nothing() {
    for name in ["orders", "ledger"] {
        let model = piped(&["inspect", "-", "-o", "json"], find(name).object.to_string()).json();
        assert_eq!(model["workloads"][0]["persistence"], "none", "{name}");
    }
}

#[test]
fn a_key_with_a_space_moves_with_any_change_of_its_map() {
    let stored = find("grid");
    let (mut namespace, manifest) = open(&stored);
    for change in ["spec: {image: 'valkey/valkey:9.0.1'}", "spec: {config: {maxclients: '500'}}"] {
        for sent in [&manifest, &stored.object] {
            let (updated, _) = namespace.apply(&edited(sent, change), Some(&stored.object));
            let config = updated["spec"]["config"].as_object().unwrap();
            assert!(config.keys().all(|key| !key.contains(' ')), "{config:?}");
            assert_eq!(config["client-output-buffer-limit"], "pubsub 25mb 6400kb 60 replica 64mb 0 0", "{change}");
            assert_eq!(namespace.apply(&edited(&manifest, change), Some(&updated)).0["spec"], updated["spec"]);
        }
    }
}

#[test]
fn whatever_names_the_deleted_rule_still_loads() {
    let policy = TestSettings::recommended().policy(
        "own",
        json!({"rules": {DELETED_RULE: {"action": "mutate", "otherwise": "deny"}}, "exceptions": {"namespaces": ["shop"]}}),
    );
    let exception = read(file_of(RELEASE_0_12, "exception.yaml")).replace("metadata:", "metadata:\n  namespace: shop");
    assert!(exception.contains(DELETED_RULE));
    Policies::parse(&[("p.yaml".to_owned(), policy.to_string()), ("e.yaml".to_owned(), exception)]).unwrap();

    let manifests = read(file_of(RELEASE_0_12, "manifests/outdated.yaml"));
    let jobs = manifests.split("---\n").nth(1).unwrap();
    let manifests = jobs
        .replace("resources: {requests: {memory", "args: [--maxmemory, 55mb]\n          resources: {requests: {memory");
    let annotated = format!("{{name: jobs, annotations: {{plimsoll.dev/ignore: {DELETED_RULE}}}, namespace");
    let baseline = read(file_of(RELEASE_0_12, "baseline.json"));
    assert!(baseline.contains(DELETED_RULE));
    let repository = Repository::new(&[
        ("redis.yaml", &manifests.replacen("{name: jobs, namespace", &annotated, 1)),
        ("plimsoll.toml", &format!("[[ignore]]\nrule = '{DELETED_RULE}'\nreason = 'ours'\n")),
        ("baseline.json", &baseline),
    ]);
    let checked = repository.check("redis.yaml --baseline baseline.json");
    assert_eq!((checked.code, checked.err.as_str()), (0, ""), "{}", checked.out);
    assert_eq!(repository.plimsoll(&format!("fix redis.yaml --rule {DELETED_RULE}")).code, 0);
    assert!(plimsoll(&["explain", DELETED_RULE]).err.contains("has been deleted"));
}

#[test]
fn a_stored_peak_admits_a_lower_limit_for_an_hour() {
    let stored = Arc::new(read_json(file_of(RELEASE_0_12, "peak.json")));
    let measured: Value =
        serde_json::from_str(stored["metadata"]["annotations"]["plimsoll.dev/measured"].as_str().unwrap()).unwrap();
    let time: jiff::Timestamp = measured["peak"]["time"].as_str().unwrap().parse().unwrap();
    let lowered: Value = serde_json::from_str(&stored["spec"].to_string().replace("512Mi", "256Mi")).unwrap();
    let mut sent = Value::clone(&stored);
    sent["spec"] = lowered;
    for (minutes, is_denied) in [(1, false), (61, true)] {
        let mut namespace = Namespace::new(TestSettings::recommended());
        namespace.policies = namespace.policies.at(time + jiff::SignedDuration::from_mins(minutes));
        let denial = namespace.apply(&sent, Some(&stored)).1.denial;
        assert_eq!(denial.is_some(), is_denied, "{denial:?}");
    }
}
