//! Derives each workload's incidents, such as OOM kills and crash loops, from the status of its Pods.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use jiff::Timestamp;

use super::kill_suspects::add_suspects_to_oom_kills;
use super::memory_plan::{find_lowered_limit, read_adoption_state};
use super::oom_loop::{self, OomLoopingPod};
use super::outages::{MonitoredWorkload, OutageEvidence, find_outages};
use super::pods::{ContainerExit, FailingContainer, PodState, RedisPodIndex};
use super::restarts::{BACKOFF_RESET_SECONDS, CRASH_LOOP_MIN_RESTARTS, InferredRestart, infer_restart_cause};
use crate::engine::OwnerRelation;
use crate::kubernetes::{ObjectRef, find_argo_rollout_of_deployment_scaled_to_zero};
use crate::manifests::ManifestWorkload;
use crate::patch::plan::UnappliedPlan;
use crate::report::{Incident, IncidentKind, ReadinessBlocker, WorkloadHistory, format_count_with_noun};
use crate::rules::{Harm, has_no_maxmemory};
use crate::workload::{Container, Role, Workload};

/// The age in seconds up to which a container's termination counts as a current incident.
const RECENT_SECONDS: i64 = 24 * 60 * 60;
const SIGKILL: i64 = 137;
const SIGTERM: i64 = 143;
/// The exit codes for SIGILL, SIGABRT, SIGBUS, SIGFPE and SIGSEGV.
const CRASH_SIGNALS: [i64; 5] = [132, 134, 135, 136, 139];

/// Returns the incidents and the adoption state of each workload. `now` is the time at which the Pods were read, if
/// known.
pub(crate) fn read_workload_histories(
    workloads: &[ManifestWorkload],
    pods: &RedisPodIndex,
    evidence: &OutageEvidence,
    now: Option<Timestamp>,
) -> Vec<WorkloadHistory> {
    let shrunk = workloads.iter().filter(|workload| workload.owner_relation == OwnerRelation::ShrunkPod);
    let shrunk: HashSet<&ObjectRef> = shrunk.map(|workload| &workload.workload.object).collect();
    let mut histories = Vec::with_capacity(workloads.len());
    for workload in workloads {
        let name = &workload.workload.object;
        let mut workload_pods = pods.list_pods_of_workload(name);
        if let Some(rollout) = find_argo_rollout_of_deployment_scaled_to_zero(workload.object(), workload.inventory()) {
            workload_pods.extend(pods.list_pods_of_workload(&ObjectRef::of(rollout)));
        }
        // A shrunk Pod is audited as a workload of its own, so its incidents are reported there.
        let unreported = workload_pods.iter().copied().filter(|pod| pod.name == *name || !shrunk.contains(&pod.name));
        let mut incidents = find_container_failure_incidents(workload, unreported, evidence, now);
        add_not_ready_incidents(&mut incidents, workload, evidence);
        workload_pods.retain(|pod| pod.is_active);
        incidents.extend(find_incidents_of_pods_without_plan(workload, &workload_pods));
        incidents.extend(find_older_revision_incident(workload, pods, &workload_pods));
        // Pods of another revision, or without their plan, may lack the template's maxmemory.
        if !incidents
            .iter()
            .any(|incident| matches!(incident.kind, IncidentKind::OlderRevision | IncidentKind::WithoutPlan))
        {
            add_suspects_to_oom_kills(&mut incidents, workload, &workload_pods);
        }
        incidents.extend(find_sentinels_on_one_node(workload, &workload_pods));
        histories.push(WorkloadHistory {
            incidents,
            adoption: read_adoption_state(workload, &workload_pods),
            lowered_limit: find_lowered_limit(workload, &workload_pods),
            ..WorkloadHistory::default()
        });
    }
    histories
}

/// Adds an incident if too few Pods are ready, unless the incidents of containers already cover those Pods.
fn add_not_ready_incidents(incidents: &mut Vec<Incident>, workload: &ManifestWorkload, evidence: &OutageEvidence) {
    let Some(subject) = MonitoredWorkload::from_manifest_workload(workload) else { return };
    for outage in find_outages(&subject, evidence) {
        let is_named = |pod| incidents.iter().any(|incident| incident.is_down && incident.pods.contains(pod));
        if outage.cause == ReadinessBlocker::Container && outage.pods.iter().all(is_named) {
            continue;
        }
        incidents.push(Incident {
            pods: outage.pods,
            is_down: outage.is_down,
            is_current: true,
            obstacle: Some(outage.cause),
            since: outage.since,
            harm: match outage.cause {
                ReadinessBlocker::Probe => Some(Harm::ProbeKill),
                ReadinessBlocker::Operator => Some(Harm::FailedStart),
                _ => None,
            },
            ..new_incident(workload, IncidentKind::NotReady, outage.message)
        });
    }
    incidents.sort_by_key(|incident| Reverse((incident.is_down, incident.is_current)));
}

