//! The facts of a workload's manifests that its servers' answers are held against.

use serde_json::{Map, Value};

use super::named_hosts::list_named_hosts;
use crate::kubernetes::{Inventory, Kind, Lookup, NamedClient, ObjectRef, list, service_key, text};
use crate::rules::Scene;
use crate::workload::{Container, Persistence, Sentinels, Topology, VolumeSource, Workload};

/// A workload as it is meant to run.
#[derive(Debug, Clone)]
pub(crate) struct Shape {
    pub(crate) object: ObjectRef,
    /// The operator's resource that it is a component of; otherwise the same as `object`.
    pub(crate) resource: ObjectRef,
    pub(crate) replicas: Option<u64>,
    pub(crate) proxies: Vec<FrontProxy>,
    pub(super) topology: Topology,
    pub(super) watched_by: Option<ObjectRef>,
    /// The masters that its configuration names.
    pub(super) upstreams: Vec<String>,
    /// The hosts that the scripts and settings of a workload without servers name. Its Sentinels may look one of them up.
    pub(super) named_hosts: Vec<String>,
    /// The Service under which its Pods have names in DNS.
    pub(super) governing_service: Option<String>,
    /// True if its servers always start as replicas of another workload.
    pub(super) is_follower: bool,
    /// The Sentinels that are known to watch its master, in any workload.
    pub(super) sentinels: u64,
    /// A `NetworkPolicy` under which nobody may reach a server or Sentinel.
    pub(super) closed_by: Option<ObjectRef>,
    /// True if its data outlives a Pod.
    pub(super) keeps_data: bool,
    pub(super) pod_labels: Map<String, Value>,
    pub(super) services: Vec<FrontService>,
}

/// A Service that may select some of the Pods. Labels for roles are only on the Pods themselves.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct FrontService {
    pub(super) object: ObjectRef,
    pub(super) selector: Map<String, Value>,
    /// The ports of the Pods.
    pub(super) ports: Vec<u16>,
    pub(super) is_headless: bool,
    pub(super) needs_ready_pods: bool,
    /// True if an application names it, and knows nothing of Sentinel.
    pub(super) has_plain_client: bool,
    pub(super) has_sentinel_client: bool,
    pub(super) writers: Vec<Writer>,
}

/// An application that knows nothing of Sentinel, with one address under a Service that it may write to.
#[derive(Debug, Clone)]
pub(super) struct Writer {
    pub(super) application: ObjectRef,
    /// The one Pod that the address names.
    pub(super) pod: Option<String>,
    /// The ports of the Pods that it connects to; empty if its settings don't tell.
    pub(super) ports: Vec<u16>,
    /// True if it has the name of a master, and so may ask Sentinels.
    pub(super) names_master: bool,
}

/// A proxy that passes connections on to the workload.
#[derive(Debug, Clone)]
pub(crate) struct FrontProxy {
    pub(crate) object: ObjectRef,
    pub(crate) pod_labels: Map<String, Value>,
    pub(super) closed_by: Option<ObjectRef>,
}

impl Shape {
    /// Reads a workload without its surroundings.
    pub(crate) fn alone(workload: &Workload) -> Self {
        let configs = workload.servers().filter_map(|server| server.config.as_ref());
        let mut hosts = Vec::new();
        for config in configs {
            hosts.extend(config.master_hosts());
        }
        let names_other = |host: Option<&str>| host.is_some_and(|host| !workload.is_own_pod(host));
        Self {
            object: workload.object.clone(),
            resource: workload.object.clone(),
            replicas: workload.replicas.value().copied(),
            proxies: Vec::new(),
            topology: workload.topology,
            watched_by: workload.watched_by.clone(),
            is_follower: !hosts.is_empty() && hosts.iter().copied().all(names_other),
            sentinels: workload.sentinels.as_ref().and_then(Sentinels::known).unwrap_or(0),
            closed_by: None,
            upstreams: hosts.into_iter().flatten().map(str::to_owned).collect(),
            named_hosts: Vec::new(),
            governing_service: workload.governing.as_ref().map(|governing| governing.name.clone()),
            keeps_data: workload.servers().next().is_some() && workload.servers().all(keeps_data),
            pod_labels: Map::new(),
            services: Vec::new(),
        }
    }

