//! Turning the append-only file on is refused until the owner confirms that the running server has written it.

use std::process::Command;
use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use serde_json::{Value, json};

use crate::support::control_plane::programs::pinned;
use crate::support::control_plane::{PATIENCE, run, wait_until};
use crate::support::left_out::left_out;
use crate::support::namespace::Namespace;
use crate::support::operators::{edited, resource};
use crate::support::redis::Redis;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, in_namespace, statefulset};

const RULE: &str = "aof-enabled-over-rdb";
const CONFIRMATION: &str = "plimsoll.dev/aof-written";

fn ledger(args: &[&str]) -> StatefulSet {
    statefulset("ledger").namespace("web").args(args).claim("data", "/data", "8Gi")
}

fn reader() -> Value {
    ledger(&["/conf/redis.conf"]).volume("conf", "/conf", json!({"configMap": {"name": "conf"}})).build()
}

fn conf(lines: &str, version: &str) -> Value {
    let mut conf = in_namespace(config_map("conf", &format!("maxmemory 300mb\ndir /data\n{lines}\n")), "web");
    conf["metadata"]["resourceVersion"] = json!(version);
    conf
}

fn annotated(object: &Value, key: &str, value: &str) -> Value {
    let mut object = object.clone();
    object["metadata"]["annotations"][key] = json!(value);
    object
}

fn at_generation(mut object: Value, generation: u64) -> Value {
    object["metadata"]["generation"] = json!(generation);
    object
}

/// Returns the denial of an update for this rule under the default settings; empty if there is none.
fn deny(old: &Value, new: &Value, others: &[&Value]) -> String {
    let mut namespace = Namespace::new(TestSettings::recommended());
    let stored: Vec<_> = others.iter().copied().chain([old]).cloned().map(Arc::new).collect();
    namespace.snapshot = Snapshot::complete(&stored);
    let (_, verdict) = namespace.apply(new, Some(&Arc::new(old.clone())));
    verdict.denial.filter(|denial| denial.contains(RULE)).unwrap_or_default()
}

#[test]
fn a_workload_is_refused_until_it_is_confirmed_and_again_at_a_later_switch() {
    let (off, on) = (ledger(&[]).build(), ledger(&["--appendonly", "yes"]).build());
    let stored = at_generation(off.clone(), 4);
    let denial = deny(&stored, &on, &[]);
    assert!(denial.contains("kubectl -n web exec pod/ledger-0 -c redis -- sh -c 'redis-cli config set"), "{denial}");
    assert!(denial.contains(&format!("kubectl -n web annotate --overwrite statefulset/ledger {CONFIRMATION}=4")));
    assert_eq!(deny(&annotated(&stored, CONFIRMATION, "4"), &on, &[]), "");
    assert_eq!(deny(&stored, &annotated(&on, CONFIRMATION, "4"), &[]), "");

    let switched_back = annotated(&at_generation(off, 6), CONFIRMATION, "4");
    assert!(deny(&switched_back, &annotated(&on, CONFIRMATION, "4"), &[]).contains(&format!("{CONFIRMATION}=6")));
    for (key, value) in [(CONFIRMATION, "true"), (CONFIRMATION, "99"), ("plimsoll.dev/ignore", RULE)] {
        assert_ne!(deny(&annotated(&stored, key, value), &annotated(&on, key, value), &[]), "", "{key}: {value}");
    }
}

#[test]
fn a_config_map_is_refused_until_each_reader_is_confirmed_for_its_version() {
    let (off, on) = (conf("appendonly no", "70"), conf("appendonly yes", "70"));
    assert!(deny(&off, &on, &[&reader()]).contains(&format!("statefulset/ledger {CONFIRMATION}=70")));
    let confirmed = annotated(&reader(), CONFIRMATION, "70");
    assert_eq!(deny(&off, &on, &[&confirmed]), "");
    assert_ne!(deny(&conf("appendonly no", "71"), &on, &[&confirmed]), "");

    let denial = deny(&off, &on, &[&confirmed, &edited(&reader(), "metadata: {name: other}")]);
    assert!(denial.contains("statefulset/other") && !denial.contains("statefulset/ledger"), "{denial}");
}

#[test]
fn a_variable_from_a_config_map_is_refused_too() {
    let set = statefulset("ledger").namespace("web").claim("data", "/data", "8Gi").args(&["--appendonly", "$(AOF)"]);
    let set = set.container("envFrom", json!([{"configMapRef": {"name": "conf"}}])).build();
    let [off, on] = ["no", "yes"].map(|value| edited(&conf("", "70"), &format!("data: {{AOF: '{value}'}}")));
    assert!(deny(&off, &on, &[&set]).contains(&format!("{CONFIRMATION}=70")));
}

