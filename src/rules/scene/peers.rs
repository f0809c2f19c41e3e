//! Finds the other workloads of one Redis installation: its master, replicas, Sentinels and Redis Cluster shards.
//!
//! Candidates are filtered by name, labels and text, and only then parsed into models. At admission no other workloads
//! are visible.

use std::sync::Arc;

use serde_json::Value;

use super::hosts::{pod_labels_of, pod_template_of};
use super::lists::Scene;
use super::replication::StartupRole;
use crate::kubernetes::{
    ObjectRef, array_at, find_controller_owner, is_being_deleted, json, looks_like_shard_index, strip_role_suffix,
    text_at,
};
use crate::redis::has_placeholder;
use crate::rules::define::door::Door;
use crate::workload::{Role, Topology, Workload, split_repository_and_tag};

/// The maximum number of candidate workloads in a search that runs for most workloads. In a larger namespace, only
/// workloads with the same name prefix are candidates.
const QUICK_SEARCH_LIMIT: usize = 24;
/// The maximum number of candidate workloads in a search that only a rare setting triggers. In a larger namespace, only
/// workloads with the same name prefix are candidates.
pub(crate) const THOROUGH_SEARCH_LIMIT: usize = 256;
/// The maximum number of workloads that one search parses into models.
const MAX_MODELS_PER_SEARCH: usize = 16;

/// The keywords that indicate a replica. A replica's manifest or configuration contains at least one.
const REPLICA_KEYWORDS: [&str; 5] = ["replicaof", "slaveof", "REPLICAOF", "SLAVEOF", "_REPLICATION_MODE"];
/// The keywords that indicate a Redis Cluster node in a manifest or configuration.
const CLUSTER_KEYWORDS: [&str; 3] = ["cluster-enabled", "REDIS_NODES", "SETUP_MODE"];

/// Another workload of the same Redis installation, such as its replicas or its Sentinels.
pub(crate) struct PeerWorkload<'a> {
    pub(crate) workload: Arc<Workload>,
    object: &'a Value,
}

impl PeerWorkload<'_> {
    /// Returns true if the workload runs no server, and its Sentinels, if any were recognized, know no master's host.
    fn has_no_servers_and_no_known_master(&self) -> bool {
        let mut masters = self.workload.sentinels.iter().flat_map(|sentinels| &sentinels.masters);
        self.workload.servers().next().is_none() && masters.all(|master| has_placeholder(master.host.as_bytes()))
    }
}

impl<'a> Scene<'a> {
    /// Returns the scene of another workload of the same Redis installation.
    pub(crate) fn scene_for_peer_workload<'b>(&'b self, peer: &'b PeerWorkload) -> Scene<'b> {
        Scene::new(self.context(), &peer.workload, peer.object, self.inventory()).with_model_cache(self.peers)
    }

    /// Returns true if the other workloads of the namespace are known. They are unknown at admission, or if listing
    /// failed.
    pub(crate) fn can_list_other_workloads(&self) -> bool {
        self.context().door != Door::Admission && !self.redis_candidates_in_namespace().is_empty()
    }

    /// Returns true if the workload's name suggests that it is one of several: `cart-master`, `cart-shard1`, `cart-2`.
    pub(crate) fn has_role_or_shard_in_name(&self) -> bool {
        self.workload().is_named_like_part
    }

    /// Returns true if the namespace has a Sentinel-only workload whose master's host is unknown.
    pub(crate) fn has_nearby_sentinels_with_unknown_master(&self) -> bool {
        let candidates =
            self.list_candidate_workloads(strip_role_suffix(&self.workload().object.name), QUICK_SEARCH_LIMIT);
        let named = candidates.filter(|other| is_named_sentinel(other) && self.is_other_top_level_workload(other));
        named
            .take(MAX_MODELS_PER_SEARCH)
            .filter_map(|other| self.parse_peer_workload(other))
            .any(|other| other.has_no_servers_and_no_known_master())
    }

