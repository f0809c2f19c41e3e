//! Start scripts beside a real shell and a real redis-server: what is believed of each is what that server had, or unknown.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use plimsoll::workload::{Fact, Role, Workload};
use serde_json::{Map, Value, json};

use crate::support::command::root;

/// The starts, and the maxmemory that redis-server 7.0.15 had after each; nothing where it did not come up.
fn starts() -> (BTreeMap<String, Value>, BTreeMap<String, Option<u64>>) {
    let read = |name: &str| std::fs::read_to_string(root().join("tests/data/starts").join(name)).unwrap();
    let cases = serde_json::from_str(&read("cases.json")).unwrap();
    (cases, serde_json::from_str(&read("servers.json")).unwrap())
}

fn name_of(path: &str) -> String {
    path.trim_matches('/').replace(['/', '.'], "-")
}

/// The manifest of a start, with its ConfigMaps: every file that it is not given is not known.
fn workload(case: &Value) -> Workload {
    let (mut volumes, mut mounts, mut surroundings) = (Vec::new(), Vec::new(), Snapshot::new());
    let none = Map::new();
    for (path, data) in case["cfg"].as_object().unwrap_or(&none) {
        let name = name_of(path);
        surroundings.insert_object(Arc::new(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "t"}, "data": data,
        })));
        volumes.push(
            json!({"name": name, "configMap": {"name": name, "defaultMode": case["mode"].as_i64().unwrap_or(0o755)}}),
        );
        mounts.push(json!({"name": name, "mountPath": path}));
    }
    let empty = case["empty"].as_array().cloned().unwrap_or_else(|| vec![json!("/pl/data")]);
    for path in empty.iter().filter_map(Value::as_str) {
        volumes.push(json!({"name": name_of(path), "emptyDir": {}}));
        mounts.push(json!({"name": name_of(path), "mountPath": path}));
    }
    let mut container = json!({
        "name": "redis", "image": case["image"].as_str().unwrap_or("redis:7.0"), "workingDir": "/pl/data",
        "volumeMounts": mounts, "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
    });
    for field in ["command", "args", "env", "envFrom", "lifecycle", "workingDir", "securityContext"] {
        if !case[field].is_null() {
            container[field] = case[field].clone();
        }
    }
    let object = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "r", "namespace": "t"},
        "spec": {"containers": [container], "volumes": volumes},
    });
    Workload::read(&object, &surroundings).unwrap_or_else(|| panic!("no Redis: {case}"))
}

#[test]
fn modelled_maxmemory_matches_a_real_server() {
    let (cases, servers) = starts();
    let mut known = 0;
    for (name, case) in &cases {
        let Some(had) = servers[name] else { continue };
        let workload = workload(case);
        let Some(container) = workload.servers().next() else {
            assert!(workload.containers.iter().any(|container| container.role == Role::Unknown), "{name}");
            continue;
        };
        let config = container.config.as_ref().unwrap();
        assert!(!config.problems.iter().any(|problem| problem.certain), "{name}: {:?}", config.problems);
        // A variable that only the image sets can't be seen: a value that is said to be assumed is no false belief.
        if case["image_env"].is_object() && workload.to_json()["assumed"][0]["fact"] == "maxmemory_bytes" {
            continue;
        }
        let believed = match &config.maxmemory {
            Fact::Set(setting) => setting.value,
            Fact::Unset => 0,
            Fact::Unknown(_) => continue,
        };
        assert_eq!(believed, had, "{name}: {case}");
        known += 1;
    }
    // It must not become vague.
    assert!(known >= 100, "only {known} of {} are known", cases.len());
}

/// The first workload of a manifest among its other objects.
fn read(name: &str) -> Workload {
    let path = root().join("tests/fixtures/starts").join(name).with_extension("yaml");
    let objects: Vec<Arc<Value>> = crate::support::releases::documents(&std::fs::read_to_string(path).unwrap())
        .into_iter()
        .map(Arc::new)
        .collect();
    let surroundings = Snapshot::complete(&objects);
    objects.iter().find_map(|object| Workload::read(object, &surroundings)).unwrap()
}

#[test]
fn maxmemory_and_quorum_are_read_from_startup_script_fixtures() {
    let mb = |megabytes: u64| Some(megabytes << 20);
    for (name, maxmemory) in [
        ("arithmetic", mb(768)),
        ("bitnami-overrides", mb(100)),
        ("branches-differ", None),
        ("echo-relative", mb(900)),
        ("env-chain", mb(700)),
        ("given-script-exec-args", mb(900)),
        ("heredoc-server", mb(900)),
        ("init-cp", mb(900)),
        ("inline-positional-args", mb(900)),
        ("master-replica-branch", Some(0)),
        ("path-in-script-variable", mb(900)),
        ("server-gets-args", mb(900)),
        ("server-in-function", mb(900)),
        ("sub-path-expr", mb(100)),
    ] {
        let workload = read(name);
        let config = workload.servers().next().unwrap().config.as_ref().unwrap();
        let found = match &config.maxmemory {
            Fact::Set(setting) => Some(setting.value),
            Fact::Unset => Some(0),
            Fact::Unknown(_) => None,
        };
        assert_eq!(found, maxmemory, "{name}");
    }
    let quorum = read("init-echo-monitor").sentinels.unwrap().quorum;
    assert_eq!(quorum.value().map(|setting| setting.value), Some(2));
}

