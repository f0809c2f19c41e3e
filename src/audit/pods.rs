//! The states of Redis Pods, reduced to their nodes and to the containers that ended or can't start.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::quote::quote;
use crate::cluster::item_of_list;
use crate::diagnosis::LastWords;
use crate::engine::MissedPlan;
use crate::kubernetes::{
    Kind, ObjectRef, Quantity, controller, is_being_deleted, json, list, may_concern_server, owning_workloads, plain,
    text,
};
use crate::manifests::ManifestSet;

/// The reasons for which a container waits until somebody acts.
const STUCK: [&str; 4] = ["ImagePullBackOff", "ErrImagePull", "InvalidImageName", "CreateContainerConfigError"];

/// The further reasons whose message is the kubelet's or the runtime's, and no output of the container.
const NOT_CREATED: [&str; 4] = ["CreateContainerError", "RunContainerError", "ErrImageNeverPull", "ImageInspectError"];

/// The Pods that may run Redis.
#[derive(Debug, Default)]
pub(crate) struct Pods {
    all: Vec<PodState>,
    /// The indices of the Pods of each workload. A Pod is also a workload by itself.
    by_workload: HashMap<ObjectRef, Vec<usize>>,
}

/// One Pod.
#[derive(Debug)]
pub(super) struct PodState {
    pub(super) name: ObjectRef,
    pub(super) uid: String,
    owner: Option<ObjectRef>,
    /// Empty until it is scheduled.
    pub(super) node: String,
    /// False once it has failed for good.
    pub(super) is_active: bool,
    pub(super) created: Option<Timestamp>,
    /// The last start of any of its containers.
    pub(super) started: Option<Timestamp>,
    pub(super) unready_since: Option<Timestamp>,
    /// The names of the containers that are not ready.
    pub(super) unready: Vec<String>,
    pub(super) troubled: Vec<TroubledContainer>,
    pub(super) missed_plan: Option<MissedPlan>,
    /// The whole Pod, where it may differ from its workload's template.
    pub(super) object: Option<Arc<Value>>,
}

/// A container that has ended at least once, or can't start.
#[derive(Debug)]
pub(super) struct TroubledContainer {
    pub(super) name: String,
    pub(super) restarts: u64,
    pub(super) is_running: bool,
    pub(super) is_backing_off: bool,
    /// The reason why it can't start.
    pub(super) stuck: Option<&'static str>,
    /// The message on a container that could not be created, ready to be shown; empty if there is none.
    pub(super) start_error: String,
    /// `None` also after a restart, once the runtime has removed the old container.
    pub(super) last_exit: Option<Exit>,
    /// The start of its current run.
    pub(super) started: Option<Timestamp>,
    /// Its memory limit in this Pod, which may be older than the template.
    pub(super) limit: Option<u64>,
}

/// The end of a container's run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Exit {
    pub(super) code: i64,
    pub(super) is_oom_kill: bool,
    pub(super) time: Option<Timestamp>,
    /// The length of the run.
    pub(super) seconds: Option<i64>,
    /// The cause that its termination message names.
    pub(super) last_words: Option<&'static LastWords>,
}

impl Pods {
    pub(super) fn new(mut all: Vec<PodState>) -> Self {
        all.sort_by(|one, other| one.name.cmp(&other.name));
        // A dump may hold a Pod twice.
        all.dedup_by(|one, other| one.name == other.name);
        let mut by_workload: HashMap<ObjectRef, Vec<usize>> = HashMap::new();
        for (index, pod) in all.iter().enumerate() {
            let owners = pod.owner.as_ref().map(owning_workloads).unwrap_or_default();
            for workload in owners.into_iter().chain([pod.name.clone()]) {
                by_workload.entry(workload).or_default().push(index);
            }
        }
        Self { all, by_workload }
    }

    /// Reads the Pods among saved objects.
    pub(crate) fn of_saved(saved: &ManifestSet) -> Self {
        Self::new(saved.redis_pods().filter_map(|pod| PodState::whole(Arc::clone(pod))).collect())
    }

    /// Returns the last time at which a container started or ended: a dump was saved no earlier.
    pub(crate) fn last_change(&self) -> Option<Timestamp> {
        let exits = self.all.iter().flat_map(|pod| &pod.troubled).filter_map(|container| container.last_exit?.time);
        self.all.iter().filter_map(|pod| pod.started).chain(exits).max()
    }

    pub(super) fn into_states(self) -> Vec<PodState> {
        self.all
    }

    /// Lists the Pods of a workload, by name.
    pub(super) fn of(&self, workload: &ObjectRef) -> Vec<&PodState> {
        let indices = self.by_workload.get(workload).map(Vec::as_slice).unwrap_or_default();
        indices.iter().filter_map(|index| self.all.get(*index)).collect()
    }

    /// Counts the Pods of a stored workload that were not made from its current template.
    pub(super) fn count_outdated(&self, workload: &Value) -> u64 {
        let number = |pointer| json::at(workload, pointer).and_then(Value::as_u64);
        let (name, observed) = (ObjectRef::of(workload), number("/status/observedGeneration"));
        // These kinds have no revisions, and the status of the others may lag.
        let has_revisions = !["Pod", "ReplicaSet", "ReplicationController"].contains(&name.kind.as_str());
        if !has_revisions || observed.is_none() || observed < number("/metadata/generation") {
            return 0;
        }
        let updated = number("/status/updatedReplicas").or_else(|| number("/status/updatedNumberScheduled"));
        let active = self.of(&name).into_iter().filter(|pod| pod.is_active).count();
        u64::try_from(active).unwrap_or(u64::MAX).saturating_sub(updated.unwrap_or(0))
    }
}

