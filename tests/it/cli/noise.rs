//! Things that look like a server or a client and are none, and the order of what matters.

use crate::support::repository::{REDIS, Repository};

const SERVICE: &str = "---\n{apiVersion: v1, kind: Service, metadata: {name: cache}, spec: {selector: {app: cache}, ports: [{port: 6379}]}}\n";
const WORKER: &str = "---\n{apiVersion: v1, kind: Pod, metadata: {name: worker}, spec: {containers: [{name: a, image: shop, \
                      args: [sidekiq], env: [{name: REDIS_HOST, value: cache}]}]}}\n";

#[test]
fn a_dashboard_named_redis_fails_no_run() {
    let overlay = "helmCharts: [{name: grafana, version: 1.0.0, repo: 'https://charts.example.com'}]\n\
                   configMapGenerator:\n- name: redis\n  files: [redis.json]";
    let files =
        [("kustomization.yaml", overlay), ("redis.json", r#"{"panels": [{"expr": "redis_config_maxmemory"}]}"#)];
    let Some(repository) = Repository::with_tools("dashboard_named_redis", &files) else { return };
    let answer = repository.check(".");
    assert_eq!(answer.code, 0, "{}{}", answer.out, answer.err);
}

#[test]
fn zero_replica_workload_is_collapsed_without_hiding_other_findings() {
    let running = REDIS.replace("192mb", "1gb");
    let parked = running.replace("cache", "parked").replacen("spec:", "spec:\n  replicas: 0", 1);
    let repository = Repository::new(&[("a.yaml", &parked), ("b.yaml", &running)]);
    let alone = repository.check("a.yaml");
    assert!(alone.out.contains("is scaled to 0") && !alone.out.contains("maxmemory-above"), "{}", alone.out);
    for arguments in ["a.yaml --all", "."] {
        let answer = repository.check(arguments);
        assert!(answer.code == alone.code && answer.out.contains("maxmemory-above"), "{}", answer.out);
    }
}

#[test]
fn helm_test_pod_is_not_counted_as_a_client() {
    for (hook, is_client) in [("test-success", false), ("post-install", true)] {
        let pod = WORKER.replace("name: worker", &format!("name: worker, annotations: {{helm.sh/hook: {hook}}}"));
        let repository =
            Repository::new(&[("old.yaml", &format!("{REDIS}{SERVICE}{pod}")), ("new.yaml", &format!("{REDIS}{pod}"))]);
        assert_eq!(repository.check("new.yaml --before old.yaml").out.contains("worker"), is_client, "{hook}");
    }
}

#[test]
fn a_queues_durability_comes_before_a_missing_exporter() {
    let repository = Repository::new(&[("all.yaml", &format!("{REDIS}{SERVICE}{WORKER}"))]);
    let text = repository.check(". --profile resilient").out;
    let [durability, exporter] = ["loses its jobs", "exporter-missing"].map(|words| text.find(words));
    assert!(durability.is_some() && durability < exporter, "{text}");
}

#[test]
fn notes_on_objects_that_no_redis_uses_share_one_line() {
    let map = |name: &str| {
        format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata: {{a: b, a: c}}\n")
    };
    let client = WORKER.replace("name: worker", "name: worker, name: worker");
    let unrelated = format!("{}{}{client}", map("theme"), map("theme"));
    let server = REDIS.replace("          env:", "          envFrom: [{configMapRef: {name: tuning}}]\n          env:");
    let hidden =
        "---\n{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{image: redis, image: b}]}}";
    let related = format!("{server}{}{SERVICE}{SERVICE}{hidden}", map("tuning"));
    let repository = Repository::new(&[("site.yaml", &unrelated), ("app.yaml", &related)]);
    for command in ["check .", "fix . --diff", "audit --from-dump .", "try .", "init"] {
        let answer = repository.plimsoll(command);
        let said = answer.out + &answer.err;
        assert_eq!(said.matches("notes are about objects that no Redis uses").count(), 1, "{command}: {said}");
        assert!(!said.contains("site.yaml:5") && !said.contains("theme is defined"), "{command}: {said}");
        assert_eq!(said.matches("is duplicated").count(), 2, "{command}: {said}");
    }
    assert!(repository.check(".").err.contains("Service cache is defined again"));
    for command in ["check . --all", "audit --from-dump . --all"] {
        assert!(repository.plimsoll(command).err.contains("ConfigMap theme is defined again"), "{command}");
    }
}
