//! Follows the steps that `adopt` prints for filled servers, and compares the keys with their forecasts.

use std::sync::PoisonError;

use serde_json::{Value, json};

use super::shop::{NAMES, Shop};
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node, PATIENCE};
use crate::support::control_plane::wait_until;
use crate::support::left_out::left_out;
use crate::support::statefulset::{StatefulSet, statefulset};

const NAMESPACE: &str = "steps";
/// So many keys that a new Pod starts before the old one has saved them.
const KEYS: u32 = 300_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Forecast {
    KeepsData,
    DeletesData,
    NoCommand,
}

const SAMPLE: [(&str, Forecast); 7] = [
    ("sts/rolled", Forecast::KeepsData),
    ("sts/held", Forecast::KeepsData),
    ("deploy/unread", Forecast::KeepsData),
    ("sts/logins", Forecast::DeletesData),
    ("sts/stopped", Forecast::DeletesData),
    ("deploy/pool", Forecast::DeletesData),
    ("deploy/jobs", Forecast::NoCommand),
];

fn server(name: &str) -> StatefulSet {
    statefulset(name).limit("512Mi")
}

fn on_named_claim(name: &str) -> StatefulSet {
    server(name).volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": name}}))
}

/// No such kind is installed, so the garbage collector leaves the workload alone.
fn with_operator(mut workload: Value, spec: &Value) -> Value {
    workload["metadata"]["ownerReferences"] = json!([{"apiVersion": "apps.example.com/v1", "kind": "Portal", "name": "shop", "uid": "shop", "controller": true}]);
    json_patch::merge(&mut workload["spec"], spec);
    workload
}

fn list_objects() -> Vec<Value> {
    let with_claim = |name: &str| server(name).claim("data", "/data", "8Gi").build();
    let claim = |name: &str| {
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}}})
    };
    let settings = json!({"secret": {"secretName": "unread"}});
    let on_delete = json!({"updateStrategy": {"type": "OnDelete"}});
    vec![
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "unread"}, "stringData": {"redis.conf": "dir /data\n"}}),
        claim("unread"),
        claim("jobs"),
        with_claim("rolled"),
        with_claim("stopped"),
        with_operator(with_claim("held"), &on_delete),
        with_operator(server("logins").build(), &on_delete),
        on_named_claim("unread").args(&["/conf/redis.conf"]).volume("conf", "/conf", settings).build_as("Deployment"),
        with_operator(server("pool").build_as("Deployment"), &json!({})),
        with_operator(on_named_claim("jobs").build_as("Deployment"), &json!({"strategy": {"type": "Recreate"}})),
        server("grid").args(&["--cluster-enabled", "yes", "--maxmemory", "128mb"]).build(),
    ]
}

fn format_client(workload: &str) -> String {
    format!("kubectl exec -n {NAMESPACE} {workload} -- redis-cli")
}

/// Waits for a server that has loaded its data, and is not the process `old_run`. Returns its `INFO`.
fn await_server(shop: &Shop, workload: &str, old_run: Option<&str>) -> String {
    wait_until(workload, PATIENCE, || {
        let info = shop.shell(&format!("{} info", format_client(workload))).stdout;
        if info.contains("\nloading:0") && old_run.is_none_or(|run| !info.contains(run)) { Ok(info) } else { Err(info) }
    })
}

fn follow_step(shop: &Shop, workload: &str, expected: Forecast) {
    let info = await_server(shop, workload, None);
    let run = info.lines().find(|line| line.starts_with("run_id:")).unwrap();
    let fill = format!("for key = 1, {KEYS} do redis.call('set', key, key) end");
    shop.shell(&format!("{} eval \"{fill}\" 0", format_client(workload))).done();

    let printed =
        shop.shell(&format!("plimsoll adopt {workload} -n {NAMESPACE} --live-secrets --apply --now --yes")).done();
    let command = printed.lines().map(str::trim).find(|line| line.starts_with("kubectl "));
    let forecast = match command {
        None => Forecast::NoCommand,
        Some(_) if printed.contains("These steps delete data") => Forecast::DeletesData,
        Some(_) => Forecast::KeepsData,
    };
    assert_eq!(forecast, expected, "{printed}");
    let Some(command) = command else { return };

    shop.shell(command).done();
    let info = await_server(shop, workload, Some(run));
    assert_eq!(info.contains(&format!("db0:keys={KEYS},")), forecast == Forecast::KeepsData, "{printed}\n{info}");
    assert!(!info.contains("\nmaxmemory:0"), "{printed}\n{info}");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn no_step_that_is_listed_as_keeping_the_data_loses_a_key() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => {
            return left_out("no_step_that_is_listed_as_keeping_the_data_loses_a_key", &format!("no node ({why})"));
        }
    };
    // A node with the exporter has no image of Plimsoll.
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("steps", &programs);
    let shop = Shop::open(&node, &NAMES[..1]);
    node.cluster.namespace(NAMESPACE);
    node.cluster.apply(NAMESPACE, &json!({"apiVersion": "v1", "kind": "List", "items": list_objects()}).to_string());
    for (workload, _) in SAMPLE {
        await_server(&shop, workload, None);
    }
    await_server(&shop, "sts/grid", None);
    shop.shell(&format!("{} config set save ''", format_client("sts/stopped"))).done();
    shop.install_plimsoll();

    for (workload, expected) in SAMPLE {
        follow_step(&shop, workload, expected);
    }
    // Nobody has given this Cluster its slots.
    let printed = shop.shell(&format!("plimsoll adopt sts/grid -n {NAMESPACE}")).done();
    assert!(printed.contains("its Cluster is broken"), "{printed}");
}
