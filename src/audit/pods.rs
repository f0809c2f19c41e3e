//! Summarises the status of Redis Pods: their nodes, and the containers that have exited or can't start.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::quote::truncate_before_secrets;
use crate::cluster::item_of_list;
use crate::diagnosis::KnownFailureMessage;
use crate::kubernetes::capacity::count_updated_pods;
use crate::kubernetes::{
    Kind, ObjectRef, Quantity, array_at, find_controller_owner, has_redis_or_dragonfly_keyword, is_being_deleted, json,
    list_possible_owning_workloads, scalar_to_string, text_at,
};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::patch::plan::{UnappliedPlan, detect_unapplied_plan};
use crate::rules::Measurement;

/// The waiting reasons of a container that can't start until a user fixes the cause.
const STUCK_WAITING_REASONS: [&str; 4] =
    ["ImagePullBackOff", "ErrImagePull", "InvalidImageName", "CreateContainerConfigError"];

/// More waiting reasons whose message is safe to quote: it comes from the kubelet or the runtime, not from the
/// container.
const CREATION_FAILURE_REASONS: [&str; 4] =
    ["CreateContainerError", "RunContainerError", "ErrImageNeverPull", "ImageInspectError"];

/// The states of the Pods that may run Redis, indexed by workload.
#[derive(Debug, Default)]
pub(crate) struct RedisPodIndex {
    all: Vec<PodState>,
    /// The indices in `all` of each workload's Pods. A bare Pod counts as its own workload.
    by_workload: HashMap<ObjectRef, Vec<usize>>,
}

/// The parts of one Pod's status that the audit needs.
#[derive(Debug)]
pub(super) struct PodState {
    pub(super) name: ObjectRef,
    pub(super) uid: String,
    owner: Option<ObjectRef>,
    /// The name of the Pod's node; empty until the Pod is scheduled.
    pub(super) node: String,
    /// False if the Pod is in the phase `Failed`.
    pub(super) is_active: bool,
    pub(super) created: Option<Timestamp>,
    /// The latest start time among the Pod's running containers.
    pub(super) started: Option<Timestamp>,
    pub(super) unready_since: Option<Timestamp>,
    /// The names of the containers that are not ready.
    pub(super) unready_containers: Vec<String>,
    pub(super) failing_containers: Vec<FailingContainer>,
    pub(super) missed_plan: Option<UnappliedPlan>,
    /// The start value that the webhook has given the Pod.
    pub(super) start_maxmemory: Option<u64>,
    /// Who has changed the Pod's resources.
    pub(super) resizer: Option<&'static str>,
    /// The whole Pod object, which is kept if the Pod may differ from its workload's template.
    pub(super) object: Option<Arc<Value>>,
}

/// A container that has exited at least once, or can't start.
#[derive(Debug)]
pub(super) struct FailingContainer {
    pub(super) name: String,
    pub(super) restarts: u64,
    pub(super) is_running: bool,
    pub(super) is_backing_off: bool,
    /// The waiting reason, such as `ImagePullBackOff`, if the container can't start until a user acts.
    pub(super) stuck_reason: Option<&'static str>,
    /// The runtime's error if the container could not be created, with passwords cut off; otherwise empty.
    pub(super) start_error: String,
    /// The container's last termination. It is `None` even after a restart if the runtime has removed the old
    /// container.
    pub(super) last_exit: Option<ContainerExit>,
    /// The time at which the running container started.
    pub(super) started: Option<Timestamp>,
    /// The container's memory limit in bytes in this Pod, which may be older than the Pod template.
    pub(super) memory_limit: Option<u64>,
}

/// One termination of a container, as the Pod's status reports it.
#[derive(Debug, Clone, Copy)]
pub(super) struct ContainerExit {
    pub(super) code: i64,
    pub(super) is_oom_kill: bool,
    pub(super) time: Option<Timestamp>,
    /// The number of seconds for which the container ran.
    pub(super) seconds: Option<i64>,
    /// The known Redis error that the container's termination message contains, if any.
    pub(super) fatal_message: Option<&'static KnownFailureMessage>,
}

impl RedisPodIndex {
    pub(super) fn new(mut all: Vec<PodState>) -> Self {
        all.sort_by(|pod, other| pod.name.cmp(&other.name));
        // A cluster dump may contain a Pod twice.
        all.dedup_by(|pod, other| pod.name == other.name);
        let mut by_workload: HashMap<ObjectRef, Vec<usize>> = HashMap::new();
        for (index, pod) in all.iter().enumerate() {
            let owners = pod.owner.as_ref().map(list_possible_owning_workloads).unwrap_or_default();
            for workload in owners.into_iter().chain([pod.name.clone()]) {
                by_workload.entry(workload).or_default().push(index);
            }
        }
        Self { all, by_workload }
    }

