//! Data that stays behind, or can't be loaded.

use std::sync::Arc;

use plimsoll::engine::{Hook, Request};

use super::{CLAIM, QUEUE, annotated, change, compare, deployment, edited};
use crate::support::namespace::{Namespace, warns_of};
use crate::support::releases::documents;
use crate::support::repository::Repository;

const AOF: &str = "--appendonly, \"yes\"";

#[test]
fn changed_data_location_fails_with_data_left_behind() {
    for (old, new, words) in [
        ("data-queue-0", "other", "on claim other"),
        (CLAIM, "emptyDir: {}", "without a lasting volume"),
        (CLAIM, "hostPath: {path: /srv}", "the node's folder /srv"),
        ("mountPath: /data", "mountPath: /srv", "without a lasting volume"),
        ("mountPath: /data", "mountPath: /data, subPath: redis", "another folder"),
        ("args: [", "args: [--dir, /data/redis, ", "another folder"),
        ("args: [", "args: [--appendfilename, jobs.aof, ", "appendfilename changes"),
        (AOF, "--save, ''", "persistence is turned off"),
        ("namespace: shop", "namespace: store", "of namespace shop"),
    ] {
        change(&deployment(), &[(old, new)]).fails_for("high data-left-behind", words);
    }
    compare(QUEUE, "").fails_for("medium data-left-behind", "is removed");
    compare(&edited(QUEUE, &[(AOF, "--appendonly, 'no'")]), QUEUE).fails_for("high aof-enabled-over-rdb", "");
}

#[test]
fn an_inferred_queue_must_keep_its_append_only_file() {
    let worker = "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: worker, namespace: shop}, spec: {template: \
        {spec: {containers: [{name: app, image: app, env: [{name: BULLMQ_REDIS_URL, value: 'redis://queue:6379'}]}]}}}}\n";
    let inferred = [QUEUE, worker].concat();
    let off = [(AOF, "--appendonly, 'no'")];
    change(&inferred, &off).fails_for("medium data-left-behind", "appendonly is turned off, so this queue (inferred");
    for other in [QUEUE, &annotated(&inferred, "plimsoll.dev/purpose: store")] {
        assert!(!change(other, &off).has("data-left-behind"), "{other}");
    }
    change(&inferred, &[("7.4.11", "7.4.12")]).passes_as(&["restarted"]);
}

#[test]
fn renaming_a_volume_or_mount_path_keeps_the_data() {
    compare(QUEUE, &deployment()).passes_as(&["replaced"]);
    change(&deployment(), &[("name: data,", "name: files,")]).passes_as(&["restarted"]);
    change(QUEUE, &[("mountPath: /data", "mountPath: /srv"), ("args: [", "args: [--dir, /srv, ")])
        .passes_as(&["restarted"]);
}

#[test]
fn image_downgrade_is_reported_only_if_it_loads_the_old_files() {
    let older = format!("7.2.16@sha256:{}", "a".repeat(64));
    let on_old_claim = compare(QUEUE, &edited(&deployment(), &[("7.4.11", &older)]));
    on_old_claim.fails_for("high image-cannot-read-data", "");
    assert_eq!(on_old_claim.changes[0]["data"], "not-loaded");
    assert!(!change(QUEUE, &[("7.4.11", "7.2.16"), ("queue", "jobs")]).has("image-cannot-read-data"));
}

#[test]
fn unknown_image_is_still_checked_for_pvc_and_immutable_field_changes() {
    let arguments = QUEUE.lines().find(|line| line.contains("args:")).unwrap();
    let private = edited(QUEUE, &[("redis:7.4.11", "example.com/store:1"), (arguments, "")]);
    change(&private, &[("queue", "jobs")]).fails_for("high data-left-behind", "data-queue-0");
    change(&private, &[("4Gi", "8Gi")]).fails_for("high immutable-field-changed", "");
    assert_eq!(change(&private, &[("store:1", "store:2")]).changes[0]["data"], "unknown");
}

#[test]
fn an_upgrade_needs_no_fs_group_for_a_claim_that_is_in_use() {
    let without_group = edited(QUEUE, &[("runAsUser: 999, fsGroup: 999", "")]);
    change(&without_group, &[("7.4.11", "8.2.9")]).passes_as(&["restarted"]);
    assert!(change(&without_group, &[("7.4.11", "8.2.9"), ("queue", "jobs")]).has("save-cannot-write"));
}

#[test]
fn data_loss_passes_for_a_declared_cache() {
    let cache = annotated(&deployment(), "plimsoll.dev/purpose: cache");
    change(&cache, &[("data-queue-0", "other")]).passes_as(&["restarted"]);
    compare(&cache, "").passes_as(&["removed"]);
}

