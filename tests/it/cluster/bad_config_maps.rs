//! ConfigMaps that the webhook refuses or warns of, sent by the real tools.

use serde_json::{Value, json};

use super::manifests::without_namespace;
use super::release_walk::{BOUNDED, resilient};
use super::takeover_walk::{Tool, send};
use super::webhook::Webhook;
use crate::support::control_plane::{PATIENCE, Ran, wait_until};
use crate::support::settings::TestSettings;

/// Returns the release with more lines in its ConfigMap, under a limit of 2Gi.
fn release(lines: &str) -> Vec<Value> {
    let mut objects = without_namespace(&BOUNDED.replace("128Mi", "2Gi"));
    objects[0]["data"]["redis.conf"] = json!(format!("appendonly yes\ndir /data\n{lines}\n"));
    objects
}

/// Installs a release, and waits until the webhook judges its ConfigMap with its workload.
fn install(webhook: &Webhook, name: &str, tool: Tool, objects: &[Value]) -> String {
    let namespace = webhook.namespace(name);
    send(webhook.cluster, tool, &namespace, objects).done();
    let refused = release("appendonly true")[0].to_string();
    wait_until("the index to hold the workload", PATIENCE, || {
        let ran = webhook.cluster.kubectl(&["replace", "--dry-run=server", "-n", &namespace, "-f", "-"], &refused);
        if ran.ok { Err(ran.stderr) } else { Ok(()) }
    });
    namespace
}

/// Changes the stored ConfigMap `cart` as `kubectl patch` and `kubectl edit` do.
fn patch(webhook: &Webhook, namespace: &str, data: &Value) -> Ran {
    let patch = json!({"data": data}).to_string();
    webhook.cluster.kubectl(&["patch", "configmap", "cart", "-n", namespace, "--type=merge", "-p", &patch], "")
}

#[track_caller]
pub(super) fn assert_answer(ran: &Ran, is_admitted: bool, texts: &[&str]) {
    assert_eq!(ran.ok, is_admitted, "{}", ran.stderr);
    assert!(texts.iter().all(|text| ran.stderr.contains(text)), "{texts:?} in {}", ran.stderr);
}

#[test]
fn fatal_directive_is_denied_and_bad_maxmemory_warns_on_apply() {
    let Some(webhook) = resilient("workload") else { return };
    let namespace = install(webhook, "bad-lines", Tool::ClientSide, &release("maxmemory 900mb"));
    let edit = |tool, lines| send(webhook.cluster, tool, &namespace, &release(lines)[..1]);
    for tool in [Tool::ClientSide, Tool::Flux] {
        assert_answer(&edit(tool, "maxmemory 900mb\ndaemonize yes"), false, &["server-leaves-container"]);
        assert_answer(&edit(tool, "maxmemory 900mb\nmaxmemory-polcy noeviction"), false, &["`maxmemory-policy`"]);
    }
    for tool in [Tool::ClientSide, Tool::ServerSide, Tool::Replace] {
        assert_answer(&edit(tool, "maxmemory 4gb"), true, &["4gb", "2Gi", "will be denied unless it raises the limit"]);
        assert_answer(&edit(tool, "maxmemory 0"), true, &["0 is unlimited"]);
        edit(tool, "maxmemory 900mb").done();
    }
    assert_answer(&edit(Tool::ClientSide, "maxmemory 1800mb"), true, &["will be denied unless it raises the limit"]);
    assert_answer(&edit(Tool::ClientSide, "maxmemory 900mb\nof-tomorrow 1"), true, &["may refuse of-tomorrow"]);
    assert_answer(&edit(Tool::ClientSide, ""), true, &["that restarts loads this ConfigMap"]);
    assert_answer(&edit(Tool::Flux, "maxmemory 4gb"), true, &["4gb", "2Gi"]);
}

