//! Operators' resources in `check`, `inspect` and saved objects: against what real operators made, and on cases of our own.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::command::{conforms, piped, plimsoll, root};
use crate::support::left_out::left_out;

const FAILOVER: &str = "tests/fixtures/operators/failover.yaml";

/// The folders of recorded resources; none, and reported, if they are absent.
fn recorded(test: &str) -> Vec<PathBuf> {
    let Ok(operators) = fs::read_dir(root().join("../shared/operators")) else {
        left_out(test, "../shared/operators is absent");
        return Vec::new();
    };
    let cases = operators.filter_map(|operator| fs::read_dir(operator.unwrap().path()).ok()).flatten();
    let mut cases: Vec<PathBuf> = cases.map(|case| case.unwrap().path()).collect();
    cases.sort();
    assert!(cases.len() >= 29, "{cases:?}");
    cases
}

fn run_on(command: &str, case: &Path, files: &[&str]) -> Value {
    let paths: Vec<String> = files.iter().map(|file| case.join(file).display().to_string()).collect();
    let arguments: Vec<&str> = [command, "-o", "json"].into_iter().chain(paths.iter().map(String::as_str)).collect();
    plimsoll(&arguments).json()
}

fn items<'a>(report: &'a Value, list: &str) -> &'a [Value] {
    report[list].as_array().unwrap()
}

/// The facts of a workload that was really made, each with the model's answer.
fn compare(made: &Value, model: &Value) -> Vec<(&'static str, Value, Value)> {
    let or = |value: &Value, default: Value| if value.is_null() { default } else { value.clone() };
    let timeout = |probe: &Value| if probe.is_null() { Value::Null } else { or(&probe["timeoutSeconds"], json!(1)) };
    let mut facts = vec![
        ("replicas", made["replicas"].clone(), model["replicas"].clone()),
        ("memory", made["memory_request_bytes"].clone(), model["memory"]["request_bytes"].clone()),
        ("memory", made["memory_limit_bytes"].clone(), model["memory"]["limit_bytes"].clone()),
        ("probes", made["liveness_timeout"].clone(), timeout(&model["probes"]["liveness"])),
        ("probes", made["readiness_timeout"].clone(), timeout(&model["probes"]["readiness"])),
        ("storage", made["claim_bytes"].clone(), model["storage"]["storage_bytes"].clone()),
        ("quorum", made["quorum"].clone(), model["quorum"].clone()),
    ];
    if made["role"] == "server" {
        facts.push(("maxmemory_bytes", made["maxmemory_bytes"].clone(), or(&model["maxmemory_bytes"], json!(0))));
        let policy = or(&model["maxmemory_policy"], json!("noeviction"));
        facts.push(("maxmemory_policy", made["maxmemory_policy"].clone(), policy));
    }
    facts
}

/// Holds `inspect` against a case's truth, and returns how many facts are right and how many unknown.
fn score(case: &Path, files: &[&str]) -> (usize, usize) {
    let truth: Value = serde_json::from_str(&fs::read_to_string(case.join("truth.json")).unwrap()).unwrap();
    let inspected = run_on("inspect", case, files);
    let models = items(&inspected, "workloads");
    assert_eq!(models.len(), items(&truth, "sets").len(), "{}", case.display());
    let (mut right, mut unknown) = (0, 0);
    for made in items(&truth, "sets") {
        let model = models.iter().find(|model| model["component"] == made["name"]).unwrap();
        assert_eq!(model["kind"], truth["kind"]);
        for (fact, real, said) in compare(made, model) {
            if items(model, "unknown").iter().any(|unknown| unknown["fact"] == fact) {
                unknown += 1;
            } else {
                assert_eq!(said, real, "{}: {fact} of {}", case.display(), made["name"]);
                right += 1;
            }
        }
    }
    if models.is_empty() {
        let checked = run_on("check", case, files);
        assert!(items(&checked, "findings").iter().any(|finding| finding["rule"] == "operator-refuses-resource"));
    }
    (right, unknown)
}

#[test]
#[ignore = "needs ../shared/operators"]
fn model_from_a_custom_resource_matches_real_operator_output() {
    let cases = recorded("model_from_a_custom_resource_matches_real_operator_output");
    let scores: Vec<(usize, usize)> = cases.iter().map(|case| score(case, &["resource.yaml"])).collect();
    let (right, unknown) = scores.iter().fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    assert!(unknown * 10 <= right, "{unknown} unknown, {right} right");
}

