//! Explains container restarts for which a Pod's status has only a count. The status lacks `lastState` once the runtime
//! has removed the old container.

use jiff::Timestamp;

use super::outages::Evidence;
use super::pods::{PodState, Pods, TroubledContainer};
use crate::kubernetes::ObjectRef;
use crate::manifests::ManifestWorkload;
use crate::report::IncidentKind;

/// The run time, in seconds, after which the kubelet resets a container's restart back-off.
pub(super) const LOOP_SECONDS: i64 = 10 * 60;
/// The number of restarts from which short runs count as a crash loop, even while the container is running.
pub(super) const LOOP_RESTARTS: u64 = 3;

/// The inferred cause of a container's restarts, and whether the container is down.
pub(super) struct Restart {
    pub(super) kind: IncidentKind,
    pub(super) is_down: bool,
}

/// Lists the Pods in which a container has just restarted without a `lastState`, so that only Events can show why.
pub(super) fn list_unexplained(workloads: &[ManifestWorkload], pods: &Pods, now: Timestamp) -> Vec<ObjectRef> {
    let mut names = Vec::new();
    for pod in workloads.iter().flat_map(|workload| pods.of(&workload.workload.object)) {
        if pod.troubled.iter().any(|container| container.lacks_last_state() && has_just_restarted(container, now)) {
            names.push(pod.name.clone());
        }
    }
    names
}

fn has_just_restarted(container: &TroubledContainer, now: Timestamp) -> bool {
    container.started.is_none_or(|started| now.as_second() - started.as_second() < LOOP_SECONDS)
}

/// Infers why a container without `lastState` restarts, from its Events and restart count; `None` if a reboot of the
/// node could explain them too.
pub(super) fn infer_restart(pod: &PodState, container: &TroubledContainer, evidence: &Evidence) -> Option<Restart> {
    let now = evidence.now.as_second();
    if !has_just_restarted(container, evidence.now) {
        return None;
    }
    let messages = evidence.list_notes(pod, container.started.map_or(now, Timestamp::as_second) - LOOP_SECONDS);
    let kills = ["liveness", "startup"].map(|probe| format!("Container {} failed {probe} probe", container.name));
    let is_killed = messages.iter().any(|message| kills.iter().any(|kill| message.starts_with(kill)));
    let back_off = format!("Back-off restarting failed container {} ", container.name);
    let has_backed_off = messages.iter().any(|message| message.starts_with(&back_off));
    let restarts = i64::try_from(container.restarts).unwrap_or(i64::MAX);
    let has_short_runs =
        pod.created.is_some_and(|created| (now - created.as_second()) / restarts.max(1) < LOOP_SECONDS);
    let is_unready = pod.unready.contains(&container.name) || !container.is_running;
    let is_often = container.restarts >= LOOP_RESTARTS;
    let is_down = is_unready && (has_backed_off || (is_often && (is_killed || has_short_runs)));
    let kind = if is_killed { IncidentKind::ProbeKilled } else { IncidentKind::Crashed };
    (is_killed || is_down).then_some(Restart { kind, is_down })
}