#[test]
fn a_switch_passes_if_no_loss_is_proven() {
    let (off, on) = (conf("appendonly no", "70"), conf("appendonly yes", "70"));
    assert_eq!(deny(&off, &on, &[&annotated(&reader(), "plimsoll.dev/purpose", "cache")]), "");
    for (old, new) in [
        ("save \"\"", "appendonly yes"),
        ("appendonly yes", "appendonly yes\nhz 20"),
        ("include /secret/more.conf", "appendonly yes"),
        ("appendonly no", "appendonly yes\ninclude /secret/more.conf"),
    ] {
        let set = ledger(&["/conf/redis.conf"]).volume("conf", "/conf", json!({"configMap": {"name": "conf"}}));
        let set = set.volume("secret", "/secret", json!({"secret": {"secretName": "more"}})).build();
        assert_eq!(deny(&conf(old, "70"), &conf(new, "70"), &[&set]), "", "{old}, then {new}");
    }
    let [off, on] = ["no", "yes"].map(|value| {
        let set = statefulset("ledger").namespace("web").args(&["--appendonly", value]);
        set.volume("data", "/data", json!({"emptyDir": {}})).build()
    });
    assert_eq!(deny(&off, &on, &[]), "");
}

#[test]
fn the_command_reaches_each_pod_and_shows_no_password() {
    let [off, on] =
        ["no", "yes"].map(|value| ledger(&["--requirepass", "hunter2", "--appendonly", value]).replicas(2).build());
    let denial = deny(&off, &on, &[]);
    assert!(denial.contains("for pod in pod/ledger-0 pod/ledger-1; do kubectl -n web exec -it"), "{denial}");
    assert!(denial.contains("read -r REDISCLI_AUTH") && !denial.contains("hunter2"), "{denial}");
}

#[test]
fn a_resource_is_refused_unless_its_operator_tells_the_running_servers() {
    let claim = "{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}";
    let storage = format!("spec: {{redis: {{storage: {{persistentVolumeClaim: {claim}}}}}}}");
    let stored = at_generation(edited(&resource("failover"), &storage), 3);
    let at_start = edited(&stored, "spec: {redis: {command: [redis-server, /redis/redis.conf, --appendonly, 'yes']}}");
    assert!(deny(&stored, &at_start, &[]).contains(&format!("redisfailover/failover {CONFIRMATION}=3")));
    assert_eq!(deny(&annotated(&stored, CONFIRMATION, "3"), &at_start, &[]), "");
    assert_eq!(deny(&stored, &edited(&stored, "spec: {redis: {customConfig: [appendonly yes]}}"), &[]), "");
}

#[test]
fn a_real_server_keeps_its_keys_only_after_the_printed_command() {
    let Some(programs) = pinned(&["redis-"]).into_iter().rev().find_map(|(_, folder)| folder) else {
        left_out("the command that turns the append-only file on", "no pinned Redis is installed: make servers");
        return;
    };
    let program = programs.join("redis-server");
    for (is_followed, keys) in [(true, "2000"), (false, "0")] {
        let old = Redis::start(&program, "requirepass hunter2");
        old.cli(&["-a", "hunter2", "eval", "for key = 1, 2000 do redis.call('set', key, key) end", "0"]);
        if is_followed {
            let port = old.port.to_string();
            let [off, on] = ["no", "yes"].map(|value| {
                let set = ledger(&["--port", &port, "--requirepass", "$(REDIS_PASSWORD)", "--appendonly", value]);
                set.container("env", json!([{"name": "REDIS_PASSWORD", "value": "hunter2"}])).build()
            });
            let denial = deny(&off, &on, &[]);
            let (_, in_container) = denial.lines().find_map(|line| line.split_once(" -c redis -- ")).expect(&denial);
            let mut shell = Command::new("sh");
            shell.env("PATH", format!("{}:/usr/bin:/bin", programs.display())).env("REDIS_PASSWORD", "hunter2");
            run(shell.args(["-c", in_container]), "").done();
        }
        old.cli(&["-a", "hunter2", "shutdown"]);
        let new = Redis::start(&program, &format!("dir {}\nappendonly yes", old.folder.display()));
        wait_until("the data to load", PATIENCE, || {
            let count = new.cli(&["dbsize"]);
            if count.trim() == keys { Ok(()) } else { Err(count) }
        });
    }
}