#[test]
#[ignore = "needs ../shared/operators"]
fn child_workloads_resolve_unknown_facts_without_duplicate_findings() {
    for case in recorded("child_workloads_resolve_unknown_facts_without_duplicate_findings") {
        let both = ["resource.yaml", "children.yaml"];
        assert_eq!(score(&case, &both).1, 0, "{}", case.display());
        let report = run_on("check", &case, &both);
        assert_eq!(report["summary"]["notJudged"], 0, "{}", case.display());
        let findings = items(&report, "findings");
        for finding in findings {
            assert!(finding["file"].as_str().unwrap().ends_with("resource.yaml"), "{finding}");
        }
        let identities: BTreeSet<&str> = findings.iter().map(|it| it["fingerprint"].as_str().unwrap()).collect();
        assert_eq!(identities.len(), findings.len(), "{}", case.display());
    }
}

#[test]
#[ignore = "needs ../shared/operators"]
fn child_workloads_alone_leave_quorum_and_maxmemory_unknown() {
    for case in recorded("child_workloads_alone_leave_quorum_and_maxmemory_unknown") {
        for model in items(&run_on("inspect", &case, &["children.yaml"]), "workloads") {
            assert!(model["quorum"].is_null() && model["maxmemory_bytes"].is_null(), "{}: {model}", case.display());
        }
    }
}

fn check(resource: &Value) -> Value {
    piped(&["check", "-", "--profile", "production", "-o", "json"], resource.to_string()).json()
}

fn inspect(resource: &Value) -> Value {
    piped(&["inspect", "-", "-o", "json"], resource.to_string()).json()["workloads"].take()
}

fn resource(kind: &str, spec: &Value) -> Value {
    let version = match kind {
        "RedisFailover" => "databases.spotahome.com/v1",
        "ValkeyCluster" => "valkey.io/v1alpha1",
        _ => "redis.redis.opstreelabs.in/v1beta2",
    };
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": "cart", "namespace": "shop"}, "spec": spec})
}

fn of_rule<'a>(report: &'a Value, rule: &str) -> Vec<&'a Value> {
    items(report, "findings").iter().filter(|finding| finding["rule"] == rule).collect()
}

fn opstree_config(limit: &str) -> Value {
    json!({"image": "quay.io/opstree/redis:v7.0.15", "resources": {"limits": {"memory": limit}}})
}

#[test]
fn a_finding_points_at_the_line_of_the_resource() {
    let report = plimsoll(&["check", FAILOVER, "-o", "json"]).json();
    conforms(&report, "check.schema.json");
    let finding = of_rule(&report, "maxmemory-above-ratio")[0];
    assert_eq!(finding["workload"]["kind"], "RedisFailover");
    assert_eq!((&finding["at"], &finding["line"]), (&json!("/spec/redis/customConfig/1"), &json!(11)));
    assert!(finding["message"].as_str().unwrap().starts_with("rfr-cart, spec.redis.customConfig[1]: "), "{finding}");
    let inspected = plimsoll(&["inspect", FAILOVER, "-o", "json"]).json();
    conforms(&inspected, "inspect.schema.json");
    assert_eq!(inspected["workloads"][0]["maxmemory_origin"]["at"], "/spec/redis/customConfig/1");
    assert_eq!(inspected["workloads"][1]["quorum"], 3);
}

#[test]
fn audit_of_a_dump_judges_operator_resources() {
    let report = plimsoll(&["audit", "--from-dump", FAILOVER, "-o", "json"]).json();
    assert_eq!(of_rule(&report, "maxmemory-above-ratio")[0]["at"], "/spec/redis/customConfig/1");
    assert_eq!(report["summary"]["notJudged"], 0);
}

#[test]
fn two_roles_that_share_a_field_have_a_finding_each() {
    let cluster = resource("RedisCluster", &json!({"clusterSize": 3, "kubernetesConfig": opstree_config("1Gi")}));
    let report = check(&cluster);
    let [leader, follower] = of_rule(&report, "maxmemory-missing")[..] else { panic!("{report}") };
    assert_eq!(leader["at"], "/spec/redisConfig/dynamicConfig");
    assert_ne!(leader["fingerprint"], follower["fingerprint"]);
    let markdown = piped(&["check", "-", "-o", "markdown"], cluster.to_string()).out;
    assert!(markdown.contains("leader)") || markdown.contains("leader\\)"), "{markdown}");
    assert!(markdown.matches("\n### ").count() == 1 && markdown.contains("also in RedisCluster"), "{markdown}");
}

#[test]
fn the_nodes_of_a_valkey_cluster_share_their_findings() {
    let report = check(&resource("ValkeyCluster", &json!({"shards": 3, "replicas": 1})));
    assert_eq!(report["summary"]["workloads"], 6);
    assert_eq!(of_rule(&report, "memory-limit-missing").len(), 1);
    assert!(of_rule(&report, "governing-service-missing").is_empty());
}