    /// Reads the states of the Redis Pods in a cluster dump.
    pub(crate) fn from_cluster_dump(dump: &ManifestSet) -> Self {
        Self::new(
            dump.pods_that_may_run_redis()
                .filter_map(|pod| PodState::from_pod_keeping_object(Arc::clone(pod)))
                .collect(),
        )
    }

    /// Returns the last time at which a container started or exited. A cluster dump can't be older than this.
    pub(crate) fn latest_container_start_or_exit(&self) -> Option<Timestamp> {
        let exits =
            self.all.iter().flat_map(|pod| &pod.failing_containers).filter_map(|container| container.last_exit?.time);
        self.all.iter().filter_map(|pod| pod.started).chain(exits).max()
    }

    pub(super) fn into_states(self) -> Vec<PodState> {
        self.all
    }

    /// Lists the Pods of a workload, sorted by name.
    pub(super) fn list_pods_of_workload(&self, workload: &ObjectRef) -> Vec<&PodState> {
        let indices = self.by_workload.get(workload).map(Vec::as_slice).unwrap_or_default();
        indices.iter().filter_map(|index| self.all.get(*index)).collect()
    }

    /// Lists the Pods that were kept whole, if the workload's next rollout may add the limit of an adoption.
    pub(super) fn list_pods_awaiting_limit(&self, workload: &ManifestWorkload) -> Vec<Arc<Value>> {
        let Some(measurement) = Measurement::read_if_adopted(workload.written_object()) else { return Vec::new() };
        if measurement.limits.is_empty() {
            return Vec::new();
        }
        // The components of a resource share their measurement, and only the first is simulated.
        let mut pods = self.list_pods_of_workload(&workload.workload.object);
        for set in &measurement.set {
            pods.extend(self.list_pods_of_workload(&ObjectRef::new("v1", "Pod", &workload.name().namespace, &set.pod)));
        }
        pods.into_iter().filter_map(|pod| pod.object.clone()).collect()
    }

    /// Counts the Pods of a stored workload that were not made from its current template.
    pub(super) fn count_pods_with_old_template(&self, workload: &Value) -> u64 {
        let number = |pointer| json::at(workload, pointer).and_then(Value::as_u64);
        let (name, observed) = (ObjectRef::of(workload), number("/status/observedGeneration"));
        // These kinds have no revisions. For the other kinds, a status that lags behind the spec is not trusted.
        let has_revisions = !["Pod", "ReplicaSet", "ReplicationController"].contains(&name.kind.as_str());
        if !has_revisions || observed.is_none() || observed < number("/metadata/generation") {
            return 0;
        }
        let active = self.list_pods_of_workload(&name).into_iter().filter(|pod| pod.is_active).count();
        u64::try_from(active).unwrap_or(u64::MAX).saturating_sub(count_updated_pods(workload))
    }
}

impl PodState {
    /// Parses one JSON item of a Pod list; `None` if a quick search of the text shows that the Pod can't run Redis.
    pub(super) fn parse_pod_if_possibly_redis(kind: &Kind, item_json: &str) -> Option<Value> {
        has_redis_or_dragonfly_keyword(item_json.as_bytes()).then(|| item_of_list(kind, item_json))?
    }

    /// Reads the state of a Pod, and keeps the whole Pod in the field `object`.
    pub(super) fn from_pod_keeping_object(pod: Arc<Value>) -> Option<Self> {
        let state = Self::from_pod(&pod)?;
        Some(Self { object: Some(pod), ..state })
    }

    /// Reads the state of a Pod; `None` if the Pod is terminating, has succeeded, or was stopped by its node.
    pub(super) fn from_pod(pod: &Value) -> Option<Self> {
        let phase = text_at(pod, "/status/phase");
        if is_being_deleted(pod)
            || phase == "Succeeded"
            || (phase == "Failed" && !text_at(pod, "/status/reason").is_empty())
        {
            return None;
        }
        let statuses = array_at(pod, "/status/containerStatuses");
        let started = statuses.iter().filter_map(|status| read_time(status, "/state/running/startedAt")).max();
        // An unscheduled Pod has no `Ready` condition, so `PodScheduled` is checked too.
        let unready = array_at(pod, "/status/conditions").iter().find(|condition| {
            matches!(text_at(condition, "/type"), "Ready" | "PodScheduled") && condition["status"] == "False"
        });
        let pending_since = if phase == "Pending" { read_time(pod, "/metadata/creationTimestamp") } else { None };
        let mut init_statuses: Vec<&Value> = array_at(pod, "/status/initContainerStatuses").iter().collect();
        init_statuses
            .retain(|status| json::at(status, "/state/terminated/exitCode").and_then(Value::as_i64) != Some(0));
        Some(Self {
            name: ObjectRef::of(pod),
            uid: text_at(pod, "/metadata/uid").to_owned(),
            owner: find_controller_owner(pod),
            node: text_at(pod, "/spec/nodeName").to_owned(),
            is_active: phase != "Failed",
            created: read_time(pod, "/metadata/creationTimestamp"),
            started,
            unready_since: unready.and_then(|condition| read_time(condition, "/lastTransitionTime")).or(pending_since),
            unready_containers: statuses
                .iter()
                .filter(|status| status["ready"] != true)
                .map(|status| text_at(status, "/name").to_owned())
                .collect(),
            failing_containers: statuses
                .iter()
                .chain(init_statuses)
                .filter_map(|status| FailingContainer::from_container_status(pod, status))
                .collect(),
            missed_plan: detect_unapplied_plan(pod),
            start_maxmemory: crate::workload::read_start_maxmemory(pod),
            resizer: crate::kubernetes::managers::describe_resizer(pod),
            object: None,
        })
    }
}

