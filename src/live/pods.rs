//! The running Pods of workloads, and the current limits of their containers.

use std::collections::BTreeMap;

use serde_json::Value;

use super::certificates::CertificateKeys;
use super::query::WorkloadQuery;
use super::route::PodSecrets;
use super::secrets::{ContainerLogin, list_candidate_password_secret_keys};
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list};
use crate::diagnosis::InstancePod;
use crate::kubernetes::{
    Kind, ObjectRef, Quantity, array_at, find_controller_owner, list_possible_owning_workloads, scalar_to_string,
    text_at,
};

/// The details of a running Pod that are needed to query its servers.
pub(super) struct RunningPod {
    pub(super) name: ObjectRef,
    /// The memory limit of each container in bytes, by container name.
    limits: BTreeMap<String, u64>,
    container_restarts: BTreeMap<String, ContainerRestarts>,
    /// The Secret keys for each server and Sentinel, by container name.
    pub(super) secrets: BTreeMap<String, PodSecrets>,
    own_logins: BTreeMap<String, ContainerLogin>,
    pub(super) member: InstancePod,
    /// Who has changed the Pod's resources.
    pub(super) resizer: Option<&'static str>,
    pub(super) start_maxmemory: Option<u64>,
}

/// The restart count and the current state of a container, from its Pod's status.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ContainerRestarts {
    pub(crate) count: u64,
    /// True if the container is terminated or waiting to start.
    pub(crate) is_down: bool,
    /// True if the container's last termination was an OOM kill.
    pub(crate) was_oom_killed: bool,
}

/// The running Pods of workloads, by the index of each workload's query.
#[derive(Default)]
pub(super) struct RunningPods {
    running: BTreeMap<usize, Vec<RunningPod>>,
    pub(super) stuck: BTreeMap<usize, StuckPod>,
}

/// A Pod that will not start by itself.
#[derive(Debug, Clone)]
pub(crate) struct StuckPod {
    pub(crate) name: String,
    pub(crate) reason: &'static str,
}

const STUCK_REASONS: [&str; 7] = [
    "Unschedulable",
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "CreateContainerConfigError",
    "CreateContainerError",
    "CrashLoopBackOff",
];

impl StuckPod {
    fn read(pod: &Value) -> Option<Self> {
        let conditions = array_at(pod, "/status/conditions").iter().map(|condition| text_at(condition, "/reason"));
        let containers = ["/status/initContainerStatuses", "/status/containerStatuses"]
            .into_iter()
            .flat_map(|at| array_at(pod, at))
            .map(|status| text_at(status, "/state/waiting/reason"));
        let reason =
            conditions.chain(containers).find_map(|given| STUCK_REASONS.into_iter().find(|known| *known == given))?;
        (pod["status"]["phase"] == "Pending").then(|| Self { name: text_at(pod, "/metadata/name").to_owned(), reason })
    }
}

impl RunningPods {
    /// Lists the running Pods of the workloads in `queries`. All other Pods are discarded.
    ///
    /// # Errors
    /// Fails if the Pods can't be listed.
    pub(super) async fn list_from_cluster(
        reader: &ClusterReader,
        queries: &[WorkloadQuery],
    ) -> Result<Self, ReadError> {
        let names = map_workloads_to_query_indexes(queries);
        let mut pods = Self::default();
        let Some(kind) = Kind::find("", "Pod").filter(|_| !names.is_empty()) else { return Ok(pods) };
        let scope = ListScope { namespace: shared_namespace_or_empty(names.keys()), selector: String::new() };
        let read = |item: &str| {
            let pod = item_of_list(kind, item)?;
            let index = find_query_index(&pod, &names)?;
            Some((index, read_running_pod(&pod, queries.get(index)?), StuckPod::read(&pod)))
        };
        for (index, running, stuck) in reader.list(kind, &scope, read).await? {
            pods.running.entry(index).or_default().extend(running);
            pods.stuck.extend(stuck.map(|stuck| (index, stuck)));
        }
        Ok(pods)
    }