fn new_incident(workload: &ManifestWorkload, kind: IncidentKind, message: String) -> Incident {
    let component = workload.operator_generated_name();
    Incident::new(workload.name().clone(), component, kind, message)
}

/// A failure of one container in one Pod.
struct ContainerFailure<'a> {
    pod: &'a PodState,
    state: &'a FailingContainer,
    is_down: bool,
}

/// Returns one incident for each container and kind of failure, which covers all Pods with that failure.
fn find_container_failure_incidents<'a>(
    workload: &ManifestWorkload,
    pods: impl Iterator<Item = &'a PodState>,
    evidence: &OutageEvidence,
    now: Option<Timestamp>,
) -> Vec<Incident> {
    let mut alike: BTreeMap<(IncidentKind, &str), Vec<ContainerFailure>> = BTreeMap::new();
    for pod in pods {
        for state in &pod.failing_containers {
            let container = workload.workload.containers.iter().find(|container| container.name == state.name);
            let is_redis = container.is_some_and(|container| {
                container.role_with_dragonfly_as_server().is_redis() || container.role == Role::Unknown
            });
            let restart = if state.has_restarted_without_last_state() {
                infer_restart_cause(pod, state, evidence)
            } else {
                Some(InferredRestart {
                    kind: classify_container_failure(state, container),
                    is_down: is_container_down(pod, state, now),
                })
            };
            let Some(InferredRestart { kind, is_down }) = restart else { continue };
            // A container that is down counts even if it is not Redis, since it takes its Pod out of the Service.
            if is_down
                || (is_redis
                    && (kind != IncidentKind::Crashed || state.last_exit.is_some_and(is_crash_of_server_itself)))
            {
                alike.entry((kind, &state.name)).or_default().push(ContainerFailure { pod, state, is_down });
            }
        }
    }
    let mut incidents = Vec::with_capacity(alike.len());
    for ((kind, container), mut failures) in alike {
        failures.sort_by_key(|failure| Reverse((failure.is_down, failure.state.last_exit.and_then(|exit| exit.time))));
        let Some(worst) = failures.first() else { continue };
        let last_time = failures.iter().filter_map(|failure| failure.state.last_exit?.time).max();
        let restarts = failures.iter().fold(0, |sum: u64, failure| sum.saturating_add(failure.state.restarts));
        let mut message = format!("container {container} {}", describe_exit(kind, worst.state));
        if let Some(time) = last_time
            && kind != IncidentKind::CannotStart
        {
            message = format!("{message} at {}", time.strftime("%Y-%m-%d %H:%M UTC"));
        }
        let mut incident =
            new_incident(workload, kind, format!("{message}; {}", describe_failing_pods(kind, &failures, restarts)));
        if !worst.state.start_error.is_empty() {
            incident.message = format!("{}: {}", incident.message, worst.state.start_error);
            incident.obstacle = Some(ReadinessBlocker::Container);
        }
        incident.container = Some(container.to_owned());
        incident.pods = failures.iter().map(|failure| failure.pod.name.name.clone()).collect();
        incident.restarts = restarts;
        incident.last_time = last_time;
        incident.is_down = worst.is_down;
        incident.is_current = worst.is_down || is_within_last_seconds(last_time, now, RECENT_SECONDS);
        incident.harm =
            find_harm_behind_failure(kind, worst.state).filter(|harm| worst.is_down || *harm != Harm::FailedStart);
        if kind == IncidentKind::OomKilled {
            incident.recovery = oom_loop::advise_more_memory(workload, container, &list_crash_looping_pods(&failures));
        }
        incidents.push(incident);
    }
    incidents.sort_by_key(|incident| Reverse((incident.is_down, incident.is_current)));
    incidents
}

fn list_crash_looping_pods<'a>(failures: &[ContainerFailure<'a>]) -> Vec<OomLoopingPod<'a>> {
    failures
        .iter()
        .filter(|failure| failure.is_down)
        .map(|failure| OomLoopingPod { pod: failure.pod, limit: failure.state.memory_limit })
        .collect()
}

