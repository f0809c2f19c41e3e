//! Turning the append-only file on with kubectl: the printed annotation admits one switch, and restarts nothing.

use serde_json::{Value, json};

use super::bad_config_maps::assert_answer;
use super::takeover_walk::{Tool, send};
use super::webhook::{Webhook, recommended};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::statefulset::{config_map, statefulset};

const RULE: &str = "aof-enabled-over-rdb";

/// Switches the stored `off` to `on` by the printed command, and then finds that a second switch is refused again.
fn switch_twice(webhook: &Webhook, namespace: &str, kind: &str, [off, on]: [Value; 2]) {
    let cluster = webhook.cluster;
    let apply = |object: &Value| send(cluster, Tool::ClientSide, namespace, std::slice::from_ref(object));
    let read_spec = || cluster.get(kind, namespace, "ledger")["spec"].take();
    let refused = apply(&on);
    assert_answer(&refused, false, &[RULE, "config set appendonly yes"]);

    let spec = read_spec();
    let command = refused.stderr.lines().find(|line| line.contains(" annotate --overwrite ")).unwrap();
    cluster.kubectl(&command.split_whitespace().skip(1).collect::<Vec<_>>(), "").done();
    assert_eq!(read_spec(), spec);
    assert_answer(&apply(&on), true, &[]);

    apply(&off).done();
    assert_answer(&apply(&on), false, &[RULE]);
}

#[test]
fn the_printed_annotation_admits_one_switch_of_a_workload_or_its_config_map() {
    let Some(webhook) = recommended("turning the append-only file on") else { return };
    let sets = ["no", "yes"]
        .map(|value| statefulset("ledger").args(&["--appendonly", value]).claim("data", "/data", "8Gi").build());
    let deployments = ["no", "yes"].map(|value| {
        let set = statefulset("ledger").args(&["--maxmemory", "300mb", "--appendonly", value]);
        let set = set.volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": "ledger"}}));
        let mut deployment = set.build_as("Deployment");
        deployment["spec"]["strategy"] = json!({"type": "Recreate"});
        deployment
    });
    for (kind, states) in [("statefulset", sets), ("deployment", deployments)] {
        let namespace = webhook.namespace(&format!("aof-{kind}"));
        send(webhook.cluster, Tool::ClientSide, &namespace, &states[..1]).done();
        switch_twice(webhook, &namespace, kind, states);
    }

    let namespace = webhook.namespace("aof-config-map");
    let [off, on, fatal] =
        ["no", "yes", "true"].map(|value| config_map("conf", &format!("maxmemory 300mb\nappendonly {value}\n")));
    let set = statefulset("ledger").args(&["/conf/redis.conf"]).claim("data", "/data", "8Gi");
    let set = set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}})).build();
    send(webhook.cluster, Tool::ClientSide, &namespace, &[off.clone(), set]).done();
    wait_until("the index to hold the workload", PATIENCE, || {
        let dry_run = ["replace", "--dry-run=server", "-n", &namespace, "-f", "-"];
        let ran = webhook.cluster.kubectl(&dry_run, &fatal.to_string());
        if ran.ok { Err(ran.stderr) } else { Ok(()) }
    });
    switch_twice(webhook, &namespace, "statefulset", [off, on]);
}

#[test]
fn a_config_map_of_variables_is_judged_too() {
    let Some(webhook) = recommended("a_config_map_of_variables_is_judged_too") else { return };
    let namespace = webhook.namespace("aof-variables");
    let [off, on] = ["no", "yes"].map(|value| {
        let data = json!({"ALLOW_EMPTY_PASSWORD": "yes", "REDIS_AOF_ENABLED": value, "REDIS_RDB_POLICY": "900#1"});
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "env"}, "data": data})
    });
    let set = statefulset("ledger").image("bitnami/redis:7.4").claim("data", "/bitnami/redis/data", "8Gi");
    let set = set.container("envFrom", json!([{"configMapRef": {"name": "env"}}])).build();
    send(webhook.cluster, Tool::ClientSide, &namespace, &[off, set]).done();
    wait_until("the index to hold the reader", PATIENCE, || {
        let ran =
            webhook.cluster.kubectl(&["replace", "--dry-run=server", "-n", &namespace, "-f", "-"], &on.to_string());
        if ran.stderr.contains(RULE) { Ok(()) } else { Err(ran.stderr) }
    });
    assert_answer(&send(webhook.cluster, Tool::ClientSide, &namespace, &[on]), false, &[RULE]);
}
