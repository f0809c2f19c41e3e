//! Restarts of which a Pod's status has only the count. It lacks `lastState` once the runtime has removed the old container.

use jiff::Timestamp;

use super::outages::Evidence;
use super::pods::{PodState, Pods, TroubledContainer};
use crate::kubernetes::ObjectRef;
use crate::manifests::ManifestWorkload;
use crate::report::IncidentKind;

/// The kubelet's back-off starts over after a run of so many seconds.
pub(super) const LOOP_SECONDS: i64 = 10 * 60;
/// The restarts from which short runs count as a loop, also while the container runs.
pub(super) const LOOP_RESTARTS: u64 = 3;

/// The way in which a container keeps ending.
pub(super) struct Restart {
    pub(super) kind: IncidentKind,
    pub(super) is_down: bool,
}

/// Lists the Pods whose Events have to tell why a container has just restarted.
pub(super) fn list_unexplained(workloads: &[ManifestWorkload], pods: &Pods, now: Timestamp) -> Vec<ObjectRef> {
    let mut names = Vec::new();
    for pod in workloads.iter().flat_map(|workload| pods.of(&workload.workload.object)) {
        if pod.troubled.iter().any(|state| state.lacks_last_state() && has_just_restarted(state, now)) {
            names.push(pod.name.clone());
        }
    }
    names
}

fn has_just_restarted(state: &TroubledContainer, now: Timestamp) -> bool {
    state.started.is_none_or(|started| now.as_second() - started.as_second() < LOOP_SECONDS)
}

/// Judges such a container by its Events and its count; `None` if a restart of the node explains them as well.
pub(super) fn infer_restart(pod: &PodState, state: &TroubledContainer, evidence: &Evidence) -> Option<Restart> {
    let now = evidence.now.as_second();
    if !has_just_restarted(state, evidence.now) {
        return None;
    }
    let notes = evidence.list_notes(pod, state.started.map_or(now, Timestamp::as_second) - LOOP_SECONDS);
    let kills = ["liveness", "startup"].map(|probe| format!("Container {} failed {probe} probe", state.name));
    let is_killed = notes.iter().any(|note| kills.iter().any(|kill| note.starts_with(kill)));
    let back_off = format!("Back-off restarting failed container {} ", state.name);
    let has_backed_off = notes.iter().any(|note| note.starts_with(&back_off));
    let restarts = i64::try_from(state.restarts).unwrap_or(i64::MAX);
    let has_short_runs =
        pod.created.is_some_and(|created| (now - created.as_second()) / restarts.max(1) < LOOP_SECONDS);
    let is_unready = pod.unready.contains(&state.name) || !state.is_running;
    let is_often = state.restarts >= LOOP_RESTARTS;
    let is_down = is_unready && (has_backed_off || (is_often && (is_killed || has_short_runs)));
    let kind = if is_killed { IncidentKind::ProbeKilled } else { IncidentKind::Crashed };
    (is_killed || is_down).then_some(Restart { kind, is_down })
}
