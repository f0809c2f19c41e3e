//! The signs from which a purpose is inferred, and those that prove nothing.

use serde_json::{Value, json};

use super::{check, client, declared, finding, fix, labelled, purposes, run, server, to_yaml};
use crate::support::command::{conforms, piped};
use crate::support::policy::{only, policy_file};
use crate::support::repository::Repository;
use crate::support::statefulset::{headless_service, in_namespace};

const SIDEKIQ: &str =
    "image: shop, args: [bundle, exec, sidekiq], env: [{name: REDIS_URL, value: 'redis://:hunter2@redis'}]";

fn with_sidekiq(server: Value) -> [Value; 3] {
    [server, headless_service("redis"), client("worker", SIDEKIQ)]
}

#[test]
fn purpose_is_inferred_from_clients_that_reference_the_server() {
    for (image, command, variables, expected) in [
        ("shop", "", "CELERY_BROKER_URL=redis://redis/0", "queue client"),
        ("shop", "", "REDIS_HOST=redis CELERY_BROKER_URL=redis://$(REDIS_HOST)", "queue client"),
        ("shop", "/venv/bin/celery -A shop worker", "REDIS_HOST=redis", "queue client"),
        ("shop", "celery -A shop worker", "REDIS_HOST=redis CELERY_BROKER_URL=amqp://rabbit", "none"),
        ("shop", "sidekiq", "REDIS_HOST=other", "none"),
        ("shop", "sidekiq", "REDIS_HOST=other CACHE_REDIS_HOST=redis", "none"),
        ("shop", "sidekiq", "REDIS_HOST=redis CACHE_REDIS_HOST=redis", "queue client"),
        ("shop", "php artisan queue:work", "REDIS_HOST=redis CACHE_STORE=redis", "none"),
        ("shop", "", "REDIS_HOST=redis SESSION_DRIVER=redis", "store client"),
        ("shop", "", "REDIS_HOST=redis SESSION_DRIVER=redis QUEUE_CONNECTION=redis", "queue client"),
        ("mirror:5000/langgenius/dify-api:1", "", "REDIS_HOST=redis", "queue client"),
        ("shop", "rq worker-pool -n 4", "REDIS_HOST=redis", "queue client"),
        ("shop", "manage.py rqworker-pool", "REDIS_HOST=redis", "queue client"),
        ("shop", "sidekiqswarm", "REDIS_HOST=redis", "queue client"),
        ("shop", "rake resque:workers", "REDIS_HOST=redis", "queue client"),
        ("shop", "php artisan queue:work redis", "REDIS_HOST=redis", "queue client"),
        ("shop", "manage.py run_huey", "REDIS_HOST=redis", "queue client"),
        ("shop", "", "CELERY_BROKER_WRITE_URL=redis://redis", "queue client"),
        ("shop", "dramatiq tasks", "REDIS_HOST=redis DRAMATIQ_BROKER_URL=amqp://rabbit", "none"),
        ("ghcr.io/toeverything/affine:stable", "", "REDIS_SERVER_HOST=redis", "queue client"),
        ("ghcr.io/berriai/litellm-non_root", "", "REDIS_HOST=redis", "store client"),
        ("project-zot/zot-linux-amd64", "", "URL=redis://redis", "store client"),
        ("shop/not-nextcloud", "", "REDIS_HOST=redis", "none"),
        ("shop/invoice-exporter", "", "CELERY_BROKER_URL=redis://redis/0", "queue client"),
        ("exporters/shop", "sidekiq", "REDIS_HOST=redis", "queue client"),
        ("oauth2-proxy/oauth2-proxy", "--redis-connection-url=redis://redis", "", "store client"),
    ] {
        let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
        let env: Value = pairs.map(|(name, value)| json!({"name": name, "value": value})).collect();
        let client = client("app", &format!("image: '{image}', args: ['{command}'], env: {env}"));
        let report = check("baseline", &[server(""), headless_service("redis"), client]);
        assert_eq!(purposes(&report), [expected], "{image} {command} {variables}");
    }
}

#[test]
fn cache_is_inferred_only_for_a_dedicated_server_and_gets_no_eviction() {
    let searxng =
        client("search", "image: searxng/searxng, env: [{name: SEARXNG_VALKEY_URL, value: 'valkey://redis'}]");
    let shared = [server(""), headless_service("redis"), searxng];
    assert_eq!(purposes(&check("baseline", &shared)), ["none"]);
    let mut own = shared.map(|object| in_namespace(object, "searxng")).to_vec();
    assert_eq!(purposes(&check("baseline", &own)), ["cache client"]);
    assert!(!fix("--unsafe", &own).out.contains("allkeys"));
    own.push(in_namespace(client("shop", "image: shop, env: [{name: REDIS_HOST, value: redis}]"), "searxng"));
    assert_eq!(purposes(&check("baseline", &own)), ["none"]);
}

#[test]
fn strictest_inferred_purpose_wins_unless_a_purpose_is_declared() {
    let argo = labelled("argocd-redis", server(""));
    assert_eq!(purposes(&check("baseline", std::slice::from_ref(&argo))), ["cache labels"]);
    assert_eq!(purposes(&check("baseline", &with_sidekiq(argo))), ["queue client"]);
    assert_eq!(purposes(&check("baseline", &with_sidekiq(declared("cache", server(""))))), ["cache annotation"]);
    assert_eq!(purposes(&check("baseline", &[labelled("cache", server("--maxmemory-policy allkeys-lru"))])), ["none"]);
}