#[test]
fn advice_names_the_custom_resource_field_to_set() {
    let report =
        check(&resource("RedisReplication", &json!({"clusterSize": 3, "kubernetesConfig": opstree_config("1Gi")})));
    for (rule, start) in [
        ("pdb-missing", "set spec.pdb.enabled"),
        (
            "storage-ephemeral",
            "if it is deployed, first park its keys in a spare server (docs/moving-data.md); then set spec.storage.volumeClaimTemplate",
        ),
        ("exporter-missing", "set spec.redisExporter.enabled"),
    ] {
        let advice = of_rule(&report, rule)[0]["fix"]["description"].as_str().unwrap();
        assert!(advice.starts_with(&format!("{start} to ")), "{advice}");
    }
}

#[test]
fn custom_config_overrides_a_start_script_and_passwords_are_redacted() {
    let redis = json!({
        "command": ["sh", "-c", "exec redis-server /redis/redis.conf --maxmemory 900mb"],
        "customConfig": ["maxmemory 600mb", "requirepass hunter2", "masterauth hunter2 "],
    });
    for redis in [redis.clone(), json!({"customConfig": redis["customConfig"]})] {
        let failover = resource("RedisFailover", &json!({"redis": redis}));
        let models = inspect(&failover);
        assert_eq!(models[0]["maxmemory_bytes"], 600 << 20);
        assert!(!format!("{models}{}", check(&failover)).contains("hunter2"));
    }
}

#[test]
fn valkeys_config_beats_the_arguments_of_a_merged_container() {
    let server = json!({"name": "server", "args": ["--maxmemory", "900mb"]});
    let spec = json!({"shards": 1, "config": {"maxmemory": "600mb"}, "containers": [server]});
    assert_eq!(inspect(&resource("ValkeyCluster", &spec))[0]["maxmemory_bytes"], 600 << 20);
}

#[test]
fn opstree_config_from_an_annotation_depends_on_the_feature_gate() {
    let item = json!({"path": "redis-additional.conf", "fieldRef": {"fieldPath": "metadata.annotations['conf']"}});
    let mounts = json!({
        "volume": [{"name": "conf", "downwardAPI": {"items": [item]}}],
        "mountPath": [{"name": "conf", "mountPath": "/etc/redis/external.conf.d"}],
    });
    let mut redis =
        resource("Redis", &json!({"kubernetesConfig": opstree_config("1Gi"), "storage": {"volumeMount": mounts}}));
    redis["metadata"]["annotations"] = json!({"conf": "maxmemory 600mb\n"});
    assert!(inspect(&redis)[0]["unknown"][0]["needs"].as_str().unwrap().contains("GenerateConfigInInitContainer"));
    for (init, maxmemory) in [(json!([]), json!(600 << 20)), (json!([{"name": "init-config"}]), Value::Null)] {
        let owner = json!({"apiVersion": redis["apiVersion"], "kind": "Redis", "name": "cart", "controller": true});
        let child = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": "cart", "namespace": "shop", "ownerReferences": [owner]},
            "spec": {"template": {"spec": {"initContainers": init}}},
        });
        let models = inspect(&json!({"apiVersion": "v1", "kind": "List", "items": [redis, child]}));
        assert_eq!((&models[0]["maxmemory_bytes"], &models[0]["unknown"]), (&maxmemory, &json!([])));
    }
}

#[test]
fn redis_sentinel_resource_gives_its_replication_sentinel_topology() {
    let replication =
        resource("RedisReplication", &json!({"clusterSize": 3, "kubernetesConfig": opstree_config("1Gi")}));
    let watch =
        json!({"kubernetesConfig": opstree_config("64Mi"), "redisSentinelConfig": {"redisReplicationName": "cart"}});
    assert_eq!(inspect(&replication)[0]["topology"], "replication");
    let both = json!({"apiVersion": "v1", "kind": "List", "items": [replication, resource("RedisSentinel", &watch)]});
    assert_eq!(inspect(&both)[0]["topology"], "sentinel");
}

#[test]
fn an_ignored_rule_is_used_if_any_component_has_its_finding() {
    let mut failover = resource("RedisFailover", &json!({"sentinel": {"replicas": 2}}));
    failover["metadata"]["annotations"] = json!({"plimsoll.dev/ignore": "too-few-sentinels, probe-delay-short"});
    let report = check(&failover);
    assert!(of_rule(&report, "too-few-sentinels")[0]["suppressedBy"].is_string(), "{report}");
    let unused: Vec<&Value> = of_rule(&report, "ignore-unused").iter().map(|finding| &finding["subject"]).collect();
    assert_eq!(unused, ["probe-delay-short"]);
}