impl PodState {
    /// Parses an item of a list of Pods, unless it can't be a Redis.
    pub(super) fn parse(kind: &Kind, item: &str) -> Option<Value> {
        may_concern_server(item.as_bytes()).then(|| item_of_list(kind, item))?
    }

    /// Reads the state of a Pod, and keeps the Pod too.
    pub(super) fn whole(pod: Arc<Value>) -> Option<Self> {
        let state = Self::read(&pod)?;
        Some(Self { object: Some(pod), ..state })
    }

    /// Reads the state of a Pod; `None` if it terminates, is done, or was stopped by its node.
    pub(super) fn read(pod: &Value) -> Option<Self> {
        let phase = text(pod, "/status/phase");
        if is_being_deleted(pod)
            || phase == "Succeeded"
            || (phase == "Failed" && !text(pod, "/status/reason").is_empty())
        {
            return None;
        }
        let statuses = list(pod, "/status/containerStatuses");
        let started = statuses.iter().filter_map(|status| read_time(status, "/state/running/startedAt")).max();
        // A Pod without a node has no condition `Ready`.
        let unready = list(pod, "/status/conditions")
            .iter()
            .find(|it| matches!(text(it, "/type"), "Ready" | "PodScheduled") && it["status"] == "False");
        let pending_since = read_time(pod, "/metadata/creationTimestamp").filter(|_| phase == "Pending");
        let mut initial: Vec<&Value> = list(pod, "/status/initContainerStatuses").iter().collect();
        initial.retain(|status| json::at(status, "/state/terminated/exitCode").and_then(Value::as_i64) != Some(0));
        Some(Self {
            name: ObjectRef::of(pod),
            uid: text(pod, "/metadata/uid").to_owned(),
            owner: controller(pod),
            node: text(pod, "/spec/nodeName").to_owned(),
            is_active: phase != "Failed",
            created: read_time(pod, "/metadata/creationTimestamp"),
            started,
            unready_since: unready.and_then(|condition| read_time(condition, "/lastTransitionTime")).or(pending_since),
            unready: statuses.iter().filter(|it| it["ready"] != true).map(|it| text(it, "/name").to_owned()).collect(),
            troubled: statuses
                .iter()
                .chain(initial)
                .filter_map(|status| TroubledContainer::read(pod, status))
                .collect(),
            missed_plan: MissedPlan::detect_in_pod(pod),
            object: None,
        })
    }
}

impl TroubledContainer {
    fn read(pod: &Value, status: &Value) -> Option<Self> {
        let waits_for = text(status, "/state/waiting/reason");
        let (is_backing_off, stuck) =
            (waits_for == "CrashLoopBackOff", STUCK.into_iter().find(|reason| *reason == waits_for));
        let last_exit = ["/state/terminated", "/lastState/terminated"]
            .into_iter()
            .find_map(|pointer| json::at(status, pointer).filter(|exit| exit.is_object()))
            .map(Exit::read);
        let restarts = json::at(status, "/restartCount").and_then(Value::as_u64).unwrap_or(0);
        (is_backing_off || stuck.is_some() || last_exit.is_some() || restarts > 0).then(|| Self {
            name: text(status, "/name").to_owned(),
            restarts,
            is_running: json::at(status, "/state/running").is_some_and(Value::is_object),
            is_backing_off,
            stuck,
            start_error: quote(read_start_error(status)),
            last_exit,
            started: read_time(status, "/state/running/startedAt"),
            limit: read_limit(pod, text(status, "/name")),
        })
    }

    /// Returns true if only the count of its restarts shows that it has ended.
    pub(super) fn lacks_last_state(&self) -> bool {
        self.last_exit.is_none() && !self.is_backing_off && self.stuck.is_none()
    }
}

fn read_limit(pod: &Value, name: &str) -> Option<u64> {
    let mut containers = list(pod, "/spec/containers").iter().chain(list(pod, "/spec/initContainers"));
    let container = containers.find(|container| text(container, "/name") == name)?;
    Quantity::parse(&plain(json::at(container, "/resources/limits/memory")?)).ok()?.bytes()
}

impl Exit {
    fn read(terminated: &Value) -> Self {
        let (start, time) = (read_time(terminated, "/startedAt"), read_time(terminated, "/finishedAt"));
        Self {
            code: json::at(terminated, "/exitCode").and_then(Value::as_i64).unwrap_or(0),
            is_oom_kill: text(terminated, "/reason") == "OOMKilled",
            time,
            seconds: start.zip(time).map(|(start, end)| end.as_second() - start.as_second()),
            last_words: LastWords::find(text(terminated, "/message")),
        }
    }
}

/// Returns the message on a container that could not be created or started; empty if its status has none.
pub(super) fn read_start_error(status: &Value) -> &str {
    let waits_for = text(status, "/state/waiting/reason");
    if STUCK.contains(&waits_for) || NOT_CREATED.contains(&waits_for) {
        return text(status, "/state/waiting/message");
    }
    let exit = if waits_for.is_empty() { &status["state"] } else { &status["lastState"] };
    match text(exit, "/terminated/reason") {
        "StartError" | "ContainerCannotRun" => text(exit, "/terminated/message"),
        _ => "",
    }
}

/// Reads a time. The kubelet writes the epoch for a container that never started.
pub(super) fn read_time(value: &Value, pointer: &str) -> Option<Timestamp> {
    text(value, pointer).parse().ok().filter(|time| *time > Timestamp::UNIX_EPOCH)
}
