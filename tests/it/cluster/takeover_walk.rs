//! A seeded walk that takes over each of Plimsoll's values singly and gives it back, with each tool that deploys manifests.
//! No step is refused or loses a value, and Pods restart only where docs/reference/updates.md says so.

use std::fs;
use std::sync::OnceLock;

use plimsoll::patch::{Entry, Key, Mark};
use serde_json::{Value, json};

use super::manifests::list;
use super::plimsoll;
use super::takeover::with_lines;
use super::webhook::{Serve, Webhook, root, with_controllers};
use crate::support::control_plane::{ControlPlane, Ran, run};
use crate::support::operators::install_definitions;
use crate::support::plans::plan_of;
use crate::support::random::Random;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tool {
    ClientSide,
    ServerSide,
    Replace,
    Helm3,
    Helm4,
    /// A server-side apply under the name of Flux.
    Flux,
}

/// Starts a webhook with the whole profile `resilient`, once for each `writeTo`.
pub(super) fn resilient(write_to: &str) -> Option<&'static Webhook> {
    static WEBHOOKS: [OnceLock<Webhook>; 2] = [OnceLock::new(), OnceLock::new()];
    let cluster = with_controllers("the walk of take-overs")?;
    Some(WEBHOOKS[usize::from(write_to == "pods")].get_or_init(|| {
        install_definitions(cluster);
        let options = Serve::from(TestSettings::profile("resilient")).flags(&["--write-to", write_to]);
        Webhook::start(cluster, &format!("walk-{write_to}"), options)
    }))
}

/// Sends the manifests with a tool.
pub(super) fn send(cluster: &ControlPlane, tool: Tool, namespace: &str, manifests: &[Value]) -> Ran {
    let verb: &[&str] = match tool {
        Tool::ClientSide => &["apply"],
        Tool::ServerSide => &["apply", "--server-side", "--force-conflicts"],
        Tool::Flux => &["apply", "--server-side", "--force-conflicts", "--field-manager=kustomize-controller"],
        Tool::Replace => &["replace"],
        Tool::Helm3 | Tool::Helm4 => {
            let chart = cluster.folder().join(namespace);
            fs::create_dir_all(chart.join("templates")).unwrap();
            fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: walk, version: 1.0.0}").unwrap();
            for (index, manifest) in manifests.iter().enumerate() {
                fs::write(chart.join(format!("templates/{index}.yaml")), format!("{manifest:#}")).unwrap();
            }
            let upgrade = [
                "upgrade",
                "--install",
                "walk",
                chart.to_str().unwrap(),
                "-n",
                namespace,
                "--disable-openapi-validation",
            ];
            return run(&mut cluster.command(if tool == Tool::Helm3 { "helm" } else { "helm4" }, &upgrade), "");
        }
    };
    cluster.kubectl(&[verb, &["-n", namespace, "-o=json", "-f", "-"]].concat(), &list(manifests))
}

/// Deploys the manifests, and returns the stored objects in the same order.
fn deploy(cluster: &ControlPlane, tool: Tool, namespace: &str, manifests: &[Value]) -> Vec<Value> {
    let mut printed = send(cluster, tool, namespace, manifests).done();
    if matches!(tool, Tool::Helm3 | Tool::Helm4) {
        printed = cluster.kubectl(&["get", "-n", namespace, "-o=json", "-f", "-"], &list(manifests)).done();
    }
    let mut stored = Vec::new();
    for value in serde_json::Deserializer::from_str(&printed).into_iter::<Value>().map(Result::unwrap) {
        stored.extend(value["items"].as_array().cloned().unwrap_or(vec![value]));
    }
    assert_eq!(stored.len(), manifests.len());
    stored
}

/// Writes one of Plimsoll's values into a manifest, where Plimsoll wrote it.
fn take_over(manifest: &Value, key: &Key, entry: &Entry) -> Value {
    let mut manifest = manifest.clone();
    let block = if manifest["apiVersion"] == "apps/v1" {
        &mut manifest["spec"]["template"]["spec"]["containers"][0]
    } else if key.container == "spec.containers.server" {
        manifest["spec"]["containers"] = json!([{"name": "server"}]);
        &mut manifest["spec"]["containers"][0]
    } else {
        key.container.split('.').fold(&mut manifest, |value, name| &mut value[name])
    };
    let line = format!("{} {}", key.path, entry.set.as_str().unwrap_or_default());
    match entry.via.as_deref() {
        None => *key.path.split('.').fold(block, |value, name| &mut value[name]) = entry.set.clone(),
        Some("config") => block["config"][&key.path] = entry.set.clone(),
        Some(field @ ("args" | "command")) => {
            let words = format!("--{line}").replace("\"\"", "");
            block[field].as_array_mut().unwrap().extend(words.split(' ').map(Value::from));
        }
        Some(field) => block[field] = json!([line]),
    }
    manifest
}

/// Returns the part of a stored object that restarts Pods.
fn pod_inputs(stored: &Value) -> Value {
    let mut spec = stored["spec"].clone();
    json_patch::merge(&mut spec, &json!({"config": null, "redisConfig": null}));
    spec
}

