//! Predicts what a manifest change does to a server's data. The data is reported as restored only if that is certain.

use crate::engine::Judged;
use crate::kubernetes::json;
use crate::next::{ChangeKind, DataOutcome, RedisChange};
use crate::rules::maxmemory::size;
use crate::rules::{
    self, BusProtectionCause, ChangeHarm, DataCompatibility, DurableVolume, PodReplacement, PredictedDataOutcome,
    Scene, ServerChange, Severity,
};
use crate::workload::Persistence;

/// Sets `change.data` to the worst outcome for the data among the workload's servers.
pub(super) fn set_worst_data_outcome(change: &mut RedisChange, scene: &Scene) {
    let may_fail_over = scene.may_fail_over_during_restart();
    for succession in scene.list_server_changes() {
        let mut reason = find_reason_data_may_not_load(scene, &succession).map(str::to_owned);
        if reason.is_none()
            && change.restarts
            && matches!(succession.data_outcome, PredictedDataOutcome::Loaded(_))
            && let Some(cause) =
                scene.scene_before_change().and_then(|old| old.find_why_final_save_is_missed(succession.old))
        {
            reason = Some(format!("{cause}, so the writes since the last snapshot are lost"));
            change.misses_final_save = true;
        }
        let (outcome, location) = match &succession.data_outcome {
            PredictedDataOutcome::Deleted(deletion) => {
                reason = Some(deletion.to_string());
                (
                    if deletion.is_certain() { DataOutcome::Lost } else { DataOutcome::AtRisk },
                    Some(deletion.claims.clone()),
                )
            }
            _ if !change.restarts && !scene.is_removed_or_scaled_to_zero() => continue,
            PredictedDataOutcome::WithMaster if scene.is_workload_removed() => continue,
            PredictedDataOutcome::WithMaster => (DataOutcome::FromMaster, None),
            PredictedDataOutcome::NeverKept if may_fail_over => (DataOutcome::OnlyInReplicas, None),
            PredictedDataOutcome::NeverKept => (DataOutcome::Lost, None),
            PredictedDataOutcome::Loaded(location) if reason.is_none() => {
                (DataOutcome::Loaded, Some(location.to_string()))
            }
            PredictedDataOutcome::Loaded(location) | PredictedDataOutcome::VolumeKept(location) => {
                (DataOutcome::Unknown, Some(location.to_string()))
            }
            PredictedDataOutcome::NoLongerSaved(location) => (DataOutcome::NoLongerSaved, Some(location.to_string())),
            PredictedDataOutcome::LeftBehind { from, .. } => (DataOutcome::LeftBehind, Some(from.to_string())),
            PredictedDataOutcome::FileRenamed(location, _)
            | PredictedDataOutcome::AofIgnored(location)
            | PredictedDataOutcome::SnapshotIgnored(location) => (DataOutcome::NotLoaded, Some(location.to_string())),
        };
        if Some(outcome) > change.data {
            change.data = Some(outcome);
            change.data_in = location;
            change.data_reason = reason;
        }
    }
    change.dissolves_cluster = change.restarts && scene.rollout_loses_cluster_membership();
    if change.dissolves_cluster {
        change.notes.push("the Cluster has to be created again".to_owned());
    }
    if change.kind == ChangeKind::Restarted {
        flag_shared_folder(change, scene);
    }
    flag_unknown_master(change, scene);
}

/// Notes a new Pod that loads the files before the old one has saved them.
fn flag_shared_folder(change: &mut RedisChange, scene: &Scene) {
    let workload = scene.workload();
    let replacement = scene.pod_replacement().unwrap_or(PodReplacement::Rollout);
    change.shares_folder = scene.new_pod_shares_data_folder(replacement);
    if !change.shares_folder || !matches!(change.data, Some(DataOutcome::Loaded | DataOutcome::Unknown)) {
        return;
    }
    let cause = match replacement {
        PodReplacement::Rollout => "its rolling update",
        PodReplacement::Deletion => "its immediate replacement",
    };
    let mut configs = workload.servers().filter_map(|server| server.config.as_ref());
    let loss = if configs.all(|config| config.persistence.value() == Some(&Persistence::Rdb)) {
        "the writes since the last snapshot are lost"
    } else {
        "writes can be lost"
    };
    change.notes.push(format!("{cause} puts two servers on one folder, so {loss}"));
    // Data that may not fit a first limit must still be measured.
    flag_risk_of_first_memory_limit(change, scene);
    if change.data == Some(DataOutcome::Loaded) {
        change.data = Some(DataOutcome::AtRisk);
    }
}

