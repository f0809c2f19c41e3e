//! The effect of a change on one running Redis: whether it restarts, why, and whether its data comes back.

use serde_json::Value;

use super::causes::{describe_neighbour, describe_place};
use super::differences::{ChangedObject, as_before, reading_context, scene_of};
use super::pairing::is_replaced;
use crate::engine::{WeighedFinding, restarts_component};
use crate::kubernetes::{Pointer, field, json, text};
use crate::manifests::ManifestWorkload;
use crate::report::{Change, ChangeKind, DataOutcome};
use crate::rules::{self, Before, ChangeHarm, DataFate, Severity};
use crate::workload::Topology;

/// Returns a change without causes or effects.
pub(super) fn start_line(workload: &ManifestWorkload, file: String, kind: ChangeKind) -> Change {
    Change {
        workload: workload.name().clone(),
        component: workload.component().map(|component| component.name.clone()),
        file,
        kind,
        restarts: matches!(kind, ChangeKind::Restarted | ChangeKind::Replaced),
        replaces: None,
        causes: Vec::new(),
        data: None,
        data_in: None,
        not_in_effect: Vec::new(),
        refused: false,
    }
}

pub(super) fn describe_removal(workload: &ManifestWorkload, file: String) -> Change {
    let mut change = start_line(workload, file, ChangeKind::Removed);
    add_data(&mut change, workload, Before { is_removed: true, ..as_before(workload) });
    change
}

pub(super) fn describe_update(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
    file: String,
    changed: &[ChangedObject],
    harms: &[WeighedFinding],
) -> Change {
    let own = changed.iter().find(|object| object.name == *new.name());
    let has_new_template = own.is_some_and(|own| changes_template(new, own));
    let new_files: Vec<&ChangedObject> = changed.iter().filter(|object| is_read_at_start(object, new)).collect();
    let rolls_out =
        has_new_template || new_files.iter().any(|config_map| is_reloaded(new.object(), &config_map.name.name));
    let has_pods = [old, new].iter().all(|side| side.workload.replicas.value() != Some(&0));
    let kind = if is_replaced(old, new) {
        ChangeKind::Replaced
    } else if rolls_out && has_pods && replaces_pods(new.object()) {
        ChangeKind::Restarted
    } else {
        ChangeKind::Changed
    };
    let mut change = start_line(new, file, kind);
    if kind == ChangeKind::Replaced {
        change.replaces = Some(old.name().clone());
        change.causes = list_identity_changes(old, new);
    } else {
        change.causes = list_causes(new, changed);
    }
    if change.restarts || new.workload.replicas.value() == Some(&0) {
        add_data(&mut change, new, as_before(old));
    } else if has_pods {
        change.data = Some(DataOutcome::Untouched);
        change.not_in_effect = new_files.into_iter().map(describe_neighbour).collect();
        if has_new_template {
            change.not_in_effect.push("the Pod template".to_owned());
        }
    }
    for harm in harms {
        add_harm(&mut change, harm);
    }
    change
}

fn changes_template(workload: &ManifestWorkload, own: &ChangedObject) -> bool {
    match workload.component() {
        Some(component) => restarts_component(&own.old, &own.new, component),
        None if own.name.kind == "Pod" => own.places.iter().any(|place| place.as_str().starts_with("/spec/")),
        None => own.places.iter().any(|place| place.is_within(&workload.workload.template)),
    }
}

/// Returns false if a new template waits until somebody deletes the Pods.
fn replaces_pods(workload: &Value) -> bool {
    let count = |pointer: &str| json::at(workload, pointer).and_then(Value::as_u64);
    text(workload, "/spec/updateStrategy/type") != "OnDelete"
        && !matches!(text(workload, "/kind"), "ReplicaSet" | "ReplicationController")
        && workload["spec"]["paused"] != true
        && count("/spec/updateStrategy/rollingUpdate/partition").unwrap_or(0) < count("/spec/replicas").unwrap_or(1)
}

/// Returns true for a ConfigMap with a changed key, unless that is a script which only probes and hooks run.
fn is_read_at_start(object: &ChangedObject, workload: &ManifestWorkload) -> bool {
    if object.name.kind != "ConfigMap" || object.old.is_null() || object.new.is_null() {
        return false;
    }
    let is_started = |script: &str| {
        let mut containers =
            workload.workload.containers.iter().filter_map(|container| container.at.find(workload.object()));
        containers.any(|container| {
            json::mentions(&container["command"], script) || json::mentions(&container["args"], script)
        })
    };
    let mut keys = object.places.iter().filter_map(|place| place.as_str().strip_prefix("/data/"));
    keys.any(|key| !key.ends_with(".sh") || is_started(key))
}