#[test]
fn patch_that_leaves_the_server_unbounded_or_unstartable_is_denied() {
    let Some(webhook) = resilient("workload") else { return };
    let namespace = install(webhook, "bad-edits", Tool::ClientSide, &release("maxmemory 900mb"));
    let edit = |lines| patch(webhook, &namespace, &release(lines)[0]["data"]);
    assert_answer(&edit("maxmemory 4gb"), false, &["4gb", "2Gi", "raise the limit first"]);
    assert_answer(&edit("maxmemory 2000mb"), false, &["2000mb", "2Gi", "raise the limit first"]);
    assert_answer(&edit("maxmemory 0"), false, &["0 is unlimited"]);
    assert_answer(&edit(""), false, &["maxmemory-missing", "keep the maxmemory line"]);
    let renamed = json!({"redis.conf": null, "cart.conf": "maxmemory 900mb"});
    assert_answer(&patch(webhook, &namespace, &renamed), false, &["file-missing"]);
    assert_answer(&edit("maxmemory 800mb\ntimeout 300"), true, &[]);

    // An apply may go on to name the new key in the workload.
    let mut applied = release("").remove(0);
    applied["data"] = json!({"cart.conf": "maxmemory 900mb"});
    assert_answer(&send(webhook.cluster, Tool::ClientSide, &namespace, &[applied]), true, &["file-missing"]);
}

#[test]
fn a_maxmemory_that_the_users_argument_overrides_passes() {
    let Some(webhook) = resilient("workload") else { return };
    let mut objects = release("");
    let args = objects[2]["spec"]["template"]["spec"]["containers"][0]["args"].as_array_mut().unwrap();
    args.extend([json!("--maxmemory"), json!("900mb")]);
    let namespace = install(webhook, "overridden-line", Tool::ClientSide, &objects);
    for lines in ["maxmemory 4gb", "maxmemory 0"] {
        let ran = send(webhook.cluster, Tool::ClientSide, &namespace, &release(lines)[..1]);
        assert_eq!((ran.ok, ran.stderr.as_str()), (true, ""));
    }
}

#[test]
fn a_release_raises_the_limit_and_maxmemory_in_one_run() {
    let Some(webhook) = resilient("workload") else { return };
    let namespace = install(webhook, "raised-together", Tool::Helm3, &release("maxmemory 900mb"));
    let mut raised = release("maxmemory 3gb");
    raised[2]["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!("8Gi");
    assert_answer(&send(webhook.cluster, Tool::Helm3, &namespace, &raised), true, &["3gb", "2Gi"]);
}

#[test]
fn denial_warns_that_a_checksum_annotation_restarts_the_pods() {
    let Some(webhook) = resilient("workload") else { return };
    let mut objects = release("maxmemory 900mb");
    objects[2]["spec"]["template"]["metadata"]["annotations"] = json!({"checksum/config": "one"});
    let namespace = install(webhook, "denied-checksum", Tool::ClientSide, &objects);
    let ran = send(webhook.cluster, Tool::ClientSide, &namespace, &release("appendonly true")[..1]);
    assert_answer(&ran, false, &["StatefulSet/cart has a checksum", "restart anyway"]);
}

#[test]
fn an_empty_annotations_key_beside_a_plan_is_warned_of() {
    let Some(webhook) = resilient("pods") else { return };
    let mut objects = release("");
    objects[2]["spec"]["template"]["metadata"]["annotations"] = Value::Null;
    let ran = send(webhook.cluster, Tool::ClientSide, &webhook.namespace("null-annotations"), &objects);
    assert_answer(&ran, true, &["remove the empty `annotations:`"]);
}

#[test]
fn mark_copied_from_another_namespace_is_not_proof_of_mutation() {
    let Some(cluster) = super::webhook::with_controllers("a copied mark") else { return };
    let webhook = Webhook::start(cluster, "copied-mark", TestSettings::profile("baseline"));
    let [first, second] = ["mark-from", "mark-to"].map(|name| webhook.namespace(name));
    let mut objects = release("");
    for namespace in [&first, &second] {
        send(cluster, Tool::ServerSide, namespace, &objects).done();
    }
    objects[2]["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:7.4.12");
    send(cluster, Tool::ServerSide, &first, &objects).done();
    objects[2]["metadata"]["annotations"] =
        cluster.get("statefulset", &first, "cart")["metadata"]["annotations"].take();
    webhook.leave_mutating(&second);
    assert_answer(&send(cluster, Tool::ServerSide, &second, &objects), false, &["try again"]);
}
