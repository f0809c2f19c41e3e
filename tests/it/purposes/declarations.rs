//! The places that declare a purpose, and the annotation that `fix` makes of them.

use serde_json::json;

use super::{PURPOSE, check, declared, finding, fix, labelled, purposes, run, run_in, server, to_yaml};
use crate::support::policy::{only, policy_file};
use crate::support::repository::Repository;
use crate::support::statefulset::statefulset;

const QUEUES: &str = "[[purpose]]\nvalue = 'queue'\n";

fn purposes_in(repository: &Repository) -> Vec<String> {
    purposes(&repository.check(". -o json").json())
}

#[test]
fn strictest_declared_purpose_wins() {
    let policy = policy_file("purpose-store", &only("baseline", &[], "purpose: store"));
    let command = format!("check - -o json --policy {policy}");
    let mut workload = declared("cache", server(""));
    assert_eq!(purposes(&run(&command, std::slice::from_ref(&workload)).json()), ["store policy"]);
    workload["spec"]["template"]["metadata"]["annotations"] = json!({PURPOSE: "queue"});
    assert_eq!(purposes(&run(&command, &[workload]).json()), ["queue annotation"]);
}

#[test]
fn cost_of_a_maxmemory_suggests_no_cache_to_a_queue_or_store() {
    let command = "try -";
    let unknown = run(command, &[server("")]).out;
    assert!(unknown.contains("purpose=cache"), "{unknown}");
    for workload in [declared("queue", server("")), declared("store", server("")), labelled("airflow", server(""))] {
        let known = run(command, &[workload]).out;
        assert!(known.contains("refuses writes") && !known.contains("purpose=cache"), "{known}");
    }
}

#[test]
fn misspelt_purpose_error_lists_the_valid_values() {
    let release = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "a"}});
    let policy = policy_file("purpose-misspelt", &only("baseline", &[], "purpose: qeue"));
    for message in [
        finding(&check("baseline", &[declared("qeue", server(""))]), "purpose-not-readable")["fix"].to_string(),
        run("check -", &[declared("qeue", release)]).err,
        run(&format!("check - --policy {policy}"), &[server("")]).err,
        Repository::new(&[("plimsoll.toml", "[[purpose]]\nvalue = 'qeue'\n")]).check(".").err,
        run("size --data 1Gi --purpose qeue", &[]).err,
    ] {
        assert!(["cache", "queue", "store"].iter().all(|word| message.contains(word)), "{message}");
    }
}

#[test]
fn a_declaration_without_effect_is_reported() {
    let settings = format!("{QUEUES}workloads = ['rdis']\n");
    let repository = Repository::new(&[("plimsoll.toml", &settings), ("redis.yaml", &to_yaml(&[server("")]))]);
    assert!(repository.check(".").err.contains("rdis"));
}

#[test]
fn fix_writes_the_settings_and_a_deployers_purpose_as_annotations() {
    let flux = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
        "metadata": {"name": "b"}, "spec": {"path": "./b"}});
    let repository = Repository::new(&[
        ("plimsoll.toml", &format!("{QUEUES}paths = ['a']\nworkloads = ['redis']\n")),
        ("a/redis.yaml", &to_yaml(&[server(""), statefulset("second").build()])),
        ("b/redis.yaml", &to_yaml(&[server("")])),
        ("flux.yaml", &to_yaml(&[declared("store", flux)])),
    ]);
    assert_eq!(purposes_in(&repository), ["queue settings", "none", "store release"]);
    assert_eq!(run_in(&repository, "fix .").code, 0);
    assert_eq!(purposes_in(&repository), ["queue annotation", "none", "store annotation"]);
    assert_eq!(run_in(&repository, "fix . --diff").code, 0);
}

#[test]
fn purpose_annotation_fix_is_unsafe_if_the_operator_copies_it_to_pods() {
    let failover = json!({"apiVersion": "databases.spotahome.com/v1", "kind": "RedisFailover",
        "metadata": {"name": "a"}, "spec": {"redis": {"replicas": 3}}});
    let opstree = json!({"apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": "Redis",
        "metadata": {"name": "b"}, "spec": {"kubernetesConfig": {"image": "quay.io/opstree/redis:v7.0.15"}}});
    let repository = Repository::new(&[("plimsoll.toml", QUEUES), ("redis.yaml", &to_yaml(&[failover, opstree]))]);
    run_in(&repository, "fix . --new");
    assert_eq!(purposes_in(&repository), ["queue annotation", "none", "queue settings"]);
    run_in(&repository, "fix . --new --unsafe");
    assert_eq!(purposes_in(&repository), ["queue annotation", "none", "queue annotation"]);
}

#[test]
fn a_release_gets_the_annotation_through_its_values() {
    for (key, place, is_safe) in
        [("annotations", "/metadata", true), ("podAnnotations", "/spec/template/metadata", false)]
    {
        let mut workload = server("");
        workload.pointer_mut(place).unwrap()["annotations"] = json!("PLACE");
        let template = to_yaml(&[workload]).replace("PLACE", &format!("{{{{ toJson .Values.{key} }}}}"));
        let release = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "a"},
            "spec": {"chart": {"spec": {"chart": "./chart", "sourceRef": {"kind": "GitRepository", "name": "own"}}}, "values": {"a": 1}}});
        let files = [
            ("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
            ("chart/values.yaml", &format!("{key}: {{}}\n")),
            ("chart/templates/redis.yaml", &template),
            ("release.yaml", &to_yaml(&[declared("cache", release)])),
        ];
        let Some(repository) = Repository::with_tools("a_release_gets_the_annotation", &files) else { return };
        assert_eq!(purposes_in(&repository), ["cache release"]);
        let output = run_in(&repository, "fix .").out;
        assert_eq!(purposes_in(&repository) == ["cache annotation"], is_safe, "{output}");
        let output = run_in(&repository, "fix . --unsafe").out;
        assert_eq!(purposes_in(&repository), ["cache annotation"], "{output}");
        // Another release of the chart may be a queue.
        for file in ["chart/values.yaml", "chart/templates/redis.yaml"] {
            let text = std::fs::read_to_string(repository.root().join(file)).unwrap();
            assert!(!text.contains(PURPOSE) && !text.contains("allkeys"), "{text}");
        }
    }
}

#[test]
fn misspelt_purpose_gets_maxmemory_but_no_eviction_policy() {
    for (purpose, evicts) in [("cache", true), ("qeue", false)] {
        let fixed = fix("--profile cache", &[declared(purpose, server(""))]).out;
        assert!(fixed.contains("768mb"), "{fixed}");
        assert_eq!(fixed.contains("allkeys-lru"), evicts, "{fixed}");
    }
}

#[test]
fn the_purpose_of_one_overlay_stays_out_of_its_base() {
    let base = to_yaml(&[server("")]);
    let files = [
        (".git/HEAD", ""),
        ("plimsoll.toml", "[[purpose]]\nvalue = 'cache'\npaths = ['dev']\n"),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("base/redis.yaml", &base),
        ("dev/kustomization.yaml", "namespace: dev\nresources: [../base]\n"),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\n"),
    ];
    let Some(repository) = Repository::with_tools("the_purpose_of_one_overlay", &files) else { return };
    let fixed = run_in(&repository, "fix dev base");
    let read = |name: &str| std::fs::read_to_string(repository.root().join(name)).unwrap();
    assert_eq!(read("base/redis.yaml"), base, "{}", fixed.out);
    let patch = read("dev/redis-patch.yaml");
    assert!(patch.contains("allkeys-lru") && patch.contains("/metadata/annotations/plimsoll.dev~1purpose"), "{patch}");
}