/// Returns true if a container can't start, has failed and will not restart, or is in a crash loop.
fn is_container_down(pod: &PodState, state: &FailingContainer, now: Option<Timestamp>) -> bool {
    let Some(exit) = state.last_exit.filter(|_| !state.is_backing_off && state.stuck_reason.is_none()) else {
        return true;
    };
    if !pod.is_active {
        return exit.code != 0;
    }
    let was_short = exit.seconds.is_some_and(|seconds| seconds < BACKOFF_RESET_SECONDS);
    // A running container counts as recovered once it has outlived its last run by a minute. It may only have crashed
    // while it waited for a peer.
    let may_end_again =
        exit.seconds.is_some_and(|seconds| is_within_last_seconds(exit.time, now, seconds.saturating_add(60)));
    was_short
        && if state.is_running {
            state.restarts >= CRASH_LOOP_MIN_RESTARTS && may_end_again
        } else {
            state.restarts > 0
        }
}

/// Returns true unless `time` is known to be more than `seconds` before `now`.
fn is_within_last_seconds(time: Option<Timestamp>, now: Option<Timestamp>, seconds: i64) -> bool {
    time.zip(now).is_none_or(|(time, now)| now.as_second() - time.as_second() <= seconds)
}

/// Returns true if the server crashed on its own. An exit caused by a node restart, or by waiting for a peer at
/// startup, does not count.
fn is_crash_of_server_itself(exit: ContainerExit) -> bool {
    CRASH_SIGNALS.contains(&exit.code) || (exit.code == 1 && exit.seconds >= Some(BACKOFF_RESET_SECONDS))
}

fn classify_container_failure(state: &FailingContainer, container: Option<&Container>) -> IncidentKind {
    match state.last_exit {
        _ if state.stuck_reason.is_some() => IncidentKind::CannotStart,
        Some(exit) if exit.is_oom_kill => IncidentKind::OomKilled,
        Some(exit) if container.is_some_and(|container| may_be_probe_kill(exit, container)) => {
            IncidentKind::ProbeKilled
        }
        _ => IncidentKind::Crashed,
    }
}

/// Returns true if a liveness or startup probe may have caused `exit`, which a Pod's status does not state. The kubelet
/// sends SIGTERM, on which Redis exits with 0, and later SIGKILL, but only after the probe has failed often enough.
fn may_be_probe_kill(exit: ContainerExit, container: &Container) -> bool {
    let mut probes = [&container.probes.liveness, &container.probes.startup].into_iter().flatten();
    // An exporter is a Go program, which exits with 2 on a SIGTERM that it does not handle.
    (matches!(exit.code, 0 | SIGKILL | SIGTERM) || (exit.code == 2 && container.role == Role::Exporter))
        && probes.any(|probe| {
            let tries = probe.failure_threshold.saturating_sub(1).saturating_mul(probe.period_seconds);
            // One second is subtracted, since the container's start and exit times are in whole seconds.
            let soonest = probe.initial_delay_seconds.saturating_add(tries).saturating_sub(1).max(1);
            exit.seconds.is_none_or(|seconds| seconds >= soonest)
        })
}

fn find_harm_behind_failure(kind: IncidentKind, state: &FailingContainer) -> Option<Harm> {
    match kind {
        IncidentKind::OomKilled => Some(Harm::OomKill),
        IncidentKind::ProbeKilled => Some(Harm::ProbeKill),
        // An exit by SIGKILL counts as an OOM kill, since the container runtime does not detect every OOM kill.
        IncidentKind::Crashed if state.last_exit.is_some_and(|exit| exit.code == SIGKILL) => Some(Harm::OomKill),
        IncidentKind::Crashed => Some(Harm::FailedStart),
        _ => state.stuck_reason.filter(|reason| reason.contains("Image")).map(|_| Harm::FailedPull),
    }
}

fn describe_exit(kind: IncidentKind, state: &FailingContainer) -> String {
    match (kind, state.last_exit) {
        (IncidentKind::CannotStart, _) => format!("can't start ({})", state.stuck_reason.unwrap_or_default()),
        (IncidentKind::OomKilled, _) => "was OOMKilled".to_owned(),
        (IncidentKind::ProbeKilled, _) => "was stopped".to_owned(),
        (_, Some(exit)) => format!("exited with code {}", exit.code),
        (_, None) => "exited".to_owned(),
    }
}

