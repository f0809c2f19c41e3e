//! The facts from a workload's manifests, against which the replies of its running servers are checked.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::named_hosts::list_hosts_in_scripts_and_settings;
use crate::kubernetes::{
    Inventory, Kind, Lookup, NamedClient, ObjectRef, array_at, format_namespace_slash_service_key,
    service_selects_labels, text_at,
};
use crate::rules::{PodReplacement, Scene};
use crate::workload::{Container, Persistence, Sentinels, Topology, VolumeSource, Workload};

/// The intended setup of a workload, as its manifests declare it.
#[derive(Debug, Clone)]
pub(crate) struct DeclaredSetup {
    pub(crate) object: ObjectRef,
    /// The operator's custom resource that the workload comes from; without an operator, the workload itself.
    pub(crate) resource: ObjectRef,
    pub(crate) replicas: Option<u64>,
    pub(crate) proxies: Vec<FrontProxy>,
    pub(super) topology: Topology,
    pub(super) watched_by: Option<ObjectRef>,
    /// The hosts that the workload's configuration names as its master, as in `replicaof`.
    pub(super) master_hosts: Vec<String>,
    /// The host names in the scripts and settings of a Sentinel-only workload, one of which may be the master's; empty
    /// for a workload with servers.
    pub(super) named_hosts: Vec<String>,
    /// The governing Service, under which the workload's Pods have DNS names.
    pub(super) governing_service: Option<String>,
    /// True if the workload's servers always start as replicas of another workload.
    pub(super) is_follower: bool,
    /// The number of Sentinels, in any workload, that are known to monitor this workload's master.
    pub(super) sentinel_count: u64,
    /// A `NetworkPolicy` that blocks all clients from one of the workload's servers or Sentinels.
    pub(super) blocking_network_policy: Option<ObjectRef>,
    /// True if every server saves its data on a volume that outlives its Pod.
    pub(super) keeps_data: bool,
    /// True if the replacement of a deleted Pod may start on the folder that the old one still uses.
    pub(super) deletion_shares_folder: bool,
    pub(super) pod_labels: Map<String, Value>,
    pub(super) services: Vec<RedisService>,
}

/// A Service that may select some of the workload's Pods. Role labels are not in the Pod template, so only the running
/// Pods show which of them it selects.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct RedisService {
    pub(super) object: ObjectRef,
    pub(super) selector: Map<String, Value>,
    /// The Service's target ports on the Pods.
    pub(super) ports: Vec<u16>,
    pub(super) is_headless: bool,
    pub(super) needs_ready_pods: bool,
    /// True if an application without Sentinel support connects to this Service.
    pub(super) has_plain_client: bool,
    pub(super) has_sentinel_client: bool,
    pub(super) writers: Vec<WritingClient>,
    /// The other workloads that may have the selected Pods, if the selector fits this workload except for labels that a
    /// controller sets; `None` for any other selector.
    pub(super) rival_workloads: Option<Vec<ObjectRef>>,
}

/// An application without Sentinel support that may write to Redis, with one address that it uses under a Service.
#[derive(Debug, Clone)]
pub(super) struct WritingClient {
    pub(super) application: ObjectRef,
    /// The name of the Redis Pod that the application addresses directly; `None` if it addresses the Service as a
    /// whole.
    pub(super) pod: Option<String>,
    /// The Pod ports that the application connects to; empty if its settings name no port.
    pub(super) ports: Vec<u16>,
    /// True if the application's settings contain a Sentinel master name, so that it may use Sentinel after all.
    pub(super) has_sentinel_master_name: bool,
}

/// A proxy that forwards client connections to the workload.
#[derive(Debug, Clone)]
pub(crate) struct FrontProxy {
    pub(crate) object: ObjectRef,
    pub(crate) pod_labels: Map<String, Value>,
    pub(super) blocking_network_policy: Option<ObjectRef>,
}

/// The hosts that workloads name as their master, by the namespace and by each name in the host.
pub(crate) struct FollowedHosts(BTreeMap<(String, String), BTreeSet<String>>);

impl FollowedHosts {
    pub(crate) fn of<'a>(workloads: impl Iterator<Item = &'a Workload>) -> Self {
        let mut hosts: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
        for setup in workloads.map(DeclaredSetup::from_workload_without_related_objects) {
            for host in &setup.master_hosts {
                for name in list_names_in_host(host) {
                    hosts.entry((setup.object.namespace.clone(), name.to_owned())).or_default().insert(host.clone());
                }
            }
        }
        Self(hosts)
    }
}

