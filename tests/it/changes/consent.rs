//! The changes that risk the keys of a declared queue or store, and the annotation that accepts them.

use serde_json::json;

use super::{Compared, RELEASE, change, compare, compare_files, edited, has_tools, released};
use crate::support::repository::Repository;

/// A queue that keeps no files.
const JOBS: &str = "\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: jobs, namespace: web, annotations: {plimsoll.dev/purpose: queue}}
spec:
  replicas: 1
  serviceName: jobs
  selector: {matchLabels: {app: jobs}}
  template:
    metadata: {labels: {app: jobs}}
    spec:
      containers:
        - name: redis
          image: redis:7.4.11
          args: [--appendonly, 'yes']
";
const CLAIM: &str = "          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}
";
const UPGRADE: (&str, &str) = ("7.4.11", "7.4.12");
const LIMIT: (&str, &str) =
    ("          args:", "          resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}\n          args:");
const MAXMEMORY: (&str, &str) = ("args: [", "args: [--maxmemory, 400mb, ");
const EVICTION: (&str, &str) = ("args: [", "args: [--maxmemory-policy, allkeys-lru, ");
const RESTART: &str = "data-left-behind";
const FIRST_BOUND: &str = "memory-limit-below-data";

fn store() -> String {
    edited(JOBS, &[("queue", "store")]) + CLAIM
}

fn annotate(manifest: &str, annotation: &str) -> String {
    edited(manifest, &[("annotations: {", &format!("annotations: {{{annotation}, "))])
}

#[test]
fn each_risk_fails_until_the_advised_annotation_accepts_it() {
    let dormant = edited(&store(), &[LIMIT, EVICTION]);
    for (before, edits, finding, words) in [
        (JOBS, &[UPGRADE][..], "high data-left-behind", "this queue keeps no files"),
        (JOBS, &[("name: jobs, n", "name: work, n")], "high data-left-behind", "restarts it"),
        (JOBS, &[("replicas: 1", "replicas: 0")], "medium data-left-behind", "when it stops"),
        (&store(), &[LIMIT, MAXMEMORY], "medium memory-limit-below-data", "gets its first memory limit"),
        (&dormant, &[MAXMEMORY], "medium memory-limit-below-data", "begins to evict keys under allkeys-lru"),
    ] {
        let compared = change(before, edits);
        compared.fails_for(finding, words);
        let annotation = compared.advised.iter().find(|words| words.starts_with("plimsoll.dev/ignore: ")).unwrap();
        let accepted = compare(before, &annotate(&edited(before, edits), annotation));
        assert!(!accepted.has(RESTART) && !accepted.has(FIRST_BOUND), "{accepted:#?}");
        for purpose in ["plimsoll.dev/purpose: cache", "team: web"] {
            let other = before.replace("plimsoll.dev/purpose: queue", purpose);
            let compared = change(&other.replace("plimsoll.dev/purpose: store", purpose), edits);
            assert!(!compared.has(RESTART) && !compared.has(FIRST_BOUND), "{compared:#?}");
        }
    }
    compare(JOBS, "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}").fails_for("medium", "when it stops");
}

#[test]
fn an_accepted_harm_accepts_no_later_one() {
    let accepted = annotate(JOBS, &format!("plimsoll.dev/ignore: {RESTART}"));
    let later = change(&accepted, &[UPGRADE]);
    later.fails_for("high data-left-behind", "accepted an earlier change");
    let renewed = annotate(&edited(&accepted, &[UPGRADE]), "plimsoll.dev/ignore-reason: drained again");
    assert!(!compare(&accepted, &renewed).has(RESTART));
    assert!(!compare(&accepted, "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}").has(RESTART));
}

#[test]
fn fix_accepts_each_of_its_own_changes_and_no_other() {
    let repository = Repository::new(&[("redis.yaml", JOBS)]);
    let read = || std::fs::read_to_string(repository.root().join("redis.yaml")).unwrap();
    for memory in ["1Gi", "2Gi", "4Gi"] {
        let before = read();
        repository.plimsoll(&format!("fix . --workload web/jobs --memory {memory}"));
        assert!(read().contains(memory) && !compare(&before, &read()).has(RESTART), "{}", read());
        assert!(change(&read(), &[UPGRADE]).has(RESTART));
    }
}

#[test]
fn the_annotation_of_a_release_accepts_no_later_harm() {
    if !has_tools("the_annotation_of_a_release_accepts_no_later_harm") {
        return;
    }
    let [first, second] = ["once", "twice"].map(|reason| {
        let annotations =
            format!("annotations: {{plimsoll.dev/ignore: {RESTART}, plimsoll.dev/ignore-reason: {reason}}}");
        RELEASE.replacen("metadata: {", &format!("metadata: {{{annotations}, "), 1)
    });
    assert_ne!(first, RELEASE);
    let upgraded = edited(JOBS, &[UPGRADE]);
    let [(release, _), chart, template] = released(JOBS);
    for (now, fails) in [(&first, true), (&second, false)] {
        let compared = compare_files(&[chart, template, (release, &first)], &[(template.0, &upgraded), (release, now)]);
        assert_eq!(compared.has(RESTART), fails, "{compared:#?}");
    }
}

