//! The line of each Redis, and the findings that count.

use serde_json::json;

use super::{Compared, QUEUE, change, compare, edited};
use crate::support::command::{piped, plimsoll};
use crate::support::repository::{REDIS, Repository};

fn compare_pair(name: &str) -> Compared {
    let [after, before] = ["after", "before"].map(|side| format!("tests/fixtures/changes/{name}/{side}"));
    Compared::of(&plimsoll(&["check", &after, "--before", &before, "-o", "json"]))
}

#[test]
fn each_reported_change_fails_for_its_cause() {
    for (name, start, words) in [
        ("01-cluster-shrunk", "medium cluster-loses-slots", "grid-6 to grid-8"),
        ("02-claim-size", "high immutable-field-changed", "spec.volumeClaimTemplates"),
        ("03-selector", "high immutable-field-changed", "spec.selector"),
        ("04-service-name", "high immutable-field-changed", "spec.serviceName"),
        ("05-image-downgrade", "high image-cannot-read-data", "RDB format 12"),
        ("06-renamed", "high data-left-behind", "claim data-queue-0; the server starts empty on claim data-jobs-0"),
        ("08-persistence-off", "high data-left-behind", "there is no snapshot"),
        ("09-limit-lowered", "high memory-limit-below-data", "2400mb"),
    ] {
        compare_pair(name).fails_for(start, words);
    }
}

#[test]
fn restart_without_harm_passes() {
    for (name, kind, data) in [
        ("harmless-1-image-upgrade", "restarted", "loaded"),
        ("harmless-2-limit-raised", "restarted", "loaded"),
        ("harmless-3-cache-renamed", "replaced", "lost"),
    ] {
        let compared = compare_pair(name);
        compared.passes_as(&[kind]);
        assert_eq!(compared.changes[0]["restarts"], true);
        assert_eq!(compared.changes[0]["data"], data);
    }
}

#[test]
fn explicit_defaults_and_namespace_are_not_reported_as_changes() {
    let spelled =
        [("{memory: 1Gi}", "{memory: 1024Mi}"), ("port: 6379}]", "port: 6379, targetPort: 6379, protocol: TCP}]")];
    compare(&edited(QUEUE, &[(", namespace: shop", "")]), &edited(QUEUE, &spelled)).passes_as(&[]);
}

#[test]
fn config_or_template_change_without_a_restart_is_reported_not_in_effect() {
    let mounted = "volumeMounts: [{name: conf, mountPath: /conf}]\n          args: [/conf/redis.conf, ";
    let before = edited(REDIS, &[("args: [", mounted)])
        + "      volumes: [{name: conf, configMap: {name: conf}}]\n---\n\
           {apiVersion: v1, kind: ConfigMap, metadata: {name: conf}, data: {redis.conf: hz 10, ping.sh: exit 0}}";
    let waiting = change(&before, &[("hz 10", "hz 20")]);
    waiting.passes_as(&["changed"]);
    assert_eq!(waiting.changes[0]["notInEffect"], json!(["ConfigMap conf"]));
    assert_eq!(change(&before, &[("exit 0", "exit")]).changes[0]["notInEffect"], json!([]));

    let reloaded =
        edited(&before, &[("{name: cache}", "{name: cache, annotations: {reloader.stakater.com/auto: 'true'}}")]);
    change(&reloaded, &[("hz 10", "hz 20")]).passes_as(&["restarted"]);

    let on_delete =
        change(&edited(QUEUE, &[("replicas: 1", "updateStrategy: {type: OnDelete}")]), &[("7.4.11", "8.2.9")]);
    on_delete.passes_as(&["changed"]);
    assert_eq!(on_delete.changes[0]["notInEffect"], json!(["the Pod template"]));
}

#[test]
fn only_new_or_worse_findings_are_reported() {
    let faulty = edited(REDIS, &[("requests: {memory: 256Mi}", "requests: {memory: 128Mi}")]);
    assert!(compare(REDIS, &faulty).has("memory-request-below-limit"));
    assert!(compare("", &faulty).has("memory-request-below-limit"));
    assert!(change(&faulty, &[("128Mi", "64Mi")]).has("memory-request-below-limit"));
    change(&faulty, &[("256Mi", "300Mi")]).passes_as(&["restarted"]);
    change(&faulty, &[("{name: cache}", "{name: pages}"), ("name: redis", "name: server")]).passes_as(&["replaced"]);
}

#[test]
fn known_rce_is_reported_for_a_downgrade_but_not_for_pinning_latest() {
    let with_tag = |tag: &str| edited(REDIS, &[("7.4.6", tag)]);
    compare(&with_tag("latest"), &with_tag("7.4.1")).passes_as(&["restarted"]);
    assert!(compare(&with_tag("7.4.11"), &with_tag("7.4.1")).has("image-known-rce"));
}

#[test]
fn an_operators_resource_is_compared_by_its_workloads() {
    let resource = "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: Redis, metadata: {name: jobs, namespace: shop}, \
        spec: {kubernetesConfig: {image: 'quay.io/opstree/redis:v7.4.6'}, \
        storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 4Gi}}}}}}}";
    change(resource, &[("v7.4.6", "v7.4.7")]).passes_as(&["restarted"]);
    change(resource, &[("4Gi", "8Gi")]).passes_as(&["changed"]);
    compare(QUEUE, resource).fails_for("high data-left-behind", "data-queue-0");
}

#[test]
fn human_readable_formats_show_the_change_summary_and_no_password() {
    let [before, after] = ["hunter2", "hunter3"].map(|password| edited(QUEUE, &[("$(REDISCLI_AUTH)", password)]));
    let repository = Repository::new(&[("old.yaml", &before), ("new.yaml", &after)]);
    let line = "restarted: StatefulSet shop/queue in new.yaml (args of container redis); its data comes back from claim data-queue-0";
    for format in ["text", "short", "markdown", "html"] {
        let answer = repository.check(&format!(". --before old.yaml -o {format}"));
        assert!(answer.out.contains(line) && !answer.out.contains("hunter"), "{format}: {}{}", answer.out, answer.err);
    }
    repository.check(". --before old.yaml -o json=saved.json");
    let saved = repository.root().join("saved.json");
    assert!(plimsoll(&["report", saved.to_str().unwrap(), "-o", "markdown"]).out.contains(line));
}

#[test]
fn unreadable_old_or_new_input_fails_as_not_compared() {
    let broken = edited(QUEUE, &[("replicas: 1", "replicas: [")]);
    for compared in [compare(&broken, QUEUE), compare(QUEUE, &broken)] {
        assert_eq!((compared.code, &compared.changes[0]["kind"]), (1, &json!("not-compared")), "{compared:#?}");
    }
    let empty = piped(&["check", "tests/fixtures/changes/06-renamed/after", "--before", "-"], "");
    assert!(empty.code == 1 && empty.err.contains("not compared"), "{}", empty.err);
}
