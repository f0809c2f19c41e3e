//! Each spelling of a path gives what the plain path gives.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::random::Random;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, in_namespace, read_memory, statefulset};

const OVERRIDES: &str = "/opt/bitnami/redis/mounted-etc/overrides.conf";

fn server() -> StatefulSet {
    statefulset("cart").namespace("shop")
}

fn conf() -> Value {
    json!({"configMap": {"name": "conf"}})
}

fn namespace_with_file(lines: &str) -> Namespace {
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.snapshot.insert_object(Arc::new(in_namespace(config_map("conf", lines), "shop")));
    namespace
}

/// Returns the findings, the answer, and what the patch has made of the server's memory and start.
fn outcome(object: &Value, lines: &str) -> String {
    let mut namespace = namespace_with_file(lines);
    let rules: Vec<String> = namespace.judge(object).iter().map(|judged| judged.finding.rule.to_string()).collect();
    let (stored, verdict) = namespace.apply(object, None);
    let pod = &stored["spec"]["template"];
    let (memory, annotations) = (read_memory(pod), &pod["metadata"]["annotations"]);
    format!("{rules:?}\n{:?}\n{:?}\n{memory:?}\n{annotations}", verdict.denial, verdict.warnings)
}

fn plain_servers() -> Vec<Value> {
    let reading = |file: &str| server().args(&["redis-server", file]);
    let bitnami = || {
        let variables = json!([{"name": "ALLOW_EMPTY_PASSWORD", "value": "yes"}]);
        server().image("bitnamilegacy/redis:7.4").container("env", variables).volume("conf", OVERRIDES, conf())
    };
    let items = json!({"name": "conf", "items": [{"key": "redis.conf", "path": "main/server.conf"}]});
    let servers = [
        reading("/etc/redis/redis.conf").volume("conf", "/etc/redis", conf()),
        reading("/etc/redis/absent.conf").volume("conf", "/etc/redis", conf()),
        reading("/run/redis/redis.conf").volume("conf", "/run/redis", conf()),
        reading("/var/run/redis/redis.conf").volume("conf", "/run/redis", conf()),
        reading("/etc/redis/redis.conf").file("conf", "/etc/redis/redis.conf", conf()),
        reading("/conf/main/server.conf").volume("conf", "/conf", json!({"configMap": items})),
        reading("/conf/main/server.conf").volume(
            "conf",
            "/conf",
            json!({"projected": {"sources": [{"configMap": items}]}}),
        ),
        server().volume("conf", "/usr/local/etc/redis", conf()),
        server().args(&["--appendonly", "yes"]).claim("data", "/data", "8Gi"),
        server().args(&["--dir", "/data"]).claim("data", "/srv/redis", "8Gi"),
        bitnami().container("volumeMounts", json!([{"name": "conf", "mountPath": OVERRIDES, "subPath": "redis.conf"}])),
        bitnami()
            .container("volumeMounts", json!([{"name": "conf", "mountPath": OVERRIDES, "subPathExpr": "redis.conf"}])),
    ];
    servers.map(StatefulSet::build).into()
}

/// Returns another spelling that the API server accepts. Only a `mountPath` may be absolute or contain `..`.
fn respell(path: &str, random: &mut Random) -> String {
    let is_mount_path = path.starts_with('/');
    let mut spelt = random.pick(&["", "./"]).to_owned();
    if is_mount_path {
        spelt += random.pick(&["", "/", "//", "/tmp/../"]);
        if path.starts_with("/run/") {
            spelt += random.pick(&["", "var/"]);
        }
    }
    spelt += &path.trim_start_matches('/').replace('/', random.pick(&["/", "//", "/./"]));
    spelt + random.pick(&["", "/", "/."])
}

fn respell_all(value: &mut Value, random: &mut Random) {
    match value {
        Value::Array(items) => {
            for item in items {
                respell_all(item, random);
            }
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                if ["mountPath", "subPath", "subPathExpr", "path"].contains(&key.as_str()) {
                    *field = respell(field.as_str().unwrap(), random).into();
                } else {
                    respell_all(field, random);
                }
            }
        }
        _ => {}
    }
}

#[test]
fn each_spelling_gives_what_the_plain_path_gives() {
    let mut random = Random::for_test(5);
    for plain in plain_servers() {
        for lines in ["maxmemory 200mb\n", "hz 20\n"] {
            let expected = outcome(&plain, lines);
            for _ in 0..6 {
                let mut spelt = plain.clone();
                respell_all(&mut spelt, &mut random);
                assert_eq!(outcome(&spelt, lines), expected, "{spelt}");
            }
        }
    }
}

#[test]
fn a_file_below_var_run_is_read_through_run() {
    let object = server().args(&["redis-server", "/run/redis/redis.conf"]).volume("conf", "/var/run/redis", conf());
    let (stored, verdict) = namespace_with_file("maxmemory 200mb\n").apply(&object.build(), None);
    assert_eq!((verdict.denial, read_memory(&stored["spec"]["template"])[2]), (None, "-"));
}

#[test]
fn only_a_mount_that_can_supply_a_shell_hides_the_missing_one() {
    let host = || json!({"hostPath": {"path": "/opt/tools"}});
    for (shell, folder, source, is_missing) in [
        ("sh", "/usr/local/etc/redis", conf(), true),
        ("sh", "/usr/share/zoneinfo", host(), true),
        ("sh", "/usr/bin/redis-tool", host(), true),
        ("sh", "/usr/sbin", conf(), true),
        ("sh", "/usr/local/sbin", json!({"emptyDir": {}}), true),
        ("/bin/sh", "/usr/local/sbin", host(), true),
        ("sh", "/usr/local/sbin", host(), false),
        ("sh", "bin//sh", host(), false),
        ("/bin/sh", "/usr/bin/sh", host(), false),
        ("/tools/sh", "/tools", host(), false),
    ] {
        let set = server().image("dhi.io/redis:8.8").command(&[shell, "-c", "exec redis-server --protected-mode no"]);
        let found = outcome(&set.volume("extra", folder, source).build(), "hz 20\n");
        assert_eq!(found.contains("this image has no shell"), is_missing, "{shell} with {folder}: {found}");
    }
}