    pub(super) fn from_pods_in_cluster_dump(dumped_pods: &[&Value], queries: &[WorkloadQuery]) -> Self {
        let (names, mut pods) = (map_workloads_to_query_indexes(queries), Self::default());
        for pod in dumped_pods {
            let Some(index) = find_query_index(pod, &names) else { continue };
            pods.running
                .entry(index)
                .or_default()
                .extend(queries.get(index).and_then(|query| read_running_pod(pod, query)));
        }
        pods
    }

    pub(super) fn pods_for_query(&self, query_index: usize) -> &[RunningPod] {
        self.running.get(&query_index).map(Vec::as_slice).unwrap_or_default()
    }
}

fn map_workloads_to_query_indexes(queries: &[WorkloadQuery]) -> BTreeMap<ObjectRef, usize> {
    let mut names = BTreeMap::new();
    for (index, query) in queries.iter().enumerate().filter(|(_, query)| !query.containers.is_empty()) {
        names.insert(query.object.clone(), index);
        names.extend(query.rollout.clone().map(|rollout| (rollout, index)));
    }
    names
}

fn find_query_index(pod: &Value, query_indexes: &BTreeMap<ObjectRef, usize>) -> Option<usize> {
    let workloads = find_controller_owner(pod)
        .map_or_else(|| vec![ObjectRef::of(pod)], |owner| list_possible_owning_workloads(&owner));
    workloads.iter().find_map(|workload| query_indexes.get(workload)).copied()
}

/// Returns `None` if the Pod is not running, or is terminating.
fn read_running_pod(pod: &Value, query: &WorkloadQuery) -> Option<RunningPod> {
    if text_at(pod, "/status/phase") != "Running" || !text_at(pod, "/metadata/deletionTimestamp").is_empty() {
        return None;
    }
    let mut running = RunningPod::from_pod_json(pod);
    for container in &query.containers {
        let passwords = list_candidate_password_secret_keys(pod, &container.name, container.is_sentinel);
        let certificates = CertificateKeys::find(pod, container);
        running.secrets.insert(
            container.name.clone(),
            PodSecrets {
                passwords,
                written: container.written_logins.clone(),
                has_users: container.has_users,
                certificates,
            },
        );
        running.own_logins.insert(
            container.name.clone(),
            ContainerLogin::from_container_env(pod, &container.name, container.is_sentinel),
        );
    }
    Some(running)
}

/// Returns the namespace that all `objects` share; an empty string if they are in several namespaces.
fn shared_namespace_or_empty<'a>(mut objects: impl Iterator<Item = &'a ObjectRef>) -> String {
    let first = objects.next().map_or("", |object| object.namespace.as_str());
    if objects.all(|object| object.namespace == first) { first.to_owned() } else { String::new() }
}

impl RunningPod {
    fn from_pod_json(pod: &Value) -> Self {
        let mut limits = BTreeMap::new();
        // The limit in the status overrides the limit in the spec, since an in-place resize may be pending.
        for at in ["/spec/containers", "/status/containerStatuses"] {
            for container in array_at(pod, at) {
                let limit = container.pointer("/resources/limits/memory").map(scalar_to_string);
                if let Some(bytes) = limit.and_then(|limit| Quantity::parse(&limit).ok()?.bytes()) {
                    limits.insert(text_at(container, "/name").to_owned(), bytes);
                }
            }
        }
        let mut restarts = BTreeMap::new();
        for status in
            array_at(pod, "/status/containerStatuses").iter().chain(array_at(pod, "/status/initContainerStatuses"))
        {
            restarts.insert(text_at(status, "/name").to_owned(), ContainerRestarts::from_container_status(status));
        }
        let member = InstancePod {
            object: ObjectRef::of(pod),
            ip: text_at(pod, "/status/podIP").to_owned(),
            labels: pod["metadata"]["labels"].as_object().cloned().unwrap_or_default(),
            is_ready: !array_at(pod, "/status/conditions")
                .iter()
                .any(|condition| condition["type"] == "Ready" && condition["status"] == "False"),
        };
        Self {
            name: ObjectRef::of(pod),
            limits,
            container_restarts: restarts,
            secrets: BTreeMap::new(),
            own_logins: BTreeMap::new(),
            member,
            resizer: crate::kubernetes::managers::describe_resizer(pod),
            start_maxmemory: crate::workload::read_start_maxmemory(pod),
        }
    }