/// Returns true if the workload asks Reloader for a rollout when this ConfigMap changes.
fn is_reloaded(workload: &Value, config_map: &str) -> bool {
    ["/metadata/annotations", "/spec/template/metadata/annotations"].into_iter().any(|annotations| {
        let read = |key: &str| field(workload, annotations, key).unwrap_or_default();
        read("reloader.stakater.com/auto") == "true"
            || read("configmap.reloader.stakater.com/auto") == "true"
            || read("configmap.reloader.stakater.com/reload").split(',').any(|name| name.trim() == config_map)
    })
}

fn list_identity_changes(old: &ManifestWorkload, new: &ManifestWorkload) -> Vec<String> {
    let mut causes = Vec::new();
    if old.name().kind != new.name().kind {
        causes.push("another kind".to_owned());
    }
    if old.name().namespace != new.name().namespace {
        causes.push("another namespace".to_owned());
    }
    if old.workload.object.name != new.workload.object.name {
        causes.push("another name".to_owned());
    }
    causes
}

/// Lists the changes of the Pod first. The labels and annotations of objects count only if nothing else changes.
fn list_causes(workload: &ManifestWorkload, changed: &[ChangedObject]) -> Vec<String> {
    let template = &workload.workload.template;
    let is_metadata = |place: &Pointer| place.as_str().starts_with("/metadata/");
    let has_only_metadata = changed.iter().flat_map(|object| &object.places).all(is_metadata);
    let mut causes = Vec::new();
    for object in changed {
        let mut places = object.places.clone();
        places.retain(|place| has_only_metadata || !is_metadata(place));
        places.sort_by_key(|place| (!place.is_within(&template.key("spec")), !place.is_within(template)));
        for place in &places {
            let cause = if object.name == *workload.name() {
                describe_place(object, place, template)
            } else {
                describe_neighbour(object)
            };
            if !causes.contains(&cause) {
                causes.push(cause);
            }
        }
    }
    causes
}

/// Adds the worst outcome for the data of the workload's servers.
fn add_data(change: &mut Change, workload: &ManifestWorkload, before: Before) {
    let context = reading_context();
    let scene = scene_of(&context, workload).changed_from(Some(before));
    let may_fail_over = change.kind == ChangeKind::Restarted
        && matches!(workload.workload.topology, Topology::Sentinel | Topology::Cluster);
    for succession in scene.successions() {
        let (outcome, home) = match succession.fate {
            DataFate::WithMaster if before.is_removed => continue,
            DataFate::WithMaster => (DataOutcome::FromMaster, None),
            DataFate::NeverKept if may_fail_over => (DataOutcome::OnlyInReplicas, None),
            DataFate::NeverKept => (DataOutcome::Lost, None),
            DataFate::Loaded(home) => (DataOutcome::Loaded, Some(home)),
            DataFate::VolumeKept(home) => (DataOutcome::Unknown, Some(home)),
            DataFate::NoLongerSaved(home) => (DataOutcome::NoLongerSaved, Some(home)),
            DataFate::LeftBehind { from, .. } => (DataOutcome::LeftBehind, Some(from)),
            DataFate::FileRenamed(home, _) | DataFate::AofIgnored(home) | DataFate::SnapshotIgnored(home) => {
                (DataOutcome::NotLoaded, Some(home))
            }
        };
        if Some(outcome) > change.data {
            change.data = Some(outcome);
            change.data_in = home.map(|home| home.to_string());
        }
    }
}

fn add_harm(change: &mut Change, harm: &WeighedFinding) {
    let finding = &harm.judged.finding;
    let is_certain = finding.severity == Severity::High;
    match rules::entry(&finding.rule).and_then(|entry| entry.traits.change_harm) {
        Some(ChangeHarm::Refused) => change.refused |= is_certain,
        Some(ChangeHarm::NotLoaded) if change.restarts => {
            change.data = change.data.max(Some(if is_certain { DataOutcome::NotLoaded } else { DataOutcome::AtRisk }));
        }
        Some(ChangeHarm::PartLost) => change.data = change.data.max(Some(DataOutcome::AtRisk)),
        _ => {}
    }
}
