//! Findings on the releases of known charts name values; facts of one cause are one finding.

use std::sync::Arc;

use plimsoll::engine::Verdict;
use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll};
use crate::support::namespace::Namespace;
use crate::support::releases::{documents, rendered_charts};
use crate::support::statefulset::statefulset;

const BITNAMI: &str = include_str!("../../fixtures/releases/bitnami-standalone.yaml");
const RULES: [&str; 4] =
    ["maxmemory-missing", "maxmemory-above-ratio", "maxmemory-policy-missing", "memory-request-below-limit"];

/// Scripts, configuration and StatefulSet of a release of Bitnami's chart.
fn release() -> [Value; 3] {
    let [scripts, config, _service, mut set] = documents(BITNAMI).try_into().unwrap();
    set["metadata"]["labels"] = json!({"helm.sh/chart": "redis-23.1.1", "app.kubernetes.io/component": "master"});
    [scripts, config, set]
}

fn namespace_of(profile: &str, [scripts, config, _]: &[Value; 3]) -> Namespace {
    let mut namespace = Namespace::with_only(profile, &RULES);
    namespace.snapshot.insert_object(Arc::new(scripts.clone()));
    namespace.snapshot.insert_object(Arc::new(config.clone()));
    namespace
}

fn create(profile: &str, release: &[Value; 3]) -> Verdict {
    namespace_of(profile, release).apply(&release[2], None).1
}

fn append(config_map: &mut Value, key: &str, line: &str) {
    config_map["data"][key] = json!(format!("{}{line}\n", config_map["data"][key].as_str().unwrap()));
}

#[test]
fn denial_names_the_helm_key_that_sets_maxmemory() {
    let denial = |release: &[Value; 3]| create("production", release).denial.unwrap();
    for (file, key) in [("master.conf", "master.configuration"), ("redis.conf", "commonConfiguration")] {
        let mut release = release();
        append(&mut release[1], file, "maxmemory 960mb");
        let expected = format!(
            "set `maxmemory 768mb` in {key}, or set master.resources.requests.memory and master.resources.limits.memory to 1280Mi"
        );
        assert!(denial(&release).contains(&expected), "{}", denial(&release));
    }
    let mut release = release();
    let script = release[0]["data"]["start-master.sh"].as_str().unwrap();
    release[0]["data"]["start-master.sh"] = json!(script.replace("exec ", "ARGS+=(--maxmemory 960mb)\nexec "));
    assert!(denial(&release).contains("set `[--maxmemory, 768mb]` in master.extraFlags"), "{}", denial(&release));
}

#[test]
fn running_server_warning_names_helm_values_and_why_the_fix_is_withheld() {
    let release = release();
    let mut stored = Arc::new(release[2].clone());
    assert_eq!(namespace_of("baseline", &release).apply(&release[2], Some(&stored)).1.warnings, [""; 0]);
    Arc::make_mut(&mut stored)["metadata"]["labels"]["team"] = json!("web");
    let told = namespace_of("baseline", &release).apply(&release[2], Some(&stored)).1.warnings.join("\n");
    assert!(told.contains("as before: ledger-master: maxmemory-missing, memory-request-below-limit;"), "{told}");

    let mut namespace = namespace_of("baseline", &release);
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "ledger-master-0", "namespace": "shop"}});
    namespace.snapshot.insert_object(Arc::new(pod));
    let told = namespace.apply(&release[2], None).1.warnings.join("\n");
    assert!(told.contains("set `maxmemory 768mb` in master.configuration (Helm values of redis)"), "{told}");
    assert!(!told.contains("` to master.conf") && told.contains("not applied: Pod ledger-master-0 runs"), "{told}");
    assert_eq!(told.matches("or run `plimsoll adopt`").count(), 1, "{told}");

    let mut larger = release[2].clone();
    larger["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!("2Gi");
    let told = namespace_of("baseline", &release).apply(&larger, Some(&stored)).1.warnings.join("\n");
    assert!(told.contains("set master.resources.requests.memory and master.resources.limits.memory to 2Gi"), "{told}");
    assert_eq!(told.matches("or annotate plimsoll.dev/adopt=true").count(), 1, "{told}");
    // A warning holds 256 bytes, so the longer advice goes on in a second one.
    assert_eq!(told.matches("\nmemory-request-below-limit: ").count(), 2, "{told}");
    assert!(told.contains("not applied: it might then fit on no node"), "{told}");
}

