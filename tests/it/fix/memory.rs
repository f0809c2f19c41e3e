//! `fix --memory`, and the servers that wait for it.

use super::edit_stream;
use crate::support::repository::Repository;

fn deployment(fields: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: cache}}\n\
         spec: {{template: {{spec: {{containers: [{{name: redis, image: 'redis:8.6.6', {fields}}}]}}}}}}\n"
    )
}

#[test]
fn memory_flag_sets_a_missing_limit_raised_to_fit_request_or_maxmemory() {
    for (before, after) in [
        (
            "resources: {}",
            "resources: {limits: {memory: 512Mi}, requests: {memory: 512Mi}}, args: [--save, \"\", --maxmemory, 384mb]",
        ),
        (
            "resources: {requests: {memory: 64Mi}}",
            "resources: {requests: {memory: 512Mi}, limits: {memory: 512Mi}}, args: [--save, \"\", --maxmemory, 384mb]",
        ),
        (
            "resources: {requests: {memory: 2Gi}}",
            "resources: {requests: {memory: 2Gi}, limits: {memory: 2Gi}}, args: [--save, \"\", --maxmemory, 1536mb]",
        ),
        (
            "args: [--maxmemory, 3gb]",
            "args: [--maxmemory, 3gb, --save, \"\"], resources: {limits: {memory: 4096Mi}, requests: {memory: 4096Mi}}",
        ),
        (
            "resources: {limits: {memory: 128Mi}}",
            "resources: {limits: {memory: 128Mi}}, args: [--save, \"\", --maxmemory, 96mb]",
        ),
    ] {
        for input in [before, after] {
            let answer = edit_stream(&["--memory", "512Mi"], deployment(input).as_str());
            assert_eq!((answer.code, answer.out), (0, deployment(after)), "{}", answer.err);
        }
    }
}

#[test]
fn memory_flag_sets_limit_and_request_of_a_custom_resource() {
    let resource = "apiVersion: redis.redis.opstreelabs.in/v1beta2\nkind: Redis\nmetadata: {name: cache}\n\
                    spec:\n  kubernetesConfig: {image: 'quay.io/opstree/redis:v8.2.1'}\n";
    let answer = edit_stream(&["--memory", "1Gi"], resource);
    assert!(answer.out.contains("resources: {limits: {memory: 1Gi}, requests: {memory: 1Gi}}"), "{}", answer.out);
}

#[test]
fn findings_that_need_a_limit_suggest_the_memory_flag() {
    let answer = edit_stream(&[], deployment("resources: {}").as_str());
    assert!(answer.err.contains("3 findings wait for a memory limit: give one with --memory"), "{}", answer.err);
    assert!(answer.code == 0 && !answer.err.contains("Nothing to fix"), "{}", answer.err);
    // `save ""` is written in the stage of limits, but is none.
    assert!(answer.out.contains("--save") && !answer.err.contains("the new maxmemory and limit"), "{}", answer.err);
}

#[test]
fn an_unknown_maxmemory_gets_no_limit() {
    let input = deployment("args: [/conf/redis.conf], volumeMounts: [{name: conf, mountPath: /conf}]");
    let answer = edit_stream(&["--memory", "512Mi"], input.as_str());
    assert_eq!(answer.out, input);
    assert!(
        answer.err.contains("no limit while its maxmemory is unknown") && !answer.err.contains("--memory"),
        "{}",
        answer.err
    );
}

#[test]
fn short_summary_explains_why_no_limit_is_written() {
    let input = deployment("args: [/conf/redis.conf], volumeMounts: [{name: conf, mountPath: /conf}]");
    let answer = edit_stream(&["--suggested", "--memory", "512Mi"], input.as_str());
    assert!(answer.err.contains("no limit while its maxmemory is unknown"), "{}", answer.err);
}

#[test]
fn memory_flag_rejects_invalid_sizes() {
    for size in ["512", "512m", "1GB", "0", "9Ei"] {
        let answer = edit_stream(&["--memory", size], "");
        assert!(answer.code == 2 && answer.err.contains("such as 512Mi"), "{size}: {}", answer.err);
    }
}

#[test]
fn memory_flag_raises_the_limit_of_a_named_workload() {
    let fix = |fields: &str| edit_stream(&["--workload", "shop/cache", "--memory", "512Mi"], deployment(fields)).out;
    let raised = "resources: {limits: {memory: 512Mi}, requests: {memory: 512Mi}}, args: [--maxmemory, 384mb]";
    let small = "resources: {limits: {memory: 128Mi}}, args: [--maxmemory, 96mb]";
    for before in ["resources: {limits: {memory: 128Mi}, requests: {memory: 64Mi}}", small, raised] {
        assert_eq!(fix(before), deployment(raised));
    }
    let larger = "resources: {limits: {memory: 1Gi}}, args: [--maxmemory, 96mb]";
    assert_eq!(fix(larger), deployment(larger));
}

#[test]
fn a_local_chart_is_resized_by_the_name_that_the_cluster_has() {
    let template = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache}
spec:
  template:
    spec:
      containers:
        - name: redis
          image: redis:8.6.6
          resources: {{- toYaml .Values.resources | nindent 12 }}
";
    let files = [
        ("cache/Chart.yaml", "{apiVersion: v2, name: cache, version: 1.0.0}"),
        ("cache/values.yaml", "resources:\n  limits:\n    memory: 64Mi\n"),
        ("cache/templates/redis.yaml", template),
    ];
    let Some(repository) = Repository::with_tools("fix::memory", &files) else { return };
    let fix = |name: &str| repository.plimsoll(&format!("fix . --workload shop/{name} --memory 256Mi"));
    let other = fix("pages");
    assert!(other.code == 2 && other.err.contains("default/cache. A chart's release"), "{}", other.err);
    let resized = fix("cache");
    let values = std::fs::read_to_string(repository.root().join("cache/values.yaml")).unwrap();
    assert!(values.contains("memory: 256Mi"), "{values}{}{}", resized.out, resized.err);
}