    /// Parses the other workloads of the namespace whose Pod spec or ConfigMaps may contain one of `texts`.
    pub(super) fn find_workloads_containing_text(&self, texts: &[&str]) -> Vec<PeerWorkload<'a>> {
        if !self.can_list_other_workloads() {
            return Vec::new();
        }
        let candidates =
            self.list_candidate_workloads(strip_role_suffix(&self.workload().object.name), THOROUGH_SEARCH_LIMIT);
        let others = candidates.filter(|other| {
            self.spec_or_config_maps_may_contain_any(other, texts) && self.is_other_top_level_workload(other)
        });
        others.filter_map(|other| self.parse_peer_workload(other)).take(MAX_MODELS_PER_SEARCH).collect()
    }

    /// Returns true if the workload runs only Sentinels, and neither they nor an operator show the master's host.
    pub(crate) fn runs_sentinels_of_unknown_master(&self) -> bool {
        let own = self.workload();
        let Some(sentinels) = &own.sentinels else { return false };
        own.servers().next().is_none()
            && self.custom_resource_kind().is_none()
            && sentinels.masters.iter().all(|master| has_placeholder(master.host.as_bytes()))
    }

    /// Finds a Sentinel-only workload in the namespace that may watch these servers, because its master's host is
    /// unknown.
    pub(crate) fn find_sentinels_of_unknown_master(&self) -> Option<ObjectRef> {
        let own = self.workload();
        if own.sentinels.is_some() || own.watched_by.is_some() || own.topology == Topology::Cluster {
            return None;
        }
        if own.topology == Topology::Standalone && !self.has_replicas_in_other_workloads() {
            return None;
        }
        let candidates = self.list_candidate_workloads(strip_role_suffix(&own.object.name), QUICK_SEARCH_LIMIT);
        let candidates =
            candidates.filter(|other| json::mentions(other, "sentinel") && self.is_other_top_level_workload(other));
        let watcher = candidates
            .take(MAX_MODELS_PER_SEARCH)
            .filter_map(|other| self.parse_peer_workload(other))
            .find(|other| other.workload.sentinels.is_some() && other.has_no_servers_and_no_known_master())?;
        Some(watcher.workload.object.clone())
    }

    /// Lists the manifests of the other workloads that `host` may resolve to.
    pub(crate) fn list_workloads_behind_host(&self, host: &str) -> Vec<&'a Value> {
        let host = self.resolve_host(host);
        let own = strip_role_suffix(&self.workload().object.name);
        let named = host
            .statefulset_name
            .or(host.service.map(|service| text_at(service, "/metadata/name")))
            .map(strip_role_suffix);
        let mut workloads: Vec<&Value> = Vec::new();
        for stem in [Some(own), named.filter(|named| *named != own)].into_iter().flatten() {
            for other in self.list_candidate_workloads(stem, THOROUGH_SEARCH_LIMIT) {
                let is_new = !workloads.iter().any(|known| std::ptr::eq(*known, other));
                if is_new && host.may_refer_to_workload(other) && self.is_other_top_level_workload(other) {
                    workloads.push(other);
                }
            }
        }
        workloads
    }

    /// Finds the other workload that `host` resolves to and that runs a master.
    pub(crate) fn find_master_workload_at_host(&self, host: &str) -> Option<PeerWorkload<'a>> {
        let mut partners = self
            .list_workloads_behind_host(host)
            .into_iter()
            .take(MAX_MODELS_PER_SEARCH)
            .filter_map(|object| self.parse_peer_workload(object));
        partners.find(|partner| {
            matches!(
                self.scene_for_peer_workload(partner).find_startup_role(),
                Some(StartupRole::Master | StartupRole::Both)
            )
        })
    }

    /// Returns true if another workload is known to replicate from this workload.
    pub(crate) fn has_replicas_in_other_workloads(&self) -> bool {
        *self.has_external_replicas.get_or_init(|| {
            let mut candidates = self
                .list_possible_replica_workloads(QUICK_SEARCH_LIMIT)
                .take(MAX_MODELS_PER_SEARCH)
                .filter(|other| self.may_be_named_by_workload(other))
                .filter_map(|other| self.parse_peer_workload(other));
            candidates.any(|other| self.is_master_of_workload(&other) == Some(true))
        })
    }

    /// Lists all workloads that replicate from this workload; `None` if the list may be incomplete.
    pub(crate) fn list_replica_workloads(&self) -> Option<Vec<PeerWorkload<'a>>> {
        let own = strip_role_suffix(&self.workload().object.name);
        let candidates = self.list_possible_replica_workloads(THOROUGH_SEARCH_LIMIT);
        // The namespace may have replicas of another Redis. A candidate must share this workload's base name or refer
        // to it.
        let alike: Vec<&Value> = candidates
            .filter(|other| strip_role_suffix(name_of(other)) == own || self.is_referenced_by_workload(other))
            .collect();
        if !self.can_list_other_workloads() || alike.len() > MAX_MODELS_PER_SEARCH {
            return None;
        }
        let mut followers = Vec::new();
        for other in alike.into_iter().filter_map(|other| self.parse_peer_workload(other)) {
            if self.is_master_of_workload(&other)? {
                followers.push(other);
            }
        }
        Some(followers)
    }

    /// Lists the other workloads whose Sentinels watch this workload's servers, or the master that these servers
    /// replicate.
    pub(crate) fn list_watching_sentinel_workloads(&self) -> Vec<PeerWorkload<'a>> {
        if !self.can_list_other_workloads() {
            return Vec::new();
        }
        if let Some(name) = &self.workload().watched_by {
            return Vec::from_iter(
                self.inventory().object(name).found().and_then(|object| self.parse_peer_workload(object)),
            );
        }
        let Some(StartupRole::Replica(host)) = self.find_startup_role() else { return Vec::new() };
        let masters = self.list_workloads_behind_host(host);
        let candidates =
            self.list_candidate_workloads(strip_role_suffix(&self.workload().object.name), QUICK_SEARCH_LIMIT);
        let candidates =
            candidates.filter(|other| json::mentions(other, "sentinel") && self.is_other_top_level_workload(other));
        let mut partners: Vec<PeerWorkload> =
            candidates.take(MAX_MODELS_PER_SEARCH).filter_map(|other| self.parse_peer_workload(other)).collect();
        partners.retain(|partner| {
            let mut watched = partner.workload.sentinels.iter().flat_map(|sentinels| &sentinels.masters);
            watched.any(|master| {
                masters.iter().any(|object| self.resolve_host(&master.host).may_refer_to_workload(object))
            })
        });
        partners
    }

    /// Counts the nodes of a Redis Cluster across its workloads, up to `stop_at`; `None` if a replica count is unknown.
    ///
    /// Nodes join each other at run time, so the manifests don't show membership. Every Cluster workload with the same
    /// image and a common label or name prefix is counted.
    pub(crate) fn count_cluster_nodes(&self, stop_at: u64) -> Option<u64> {
        let mut nodes = self.count_own_servers()?;
        if nodes >= stop_at {
            return Some(nodes);
        }
        let name = strip_role_suffix(&self.workload().object.name);
        let shared =
            name.rsplit_once('-').filter(|(_, last)| looks_like_shard_index(last)).map_or(name, |(shared, _)| shared);
        for shard in self
            .list_candidate_workloads(shared, THOROUGH_SEARCH_LIMIT)
            .filter(|other| self.is_shard_of_same_cluster(other, shared))
        {
            nodes = nodes.saturating_add(count_pods(shard)?);
            if nodes >= stop_at {
                break;
            }
        }
        self.can_list_other_workloads().then_some(nodes)
    }

    /// Counts the master and its replicas, or the nodes of a Redis Cluster, across all their workloads; `None` if some
    /// workloads are unknown.
    ///
    /// Returns 0 for a workload that runs no server itself.
    pub(crate) fn count_all_servers(&self) -> Option<u64> {
        let workload = self.workload();
        if workload.containers.iter().any(|container| container.role == Role::Unknown) {
            return None;
        }
        let own = self.count_own_servers()?;
        if own == 0 {
            return Some(0);
        }
        if workload.topology == Topology::Cluster {
            return match self.component {
                Some(_) => None,
                None if self.has_role_or_shard_in_name() => self.count_cluster_nodes(u64::MAX),
                None => Some(own),
            };
        }
        match self.find_startup_role()? {
            StartupRole::Replica(host) => {
                let master = self.find_master_workload_at_host(host)?;
                self.scene_for_peer_workload(&master).count_servers_with_replica_workloads()
            }
            _ if self.component.is_some() => Some(own),
            StartupRole::Both if !self.can_list_other_workloads() => Some(own),
            StartupRole::Master | StartupRole::Both => self.count_servers_with_replica_workloads(),
        }
    }

    fn count_servers_with_replica_workloads(&self) -> Option<u64> {
        let mut servers = self.count_own_servers()?;
        for follower in self.list_replica_workloads()? {
            servers = servers.saturating_add(self.scene_for_peer_workload(&follower).count_own_servers()?);
        }
        Some(servers)
    }

    /// Lists all workloads of the namespace if there are at most `limit`. Otherwise lists up to `limit` workloads whose
    /// names begin with `base_name`.
    fn list_candidate_workloads<'s>(
        &self,
        base_name: &'s str,
        limit: usize,
    ) -> impl Iterator<Item = &'a Value> + use<'a, 's> {
        let mut all: &'a [Arc<Value>] = self.redis_candidates_in_namespace();
        let prefix = if all.len() > limit { base_name } else { "" };
        if !prefix.is_empty() {
            // The list is sorted by name.
            all = all.get(all.partition_point(|other| name_of(other) < prefix)..).unwrap_or_default();
        }
        let alike = all.iter().map(|other| &**other).take_while(move |other| name_of(other).starts_with(prefix));
        alike.take(limit).filter(move |other| prefix.is_empty() || name_segment_ends_at(name_of(other), prefix.len()))
    }

    /// Returns false for this workload itself, for a controller's Pods and ReplicaSets, for an object that is being
    /// deleted, and for an object with the same name in another environment's folder.
    pub(super) fn is_other_top_level_workload(&self, other: &Value) -> bool {
        let name = ObjectRef::of(other);
        let is_child = matches!(name.kind.as_str(), "Pod" | "ReplicaSet") && find_controller_owner(other).is_some();
        name != self.workload().object
            && !is_child
            && !is_being_deleted(other)
            && self.inventory().object(&name).found().is_some_and(|nearest| std::ptr::eq(nearest, other))
    }

    fn parse_peer_workload(&self, object: &'a Value) -> Option<PeerWorkload<'a>> {
        Some(PeerWorkload { workload: self.peers.read_draft(object)?, object })
    }

    fn list_possible_replica_workloads(&self, limit: usize) -> impl Iterator<Item = &'a Value> {
        let own = &self.workload().object.name;
        let others = self
            .list_candidate_workloads(strip_role_suffix(own), limit)
            .filter(|other| !std::ptr::eq(*other, self.object()));
        others.filter(|other| {
            self.spec_or_config_maps_may_contain_any(other, &REPLICA_KEYWORDS)
                && self.is_other_top_level_workload(other)
        })
    }

    /// Returns true if the Pod spec or ConfigMaps of `other` may mention this workload, or a Service that selects it.
    fn is_referenced_by_workload(&self, other: &Value) -> bool {
        let mut names: Vec<&str> = self.selecting_services().iter().map(|service| name_of(service)).collect();
        names.extend([name_of(self.object()), "_SERVICE_HOST"]);
        self.spec_or_config_maps_may_contain_any(other, &names)
    }

    /// Returns false if no host name of `other` can lead to this workload. This saves interpreting the start scripts of
    /// unrelated servers. A script may append a role to a base name, so only base names are searched for.
    fn may_be_named_by_workload(&self, other: &Value) -> bool {
        let mut names = vec![name_of(self.object()), text_at(self.object(), "/spec/serviceName"), "_SERVICE_HOST"];
        for service in self.selecting_services() {
            names.push(name_of(service));
            names.extend(Some(text_at(service, "/spec/clusterIP")).filter(|address| *address != "None"));
        }
        let base_names: Vec<&str> = names.into_iter().filter(|name| !name.is_empty()).map(strip_role_suffix).collect();
        base_names.contains(&strip_role_suffix(name_of(other)))
            || self.spec_or_config_maps_may_contain_any(other, &base_names)
    }

    /// Returns `Some(true)` if `other` replicates from this workload; `None` if the master of `other` is unknown.
    fn is_master_of_workload(&self, other: &PeerWorkload) -> Option<bool> {
        if other.workload.containers.iter().any(|container| container.role == Role::Unknown) {
            return None;
        }
        match self.scene_for_peer_workload(other).find_startup_role() {
            Some(StartupRole::Replica(host)) => {
                let is_reached = self.resolve_host(host).may_refer_to_workload(self.object());
                (is_reached || !has_placeholder(host.as_bytes())).then_some(is_reached)
            }
            None if other.workload.topology == Topology::Unknown => None,
            _ => Some(false),
        }
    }

    fn is_shard_of_same_cluster(&self, other: &Value, shared_name: &str) -> bool {
        let (Some(server), Some(labels)) = (self.workload().servers().next(), self.pod_labels()) else { return false };
        let mut containers = array_at(pod_template_of(other), "/spec/containers").iter();
        let is_related = name_of(other).starts_with(shared_name)
            || pod_labels_of(other).into_iter().flatten().any(|(key, value)| json::get(labels, key) == Some(value));
        is_related
            && containers.any(|container| {
                split_repository_and_tag(text_at(container, "/image")).0 == split_repository_and_tag(&server.image).0
            })
            && (server.image.contains("-cluster") || self.spec_or_config_maps_may_contain_any(other, &CLUSTER_KEYWORDS))
            && self.is_other_top_level_workload(other)
    }

    /// Returns true if a workload's Pod spec, or a ConfigMap that the spec refers to, may contain one of `texts`.
    fn spec_or_config_maps_may_contain_any(&self, workload: &Value, texts: &[&str]) -> bool {
        let spec = &pod_template_of(workload)["spec"];
        if json::any_string_value_contains_any(spec, texts) {
            return true;
        }
        let mut names = Vec::new();
        collect_config_map_names(spec, &mut names);
        // A ConfigMap that can't be read may contain any text.
        names
            .into_iter()
            .any(|name| self.find_config_map(name).is_none_or(|config_map| config_map_contains_any(config_map, texts)))
    }
}

