//! The running Pods of workloads, and the limits that hold for their containers now.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::access::Access;
use super::refusal::Refusal;
use super::route::{Route, ServerToAsk};
use crate::cluster::{ClusterReader, ListScope, ReadError, item_of_list};
use crate::kubernetes::{Kind, ObjectRef, Quantity, controller, list, owning_workloads, plain, text};
use crate::redis::has_one_plain_value;
use crate::workload::{Config, Container, Fact, LiveServer, Needs, Role, Workload};

/// A Pod that runs.
struct RunningPod {
    name: ObjectRef,
    /// The memory limits of its containers in bytes.
    limits: BTreeMap<String, u64>,
}

/// The running Pods of workloads.
pub(crate) struct RunningPods {
    /// Each with the place of its workload in their list.
    pods: Vec<(usize, RunningPod)>,
}

impl RunningPods {
    /// Lists them. Of all other Pods nothing is kept. `owners` names further controllers of Pods, each with the index of its
    /// workload.
    ///
    /// # Errors
    /// When the Pods can't be listed.
    pub(crate) async fn list(
        reader: &ClusterReader,
        workloads: &[&mut Workload],
        owners: Vec<(ObjectRef, usize)>,
    ) -> Result<Self, ReadError> {
        let Some(kind) = Kind::find("", "Pod") else { return Ok(Self { pods: Vec::new() }) };
        let names: BTreeMap<ObjectRef, usize> = workloads
            .iter()
            .enumerate()
            .map(|(index, workload)| (workload.object.clone(), index))
            .chain(owners)
            .collect();
        let scope = ListScope { namespace: common_namespace(names.keys()), selector: String::new() };
        Ok(Self { pods: reader.list(kind, &scope, |item| read_running(kind, item, &names)).await? })
    }

    /// Adds the servers in them to what is asked of each workload.
    pub(crate) fn add_servers(
        &self,
        access: &Access,
        workloads: &mut [&mut Workload],
        targets: &mut [Vec<ServerToAsk>],
    ) {
        for (index, (workload, targets)) in workloads.iter_mut().zip(targets).enumerate() {
            for pod in self.of(index) {
                targets.extend(pod.targets(workload, access.tls.is_some()));
            }
            if targets.is_empty() && workload.replicas.value() != Some(&0) {
                workload.add_unasked(Needs::Reported(Refusal::NoPod.to_string().into()));
            }
        }
    }

    /// Gives servers at addresses the limit that holds now. Which Pod is behind an address nobody says: it counts where it is
    /// the same in all of them.
    pub(crate) fn give_limits(&self, targets: &mut [Vec<ServerToAsk>]) {
        for (index, targets) in targets.iter_mut().enumerate() {
            for ServerToAsk { server, .. } in targets.iter_mut().filter(|target| target.server.limit_bytes.is_none()) {
                let limits: BTreeSet<Option<&u64>> =
                    self.of(index).map(|pod| pod.limits.get(&server.container)).collect();
                server.limit_bytes = limits.first().copied().flatten().copied().filter(|_| limits.len() == 1);
            }
        }
    }

    fn of(&self, workload: usize) -> impl Iterator<Item = &RunningPod> {
        self.pods.iter().filter(move |(index, _)| *index == workload).map(|(_, pod)| pod)
    }
}

/// A running Pod of one of these workloads, with the index of its workload.
fn read_running(kind: &Kind, item: &str, names: &BTreeMap<ObjectRef, usize>) -> Option<(usize, RunningPod)> {
    let pod = item_of_list(kind, item).filter(|pod| text(pod, "/status/phase") == "Running")?;
    let workloads = controller(&pod).map_or_else(|| vec![ObjectRef::of(&pod)], |owner| owning_workloads(&owner));
    let index = *workloads.iter().find_map(|workload| names.get(workload))?;
    Some((index, RunningPod::read(&pod)))
}

/// The namespace of all of these; empty where there are several.
fn common_namespace<'a>(mut names: impl Iterator<Item = &'a ObjectRef>) -> String {
    let first = names.next().map_or("", |name| name.namespace.as_str());
    if names.all(|name| name.namespace == first) { first.to_owned() } else { String::new() }
}