fn check_newest(resource: &Value) -> Value {
    piped(&["check", "-", "--profile", "production", "-o", "json"], resource.to_string()).json()
}

#[test]
fn opstree_takes_its_password_from_a_variable() {
    for (entry, missing) in [
        (json!({"name": "REDIS_PASSWORD", "value": "swordfish"}), 0),
        (json!({"name": "REDIS_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}), 0),
        (json!({"name": "REDIS_PASSWORD", "value": ""}), 1),
    ] {
        let report =
            check_newest(&resource("Redis", &json!({"kubernetesConfig": opstree_config("1Gi"), "env": [entry]})));
        assert_eq!(of_rule(&report, "auth-missing").len(), missing, "{report}");
    }
}

#[test]
fn sentinels_are_counted_per_custom_resource() {
    let embedded = json!({"image": "quay.io/opstree/redis-sentinel:v7.0.15", "size": 2});
    let replication = json!({"clusterSize": 3, "kubernetesConfig": opstree_config("1Gi"), "sentinel": embedded});
    let watch = json!({"clusterSize": 5, "kubernetesConfig": opstree_config("64Mi"),
        "redisSentinelConfig": {"redisReplicationName": "cart"}});
    let both = [resource("RedisReplication", &replication), resource("RedisSentinel", &watch)];
    let report = check_newest(&json!({"apiVersion": "v1", "kind": "List", "items": both}));
    let advice: BTreeSet<&str> =
        of_rule(&report, "quorum-not-majority").iter().map(|one| one["fix"]["description"].as_str().unwrap()).collect();
    assert_eq!(advice, ["set spec.sentinel.size to 3", "set the quorum to 3 (the majority of 5)"].into());
    assert_eq!(of_rule(&report, "too-few-sentinels")[0]["action"], "deny");
}

#[test]
fn a_valkey_cluster_counts_all_nodes_and_reports_a_written_password() {
    for name in ["requirepass", "primaryauth"] {
        let resources = json!({"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}});
        let spec = json!({"shards": 3, "replicas": 1, "resources": resources, "config": {name: "swordfish"}});
        let report = check_newest(&resource("ValkeyCluster", &spec));
        let advice = of_rule(&report, "memory-request-below-limit")[0]["fix"]["description"].as_str().unwrap();
        assert!(advice.contains("4608Mi more to schedule over 6 replicas"), "{advice}");
        assert_eq!(of_rule(&report, "password-in-plain-text")[0]["at"], format!("/spec/config/{name}"));
        assert!(!report.to_string().contains("swordfish"));
    }
}

#[test]
fn wrongly_typed_custom_resource_fields_do_not_crash() {
    let fields = [
        "redis",
        "sentinel",
        "bootstrapNode",
        "auth",
        "kubernetesConfig",
        "redisConfig",
        "redisLeader",
        "storage",
        "pdb",
        "clusterSize",
        "livenessProbe",
        "sidecars",
        "env",
        "shards",
        "replicas",
        "config",
        "containers",
        "persistence",
    ];
    let mut resources = Vec::new();
    for kind in ["RedisFailover", "Redis", "RedisReplication", "RedisCluster", "RedisSentinel", "ValkeyCluster"] {
        for value in [json!(null), json!(-1), json!("x\ny"), json!([[], 1, {"name": "server", "resources": [1]}])] {
            let inner: Value = ["resources", "replicas", "size", "command", "customConfig", "dynamicConfig", "image"]
                .into_iter()
                .map(|field| (field, value.clone()))
                .collect();
            for value in [value, inner] {
                let mut one = resource(kind, &fields.into_iter().map(|field| (field, value.clone())).collect());
                one["metadata"]["name"] = json!(format!("r{}", resources.len()));
                resources.push(one);
            }
        }
    }
    let report = check(&json!({"apiVersion": "v1", "kind": "List", "items": resources}));
    assert_eq!(report["summary"]["objects"], 48);
    assert!(report["summary"]["workloads"].as_u64().unwrap() >= 48, "{}", report["summary"]);
}

#[test]
fn a_start_file_that_the_owner_names_is_read() {
    let file = "tests/fixtures/operators/start-file.yaml";
    let inspected = plimsoll(&["inspect", file]).out;
    assert!(inspected.contains("55mb"), "{inspected}");
    let checked = plimsoll(&["check", file]).out;
    assert!(!checked.contains("maxmemory-missing") && !checked.contains("unknown-fact"), "{checked}");
}