#[test]
fn a_change_that_risks_no_key_passes() {
    change(&store(), &[UPGRADE]).passes_as(&["restarted"]);
    change(&edited(&store(), &[MAXMEMORY]), &[LIMIT]).passes_as(&["restarted"]);
    change(&edited(JOBS, &[("replicas: 1", "replicas: 0")]), &[UPGRADE]).passes_as(&["changed"]);
    change(&edited(JOBS, &[("replicas: 1", "updateStrategy: {type: OnDelete}")]), &[UPGRADE]).passes_as(&["changed"]);
    compare(JOBS, &annotate(JOBS, "team: web")).passes_as(&["changed"]);
}

/// Returns a manifest with the values that the webhook has written into it, and their mark.
fn stored(manifest: &str) -> String {
    let mark = json!({"v": 1, "redis/maxmemory": {"via": "args", "set": "400mb"},
        "redis/resources.limits.memory": {"set": "1Gi"}, "redis/resources.requests.memory": {"set": "1Gi"}});
    let patched = edited(manifest, &[LIMIT, ("'yes']", "'yes', --maxmemory, 400mb]")]);
    annotate(&patched, &format!("plimsoll.dev/applied: '{mark}'"))
}

#[test]
fn values_that_the_running_server_has_by_a_mark_or_an_adoption_pass() {
    for manifest in [JOBS, &store()] {
        let compared = compare(manifest, &stored(manifest));
        assert!(!compared.has(RESTART) && !compared.has(FIRST_BOUND), "{compared:#?}");
        assert_eq!(compared.changes[0]["restarts"], false);
    }
    for (limit, is_reported) in [(1_u64 << 30, false), (2 << 30, true)] {
        let measured =
            json!({"v": 1, "time": "2026-01-01T00:00:00Z", "data": {"redis": 1}, "limits": {"redis": limit}});
        let adopted = annotate(&store(), &format!("plimsoll.dev/adopt: 'true', plimsoll.dev/measured: '{measured}'"));
        assert_eq!(change(&adopted, &[LIMIT, MAXMEMORY]).has(FIRST_BOUND), is_reported);
    }
}

#[test]
fn fix_accepts_for_a_named_server_only_what_its_edit_risks() {
    for (manifest, rule) in [(JOBS, RESTART), (&store(), FIRST_BOUND)] {
        for overlay in [None, Some("resources: [redis.yaml]\n")] {
            let Some(repository) = Repository::with_tools("fix_accepts", &[]) else { return };
            for side in ["old", "new"] {
                repository.write(&format!("{side}/redis.yaml"), manifest);
                overlay.inspect(|text| repository.write(&format!("{side}/kustomization.yaml"), text));
            }
            let fixed = repository.plimsoll("fix new --workload web/jobs --memory 1Gi");
            let text = std::fs::read_to_string(repository.root().join("new/redis.yaml")).unwrap();
            let annotation = format!("plimsoll.dev/ignore: {rule}");
            assert!(text.contains(&format!("{annotation}}}")) && text.contains("--maxmemory"), "{text}{}", fixed.out);
            assert!(fixed.out.contains(&annotation), "{}", fixed.out);
            Compared::of(&repository.check("new --before old -o json")).passes_as(&["restarted"]);
        }
    }
}

#[test]
fn fix_names_the_annotation_for_a_chart() {
    let chart = edited(
        &store(),
        &[("          args:", "          resources: {{ toJson .Values.resources }}\n          args:")],
    );
    let Some(repository) = Repository::with_tools("fix_names", &released(&chart)) else { return };
    repository.write("chart/values.yaml", "resources: {}\n");
    let fixed = repository.plimsoll("fix . --workload web/jobs --memory 1Gi");
    assert!(fixed.out.contains(&format!("plimsoll.dev/ignore: {FIRST_BOUND}")), "{}{}", fixed.out, fixed.err);
}

#[test]
fn printed_values_bring_the_annotation_along() {
    let info = "used_memory:100000000\nused_memory_dataset:90000000\nredis_version:7.4.11\n";
    let listed = annotate(&stored(JOBS), "plimsoll.dev/ignore: auth-missing");
    let repository = Repository::new(&[("queue.yaml", &listed), ("store.yaml", &stored(&store())), ("info", info)]);
    for (command, value) in [
        ("generate values sts/jobs -f queue.yaml", "auth-missing, data-left-behind"),
        ("generate values sts/jobs -f store.yaml", FIRST_BOUND),
        ("size --info info --purpose store -o manifest", FIRST_BOUND),
    ] {
        let answer = repository.plimsoll(command);
        let lines: serde_json::Value = serde_saphyr::from_str(&answer.out).unwrap();
        assert_eq!(lines["metadata"]["annotations"]["plimsoll.dev/ignore"], value, "{}{}", answer.out, answer.err);
    }
}

#[test]
fn fix_keeps_the_annotation_out_of_an_operators_pods() {
    let resource = "\
apiVersion: redis.redis.opstreelabs.in/v1beta2
kind: Redis
metadata: {name: jobs, namespace: web, annotations: {plimsoll.dev/purpose: queue}}
spec:
  kubernetesConfig:
    image: quay.io/opstree/redis:v7.0.15
";
    let repository = Repository::new(&[("old/redis.yaml", resource), ("new/redis.yaml", resource)]);
    repository.plimsoll("fix new --workload web/jobs --memory 1Gi");
    let text = std::fs::read_to_string(repository.root().join("new/redis.yaml")).unwrap();
    let fixed: serde_json::Value = serde_saphyr::from_str(&text).unwrap();
    assert_eq!(fixed["spec"]["kubernetesConfig"]["ignoreAnnotations"], json!(["plimsoll.dev/ignore"]), "{text}");
    Compared::of(&repository.check("new --before old -o json")).passes_as(&["restarted"]);
}
