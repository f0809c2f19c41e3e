//! The webhook on a real control plane: what the API server stores and what `kubectl` prints with Plimsoll in between.

mod append_only;
mod audit;
mod bad_config_maps;
mod bounded;
mod bypass;
mod certificates;
mod claims;
mod condition_cost;
mod connections;
mod continuous;
mod continuous_live;
mod control_plane;
mod default_limits;
mod deploy;
mod doors;
mod edits;
mod enforce_label;
mod entered_quotas;
mod events;
mod failing_open;
mod faults;
mod forced;
mod gitops;
mod impact;
mod index;
mod kinds;
mod kubeconfigs;
mod large_objects;
mod lives;
mod lookups;
mod low_requests;
pub(crate) mod manifests;
mod messages;
mod mission;
mod mount_paths;
mod mutated;
mod named_commands;
mod neighbours;
mod nodes;
mod observing;
mod operator_audits;
mod operator_schemas;
mod operators;
mod orphans;
mod other_hook;
mod outages;
mod own_limits;
mod plan_policy;
mod plans;
mod policy_objects;
mod quotas;
mod ratchet;
mod reach;
mod receivers;
mod refusals;
mod refused_pods;
mod registration;
mod release_walk;
mod released;
mod releases;
mod repairs;
mod second_day;
mod self_test;
mod takeover;
mod takeover_walk;
mod terraform;
mod triage;
mod unproven;
mod updates;
mod valid;
mod ways_back;
mod working_setups;

use serde_json::Value;

use crate::support::command::Answer;
use crate::support::control_plane::{ControlPlane, PATIENCE, run, wait_until};
use crate::support::namespace::without_record;
use crate::support::webhook;

/// Runs `plimsoll` as a user of the cluster does.
fn plimsoll(cluster: &ControlPlane, arguments: &[&str]) -> Answer {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(arguments).env_clear().env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder());
    let ran = run(&mut command, "");
    assert!(!ran.stderr.contains("panicked"), "{}", ran.stderr);
    Answer { code: ran.code, out: ran.stdout, err: ran.stderr }
}

/// An object without what differs between two objects of the same content, and without the record in its mark.
fn scrubbed(mut object: Value) -> Value {
    const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
    object = without_record(&object);
    if let Some(metadata) = object["metadata"].as_object_mut() {
        for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields", "generation", "namespace"] {
            metadata.remove(field);
        }
        if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
            annotations.remove(LAST_APPLIED);
            if annotations.is_empty() {
                metadata.remove("annotations");
            }
        }
    }
    if object["kind"] == "Service" {
        for field in ["clusterIP", "clusterIPs"] {
            if object["spec"][field] != "None" && object["spec"][field][0] != "None" {
                object["spec"][field] = "assigned".into();
            }
        }
    }
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    object
}

/// How often a workload was rolled out, its first time included, once its controller has seen its last change.
#[track_caller]
fn rollouts(cluster: &ControlPlane, kind: &str, namespace: &str, name: &str) -> usize {
    let owner = wait_until("the controller", PATIENCE, || {
        let object = cluster.try_get(kind, namespace, name)?;
        let (seen, is) = (&object["status"]["observedGeneration"], &object["metadata"]["generation"]);
        if seen == is { Ok(object["metadata"]["uid"].clone()) } else { Err(format!("observed {seen} of {is}")) }
    });
    let revisions = if kind == "deployment" { "replicasets" } else { "controllerrevisions" };
    let owned = |item: &&Value| item["metadata"]["ownerReferences"][0]["uid"] == owner;
    cluster.list(revisions, namespace).unwrap().iter().filter(owned).count()
}

/// The `generation` of a stored object: it grows whenever its spec changes.
#[track_caller]
fn generation(cluster: &ControlPlane, kind: &str, namespace: &str, name: &str) -> u64 {
    cluster.get(kind, namespace, name)["metadata"]["generation"].as_u64().unwrap()
}
