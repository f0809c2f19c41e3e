use std::sync::Arc;

use serde_json::{Value, json};

use crate::kubernetes::Snapshot;
use crate::workload::{Delivery, Fact, Role, Workload};

/// A script that the interpreter can't follow, because it uses `eval` on unknown text.
const TANGLED: &str = "cp /c/redis.conf /data/redis.conf; eval \"$(hostname -I)\"";

/// Returns a script that is long enough to exhaust the work budget.
fn build_over_budget_script() -> String {
    format!("cp /c/redis.conf /data/redis.conf; {}", "true; ".repeat(4000))
}

/// Builds a Pod whose init container runs `script` to create the server's configuration file.
fn pod(script: &str) -> Value {
    let mounts = json!([{"name": "c", "mountPath": "/c"}, {"name": "data", "mountPath": "/data"}]);
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {
        "initContainers": [{"name": "init", "image": "redis:7.4", "command": ["sh", "-c", script], "volumeMounts": mounts}],
        "containers": [{
            "name": "redis", "image": "redis:7.4", "command": ["redis-server"], "args": ["/data/redis.conf"],
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }],
        "volumes": [
            {"name": "c", "configMap": {"name": "c"}},
            {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
            {"name": "extra", "secret": {"secretName": "extra"}},
            {"name": "tls", "secret": {"secretName": "tls"}},
        ],
    }})
}

fn read(pod: &Value, conf: &str) -> Workload {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"redis.conf": conf}});
    Workload::read(pod, &Snapshot::complete([&Arc::new(map)])).unwrap()
}

/// Returns the server's maxmemory in MiB, or 0 if it is unset; `None` if it is unknown.
fn read_maxmemory_mib(pod: &Value, conf: &str) -> Option<u64> {
    match &read(pod, conf).containers[0].config.as_ref()?.maxmemory {
        Fact::Set(setting) => Some(setting.value >> 20),
        Fact::Unset => Some(0),
        Fact::Unknown(_) => None,
    }
}

#[test]
fn assumes_maxmemory_is_unset_if_no_text_names_it() {
    for script in [TANGLED, &build_over_budget_script()] {
        let workload = read(&pod(script), "# maxmemory 1gb\nmaxmemory 0\nmaxmemory-policy volatile-lru\n");
        let (server, model) = (&workload.containers[0], workload.to_json());
        assert!(server.config.as_ref().unwrap().maxmemory.is_unset(), "{script}");
        assert_eq!(server.delivery, Delivery::Args);
        assert_eq!(model["assumed"][0]["fact"], "maxmemory_bytes");
        assert_eq!(model["unknown"][0]["fact"], "maxmemory_policy");
        let proven = workload.to_model_with_assumed_facts_unknown().unwrap();
        assert!(proven.containers[0].config.as_ref().unwrap().maxmemory.is_unknown());
    }
}

#[test]
fn takes_maxmemory_from_the_final_option_but_not_from_a_file() {
    for script in [TANGLED, &build_over_budget_script()] {
        let mut pod = pod(script);
        assert_eq!(read_maxmemory_mib(&pod, "maxmemory 1gb"), None, "{script}");
        pod["spec"]["containers"][0]["args"] = json!(["/data/redis.conf", "--maxmemory", "384mb"]);
        assert_eq!(read_maxmemory_mib(&pod, "maxmemory 0"), Some(384), "{script}");
    }
}

#[test]
fn maxmemory_stays_unknown_if_configuration_may_be_hidden() {
    let from_secret = |name: &str| json!([{"name": name, "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}}]);
    let with_mount = |name: &str| {
        let mut mounts = pod("")["spec"]["initContainers"][0]["volumeMounts"].clone();
        mounts.as_array_mut().unwrap().push(json!({"name": name, "mountPath": format!("/{name}")}));
        mounts
    };
    let after = |line: &str| json!(["sh", "-c", format!("{TANGLED}; {line}")]);
    for (field, value, expected) in [
        ("env", from_secret("REDIS_PASSWORD"), Some(0)),
        ("volumeMounts", with_mount("tls"), Some(0)),
        ("env", from_secret("EXTRA"), None),
        ("env", json!([{"name": "REDIS_MAXMEMORY", "value": "1gb"}]), None),
        ("envFrom", json!([{"secretRef": {"name": "s"}}]), None),
        ("envFrom", json!([{"configMapRef": {"name": "absent"}}]), None),
        ("volumeMounts", with_mount("extra"), None),
        ("image", json!("registry.example/team/prepare:1"), None),
        ("command", after("wget -O- http://config/a >> /data/redis.conf"), None),
        ("command", after("echo include /data/mine.conf >> /data/redis.conf"), None),
    ] {
        let mut pod = pod(TANGLED);
        pod["spec"]["initContainers"][0][field] = value.clone();
        assert_eq!(read_maxmemory_mib(&pod, ""), expected, "{field}: {value}");
    }
    let mut injected = pod(TANGLED);
    injected["metadata"]["annotations"] = json!({"vault.hashicorp.com/agent-inject": "true"});
    assert_eq!(read_maxmemory_mib(&injected, ""), None);
    let mut unmade = pod(TANGLED);
    unmade["spec"]["containers"][0]["args"] = json!(["/data/left-by-somebody.conf"]);
    assert_eq!(read_maxmemory_mib(&unmade, ""), None);
}

#[test]
fn maxmemory_stays_unknown_if_a_secret_or_placeholder_may_set_it() {
    for (script, key, expected) in [
        ("echo \"requirepass $REDIS_AUTH\" >> /data/redis.conf", "k", Some(0)),
        ("echo \"requirepass $REDIS_AUTH\" >> /data/redis.conf", "config", None),
        ("echo \"$REDIS_AUTH\" >> /data/redis.conf", "k", None),
    ] {
        let mut pod = pod(&format!("{TANGLED}\n{script}"));
        let from = json!({"secretKeyRef": {"name": "s", "key": key}});
        pod["spec"]["initContainers"][0]["env"] = json!([{"name": "REDIS_AUTH", "valueFrom": from}]);
        assert_eq!(read_maxmemory_mib(&pod, ""), expected, "{script} of {key}");
    }
    assert_eq!(read_maxmemory_mib(&pod(TANGLED), "port 6379\n<path:kv/cache#lines>"), None);
    let mut open = pod(TANGLED);
    open["spec"]["containers"][0]["args"] = json!(["/data/redis.conf", "${FLAGS}"]);
    assert_eq!(read_maxmemory_mib(&open, ""), None);
}

#[test]
fn an_exhausted_budget_does_not_turn_other_containers_into_servers() {
    let mut pod = pod(&build_over_budget_script());
    pod["spec"]["containers"].as_array_mut().unwrap().extend([
        json!({"name": "b", "image": "redis:7.4", "command": ["redis-sentinel", "/data/sentinel.conf"]}),
        json!({"name": "c", "image": "redis:7.4", "command": ["sh", "-c", "redis-cli ping"], "ports": [{"containerPort": 6379}]}),
    ]);
    let roles: Vec<Role> = read(&pod, "").containers.iter().map(|container| container.role).collect();
    assert_eq!(roles, [Role::Server, Role::Sentinel, Role::Unknown]);
}