/// Lists the Service and the StatefulSet that a DNS name may belong to: `cart-0` and `cart` for `cart-0.cart.shop`.
pub(super) fn list_names_in_host(host: &str) -> Vec<&str> {
    let first = host.split('.').next().unwrap_or_default();
    let mut names = vec![first];
    names.extend(first.rsplit_once('-').filter(|(_, ordinal)| ordinal.parse::<u32>().is_ok()).map(|(set, _)| set));
    names
}

impl DeclaredSetup {
    /// Reads the setup from the workload alone, without its Services, proxies or NetworkPolicies.
    pub(crate) fn from_workload_without_related_objects(workload: &Workload) -> Self {
        let configs = workload.servers().filter_map(|server| server.config.as_ref());
        let mut hosts = Vec::new();
        for config in configs {
            hosts.extend(config.replicaof_host_per_start_command());
        }
        let names_other =
            |host: Option<&str>| host.is_some_and(|host| !workload.is_hostname_of_own_stateful_set_pod(host));
        Self {
            object: workload.object.clone(),
            resource: workload.object.clone(),
            replicas: workload.replicas.value().copied(),
            proxies: Vec::new(),
            topology: workload.topology,
            watched_by: workload.watched_by.clone(),
            is_follower: !hosts.is_empty() && hosts.iter().copied().all(names_other),
            sentinel_count: workload.sentinels.as_ref().and_then(Sentinels::known).unwrap_or(0),
            blocking_network_policy: None,
            master_hosts: hosts.into_iter().flatten().map(str::to_owned).collect(),
            named_hosts: Vec::new(),
            governing_service: workload.governing.as_ref().map(|governing| governing.name.clone()),
            keeps_data: workload.servers().next().is_some() && workload.servers().all(persists_data_on_claim),
            deletion_shares_folder: false,
            pod_labels: Map::new(),
            services: Vec::new(),
        }
    }

    pub(crate) fn from_scene(scene: &Scene, inventory: &dyn Inventory) -> Self {
        let mut shape = Self::from_workload_without_related_objects(scene.workload());
        shape.deletion_shares_folder = scene.new_pod_shares_data_folder(PodReplacement::Deletion);
        shape.pod_labels = scene.pod_labels().cloned().unwrap_or_default();
        shape.proxies = FrontProxy::list_for_workload(scene, inventory);
        if scene.workload().servers().next().is_none() {
            shape.named_hosts = list_hosts_in_scripts_and_settings(scene.workload(), scene.object(), inventory);
        }
        let mut containers = scene.workload().redis_containers();
        shape.blocking_network_policy = containers
            .find_map(|container| scene.find_policy_blocking_all_ingress(scene.pod_labels(), Some(container)))
            .map(ObjectRef::of);
        for service in scene.list_services_for_running_pods() {
            let Some(selector) = service["spec"]["selector"].as_object() else { continue };
            shape.services.push(RedisService::from_service(scene, service, selector));
        }
        shape
    }

    /// Reads the setup with only the Services that select the Pod template.
    pub(crate) fn with_selecting_services(scene: &Scene) -> Self {
        let mut shape = Self::from_workload_without_related_objects(scene.workload());
        shape.pod_labels = scene.pod_labels().cloned().unwrap_or_default();
        for service in scene.selecting_services() {
            let Some(selector) = service["spec"]["selector"].as_object() else { continue };
            shape.services.push(RedisService::from_service(scene, service, selector));
        }
        shape
    }

    pub(crate) fn is_operator_managed(&self) -> bool {
        self.resource != self.object
    }

    /// Returns true if one of this workload's own servers has to be the master.
    pub(super) fn must_one_of_own_servers_be_master(&self) -> bool {
        if self.is_operator_managed() && self.replicas > Some(1) {
            return true;
        }
        // Some Helm releases have one workload for each server, and any of those workloads may have the master.
        let takes_turns =
            self.replicas <= Some(1) && (self.topology == Topology::Sentinel || !self.master_hosts.is_empty());
        self.topology != Topology::Unknown && !self.is_follower && !takes_turns
    }