    pub(crate) fn read(scene: &Scene, inventory: &dyn Inventory) -> Self {
        let mut shape = Self::alone(scene.workload());
        shape.pod_labels = scene.pod_labels().cloned().unwrap_or_default();
        shape.proxies = FrontProxy::list(scene, inventory);
        if scene.workload().servers().next().is_none() {
            shape.named_hosts = list_named_hosts(scene.workload(), scene.object(), inventory);
        }
        let mut containers = scene.workload().redis_containers();
        shape.closed_by =
            containers.find_map(|it| scene.find_closing_policy(scene.pod_labels(), Some(it))).map(ObjectRef::of);
        for service in scene.list(&Kind::SERVICE).unwrap_or_default() {
            let Some(selector) = service["spec"]["selector"].as_object() else { continue };
            if selector.iter().any(|(key, value)| shape.may_have_label(key, value)) {
                shape.services.push(FrontService::read(scene, service, selector));
            }
        }
        shape
    }

    fn may_have_label(&self, key: &str, value: &Value) -> bool {
        self.pod_labels.get(key) == Some(value)
            || value.as_str().is_some_and(|text| text.starts_with(&self.object.name))
    }

    pub(crate) fn has_operator(&self) -> bool {
        self.resource != self.object
    }

    /// Returns true if one of its own servers has to be the master.
    pub(super) fn holds_master(&self) -> bool {
        if self.has_operator() && self.replicas > Some(1) {
            return true;
        }
        // Some releases have one workload for each server.
        let takes_turns =
            self.replicas <= Some(1) && (self.topology == Topology::Sentinel || !self.upstreams.is_empty());
        self.topology != Topology::Unknown && !self.is_follower && !takes_turns
    }

    /// Returns true if one of its servers may be the master of another server, here or among these workloads.
    pub(crate) fn may_have_replicas<'a>(&self, mut workloads: impl Iterator<Item = &'a Workload>) -> bool {
        let follows = |other: &Workload| {
            other.object.namespace == self.object.namespace
                && Self::alone(other).upstreams.iter().any(|host| self.answers_to(host))
        };
        !self.is_follower && (self.replicas > Some(1) || self.watched_by.is_some() || workloads.any(follows))
    }

    /// Returns true if a host is one of its Services, or a Pod under one.
    pub(super) fn answers_to(&self, host: &str) -> bool {
        let labels: Vec<&str> = host.split('.').take_while(|label| *label != "svc").collect();
        let (first, namespace) = (labels.first().copied().unwrap_or_default(), self.object.namespace.as_str());
        let ordinal = first.strip_prefix(&self.object.name).and_then(|rest| rest.strip_prefix('-'));
        if ordinal.is_some_and(|ordinal| ordinal.parse::<u32>().is_ok()) {
            return labels.get(2).is_none_or(|named| *named == namespace);
        }
        labels.get(1).is_none_or(|named| *named == namespace)
            && self.services.iter().any(|service| service.object.name == first && service.selects(&self.pod_labels))
    }
}

impl FrontService {
    fn read(scene: &Scene, service: &Value, selector: &Map<String, Value>) -> Self {
        let clients = scene.connections_to(text(service, "/metadata/name"));
        Self {
            object: ObjectRef::of(service),
            selector: selector.clone(),
            ports: list(service, "/spec/ports").iter().filter_map(|entry| scene.target_port(entry)).collect(),
            is_headless: text(service, "/spec/clusterIP") == "None",
            needs_ready_pods: service["spec"]["publishNotReadyAddresses"] != true,
            has_plain_client: clients.iter().any(|it| !it.mentions.is_empty() && !it.from.client.knows_sentinel),
            has_sentinel_client: clients.iter().any(|it| it.from.client.knows_sentinel),
            writers: Writer::list(scene, service),
        }
    }