/// What is believed of maxmemory, in megabytes; nothing where it is unknown.
fn megabytes(case: &Value) -> Option<u64> {
    let workload = workload(case);
    let config = workload.servers().next()?.config.as_ref()?;
    match &config.maxmemory {
        Fact::Set(setting) => Some(setting.value >> 20),
        Fact::Unset => Some(0),
        Fact::Unknown(_) => None,
    }
}

#[test]
fn script_writes_respect_the_security_context() {
    let script = "cp /cfg/redis.conf /etc/r.conf || exec redis-server --maxmemory 1mb; exec redis-server /etc/r.conf";
    let case = |context: Value| {
        json!({
            "command": ["sh", "-c", script], "cfg": {"/cfg": {"redis.conf": "maxmemory 900mb"}}, "securityContext": context,
        })
    };
    assert_eq!(megabytes(&case(json!({}))), Some(900));
    assert_eq!(megabytes(&case(json!({"readOnlyRootFilesystem": true}))), Some(1));
    // Who may write to /etc is the image's.
    assert_eq!(megabytes(&case(json!({"runAsUser": 1000}))), None);
}

#[test]
fn script_execution_respects_the_file_mode() {
    let case = |mode: Value| {
        json!({
            "command": ["sh", "-c", "/cfg/set.sh; exec redis-server /pl/data/r.conf"],
            "cfg": {"/cfg": {"set.sh": "echo 'maxmemory 5mb' > /pl/data/r.conf"}}, "mode": mode,
        })
    };
    assert_eq!(megabytes(&case(json!(0o755))), Some(5));
    assert_eq!(megabytes(&case(json!(0o644))), None);
    // Were it never run, nothing would come up.
    let last = json!({"command": ["/cfg/s.sh"], "cfg": {"/cfg": {"s.sh": "exec redis-server --maxmemory 5mb"}}, "mode": 0o644});
    assert_eq!(megabytes(&last), Some(5));
}

/// Neither shell scripts nor programs are taken to be where no image of Docker Hub has them, unless something installs them.
#[test]
fn maxmemory_is_unknown_if_the_script_needs_a_program_the_image_lacks() {
    let with = |image: &str, before: &str| {
        let script = format!("{before}envsubst < /cfg/t.conf > /pl/data/r.conf; exec redis-server /pl/data/r.conf");
        let cfg = json!({"/cfg": {"t.conf": "maxmemory 5mb"}});
        megabytes(&json!({"image": image, "command": ["sh", "-c", script], "cfg": cfg}))
    };
    assert_eq!(with("redis:7.2", ""), None);
    assert_eq!(with("registry.example/base/redis:1", ""), Some(5));
    assert_eq!(with("redis:7.2", "apt-get install -y gettext-base; "), Some(5));
    let by_bash = |image: &str| {
        let script = "bash -c 'echo maxmemory 5mb > /pl/data/r.conf'; exec redis-server /pl/data/r.conf";
        megabytes(&json!({"image": image, "command": ["sh", "-c", script]}))
    };
    assert_eq!((by_bash("redis:7.2"), by_bash("redis:7.2-alpine")), (Some(5), None));
}

/// What runs beside the server may change its file before it reads it, and its configuration afterwards.
#[test]
fn maxmemory_is_unknown_if_a_sidecar_or_probe_may_change_it() {
    let others = |script: &str, probe: &str| {
        let container = json!({
            "name": "redis", "image": "redis:7.2", "volumeMounts": [{"name": "shared", "mountPath": "/shared"}],
            "command": ["sh", "-c", "echo 'maxmemory 5mb' > /shared/redis.conf; exec redis-server /shared/redis.conf"],
            "livenessProbe": {"exec": {"command": ["sh", "-c", probe]}},
        });
        let other = json!({
            "name": "other", "image": "busybox", "volumeMounts": [
                {"name": "shared", "mountPath": "/there"}, {"name": "scripts", "mountPath": "/scripts"},
            ],
            "command": ["sh", "-c", script],
        });
        let volumes =
            json!([{"name": "shared", "emptyDir": {}}, {"name": "scripts", "configMap": {"name": "scripts"}}]);
        let object = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "r", "namespace": "t"},
            "spec": {"containers": [container, other], "volumes": volumes},
        });
        let mut surroundings = Snapshot::new();
        surroundings.insert_object(Arc::new(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "scripts", "namespace": "t"},
            "data": {"set.sh": "redis-cli CONFIG SET maxmemory 1gb", "get.sh": "redis-cli config get maxmemory"},
        })));
        let workload = Workload::read(&object, &surroundings).unwrap();
        let config = workload.servers().next().unwrap().config.as_ref().unwrap();
        matches!(&config.maxmemory, Fact::Set(setting) if setting.value == 5 << 20)
    };
    assert!(others("cat /there/redis.conf; sleep 9", "redis-cli ping"));
    assert!(others("/scripts/get.sh", "/scripts/get.sh"));
    assert!(!others("sleep 1; echo 'maxmemory 1gb' >> /there/redis.conf", "redis-cli ping"));
    assert!(!others("F=redis; echo 'maxmemory 1gb' >> /there/$F.conf", "redis-cli ping"));
    assert!(others("F=notes; echo 'maxmemory 1gb' >> /there/$F.txt", "redis-cli ping"));
    assert!(!others("sh /scripts/set.sh", "redis-cli ping"));
    assert!(!others("sleep 9", "/scripts/set.sh"));
}