    /// Returns true if one of this workload's servers may have a Redis replica, in the same workload or in another.
    pub(crate) fn may_own_servers_have_redis_replicas(&self, followed: &FollowedHosts) -> bool {
        let find = |name: &str| followed.0.get(&(self.object.namespace.clone(), name.to_owned()));
        let mut hosts = self.list_own_names().into_iter().filter_map(find).flatten();
        !self.is_follower
            && (self.replicas > Some(1)
                || self.watched_by.is_some()
                || hosts.any(|host| self.is_dns_name_of_own_pod_or_service(host)))
    }

    /// Lists the names of the workload and of its Services. Each of its DNS names has one: see [`list_names_in_host`].
    pub(super) fn list_own_names(&self) -> Vec<&str> {
        let mut names = vec![self.object.name.as_str()];
        names.extend(self.services.iter().map(|service| service.object.name.as_str()));
        names
    }

    /// Returns true if `host` is the DNS name of one of this workload's Services or Pods.
    pub(super) fn is_dns_name_of_own_pod_or_service(&self, host: &str) -> bool {
        let labels: Vec<&str> = host.split('.').take_while(|label| *label != "svc").collect();
        let (first, namespace) = (labels.first().copied().unwrap_or_default(), self.object.namespace.as_str());
        let ordinal = first.strip_prefix(&self.object.name).and_then(|rest| rest.strip_prefix('-'));
        if ordinal.is_some_and(|ordinal| ordinal.parse::<u32>().is_ok()) {
            return labels.get(2).is_none_or(|named| *named == namespace);
        }
        labels.get(1).is_none_or(|named| *named == namespace)
            && self
                .services
                .iter()
                .any(|service| service.object.name == first && service.selects_pod_labels(&self.pod_labels))
    }
}

impl RedisService {
    fn from_service(scene: &Scene, service: &Value, selector: &Map<String, Value>) -> Self {
        let clients = scene.list_connections_to_service(text_at(service, "/metadata/name"));
        let awaits_label =
            !service_selects_labels(service, scene.pod_labels()) && scene.is_service_meant_for_some_own_pods(service);
        Self {
            object: ObjectRef::of(service),
            selector: selector.clone(),
            ports: array_at(service, "/spec/ports")
                .iter()
                .filter_map(|entry| scene.resolve_target_port(entry))
                .collect(),
            is_headless: text_at(service, "/spec/clusterIP") == "None",
            needs_ready_pods: service["spec"]["publishNotReadyAddresses"] != true,
            has_plain_client: clients
                .iter()
                .any(|connection| !connection.mentions.is_empty() && !connection.from.client.knows_sentinel),
            has_sentinel_client: clients.iter().any(|connection| connection.from.client.knows_sentinel),
            writers: WritingClient::list_for_service(scene, service),
            rival_workloads: awaits_label.then(|| scene.list_other_workloads_service_may_select(service)),
        }
    }

    pub(super) fn selects_pod_labels(&self, labels: &Map<String, Value>) -> bool {
        self.selector.iter().all(|(key, value)| labels.get(key) == Some(value))
    }
}

impl WritingClient {
    fn list_for_service(scene: &Scene, service: &Value) -> Vec<Self> {
        let mut writers = Vec::new();
        for connection in scene.list_connections_to_service(text_at(service, "/metadata/name")) {
            let NamedClient { name, client } = &connection.from;
            if client.knows_sentinel || client.is_idle {
                continue;
            }
            for mention in connection.mentions.iter().filter(|mention| !mention.is_for_reads) {
                let named = mention.host.port.as_ref().map_or(client.ports.as_slice(), std::slice::from_ref);
                let mut entries: Vec<&Value> = array_at(service, "/spec/ports").iter().collect();
                entries.retain(|entry| named.iter().any(|port| entry["port"] == *port));
                if !entries.is_empty() && entries.iter().all(|entry| is_sentinel_or_metrics_port(entry)) {
                    continue;
                }
                // A headless Service does not map ports, so the port in the application's address is the Pod's port.
                let ports = if text_at(service, "/spec/clusterIP") == "None" && mention.host.port.is_some() {
                    named.to_vec()
                } else {
                    entries.iter().filter_map(|entry| scene.resolve_target_port(entry)).collect()
                };
                let (application, pod) = (name.clone(), mention.host.pod.clone());
                writers.push(Self { application, pod, ports, has_sentinel_master_name: client.names_master });
            }
        }
        writers
    }
}