/// Returns a phrase such as `Pod cart-0 has 214 restarts and is in a crash loop`.
fn describe_failing_pods(kind: IncidentKind, failures: &[ContainerFailure], restarts: u64) -> String {
    let first = failures.first().map_or("", |failure| failure.pod.name.name.as_str());
    let (pods, has, is) = match failures.len() {
        0 | 1 => (format!("Pod {first}"), "has", "is"),
        count => (format!("Pod {first} and {} more", count - 1), "have", "are"),
    };
    if kind == IncidentKind::CannotStart || restarts == 0 {
        return format!("{pods} {is} not running");
    }
    let restarts = format_count_with_noun(usize::try_from(restarts).unwrap_or(usize::MAX), "restart");
    match failures.iter().filter(|failure| failure.is_down).count() {
        0 => format!("{pods} {has} {restarts}"),
        down if down == failures.len() => format!("{pods} {has} {restarts} and {is} in a crash loop"),
        _ => format!("{pods} {has} {restarts}, and {first} is in a crash loop"),
    }
}

/// Returns one incident for each reason why Pods started without their plan.
fn find_incidents_of_pods_without_plan(workload: &ManifestWorkload, active_pods: &[&PodState]) -> Vec<Incident> {
    let mut alike: BTreeMap<UnappliedPlan, Vec<String>> = BTreeMap::new();
    for pod in active_pods {
        if let Some(missed) = pod.missed_plan {
            alike.entry(missed).or_default().push(pod.name.name.clone());
        }
    }
    let mut incidents = Vec::with_capacity(alike.len());
    for (missed, names) in alike.into_iter().rev() {
        let first = names.first().map_or("", String::as_str);
        let started = match names.len() {
            0 | 1 => format!("Pod {first} started without its plan"),
            count => format!("Pod {first} and {} more started without their plan", count - 1),
        };
        let harm = if missed.lacks_maxmemory { ", and so without maxmemory" } else { "" };
        let message = format!("{started}{harm}: {}", missed.advice());
        let mut incident = new_incident(workload, IncidentKind::WithoutPlan, message);
        if missed.lacks_maxmemory {
            incident.pods = names;
        }
        incidents.push(incident);
    }
    incidents
}

/// Returns an incident if a rollout has not replaced all Pods. Findings describe only the current template, so they do
/// not cover the old Pods.
fn find_older_revision_incident(
    workload: &ManifestWorkload,
    pods: &RedisPodIndex,
    active_pods: &[&PodState],
) -> Option<Incident> {
    // The status is read from the stored workload, which for an operator's resource is the component.
    let stored = workload.inventory_without_operator_objects().object(&workload.workload.object).found()?;
    let outdated = pods.count_pods_with_old_template(stored);
    if outdated == 0 {
        return None;
    }
    let mut unbounded = Vec::new();
    // The Pods of an operator's resource are not checked for a maxmemory, since the operator may set it at run time.
    if workload.component().is_none() && !workload.workload.servers().any(has_no_maxmemory) {
        for pod in active_pods.iter().filter(|pod| pod.missed_plan.is_none()) {
            let model = pod
                .object
                .as_ref()
                .and_then(|object| Workload::read(object, workload.inventory_without_operator_objects()));
            if model.is_some_and(|model| model.servers().any(has_no_maxmemory)) {
                unbounded.push(pod.name.name.clone());
            }
        }
    }
    let runs = if outdated == 1 { "runs" } else { "run" };
    let mut message =
        format!("{outdated} of {} {runs} an older revision", format_count_with_noun(active_pods.len(), "Pod"));
    match unbounded.len() {
        0 => {}
        count if u64::try_from(count) == Ok(outdated) => message.push_str(", without maxmemory"),
        count => message = format!("{message}, {count} without maxmemory"),
    }
    if stored.pointer("/spec/updateStrategy/type").is_some_and(|strategy| strategy == "OnDelete") {
        message.push_str("; under OnDelete a Pod is replaced only when it is deleted");
    }
    let mut incident = new_incident(workload, IncidentKind::OlderRevision, message);
    incident.pods = unbounded;
    Some(incident)
}

fn find_sentinels_on_one_node(workload: &ManifestWorkload, active_pods: &[&PodState]) -> Option<Incident> {
    let sentinels = workload.workload.sentinels.as_ref()?;
    let scheduled: Vec<&&PodState> = active_pods.iter().filter(|pod| !pod.node.is_empty()).collect();
    let node = &scheduled.first()?.node;
    let has_others = sentinels.known() > sentinels.count;
    if scheduled.len() < 2 || has_others || scheduled.iter().any(|pod| pod.node != *node) {
        return None;
    }
    let message =
        format!("all {} Sentinels run on node {node}: if it fails, none is left to fail over", scheduled.len());
    let mut incident = new_incident(workload, IncidentKind::SentinelsOnOneNode, message);
    incident.pods = scheduled.iter().map(|pod| pod.name.name.clone()).collect();
    incident.harm = Some(Harm::NodeLoss);
    Some(incident)
}
