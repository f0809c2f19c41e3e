//! `fix` for a server that runs: what it holds back, and what it says about the rest.

use std::fs;

use super::suggested::release;
use crate::support::command::root;
use crate::support::repository::Repository;

const SETTINGS: &str = "profile = \"resilient\"\n";
const LOST: &str = "applying this restarts it; it keeps no files, so its data is lost";

pub(super) fn input(name: &str) -> String {
    fs::read_to_string(root().join(format!("tests/fixtures/deployed/{name}.yaml"))).unwrap()
}

pub(super) fn read(repository: &Repository, file: &str) -> String {
    fs::read_to_string(repository.root().join(file)).unwrap()
}

/// Returns the output and the fixed text.
fn fix(manifest: &str, options: &str) -> (String, String) {
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", manifest)]);
    (repository.plimsoll(&format!("fix . {options}")).out, read(&repository, "redis.yaml"))
}

#[test]
fn fixes_that_cause_a_harmful_restart_are_withheld_without_new() {
    for (name, reason) in [
        ("queue-without-volume", "it keeps no files, so its data is lost): "),
        ("rolling-update-on-claim", "two servers on one folder"),
        ("rolling-update-on-host-path", "two servers on one folder"),
        ("step-undone-by-restart", "a restart would undo `CONFIG SET appendonly yes`"),
    ] {
        let manifest = input(name);
        for options in ["", "--unsafe", "--suggested"] {
            let (said, fixed) = fix(&manifest, options);
            assert!(said.split_once("Held back").unwrap().1.contains(reason), "{said}");
            assert!(fixed == manifest && !said.contains("before you apply this"), "{said}");
            assert!(fix(&manifest, &format!("{options} --new")).1.contains("maxmemory"), "{name}");
        }
    }
}

#[test]
fn output_begins_with_the_data_loss_warning() {
    let queue = input("queue-without-volume");
    let (said, fixed) = fix(&queue.replace("purpose: queue", "purpose: cache"), "--suggested");
    assert!(said.lines().next().unwrap().ends_with(LOST) && fixed.contains("maxmemory"), "{said}");
    for options in ["--new", "--new --unsafe"] {
        let (said, fixed) = fix(&queue, options);
        assert!(said.lines().nth(1).unwrap().ends_with(LOST) && fixed.contains("maxmemory"), "{said}");
    }
    assert!(fix(&queue, "--suggested --new --rule maxmemory-missing").0.contains(LOST));
}

#[test]
fn a_service_is_made_headless_only_for_a_new_server_with_several_pods() {
    for name in ["service-made-headless", "cluster-ip", "one-pod-service"] {
        let single = input(name);
        assert!(!fix(&single, "--suggested --new").1.contains("  clusterIP: None"), "{name}");
        let pair = single.replace("  replicas: 1\n", "").replace("  serviceName", "  replicas: 2\n  serviceName");
        let (said, fixed) = fix(&pair, "--suggested");
        assert!(!fixed.contains("  clusterIP: None") && said.contains("the API server refuses"), "{said}");
        assert!(fix(&pair, "--suggested --new").1.contains("  clusterIP: None"), "{name}");
    }
}

#[test]
fn maxmemory_and_noeviction_are_withheld_until_used_memory_is_measured() {
    let evicting = input("full-server-stops-evicting");
    let unbounded = evicting.replace(", --maxmemory, 384mb, --maxmemory-policy, volatile-ttl", "");
    for (manifest, change) in [(evicting, ", noeviction"), (unbounded, "--maxmemory,")] {
        let (said, fixed) = fix(&manifest, "--suggested");
        assert!(!fixed.contains(change) && said.contains("used_memory"), "{said}{fixed}");
        assert!(fix(&manifest, "--suggested --new").1.contains(change));
    }
}

#[test]
fn only_a_declared_purpose_replaces_an_eviction_policy() {
    let manifest = input("sessions-and-cache");
    let (said, fixed) = fix(&manifest, "--suggested --new");
    assert!(fixed.contains("allkeys-lru"), "{said}");
    assert!(said.split_once("to decide").unwrap().1.contains("bank/accounts uses it too"), "{said}");
    let declared =
        manifest.replacen("namespace: bank}", "namespace: bank, annotations: {plimsoll.dev/purpose: store}}", 1);
    assert!(!fix(&declared, "--suggested --new").1.contains("allkeys-lru"));
}