impl RunningPod {
    fn read(pod: &Value) -> Self {
        let mut limits = BTreeMap::new();
        // What the kubelet has set wins over what is wanted: a resize may wait.
        for at in ["/spec/containers", "/status/containerStatuses"] {
            for container in list(pod, at) {
                let limit = container.pointer("/resources/limits/memory").map(plain);
                if let Some(bytes) = limit.and_then(|limit| Quantity::parse(&limit).ok()?.bytes()) {
                    limits.insert(text(container, "/name").to_owned(), bytes);
                }
            }
        }
        Self { name: ObjectRef::of(pod), limits }
    }

    /// The servers and Sentinels in it.
    fn targets(&self, workload: &Workload, has_tls: bool) -> Vec<ServerToAsk> {
        let ObjectRef { namespace, name, .. } = &self.name;
        let mut targets = Vec::new();
        for container in workload.redis_containers() {
            let route =
                Route::Pod { namespace: namespace.clone(), name: name.clone(), port: port_of(container, has_tls) };
            let limit_bytes = self.limits.get(&container.name).copied();
            targets.push(ServerToAsk::new(route, name, Some(container), limit_bytes));
        }
        targets
    }
}

impl ServerToAsk {
    /// A server of a container, where one is known.
    pub(crate) fn new(route: Route, name: &str, container: Option<&Container>, limit_bytes: Option<u64>) -> Self {
        let settings = container.and_then(|container| container.config.as_ref()).map(Config::settings);
        let mut directives: Vec<String> = settings.unwrap_or_default().into_keys().collect();
        directives.retain(|name| has_one_plain_value(name));
        let container = container.map_or_else(String::new, |container| container.name.clone());
        let server = LiveServer { name: name.to_owned(), container, limit_bytes, ..LiveServer::default() };
        Self { route, server, directives }
    }
}

/// The port that a container listens on: that for TLS where TLS is spoken and it has one.
fn port_of(container: &Container, has_tls: bool) -> u16 {
    let usual = if container.role == Role::Sentinel { 26379 } else { 6379 };
    let secure = configured_port(container, "tls-port").filter(|_| has_tls);
    secure.or_else(|| configured_port(container, "port")).unwrap_or(usual)
}

fn configured_port(container: &Container, name: &str) -> Option<u16> {
    match container.config.as_ref()?.directive(name) {
        Fact::Set(setting) => setting.value.parse().ok().filter(|port| *port > 0),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_belongs_to_its_controller_or_to_a_deployment() {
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
            read_running(Kind::named("po").unwrap(), &pod.to_string(), &names).map(|(index, _)| index)
        };
        assert_eq!(of("StatefulSet", "cache"), Some(0));
        assert_eq!(of("ReplicaSet", "cache-5d9c"), Some(1));
        assert_eq!(of("ReplicaSet", "by-hand"), Some(2));
        assert_eq!(of("ReplicaSet", "cart-5d9c"), Some(3));
        assert_eq!(of("", ""), Some(4));
        assert_eq!(of("StatefulSet", "another"), None);
    }

    #[test]
    fn a_server_at_an_address_has_the_limit_of_all_its_pods() {
        let limit_behind = |limits: &[&str]| {
            let pod =
                |limit| json!({"spec": {"containers": [{"name": "a", "resources": {"limits": {"memory": limit}}}]}});
            let pods = RunningPods { pods: limits.iter().map(|limit| (0, RunningPod::read(&pod(limit)))).collect() };
            let mut target = ServerToAsk::new(Route::Address("a:1".to_owned()), "a:1", None, None);
            target.server.container = "a".to_owned();
            let mut targets = [vec![target]];
            pods.give_limits(&mut targets);
            targets[0][0].server.limit_bytes
        };
        assert_eq!(limit_behind(&["1Gi", "1024Mi"]), Some(1 << 30));
        assert_eq!(limit_behind(&["1Gi", "2Gi"]), None);
        assert_eq!(limit_behind(&[]), None);
    }

    #[test]
    fn the_limit_of_the_kubelet_wins() {
        let container = |limit: &str| json!([{"name": "redis", "resources": {"limits": {"memory": limit}}}]);
        let pod = json!({"spec": {"containers": container("1Gi")}, "status": {"containerStatuses": container("2Gi")}});
        assert_eq!(RunningPod::read(&pod).limits["redis"], 2 << 30);
        assert_eq!(RunningPod::read(&json!({"spec": {"containers": container("1Gi")}})).limits["redis"], 1 << 30);
    }
}