/// Returns true if a Service port's name shows that it is for Sentinel or metrics, and not for a Redis server.
fn is_sentinel_or_metrics_port(service_port: &Value) -> bool {
    ["sentinel", "metrics", "exporter"].iter().any(|name| text_at(service_port, "/name").contains(name))
}

impl FrontProxy {
    /// Lists the proxies that have a Service of their own, and forward to one of the workload's Services.
    pub(crate) fn list_for_workload(scene: &Scene, inventory: &dyn Inventory) -> Vec<Self> {
        let namespace = &scene.workload().object.namespace;
        let mut proxies: Vec<Self> = Vec::new();
        for service in scene.service_names_including_single_pod() {
            let clients = Lookup::All(&Kind::CLIENTS, format_namespace_slash_service_key(namespace, service));
            for summary in inventory.look(&clients).found().unwrap_or_default() {
                let NamedClient { name, client } = NamedClient::from_workload_or_stub_object(summary);
                let Some(proxy) = client.proxy.filter(|proxy| !proxy.services.is_empty()) else { continue };
                let leads_here =
                    proxy.upstreams.iter().any(|host| host.service == service && host.namespace == *namespace);
                if leads_here && !proxies.iter().any(|known| known.object == name) {
                    let policy = scene.find_policy_blocking_all_ingress(Some(&proxy.pod_labels), None);
                    let closed_by = policy.filter(|_| name.namespace == *namespace).map(ObjectRef::of);
                    proxies.push(Self {
                        object: name,
                        pod_labels: proxy.pod_labels,
                        blocking_network_policy: closed_by,
                    });
                }
            }
        }
        proxies
    }
}

/// Returns true if a server is known to save its data on a volume that outlives its Pod.
pub(super) fn persists_data_on_claim(server: &Container) -> bool {
    matches!(
        find_data_volume_if_persistence_is_enabled(server),
        Some(VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(..))
    )
}

/// Returns true if a server saves its data on a volume that survives a container restart, but is deleted with the Pod.
pub(crate) fn persists_data_on_ephemeral_volume(server: &Container) -> bool {
    use VolumeSource::{EmptyDir, EphemeralClaim, Memory};
    matches!(find_data_volume_if_persistence_is_enabled(server), Some(EmptyDir | Memory | EphemeralClaim(_)))
}

fn find_data_volume_if_persistence_is_enabled(server: &Container) -> Option<&VolumeSource> {
    server.config.as_ref()?.persistence.value().filter(|persistence| **persistence != Persistence::None)?;
    Some(&server.storage.as_ref()?.volume.value()?.source)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::kubernetes::{POD_NAME, Snapshot};
    use crate::rules::{Context, Derivation, Door, Lifecycle};

    #[test]
    fn a_neighbour_with_one_shared_label_lends_no_service() {
        let labels = json!({"name": "redis", "instance": "cart"});
        let pod =
            json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "redis:7.4"}]}});
        let cart = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cart", "namespace": "shop"},
            "spec": {"template": pod}});
        for (name, selector, is_own) in [
            ("any", labels.clone(), true),
            ("any", json!({"name": "redis", "instance": "cart", "role": "master"}), true),
            ("any", json!({POD_NAME: "cart-1"}), true),
            ("cart-rw", json!({"instance": "cart", "writable": "yes"}), true),
            ("cart", json!({"name": "redis", "instance": "old"}), true),
            ("wiki", json!({"name": "redis", "instance": "wiki"}), false),
            ("wiki", json!({"name": "redis", "instance": "wiki", "role": "master"}), false),
            ("cart-old", json!({"name": "redis", "instance": "cart-old"}), false),
            ("cart2", json!({POD_NAME: "cart2-0"}), false),
        ] {
            let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"},
                "spec": {"selector": selector}});
            let inventory = Snapshot::complete([&Arc::new(service)]);
            let workload = Workload::read(&cart, &inventory).unwrap();
            let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, Derivation::default());
            let setup = DeclaredSetup::from_scene(&Scene::new(&context, &workload, &cart, &inventory), &inventory);
            assert_eq!(setup.services.len(), usize::from(is_own), "{name}: {selector}");
        }
    }

    #[test]
    fn a_host_names_a_service_or_a_pod_of_a_stateful_set() {
        assert_eq!(list_names_in_host("cart-0.cart-headless.shop.svc"), ["cart-0", "cart"]);
        assert_eq!(list_names_in_host("cart-master.shop"), ["cart-master"]);
    }
}
