//! Overlays with a part that is not at hand, and with `helmCharts`.

use std::fs;

use super::render::TOO_HIGH;
use crate::support::repository::{REDIS, Repository};

const PARTIAL: &str = "\
resources: [cache.yaml, local.yaml, 'https://example.invalid/backup.yaml']
helmCharts: [{name: web, repo: 'https://example.invalid'}]
secretGenerator: [{name: cache, envs: [.env]}]
configMapGenerator: [{name: backup, behavior: merge, literals: [a=b]}]
replicas: [{name: backup, count: 2}]
patchesStrategicMerge: [patch.yaml]
";
const PATCH: &str = "\
{apiVersion: apps/v1, kind: Deployment, metadata: {name: backup}, spec: {paused: true}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: cache}, spec: {template: {spec: {containers:
  [{name: redis, args: [--maxmemory, 2gb]}]}}}}
";
const SERVER: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }}}, data: {redis.conf: \"dir /data\\nmaxmemory 0\\n\"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}}
spec:
  template:
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: [/conf/redis.conf]
          resources: {{ toJson .Values.redis.resources }}
          volumeMounts: [{name: conf, mountPath: /conf}]
      volumes: [{name: conf, configMap: {name: {{ .Release.Name }}}}]
";
const SIZE: &str = "redis: {resources: {requests: {memory: 512Mi}, limits: {memory: 1Gi}}}";
const TOO_LOW: &str = "memory-request-below-limit";

#[test]
fn overlay_is_judged_without_its_unavailable_parts() {
    let cache =
        REDIS.replace("Deployment", "StatefulSet").replacen("spec:", "spec:\n  serviceName: cache\n  replicas: 3", 1);
    let files =
        [("kustomization.yaml", PARTIAL), ("patch.yaml", PATCH), ("cache.yaml", &cache), (".gitignore", "local.*\n")];
    let Some(repository) = Repository::with_tools("overlay_parts::missing", &files) else { return };
    assert_eq!(repository.places(".", TOO_HIGH), ["/cache patch.yaml:4"]);
    let answer = repository.check(". --profile production -o json");
    assert_eq!(answer.code, 14, "{}", answer.err);
    assert!(
        answer.err.contains("without .env, chart web, https://example.invalid/backup.yaml, local.yaml"),
        "{}",
        answer.err
    );
    for finding in answer.json()["findings"].as_array().unwrap().iter().filter(|finding| finding["needs"].is_null()) {
        let rule = finding["rule"].as_str().unwrap();
        assert!(!["governing-service-missing", "pdb-missing", "pod-cannot-start"].contains(&rule), "{finding}");
    }
    for (file, text, workloads) in [
        ("kustomization.yaml", PARTIAL.replace("name: web", "name: valkey"), 1),
        ("patch.yaml", PATCH.replace("backup", "backup-redis"), 1),
        ("kustomization.yaml", format!("{PARTIAL}components: ['https://example.invalid/small']\n"), 0),
    ] {
        repository.write("kustomization.yaml", PARTIAL);
        repository.write(file, &text);
        let answer = repository.check(". -o json");
        assert_eq!((answer.code, answer.json()["workloads"].as_array().unwrap().len()), (1, workloads), "{text}");
    }
}

fn with_chart(test: &str) -> Option<Repository> {
    let chart = "apiVersion: v2\nname: kv\nversion: 1.0.0\n";
    let defaults = SIZE.replace("512Mi", "600Mi");
    let files =
        [("store/kv/Chart.yaml", chart), ("store/kv/values.yaml", &defaults), ("store/kv/templates/a.yaml", SERVER)];
    Repository::with_tools(test, &files)
}

#[test]
fn each_of_the_helm_charts_is_traced_and_fixed_in_its_own_values() {
    let Some(repository) = with_chart("overlay_parts::values") else { return };
    let entry =
        |name: &str| format!("- name: kv\n  version: 1.1.0\n  repo: https://example.invalid\n  releaseName: {name}\n");
    let charts =
        format!("{}  valuesFile: a.yaml\n{}  valuesInline: {{{SIZE}}}\n{}", entry("a"), entry("b"), entry("c"));
    repository.write("app/kustomization.yaml", &format!("resources: [../base]\nhelmCharts:\n{charts}"));
    repository.write("app/a.yaml", SIZE);
    repository.write("base/kustomization.yaml", "resources: [cache.yaml]\n");
    repository.write("base/cache.yaml", &REDIS.replacen("256Mi", "200Mi", 1));
    let arguments = "app --charts store";
    let expected = [
        "/a app/a.yaml:1",
        "/b app/kustomization.yaml:12",
        "/c app/kustomization.yaml:13",
        "/cache base/cache.yaml:14",
    ];
    assert_eq!(repository.places(arguments, TOO_LOW), expected);
    assert_assumes_all_but_cache(&repository, arguments);
    let text = repository.check(arguments).out;
    assert!(text.split("\n\n").all(|workload| workload.matches("assuming").count() <= 1), "{text}");

    // Only the chart's own version proves an edit.
    repository.write(
        "app/kustomization.yaml",
        &format!("resources: [../base]\nhelmCharts:\n{}", charts.replace("1.1.0", "1.0.0")),
    );
    let fixed = repository.plimsoll(&format!("fix {arguments} --new")).out;
    assert_eq!(repository.places(arguments, TOO_LOW), [""; 0], "{fixed}");
    let mut files: Vec<_> =
        fs::read_dir(repository.root().join("app")).unwrap().map(|file| file.unwrap().file_name()).collect();
    files.sort();
    assert_eq!(files, ["a.yaml", "cache-patch.yaml", "kustomization.yaml"], "{fixed}");
    assert!(!fixed.contains("dir /data"), "{fixed}");
}

#[test]
fn substitute_dependency_assumption_excludes_the_parent_chart() {
    let Some(repository) = with_chart("overlay_parts::dependency") else { return };
    let dependency = "{name: kv, alias: jobs, version: 2.0.0, repository: 'https://example.invalid'}";
    repository.write(
        "shop/Chart.yaml",
        &format!("apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: [{dependency}]\n"),
    );
    repository.write("shop/templates/cache.yaml", &REDIS.replace("192mb", "2gb"));
    assert_assumes_all_but_cache(&repository, "shop --charts store");
}

#[track_caller]
fn assert_assumes_all_but_cache(repository: &Repository, arguments: &str) {
    let report = repository.check(&format!("{arguments} -o json")).json();
    assert!(report["workloads"].as_array().unwrap().len() > 1);
    for finding in report["findings"].as_array().unwrap() {
        let is_assumed = finding["message"].as_str().unwrap().contains("assuming that chart kv");
        assert_eq!(is_assumed, finding["workload"]["name"] != "cache", "{finding}");
    }
}