impl FailingContainer {
    fn from_container_status(pod: &Value, status: &Value) -> Option<Self> {
        let waiting_reason = text_at(status, "/state/waiting/reason");
        let (is_backing_off, stuck) = (
            waiting_reason == "CrashLoopBackOff",
            STUCK_WAITING_REASONS.into_iter().find(|reason| *reason == waiting_reason),
        );
        let last_exit = ["/state/terminated", "/lastState/terminated"]
            .into_iter()
            .find_map(|pointer| json::at(status, pointer).filter(|exit| exit.is_object()))
            .map(ContainerExit::from_terminated_state);
        let restarts = json::at(status, "/restartCount").and_then(Value::as_u64).unwrap_or(0);
        (is_backing_off || stuck.is_some() || last_exit.is_some() || restarts > 0).then(|| Self {
            name: text_at(status, "/name").to_owned(),
            restarts,
            is_running: json::at(status, "/state/running").is_some_and(Value::is_object),
            is_backing_off,
            stuck_reason: stuck,
            start_error: truncate_before_secrets(read_start_error(status)),
            last_exit,
            started: read_time(status, "/state/running/startedAt"),
            memory_limit: read_memory_limit_bytes(pod, text_at(status, "/name")),
        })
    }

    /// Returns true if the container has restarted, but its status has only the restart count and no `lastState`.
    pub(super) fn has_restarted_without_last_state(&self) -> bool {
        self.last_exit.is_none() && !self.is_backing_off && self.stuck_reason.is_none()
    }
}

pub(super) fn read_memory_limit_bytes(pod: &Value, container_name: &str) -> Option<u64> {
    let mut containers = array_at(pod, "/spec/containers").iter().chain(array_at(pod, "/spec/initContainers"));
    let container = containers.find(|container| text_at(container, "/name") == container_name)?;
    Quantity::parse(&scalar_to_string(json::at(container, "/resources/limits/memory")?)).ok()?.bytes()
}

impl ContainerExit {
    fn from_terminated_state(terminated: &Value) -> Self {
        let (start, time) = (read_time(terminated, "/startedAt"), read_time(terminated, "/finishedAt"));
        Self {
            code: json::at(terminated, "/exitCode").and_then(Value::as_i64).unwrap_or(0),
            is_oom_kill: text_at(terminated, "/reason") == "OOMKilled",
            time,
            seconds: start.zip(time).map(|(start, end)| end.as_second() - start.as_second()),
            fatal_message: KnownFailureMessage::find_in_log_since_last_recovery(text_at(terminated, "/message")),
        }
    }
}

/// Returns the error message of a container that could not be created or started; empty if its status has none.
pub(super) fn read_start_error(container_status: &Value) -> &str {
    let waiting_reason = text_at(container_status, "/state/waiting/reason");
    if STUCK_WAITING_REASONS.contains(&waiting_reason) || CREATION_FAILURE_REASONS.contains(&waiting_reason) {
        return text_at(container_status, "/state/waiting/message");
    }
    let exit = if waiting_reason.is_empty() { &container_status["state"] } else { &container_status["lastState"] };
    match text_at(exit, "/terminated/reason") {
        "StartError" | "ContainerCannotRun" => text_at(exit, "/terminated/message"),
        _ => "",
    }
}

/// Reads the timestamp at a JSON pointer. The Unix epoch gives `None`: the kubelet writes it for a container that never
/// started.
pub(super) fn read_time(value: &Value, pointer: &str) -> Option<Timestamp> {
    text_at(value, pointer).parse().ok().filter(|time| *time > Timestamp::UNIX_EPOCH)
}