#[test]
fn denial_names_no_helm_key_for_a_config_map_outside_the_chart() {
    let mut release = release();
    append(&mut release[1], "master.conf", "maxmemory 960mb");
    release[1]["metadata"]["name"] = json!("tuned");
    release[2]["spec"]["template"]["spec"]["volumes"][1]["configMap"]["name"] = json!("tuned");
    let denial = create("production", &release).denial.unwrap();
    assert!(denial.contains("lower maxmemory to 768mb") && !denial.contains("master.configuration"), "{denial}");
}

/// Public releases with a key for maxmemory that their findings have to name, and one for the limit. An empty one is
/// not checked.
const PUBLIC: [(&str, &str, &str); 21] = [
    ("airflow", "chart airflow has no value for it", ""),
    ("airflow-community", "master.configmap", "master.resources"),
    ("argocd-helm-ha", "redis.config.maxmemory", "redis.resources"),
    ("bitnami-keydb", "in commonConfiguration (keep `appendonly yes`, `save", "replica.resources"),
    ("bitnami-redis-cluster", "redis.configmap", "redis.resources"),
    ("bitnami-redis-replication", "replica.configuration", "master.resources"),
    ("bitnami-redis-sentinel", "replica.configuration", "replica.resources"),
    ("bitnami-valkey-standalone", "primary.configuration", "primary.resources"),
    ("cloudpirates-redis-standalone", "extraConfig", "set resources.requests"),
    ("cloudpirates-valkey-standalone", "config.maxMemory", "set resources.requests"),
    ("dify", "replica.configuration", "replica.resources"),
    ("enapter-keydb", "`[maxmemory: 384mb]` in configExtraArgs", "set resources.requests"),
    ("falcosidekick", "", "webui.redis.resources"),
    ("gitea-subchart", "valkey.configmap", "valkey.resources"),
    ("groundhog2k-redis", "redisConfig", "set resources.requests"),
    ("groundhog2k-valkey", "valkeyConfig", "set resources.requests"),
    ("harbor-head", "has no value for it", "redis.internal.resources"),
    ("pascaliske-redis", "`[--maxmemory, 384mb]` in extraArgs", "set resources.requests"),
    ("redis-ha", "redis.config.maxmemory", "redis.resources"),
    ("superset-subchart", "master.configuration", "master.resources"),
    ("valkey-helm-standalone", "valkeyConfig", "set resources.requests"),
];

#[test]
#[ignore = "needs ../shared/charts"]
fn check_names_the_values_of_public_charts() {
    let releases = rendered_charts("check_names_the_values_of_public_charts");
    for (name, maxmemory, limit) in PUBLIC.into_iter().filter(|_| !releases.is_empty()) {
        let release = releases.iter().find(|release| release.name == name).unwrap();
        let told = plimsoll(&["check", "--profile", "production", "-o", "json", release.path.to_str().unwrap()]).out;
        assert!(told.contains(maxmemory) && told.contains(limit), "{name}: {told}");
        assert!(!name.contains("sentinel") || !told.contains("master.configuration"), "{name}: it has no effect");
    }
}

#[test]
fn unknown_facts_with_the_same_cause_are_merged_into_one_finding() {
    let set = statefulset("cart").args(&["/conf/redis.conf"]);
    let set = set.volume("conf", "/conf", json!({"secret": {"secretName": "cart"}})).build_as("Deployment");
    let checked = piped(&["check", "-o", "json", "-"], set.to_string()).json();
    let mut unknown = checked["findings"].as_array().unwrap().clone();
    unknown.retain(|finding| finding["rule"] == "unknown-fact");
    assert_eq!(unknown.len(), 1, "{unknown:#?}");
    assert_eq!(unknown[0]["subject"], "maxmemory_bytes");
    let message = unknown[0]["message"].as_str().unwrap();
    assert!(message.starts_with("cannot determine maxmemory, maxmemory-policy, persistence: "), "{message}");
    let inspected = piped(&["inspect", "-o", "json", "-"], set.to_string()).json();
    assert_eq!(inspected["workloads"][0]["unknown"].as_array().unwrap().len(), 4, "{inspected}");
}