#[test]
fn harmful_change_fails_under_any_fail_on_unless_ignored() {
    let moved = edited(&deployment(), &[("data-queue-0", "other")]);
    let repository = Repository::new(&[("old.yaml", &deployment()), ("new.yaml", &moved)]);
    for options in ["", "--fail-on deny"] {
        assert_eq!(repository.check(&format!("new.yaml --before old.yaml {options}")).code, 14, "{options}");
    }
    repository.write(
        "new.yaml",
        &annotated(&moved, "plimsoll.dev/ignore: data-left-behind, plimsoll.dev/ignore-reason: drained"),
    );
    let accepted = repository.check("new.yaml --before old.yaml --all");
    assert!(
        accepted.code == 0 && accepted.out.contains("drained") && !accepted.out.contains("ignore-unused"),
        "{}",
        accepted.out
    );
}

#[test]
fn the_webhook_warns_of_a_cluster_that_is_scaled_in() {
    let cluster = include_str!("../../fixtures/changes/01-cluster-shrunk/before/redis.yaml");
    let with_pods =
        |pods: u32| Arc::new(documents(&cluster.replace("replicas: 9", &format!("replicas: {pods}"))).remove(0));
    let mut namespace = Namespace::with_only("production", &["cluster-loses-slots"]);
    for (pods, warns) in [(6, true), (0, false), (12, false)] {
        let update = Namespace::request(&with_pods(pods), Some(&with_pods(9)));
        let verdict = namespace.decide(Hook::Validate, &Request { subresource: Some("scale".to_owned()), ..update });
        assert_eq!((warns_of(&verdict, "cluster-loses-slots"), verdict.denial), (warns, None), "{pods}");
    }
}

#[test]
fn data_is_reported_loaded_only_if_the_new_image_is_known_to_read_it() {
    const STACK: &str = "redis/redis-stack-server:7.4.0-v8";
    let arguments = QUEUE.lines().find(|line| line.contains("args:")).unwrap();
    let running = |image: &str| edited(QUEUE, &[("redis:7.4.11", image), (arguments, "")]);
    for (old, new, data) in [
        ("redis:8.10.2", "redis:8.8.3", "not-loaded"),
        ("redis:8.6.3", "redis:8.4.2", "not-loaded"),
        ("redis:8.4.2", "redis:8.2.9", "loaded"),
        ("redis:8.10.2", "redis:8.12.0", "loaded"),
        ("redis:8.12.0", "redis:8.10.2", "not-loaded"),
        ("redis:8.14.0", "redis:8.12.0", "unknown"),
        ("valkey/valkey:9.2.2", "valkey/valkey:9.1.5", "not-loaded"),
        ("valkey/valkey:9.1.5", "valkey/valkey:9.2.2", "loaded"),
        ("redis:latest", "redis:7.4.11", "unknown"),
        (STACK, "redis:7.4.11", "not-loaded"),
        (STACK, "redis:8.2.9", "at-risk"),
        ("redis/redis-stack-server:6.2.6-v9", STACK, "at-risk"),
        ("redis/redis-stack:7.2.0-v9", STACK, "loaded"),
        ("valkey/valkey-bundle:9.0.0", "valkey/valkey:9.0.4", "at-risk"),
    ] {
        let compared = compare(&running(old), &running(new));
        assert_eq!(compared.changes[0]["data"], data, "{old} {new}");
        assert_eq!(compared.has("image-cannot-read-data"), matches!(data, "not-loaded" | "at-risk"), "{old} {new}");
    }
    let with_module = edited(QUEUE, &[("args: [", "args: [--loadmodule, /data/json.so, ")]);
    compare(&with_module, QUEUE).fails_for("medium image-cannot-read-data", "module");
}

#[test]
fn host_path_data_is_reported_loaded_only_if_the_pod_is_pinned_to_a_node() {
    let anywhere = edited(&deployment(), &[(CLAIM, "hostPath: {path: /srv}")]);
    let pinned = edited(&anywhere, &[("      volumes:", "      nodeName: a\n      volumes:")]);
    for (before, data) in [(anywhere, "unknown"), (pinned, "loaded")] {
        assert_eq!(change(&before, &[("7.4.11", "7.4.12")]).changes[0]["data"], data);
    }
}

#[test]
fn change_that_removes_a_purpose_is_evaluated_under_the_old_purpose() {
    let queue = annotated(&deployment(), "plimsoll.dev/purpose: queue");
    let undeclared = compare(&queue, &deployment());
    undeclared.passes_as(&["changed"]);
    assert!(undeclared.notes("purpose queue is taken away"));
    let emptied = change(&queue, &[("purpose: queue", "purpose: cache"), ("data-queue-0", "other")]);
    emptied.fails_for("high data-left-behind", "");
    assert!(emptied.notes("from queue to cache"));
}