    pub(super) fn login_inside_container(&self, container_name: &str) -> ContainerLogin {
        self.own_logins.get(container_name).cloned().unwrap_or_default()
    }

    pub(super) fn container_restarts(&self, container_name: &str) -> ContainerRestarts {
        self.container_restarts.get(container_name).copied().unwrap_or_default()
    }

    pub(super) fn memory_limit_bytes(&self, container_name: &str) -> Option<u64> {
        self.limits.get(container_name).copied()
    }

    /// Returns a container's memory limit in bytes if it is the same in all Pods; otherwise `None`. A server that is
    /// queried by address may be in any of the Pods.
    pub(super) fn memory_limit_if_same_in_all_pods(pods: &[Self], container_name: &str) -> Option<u64> {
        let limit = pods.first()?.memory_limit_bytes(container_name)?;
        pods.iter().all(|pod| pod.memory_limit_bytes(container_name) == Some(limit)).then_some(limit)
    }
}

impl ContainerRestarts {
    fn from_container_status(status: &Value) -> Self {
        let ended = status.pointer("/state/terminated").or(status.pointer("/lastState/terminated"));
        Self {
            count: status["restartCount"].as_u64().unwrap_or(0),
            is_down: ["/state/waiting", "/state/terminated"].iter().any(|at| status.pointer(at).is_some()),
            was_oom_killed: ended.is_some_and(|ended| text_at(ended, "/reason") == "OOMKilled"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn maps_a_pod_to_its_owning_workload() {
        let workloads = [("sts", "cache"), ("deploy", "cache"), ("rs", "by-hand"), ("ro", "cart"), ("po", "a")];
        let mut names = BTreeMap::new();
        for (index, (kind, name)) in workloads.into_iter().enumerate() {
            let kind = Kind::named(kind).unwrap();
            names.insert(ObjectRef::new(kind.api_version, kind.name, "shop", name), index);
        }
        let of = |kind: &str, name: &str| {
            let owner = json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "controller": !kind.is_empty()});
            let metadata = json!({"name": "a", "namespace": "shop", "ownerReferences": [owner]});
            let pod = json!({"metadata": metadata, "status": {"phase": "Running"}});
            find_query_index(&item_of_list(Kind::named("po").unwrap(), &pod.to_string())?, &names)
        };
        assert_eq!(of("StatefulSet", "cache"), Some(0));
        assert_eq!(of("ReplicaSet", "cache-5d9c"), Some(1));
        assert_eq!(of("ReplicaSet", "by-hand"), Some(2));
        assert_eq!(of("ReplicaSet", "cart-5d9c"), Some(3));
        assert_eq!(of("", ""), Some(4));
        assert_eq!(of("StatefulSet", "another"), None);
    }

    #[test]
    fn returns_a_memory_limit_only_if_all_pods_agree() {
        let limit_behind = |limits: &[&str]| {
            let pod =
                |limit| json!({"spec": {"containers": [{"name": "a", "resources": {"limits": {"memory": limit}}}]}});
            let pods: Vec<RunningPod> = limits.iter().map(|limit| RunningPod::from_pod_json(&pod(limit))).collect();
            RunningPod::memory_limit_if_same_in_all_pods(&pods, "a")
        };
        assert_eq!(limit_behind(&["1Gi", "1024Mi"]), Some(1 << 30));
        assert_eq!(limit_behind(&["1Gi", "2Gi"]), None);
        assert_eq!(limit_behind(&[]), None);
    }

    #[test]
    fn prefers_the_limit_in_the_container_status_to_the_spec() {
        let container = |limit: &str| json!([{"name": "redis", "resources": {"limits": {"memory": limit}}}]);
        let pod = json!({"spec": {"containers": container("1Gi")}, "status": {"containerStatuses": container("2Gi")}});
        assert_eq!(RunningPod::from_pod_json(&pod).limits["redis"], 2 << 30);
        assert_eq!(
            RunningPod::from_pod_json(&json!({"spec": {"containers": container("1Gi")}})).limits["redis"],
            1 << 30
        );
    }
}