    pub(super) fn selects(&self, labels: &Map<String, Value>) -> bool {
        self.selector.iter().all(|(key, value)| labels.get(key) == Some(value))
    }
}

impl Writer {
    fn list(scene: &Scene, service: &Value) -> Vec<Self> {
        let mut writers = Vec::new();
        for connection in scene.connections_to(text(service, "/metadata/name")) {
            let NamedClient { name, client } = &connection.from;
            if client.knows_sentinel || client.is_idle {
                continue;
            }
            for mention in connection.mentions.iter().filter(|mention| !mention.is_for_reads) {
                let named = mention.host.port.as_ref().map_or(client.ports.as_slice(), std::slice::from_ref);
                let mut entries: Vec<&Value> = list(service, "/spec/ports").iter().collect();
                entries.retain(|entry| named.iter().any(|port| entry["port"] == *port));
                if !entries.is_empty() && entries.iter().all(|entry| is_side_port(entry)) {
                    continue;
                }
                // A headless Service maps no ports.
                let ports = if text(service, "/spec/clusterIP") == "None" && mention.host.port.is_some() {
                    named.to_vec()
                } else {
                    entries.iter().filter_map(|entry| scene.target_port(entry)).collect()
                };
                let (application, pod) = (name.clone(), mention.host.pod.clone());
                writers.push(Self { application, pod, ports, names_master: client.names_master });
            }
        }
        writers
    }
}

/// Returns true if the name of a Service's port says that no server is behind it.
fn is_side_port(entry: &Value) -> bool {
    ["sentinel", "metrics", "exporter"].iter().any(|word| text(entry, "/name").contains(word))
}

impl FrontProxy {
    /// Lists the proxies that have a Service of their own, and name one of the workload's.
    pub(crate) fn list(scene: &Scene, inventory: &dyn Inventory) -> Vec<Self> {
        let namespace = &scene.workload().object.namespace;
        let mut proxies: Vec<Self> = Vec::new();
        for service in scene.all_service_names() {
            let clients = Lookup::All(&Kind::CLIENTS, service_key(namespace, service));
            for summary in inventory.look(&clients).found().unwrap_or_default() {
                let NamedClient { name, client } = NamedClient::read(summary);
                let Some(proxy) = client.proxy.filter(|proxy| !proxy.services.is_empty()) else { continue };
                let leads_here =
                    proxy.upstreams.iter().any(|host| host.service == service && host.namespace == *namespace);
                if leads_here && !proxies.iter().any(|known| known.object == name) {
                    let policy = scene.find_closing_policy(Some(&proxy.pod_labels), None);
                    let closed_by = policy.filter(|_| name.namespace == *namespace).map(ObjectRef::of);
                    proxies.push(Self { object: name, pod_labels: proxy.pod_labels, closed_by });
                }
            }
        }
        proxies
    }
}

/// Returns true if a server is known to save its data on a volume that outlives its Pod.
pub(super) fn keeps_data(server: &Container) -> bool {
    matches!(find_data_volume(server), Some(VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(..)))
}

/// Returns true if it saves its data on a volume that outlives its container, and ends with its Pod.
pub(crate) fn has_data_in_pod(server: &Container) -> bool {
    use VolumeSource::{EmptyDir, EphemeralClaim, Memory};
    matches!(find_data_volume(server), Some(EmptyDir | Memory | EphemeralClaim(_)))
}

fn find_data_volume(server: &Container) -> Option<&VolumeSource> {
    server.config.as_ref()?.persistence.value().filter(|persistence| **persistence != Persistence::None)?;
    Some(&server.storage.as_ref()?.volume.value()?.source)
}