fn config_map_contains_any(config_map: &Value, texts: &[&str]) -> bool {
    let mut entries = json::at(config_map, "/data").and_then(Value::as_object).into_iter().flatten();
    entries.any(|(key, value)| texts.iter().any(|wanted| key.contains(wanted) || json::mentions(value, wanted)))
}

/// Returns the number of a workload's Pods; `None` for a DaemonSet, or if `replicas` is a placeholder.
pub(crate) fn count_pods(workload: &Value) -> Option<u64> {
    match json::at(workload, "/spec/replicas").filter(|replicas| !replicas.is_null()) {
        Some(replicas) => replicas.as_u64(),
        None => (text_at(workload, "/kind") != "DaemonSet").then_some(1),
    }
}

/// Returns true if the name of a workload, or of its first container, contains `sentinel`.
fn is_named_sentinel(workload: &Value) -> bool {
    let first = text_at(pod_template_of(workload), "/spec/containers/0/name");
    name_of(workload).contains("sentinel") || first.contains("sentinel")
}

fn name_of(object: &Value) -> &str {
    text_at(object, "/metadata/name")
}

fn name_segment_ends_at(name: &str, offset: usize) -> bool {
    name.as_bytes().get(offset).is_none_or(|next| *next == b'-')
}

fn collect_config_map_names<'v>(tree: &'v Value, names: &mut Vec<&'v str>) {
    match tree {
        Value::Array(values) => values.iter().for_each(|value| collect_config_map_names(value, names)),
        Value::Object(fields) => {
            for (key, value) in fields {
                if key.starts_with("configMap") {
                    names.push(text_at(value, "/name"));
                } else {
                    collect_config_map_names(value, names);
                }
            }
        }
        _ => {}
    }
}
