//! Explains container restarts for which a Pod's status has only a count. The status lacks `lastState` once the runtime
//! has removed the old container.

use jiff::Timestamp;

use super::outages::OutageEvidence;
use super::pods::{FailingContainer, PodState, RedisPodIndex};
use crate::kubernetes::ObjectRef;
use crate::manifests::ManifestWorkload;
use crate::report::IncidentKind;

/// The run time, in seconds, after which the kubelet resets a container's restart back-off.
pub(super) const BACKOFF_RESET_SECONDS: i64 = 10 * 60;
/// The number of restarts from which short runs count as a crash loop, even while the container is running.
pub(super) const CRASH_LOOP_MIN_RESTARTS: u64 = 3;

/// The inferred cause of a container's restarts, and whether the container is down.
pub(super) struct InferredRestart {
    pub(super) kind: IncidentKind,
    pub(super) is_down: bool,
}

/// Lists the Pods in which a container has just restarted without a `lastState`, so that only Events can show why.
pub(super) fn list_pods_with_unexplained_restarts(
    workloads: &[ManifestWorkload],
    pods: &RedisPodIndex,
    now: Timestamp,
) -> Vec<ObjectRef> {
    let mut names = Vec::new();
    for pod in workloads.iter().flat_map(|workload| pods.list_pods_of_workload(&workload.workload.object)) {
        if pod
            .failing_containers
            .iter()
            .any(|container| container.has_restarted_without_last_state() && has_just_restarted(container, now))
        {
            names.push(pod.name.clone());
        }
    }
    names
}

fn has_just_restarted(container: &FailingContainer, now: Timestamp) -> bool {
    container.started.is_none_or(|started| now.as_second() - started.as_second() < BACKOFF_RESET_SECONDS)
}

/// Infers why a container without `lastState` restarts, from its Events and restart count; `None` if a reboot of the
/// node could explain them too.
pub(super) fn infer_restart_cause(
    pod: &PodState,
    container: &FailingContainer,
    evidence: &OutageEvidence,
) -> Option<InferredRestart> {
    let now = evidence.now.as_second();
    if !has_just_restarted(container, evidence.now) {
        return None;
    }
    let messages =
        evidence.list_event_messages(pod, container.started.map_or(now, Timestamp::as_second) - BACKOFF_RESET_SECONDS);
    let kills = ["liveness", "startup"].map(|probe| format!("Container {} failed {probe} probe", container.name));
    let is_killed = messages.iter().any(|event_text| kills.iter().any(|kill| event_text.starts_with(kill)));
    let back_off = format!("Back-off restarting failed container {} ", container.name);
    let has_backed_off = messages.iter().any(|event_text| event_text.starts_with(&back_off));
    let restarts = i64::try_from(container.restarts).unwrap_or(i64::MAX);
    let has_short_runs =
        pod.created.is_some_and(|created| (now - created.as_second()) / restarts.max(1) < BACKOFF_RESET_SECONDS);
    let is_unready = pod.unready_containers.contains(&container.name) || !container.is_running;
    let is_often = container.restarts >= CRASH_LOOP_MIN_RESTARTS;
    let is_down = is_unready && (has_backed_off || (is_often && (is_killed || has_short_runs)));
    let kind = if is_killed { IncidentKind::ProbeKilled } else { IncidentKind::Crashed };
    (is_killed || is_down).then_some(InferredRestart { kind, is_down })
}
