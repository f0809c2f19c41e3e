//! Restarts of all Pods at once, and passwords that wait for a restart.

use serde_json::json;

use super::{QUEUE, annotated, change, compare_files, edited, has_tools, released};
use crate::support::repository::{REDIS, Repository};

const SENTINELS: &str = include_str!("../../fixtures/changes/all-at-once.yaml");
const UPGRADE: [(&str, &str); 1] = [("7.4.11", "7.4.12")];
const SECRET: &str =
    "---\napiVersion: v1\nkind: Secret\nmetadata: {name: cache}\nstringData: {password: hunter2, other: abc}\n";
const ROTATION: [(&str, &str); 1] = [("hunter2", "hunter3")];

#[test]
fn no_replica_takes_over_if_all_pods_stop_at_once() {
    let recreating = edited(SENTINELS, &[("RollingUpdate, rollingUpdate: {maxUnavailable: 100%}", "Recreate")]);
    for before in [SENTINELS, &recreating] {
        let compared = change(before, &UPGRADE);
        compared.fails_for("high data-left-behind", "all Pods stop at once");
        assert_eq!(compared.changes[0]["data"], "lost");
    }
    let rolling = change(SENTINELS, &[UPGRADE[0], ("100%", "1")]);
    rolling.passes_as(&["restarted"]);
    assert_eq!(rolling.changes[0]["data"], "only-in-replicas");

    let with_files =
        annotated(&edited(QUEUE, &[("replicas: 1", "replicas: 2")]), "argocd.argoproj.io/sync-options: Force=true");
    let forced = change(&with_files, &[("4Gi", "8Gi")]);
    forced.passes_as(&["restarted"]);
    assert!(forced.notes("stop at once"));
}

#[test]
fn the_default_of_max_unavailable_is_no_change() {
    change(QUEUE, &[("replicas: 1", "updateStrategy: {rollingUpdate: {maxUnavailable: 1}}")]).passes_as(&[]);
}

#[test]
fn password_change_only_in_a_secret_is_reported_not_in_effect() {
    let variable = REDIS.lines().find(|line| line.contains("env:")).unwrap().trim();
    let mounted = edited(REDIS, &[(variable, "volumeMounts: [{name: auth, mountPath: /auth}]")])
        + "      volumes: [{name: auth, secret: {secretName: cache}}]\n";
    let sealed = "---\n{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: cache}, spec: {encryptedData: {password: hunter2}}}";
    let plain = format!("{REDIS}{SECRET}");
    for before in [
        plain.clone(),
        edited(&plain, &[("PASSWORD", "KEY"), ("password", "key")]),
        edited(&plain, &[(variable, "envFrom: [{secretRef: {name: cache}}]")]),
        mounted + SECRET,
        format!("{REDIS}{sealed}"),
    ] {
        let compared = change(&before, &ROTATION);
        compared.passes_as(&["changed"]);
        assert_eq!(compared.changes[0]["notInEffect"], json!(["Secret cache"]));
        assert!(compared.notes("running servers keep the old one"), "{before}");
    }
    change(&plain, &[("abc", "abd")]).passes_as(&[]);
    let reloaded =
        plain.replacen("{name: cache}", "{name: cache, annotations: {secret.reloader.stakater.com/reload: cache}}", 1);
    change(&reloaded, &ROTATION).passes_as(&["restarted"]);
}

#[test]
fn no_format_prints_a_secret() {
    let before = format!("{REDIS}{SECRET}immutable: true");
    let repository = Repository::new(&[("old.yaml", &before), ("new.yaml", &edited(&before, &ROTATION))]);
    for format in ["text --details --all", "json", "sarif", "markdown", "html"] {
        let answer = repository.check(&format!("new.yaml --before old.yaml -o {format}"));
        let all = answer.out + &answer.err;
        assert!(all.contains("data of Secret cache") && !all.contains("hunter") && !all.contains("aHVudGVy"), "{all}");
    }
}

#[test]
fn a_random_password_is_no_change() {
    if has_tools("random_password") {
        let manifests = format!("{REDIS}{SECRET}immutable: true").replace("hunter2", "'{{ randAlphaNum 12 }}'");
        compare_files(&released(&manifests), &[("chart/values.yaml", "unused: 1")]).passes_as(&[]);
    }
}

#[test]
fn change_summary_reports_scale_to_zero_new_ordinals_and_unknown_formats() {
    for (edit, words) in [
        (("replicas: 1", "replicas: 0"), "changed: StatefulSet"),
        (("replicas: 1", "ordinals: {start: 1}"), "restarted: StatefulSet"),
        (("7.4.11", "12.0.0"), "it is unknown whether the new image reads"),
    ] {
        let repository = Repository::new(&[("old.yaml", QUEUE), ("new.yaml", &edited(QUEUE, &[edit]))]);
        let answer = repository.check("new.yaml --before old.yaml");
        assert!(answer.out.contains(words), "{}", answer.out);
    }
}

#[test]
fn operator_that_deletes_pods_itself_restarts_them() {
    let failover = "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: jobs},
        spec: {sentinel: {replicas: 3}, redis: {replicas: 1, image: 'redis:7.4.11'}}}";
    for (replicas, data) in [("replicas: 1", "lost"), ("replicas: 2", "only-in-replicas")] {
        let compared = change(&edited(failover, &[("replicas: 1", replicas)]), &UPGRADE);
        assert_eq!((&compared.changes[0]["restarts"], &compared.changes[0]["data"]), (&json!(true), &json!(data)));
    }
}