#[test]
fn purpose_question_names_or_counts_all_other_clients() {
    let mut manifest = input("sessions-and-cache");
    let client = manifest.rsplit_once("---\n").unwrap().1.to_owned();
    for (name, expected) in [
        ("billing", "Deployment bank/accounts and Deployment bank/billing use it too"),
        ("cards", "Deployment bank/accounts and 2 other clients use it too"),
    ] {
        manifest = [manifest, client.replace("accounts", name)].join("---\n");
        let (said, _) = fix(&manifest, "--suggested --new");
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn base_is_not_edited_if_that_would_restart_a_queue_in_an_overlay() {
    let base = input("queue-without-volume").replace("  annotations: {plimsoll.dev/purpose: queue}\n", "");
    let overlay = |purpose| {
        format!("namespace: {purpose}\nresources: [../base]\ncommonAnnotations: {{plimsoll.dev/purpose: {purpose}}}\n")
    };
    let [queue, cache] = ["queue", "cache"].map(overlay);
    let files = [
        ("plimsoll.toml", SETTINGS),
        ("base/redis.yaml", &base),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("queue/kustomization.yaml", &queue),
        ("cache/kustomization.yaml", &cache),
    ];
    let Some(repository) = Repository::with_tools("fix::a_base_keeps", &files) else { return };
    let said = repository.plimsoll("fix . --suggested").out;
    assert_eq!(
        [read(&repository, "base/redis.yaml"), read(&repository, "queue/kustomization.yaml")],
        [base, queue],
        "{said}"
    );
    assert!(read(&repository, "cache/kustomization.yaml") != cache && said.contains(LOST), "{said}");
}

#[test]
fn generated_config_map_is_not_edited_if_that_would_restart_a_queue() {
    let manifest = input("queue-without-volume").replace(
        "        ports: [{containerPort: 6379}]\n        resources: {requests: {memory: 128Mi}, limits: {memory: 256Mi}}\n",
        "        args: [/conf/redis.conf]\n        resources: {limits: {memory: 256Mi}}\n        \
         volumeMounts: [{name: conf, mountPath: /conf}]\n      volumes: [{name: conf, configMap: {name: conf}}]\n",
    );
    let kustomization =
        "namespace: shop\nresources: [redis.yaml]\nconfigMapGenerator: [{name: conf, files: [redis.conf]}]\n";
    let conf = "maxmemory 100mb\nclient-output-buffer-limit pubsub 1gb 1gb 60\n";
    let files = [
        ("plimsoll.toml", SETTINGS),
        ("redis.yaml", &manifest),
        ("kustomization.yaml", kustomization),
        ("redis.conf", conf),
    ];
    let Some(repository) = Repository::with_tools("fix::a_generated_config_map", &files) else { return };
    assert_eq!(repository.plimsoll("fix . --suggested --diff").out, "");
}

#[test]
fn values_that_restart_a_queue_are_held_back() {
    for (purpose, is_held) in [("queue", true), ("cache", false)] {
        let values = format!(
            "architecture: standalone\nmaster:\n  persistence: {{enabled: false}}\n  podAnnotations: {{plimsoll.dev/purpose: {purpose}}}\n"
        );
        let Some(repository) = release("fix::values_that_restart", "presets", &values) else { return };
        let said = repository.plimsoll("fix . --suggested").out;
        assert_eq!(read(&repository, "values.yaml") == values, is_held, "{said}");
        let (written, _) = said.split_once("Held back").unwrap_or((&said, ""));
        assert!(said.contains(LOST) && written.contains(LOST) != is_held, "{said}");
    }
}

#[test]
fn summary_prints_messages_shared_by_workloads_once() {
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS)]);
    for number in 0..6 {
        let purpose = if number % 2 == 0 { "purpose: queue" } else { "purpose: cache" };
        let manifest = input("queue-without-volume").replace("jobs", &format!("jobs{number}"));
        repository.write(&format!("{number}.yaml"), &manifest.replace("purpose: queue", purpose));
    }
    let [short, long] =
        ["", "--details"].map(|option| repository.plimsoll(&format!("fix . --suggested --diff {option}")).err);
    for once in ["auth-missing", "a restart can lose the data"] {
        assert_eq!(short.matches(once).count(), 1, "{once}: {short}");
    }
    assert!(short.lines().count() <= 40 && long.lines().count() > 100 && long.contains("cost: "), "{short}{long}");
}

#[test]
fn renamed_argo_cd_redis_is_still_classified_as_a_cache() {
    let labels = "labels: {app.kubernetes.io/name: argocd-kv, app.kubernetes.io/component: kv, \
                  app.kubernetes.io/part-of: argocd, app.kubernetes.io/managed-by: Helm}";
    let manifest = input("queue-without-volume").replace("annotations: {plimsoll.dev/purpose: queue}", labels);
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("redis.yaml", &manifest)]);
    assert_eq!(repository.check(". -o json").json()["workloads"][0]["purpose"]["value"], "cache");
}

#[test]
fn the_summary_offers_new_only_if_it_was_not_passed() {
    let manifest = crate::support::repository::REDIS.replace("requests: {memory: 256Mi}", "requests: {memory: 64Mi}");
    assert!(fix(&manifest, "--suggested").0.contains("If nothing runs yet"));
    let (said, _) = fix(&manifest, "--suggested --new");
    assert!(said.contains("--details shows") && !said.contains("If nothing runs yet"), "{said}");
}