#[test]
fn client_host_resolves_to_the_nearest_service_with_that_name() {
    let with_worker = to_yaml(&with_sidekiq(server("")));
    let alone = to_yaml(&[server(""), headless_service("redis")]);
    let repository =
        Repository::new(&[("a/all.yaml", &with_worker), ("b/all.yaml", &alone), ("c/all.yaml", &with_worker)]);
    assert_eq!(purposes(&repository.check(". -o json").json()), ["queue client", "none", "queue client"]);
}

#[test]
fn a_client_may_be_in_another_overlay() {
    let kustomization = "namespace: shop\nresources: [all.yaml]\n";
    let files = [
        ("redis/kustomization.yaml", kustomization),
        ("redis/all.yaml", &to_yaml(&[server(""), headless_service("redis")])),
        ("worker/kustomization.yaml", kustomization),
        ("worker/all.yaml", &to_yaml(&[client("worker", SIDEKIQ)])),
    ];
    let Some(repository) = Repository::with_tools("a_client_may_be_in_another_overlay", &files) else { return };
    assert_eq!(purposes(&repository.check(". -o json").json()), ["queue client"]);
}

#[test]
fn purpose_is_inferred_from_helm_release_values_without_the_chart() {
    for (values, expected) in [
        (json!({"redis": {"host": "redis"}}), "queue client"),
        (json!({"redis": {"host": "other", "cache": {"host": "redis"}}}), "none"),
    ] {
        let release = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "a"},
            "spec": {"chart": {"spec": {"chart": "mastodon"}}, "values": values}});
        assert_eq!(purposes(&check("baseline", &[server(""), headless_service("redis"), release])), [expected]);
    }
}

#[test]
fn an_inferred_purpose_never_denies() {
    let custom =
        "customRules: [{name: q, action: deny, message: m, expression: \"workload.purpose.value != 'queue'\"}]";
    let rules = ["eviction-drops-data", "queue-not-durable", "maxmemory-missing"];
    let policy = policy_file("inferred-purpose", &only("production", &rules, custom));
    let command = format!("check - -o json --fail-on deny --policy {policy}");
    let evicting = server("--maxmemory-policy allkeys-lru");
    for objects in [vec![labelled("harbor", evicting.clone())], with_sidekiq(evicting.clone()).to_vec()] {
        let answer = run(&command, &objects);
        assert_eq!(answer.code, 0, "{}", answer.out);
        assert_eq!(finding(&answer.json(), "eviction-drops-data")["severity"], "high");
        assert_eq!(finding(&answer.json(), "queue-not-durable")["severity"], "low");
        assert!(finding(&answer.json(), "custom/only/q").is_object());
    }
    let report = run(&command, &[declared("queue", evicting)]).json();
    for rule in rules.iter().chain(&["custom/only/q"]) {
        assert_eq!(finding(&report, rule)["action"], "deny", "{rule}");
    }
}

#[test]
fn every_output_shows_the_evidence_for_an_inferred_purpose() {
    let objects = with_sidekiq(server("")).map(|object| in_namespace(object, "shop"));
    let report = check("baseline", &objects);
    conforms(&report, "check.schema.json");
    assert_eq!(report["workloads"][0]["labels"], json!({}));
    let reopened = piped(&["report", "/dev/stdin", "-o", "json"], report.to_string()).json();
    assert_eq!(reopened["workloads"], report["workloads"]);
    conforms(&run("inspect - -o json", &objects).json(), "inspect.schema.json");
    let dump = policy_file("purpose-dump", &to_yaml(&objects));
    let audit = format!("audit --from-dump {dump} -o json");
    for command in ["inspect -", "inspect - -o json", "check - -o html", &audit] {
        let output = run(command, &objects).out;
        assert!(output.contains("of Deployment shop/worker") && !output.contains("hunter2"), "{command}: {output}");
    }
}

#[test]
fn application_default_eviction_policy_is_info_unless_the_server_is_shared() {
    let sentry = |policy: &str| labelled("sentry", server(&format!("--maxmemory 700mb --maxmemory-policy {policy}")));
    let severity = |objects: &[Value]| finding(&check("production", objects), "eviction-drops-data")["severity"].take();
    assert_eq!(severity(&[sentry("volatile-lru")]), "info");
    assert_eq!(severity(&[sentry("allkeys-lru")]), "high");
    assert_eq!(severity(&with_sidekiq(sentry("volatile-lru"))), "high");
    assert!(!fix("--unsafe", &[sentry("volatile-lru")]).out.contains("noeviction"));
}

#[test]
fn juicefs_without_persistence_is_a_warning_under_every_profile() {
    let juicefs = labelled("juicefs", server("--save ''"));
    for profile in ["baseline", "cache", "production", "resilient"] {
        for object in [juicefs.clone(), declared("store", juicefs.clone())] {
            let found = finding(&check(profile, &[object]), "queue-not-durable");
            assert_eq!([&found["severity"], &found["action"]], ["medium", "warn"], "{profile}");
        }
    }
}