/// Notes a restart under Sentinels whose master is unknown. After a failed failover, the old master may replicate from
/// an empty server, or from itself.
fn flag_unknown_master(change: &mut RedisChange, scene: &Scene) {
    let would_come_back = matches!(change.data, Some(DataOutcome::FromMaster | DataOutcome::Loaded));
    let sentinels = match scene.find_sentinels_of_unknown_master() {
        Some(sentinels) => sentinels,
        None if scene.runs_sentinels_of_unknown_master() => scene.workload().object.clone(),
        None => return,
    };
    change.has_sentinels_of_unknown_master = true;
    if !change.restarts && !would_come_back {
        return;
    }
    if would_come_back {
        (change.data, change.data_in) = (None, None);
    }
    change.may_leave_no_master = change.restarts;
    change
        .notes
        .push(format!("it is unknown what the Sentinels of {sentinels} watch, and so whether a master is left"));
}

/// Changes the data outcome from restored to unknown if a server gets its first memory limit. An old maxmemory proves
/// nothing, because a server loads all its data even if that is above its maxmemory.
pub(super) fn flag_risk_of_first_memory_limit(change: &mut RedisChange, scene: &Scene) {
    if !matches!(change.data, Some(DataOutcome::FromMaster | DataOutcome::Loaded)) {
        return;
    }
    let successions = scene.list_server_changes();
    let limits =
        successions.iter().filter_map(|succession| Scene::find_first_memory_limit(succession.old, succession.new?));
    if let Some(limit) = limits.min() {
        let limit = size::format_quantity(limit);
        change.data = Some(DataOutcome::Unknown);
        change.data_reason = Some(format!(
            "it is unknown whether its data fits the first memory limit {limit}, so check its used_memory"
        ));
        change.needs_measuring = true;
    }
}

/// Returns the reason why the new server might not load the data files that it keeps; `None` if there is no doubt.
fn find_reason_data_may_not_load(scene: &Scene, succession: &ServerChange) -> Option<&'static str> {
    let PredictedDataOutcome::Loaded(location) = &succession.data_outcome else { return None };
    if scene
        .find_cluster_bus_start_failure(succession.new?)
        .is_some_and(|bus| bus.cause != BusProtectionCause::PerhapsByDefault)
    {
        return Some("the new server does not start");
    }
    if scene
        .check_old_data_compatibility(succession.new?)
        .is_some_and(|readability| readability != DataCompatibility::Readable)
    {
        return Some("it is unknown whether the new image reads the old one's file format");
    }
    if matches!(location.volume, DurableVolume::HostPath(_)) && !is_pod_pinned_to_same_node(scene) {
        return Some("the new Pod may start on another node");
    }
    scene.find_why_files_are_not_found_again(succession.new?)
}

fn is_pod_pinned_to_same_node(scene: &Scene) -> bool {
    const HOSTNAME: &str = "kubernetes.io/hostname";
    let [old, new] = [scene.scene_before_change().as_ref().unwrap_or(scene), scene].map(|scene| {
        let pod = scene.pod_spec();
        let required = &pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let pinned = pod.get("nodeName").or(pod["nodeSelector"].get(HOSTNAME));
        pinned.or(json::mentions(required, HOSTNAME).then_some(required))
    });
    scene.workload().object.kind == "DaemonSet" || (old.is_some() && old == new)
}

pub(super) fn worsen_outcome_for_finding(change: &mut RedisChange, harmful_finding: &Judged) {
    let finding = &harmful_finding.finding;
    let is_certain = finding.severity == Severity::High;
    let outcome = match rules::entry(&finding.rule).and_then(|entry| entry.info.change_harm) {
        Some(ChangeHarm::Refused) => {
            change.refused |= is_certain;
            if !is_certain {
                change.notes.push(finding.message());
            }
            return;
        }
        Some(ChangeHarm::NotLoaded) if !change.restarts || finding.needs_consent => return,
        Some(ChangeHarm::NotLoaded) if is_certain => DataOutcome::NotLoaded,
        Some(ChangeHarm::NotLoaded | ChangeHarm::PartLost) => DataOutcome::AtRisk,
        _ => return,
    };
    if Some(outcome) > change.data {
        change.data = Some(outcome);
        change.data_reason = None;
    }
}