/// Returns true if taking over this value moves it in front of another directive in the command line.
fn reorders(first: &Value, manifest: &Value) -> bool {
    ["/spec/template/spec/containers/0/args", "/spec/redis/command"].into_iter().any(|at| {
        let [stored, written] = [first, manifest].map(|object| object.pointer(at).and_then(Value::as_array));
        stored.zip(written).is_some_and(|(stored, written)| !stored.starts_with(written))
    })
}

/// Lists the values of the first deployment that the Pods of `stored` no longer get.
fn lost_values(first: &Value, stored: &Value) -> Vec<Key> {
    let owned = Mark::of(stored).entries;
    let mut lost = Vec::new();
    for (key, entry) in Mark::of(first).entries {
        // The API server credits Helm 3 with the defaults of a probe, so such a value may stay without being owned.
        let is_kept_probe = key.path.contains("Probe.") && take_over(stored, &key, &entry) == *stored;
        if !is_kept_probe && owned.get(&key).is_none_or(|owned| owned.set != entry.set) {
            lost.push(key);
        }
    }
    lost
}

fn walk(tool: Tool, write_to: &str) {
    let Some(webhook) = resilient(write_to) else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace(&format!("walk-{write_to}-{tool:?}").to_lowercase());
    let mut manifests = documents(&fs::read_to_string(root().join("tests/fixtures/engine/taken-over.yaml")).unwrap());
    cluster.apply(&namespace, &manifests.remove(0).to_string());
    // Operators' resources have no plan.
    manifests.retain(|manifest| write_to == "workload" || manifest["apiVersion"] == "apps/v1");
    let first = deploy(cluster, if tool == Tool::Replace { Tool::ServerSide } else { tool }, &namespace, &manifests);
    let mut random = Random::for_test(tool as u64);
    let mut remaining: Vec<Vec<(Key, Entry)>> =
        first.iter().map(|stored| Vec::from_iter(Mark::of(stored).entries)).collect();
    assert!(remaining.iter().all(|values| values.len() >= 3), "{remaining:?}");
    let mut before = first.clone();
    while remaining.iter().any(|values| !values.is_empty()) {
        let mut own = manifests.clone();
        let mut keys = vec![None; manifests.len()];
        for (index, values) in remaining.iter_mut().enumerate().filter(|(_, values)| !values.is_empty()) {
            let (key, entry) = values.swap_remove(random.below(values.len()));
            own[index] = take_over(&manifests[index], &key, &entry);
            keys[index] = Some(key);
        }
        let taken = deploy(cluster, tool, &namespace, &own);
        let given = deploy(cluster, tool, &namespace, &manifests);
        for (index, key) in keys.iter().enumerate() {
            let step = format!("{}: {key:?}", manifests[index]["metadata"]["name"]);
            let lost = lost_values(&first[index], &taken[index]);
            assert!(lost.iter().all(|lost| Some(lost) == key.as_ref()), "{step} loses {lost:?}");
            assert_eq!(lost_values(&first[index], &given[index]), [], "{step} is given back");
            if key.is_none() || (write_to == "workload" && !reorders(&before[index], &own[index])) {
                assert_eq!(pod_inputs(&taken[index]), pod_inputs(&before[index]), "{step} restarts");
                assert_eq!(pod_inputs(&given[index]), pod_inputs(&before[index]), "{step} restarts on its way back");
            }
        }
        before = given;
    }
    copy_all_values(cluster, tool, &namespace, manifests, &before[0]);
}

/// Takes the first step of "Uninstalling" in docs/install.md, for the first manifest.
fn copy_all_values(cluster: &ControlPlane, tool: Tool, namespace: &str, mut manifests: Vec<Value>, before: &Value) {
    let lines = plimsoll(cluster, &["generate", "values", "sts/cart", "-n", namespace]);
    assert_eq!(lines.code, 0, "{}", lines.err);
    manifests[0] = documents(&with_lines(cluster, namespace, &manifests[..1], &lines.out, "cart")).remove(0);
    let stored = deploy(cluster, tool, namespace, &manifests).remove(0);
    assert!(plan_of(before).is_some() || pod_inputs(&stored) == pod_inputs(before), "{}", lines.out);
    // No webhook covers this namespace.
    let create = ["create", "--dry-run=server", "-n", "default", "-o=json", "-f", "-"];
    let alone: Value = serde_json::from_str(&cluster.kubectl(&create, &manifests[0].to_string()).done()).unwrap();
    assert_eq!(pod_inputs(&alone), pod_inputs(&stored), "{}", lines.out);
}

#[test]
fn random_takeovers_lose_no_value_with_client_side_apply() {
    walk(Tool::ClientSide, "workload");
    walk(Tool::ClientSide, "pods");
}

#[test]
fn random_takeovers_lose_no_value_with_server_side_apply() {
    walk(Tool::ServerSide, "workload");
    walk(Tool::ServerSide, "pods");
}

#[test]
fn random_takeovers_lose_no_value_with_replace() {
    walk(Tool::Replace, "workload");
    walk(Tool::Replace, "pods");
}

#[test]
fn random_takeovers_lose_no_value_with_helm_3() {
    walk(Tool::Helm3, "workload");
    walk(Tool::Helm3, "pods");
}

#[test]
fn random_takeovers_lose_no_value_with_helm_4() {
    walk(Tool::Helm4, "workload");
    walk(Tool::Helm4, "pods");
}
