//! The ratchet on a real API server: what held at the last rollout is kept through whatever `kubectl` sends, and an upgrade
//! is denied as its install is.

use serde_json::{Value, json};

use super::doors::denied;
use super::manifests::{Release, list};
use super::other_hook::OtherHook;
use super::webhook::{Webhook, production};
use super::{generation, rollouts};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::statefulset::config_map;

const SET: (&str, &str, &str) = ("apps", "statefulsets", "/spec/template/spec");
const CLIENT_SIDE: &[&str] = &["apply"];
const SERVER_SIDE: &[&str] = &["apply", "--server-side", "--force-conflicts"];

fn conf(maxmemory: &str) -> Value {
    config_map("cart", &format!("appendonly no\nsave \"\"\nmaxmemory {maxmemory}\n"))
}

/// The set that reads the ConfigMap, with a checksum of it as charts write one.
fn set(checksum: &str, limit: &'static str) -> Value {
    let mut set = Release { args: json!(["/conf/redis.conf"]), request: limit, limit, ..Release::new("cart") }.set();
    let template = &mut set["spec"]["template"];
    template["metadata"]["annotations"] = json!({"checksum/config": checksum});
    template["spec"]["volumes"] = json!([{"name": "conf", "configMap": {"name": "cart"}}]);
    template["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
    set
}

/// Applies objects, which must be let through, and gives the warnings.
#[track_caller]
fn apply(webhook: &Webhook, how: &[&str], namespace: &str, objects: &[Value]) -> String {
    let ran = webhook.cluster.kubectl(&[how, &["-n", namespace, "-f", "-"]].concat(), &list(objects));
    assert!(ran.ok, "{}", ran.stderr);
    ran.stderr
}

fn mark(webhook: &Webhook, namespace: &str) -> String {
    let stored = webhook.cluster.get("statefulset", namespace, "cart");
    stored["metadata"]["annotations"]["plimsoll.dev/applied"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn rollout_after_a_config_map_raises_maxmemory_too_high_is_denied() {
    let Some(webhook) = production("rollout_after_a_config_map_raises_maxmemory_too_high_is_denied") else { return };
    for (name, how) in [("ratchet-client", CLIENT_SIDE), ("ratchet-server", SERVER_SIDE)] {
        let namespace = webhook.namespace(name);
        let kubectl = |args: &[&str]| webhook.cluster.kubectl(&[args, &["-n", &namespace]].concat(), "");
        apply(webhook, how, &namespace, &[Release::new("cart").service(), conf("100mb"), set("100", "256Mi")]);
        let record = mark(webhook, &namespace);
        assert!(record.contains(r#""redis/maxmemory":"100mb""#), "{record}");
        apply(webhook, how, &namespace, &[set("100", "256Mi")]);
        kubectl(&["label", "statefulset/cart", "team=shop"]).done();
        assert_eq!(mark(webhook, &namespace), record, "{how:?}: nothing rolled out");
        assert_eq!(generation(webhook.cluster, "statefulset", &namespace, "cart"), 1, "{how:?}");

        let told = apply(webhook, how, &namespace, &[conf("1gb")]);
        let next = "Warning: maxmemory-above-ratio: the next rollout of StatefulSet/cart will be denied";
        assert!(told.contains(next), "{told}");
        let more = how.get(1..).unwrap_or_default();
        denied(webhook.cluster, &namespace, &set("1000", "256Mi"), more);
        let restart = kubectl(&["rollout", "restart", "statefulset/cart"]);
        assert!(!restart.ok && restart.stderr.contains("maxmemory-above-ratio"), "{}", restart.stderr);
        kubectl(&["label", "statefulset/cart", "team=other", "--overwrite"]).done();
        assert_eq!(mark(webhook, &namespace), record, "{how:?}: what is refused leaves nothing behind");

        apply(webhook, how, &namespace, &[conf("150mb"), set("150", "256Mi")]);
        assert!(mark(webhook, &namespace).contains("150mb"));
        assert_eq!(rollouts(webhook.cluster, "statefulset", &namespace, "cart"), 2, "{how:?}");
    }
}

/// What another webhook adds behind us belongs to the template that is recorded: the API server asks us again.
#[test]
fn ratchet_records_the_template_as_mutated_by_a_later_webhook() {
    let Some(webhook) = production("ratchet_records_the_template_as_mutated_by_a_later_webhook") else { return };
    let namespace = webhook.namespace("ratchet-reinvoked");
    let _later = OtherHook::start(webhook.cluster, "zzz-ratchet", &namespace, SET, "512Mi");
    apply(webhook, CLIENT_SIDE, &namespace, &[Release::new("cart").service(), conf("100mb")]);
    wait_until("the other webhook", PATIENCE, || {
        let args = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        let seen = webhook.cluster.kubectl(&args, &set("100", "256Mi").to_string()).done();
        if seen.contains("\"512Mi\"") { Ok(()) } else { Err(seen) }
    });
    apply(webhook, CLIENT_SIDE, &namespace, &[set("100", "256Mi")]);
    apply(webhook, CLIENT_SIDE, &namespace, &[conf("1gb")]);
    denied(webhook.cluster, &namespace, &set("1000", "512Mi"), &[]);
}

/// Whatever was let through once may come back, by `kubectl rollout undo` as by the old manifests.
#[test]
fn an_undone_rollout_is_warned_of_and_not_denied() {
    let Some(webhook) = production("an_undone_rollout_is_warned_of_and_not_denied") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("ratchet-undone");
    let exempt = json!({"extends": "baseline", "priority": 7100, "match": {"namespaces": [namespace]}});
    let release = |maxmemory: &str| Release { args: json!(["--maxmemory", maxmemory]), ..Release::new("cart") };
    let dry_run = |object: &Value| {
        cluster.kubectl(&["create", "--dry-run=server", "-n", &namespace, "-f", "-"], &object.to_string())
    };
    super::doors::with_policy(cluster, "ratchet-undone", &exempt, || {
        let ran = dry_run(&release("900mb").set());
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
    apply(webhook, CLIENT_SIDE, &namespace, &[release("900mb").service(), release("900mb").set()]);
    apply(webhook, CLIENT_SIDE, &namespace, &[release("500mb").set()]);
    cluster.kubectl(&["delete", "redispolicy", "ratchet-undone"], "").done();
    wait_until("the profile to hold again", PATIENCE, || {
        let mut other = release("900mb").set();
        other["metadata"]["name"] = json!("other");
        if dry_run(&other).ok { Err("it is let through".to_owned()) } else { Ok(()) }
    });
    denied(cluster, &namespace, &release("901mb").set(), &[]);
    let undone = cluster.kubectl(&["rollout", "undo", "statefulset/cart", "-n", &namespace], "");
    assert!(
        undone.ok && undone.stderr.contains("as before: cart: storage-ephemeral, maxmemory-above-ratio"),
        "{}",
        undone.stderr
    );
    let stored = cluster.get("statefulset", &namespace, "cart");
    assert_eq!(stored["spec"]["template"]["spec"]["containers"][0]["args"], json!(["--maxmemory", "900mb"]));
}
