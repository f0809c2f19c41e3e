//! Links Sentinels to the servers and the other Sentinels of their topology, which may run in other workloads.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use serde_json::Value;

use super::Topology;
use super::replica::stateful_set_name_of_pod;
use crate::kubernetes::{Inventory, ListIndex, ObjectRef, Pointer, Search, Seen, json};
use crate::redis::has_placeholder;
use crate::workload::model::Workload;
use crate::workload::role::Role;
use crate::workload::unknown::list_unknown_facts;

/// The maximum number of Sentinel workloads that are counted for one master. Counting more is pointless, since three
/// Sentinels already suffice.
const MAX_WORKLOADS_PER_MASTER: usize = 16;
/// The maximum number of a namespace's Sentinel workloads that are searched for more Sentinels of a master that has too
/// few.
const MAX_COMPARED_WORKLOADS: usize = 256;
/// The fewest Sentinels that can still fail over after one of them is lost.
const MIN_SENTINELS: u64 = 3;

/// The Sentinels of other workloads that monitor a workload's servers, or monitor the same master as its own Sentinels.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Ties {
    /// The other workload whose Sentinels monitor this workload's servers; `None` if none is known.
    pub(crate) watched_by: Option<ObjectRef>,
    /// For each master name, the number of Sentinels in other workloads that monitor that master too, if there are any.
    /// The number is `None` if such a workload has an unknown Pod count, or if undetected Sentinels may exist.
    pub(crate) fellows: Vec<(String, Option<u64>)>,
    /// True if other Sentinels may monitor a master whose name can't be read.
    pub(crate) has_unseen_fellows: bool,
}

impl Workload {
    /// Updates the model's topology and Sentinel counts with the Sentinels that run in other workloads.
    pub(crate) fn tie(&mut self, ties: &Ties) {
        if let Some(watcher) = &ties.watched_by
            && self.topology != Topology::Cluster
        {
            self.topology = Topology::Sentinel;
            self.watched_by = Some(watcher.clone());
        }
        let masters = self.sentinels.iter_mut().flat_map(|sentinels| &mut sentinels.masters);
        for master in masters {
            let fellows = ties.fellows.iter().find(|(name, _)| *name == master.name);
            master.sentinels_in_other_workloads = fellows.map_or(Some(0), |(_, count)| *count);
        }
        if let Some(sentinels) = &mut self.sentinels {
            if ties.has_unseen_fellows {
                sentinels.count = None;
            }
            self.unknown = list_unknown_facts(self);
        }
    }

    /// Returns true if the workload has too few Sentinels by itself, so that Sentinels of other workloads matter.
    pub(crate) fn has_sentinels_but_too_few_to_survive_losing_one(&self) -> bool {
        self.sentinels.is_some() && self.peer().has_sentinels_but_too_few_to_lose_one_even_with(0)
    }

    /// Returns this model with the facts about other workloads' Sentinels (which monitor it, and how many share its
    /// masters) copied from an earlier model of the same workload.
    #[must_use]
    pub(crate) fn tied_as(mut self, earlier: &Self) -> Self {
        let masters = earlier.sentinels.iter().flat_map(|sentinels| &sentinels.masters);
        self.tie(&Ties {
            watched_by: earlier.watched_by.clone(),
            fellows: masters.map(|master| (master.name.clone(), master.sentinels_in_other_workloads)).collect(),
            has_unseen_fellows: earlier.sentinels.as_ref().is_some_and(|sentinels| sentinels.count.is_none()),
        });
        self
    }

    /// Returns the summary of this workload's servers and Sentinels from which [`find_ties`] works out which Sentinels
    /// monitor which servers.
    #[must_use]
    pub(crate) fn peer(&self) -> Peer {
        let sentinels_in_pod = self.containers.iter().filter(|container| container.role == Role::Sentinel).count();
        let sentinels = self.sentinels.as_ref();
        let quorums = sentinels.iter().flat_map(|sentinels| &sentinels.masters).map(|master| master.quorum.value);
        let mut unknown_containers = self.containers.iter().filter(|container| container.role == Role::Unknown);
        Peer {
            may_have_sentinels: sentinels.map_or_else(
                || unknown_containers.any(|container| container.name.contains("sentinel")),
                |sentinels| sentinels.count != Some(0),
            ),
            required_sentinels: sentinels
                .and_then(|sentinels| sentinels.count)
                .map_or(0, |_| quorums.fold(MIN_SENTINELS, raise_sentinel_count_above_quorum)),
            object: self.object.clone(),
            template: self.template.clone(),
            governing_service: self.governing.as_ref().map(|governing| governing.name.clone()),
            has_servers: self.servers().next().is_some(),
            sentinel_count: match self.object.kind.as_str() {
                "Pod" => u64::try_from(sentinels_in_pod).ok(),
                _ => sentinels.and_then(|sentinels| sentinels.count),
            },
            masters: sentinels.map_or_else(Vec::new, |sentinels| {
                sentinels.masters.iter().map(|master| (master.name.clone(), master.host.clone())).collect()
            }),
        }
    }
}

/// Raises a Sentinel count so that the quorum is still reached after one Sentinel is lost.
fn raise_sentinel_count_above_quorum(sentinel_count: u64, quorum: u64) -> u64 {
    sentinel_count.max(quorum.saturating_add(1))
}

/// The summary of a workload's servers and Sentinels, from which [`find_ties`] works out which Sentinels monitor which
/// servers.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Peer {
    /// The kind, namespace and name of the workload.
    pub(crate) object: ObjectRef,
    template: Pointer,
    governing_service: Option<String>,
    has_servers: bool,
    /// The number of Sentinels in the workload; `None` if unknown.
    sentinel_count: Option<u64>,
    may_have_sentinels: bool,
    /// The number of Sentinels needed to keep a quorum after one is lost, at least 3; 0 if the workload's own Sentinel
    /// count is unknown.
    required_sentinels: u64,
    /// The name and the host of each master that the workload's Sentinels monitor.
    masters: Vec<(String, String)>,
}

/// The identity of a master, which is equal for all workloads whose Sentinels monitor that master.
#[derive(Debug, PartialEq, Eq, Hash)]
struct MasterKey<'a> {
    name: &'a str,
    host: &'a str,
    /// The namespace in which the host name is resolved; empty for an IP address.
    namespace: &'a str,
}

/// Returns, for each of `peers`, the other workloads' Sentinels that monitor its servers or its masters.
///
/// `sources` has the object of each peer, with the objects around it; without them, no server counts as monitored.
/// `is_same_application` takes two indices into `peers`, and returns true if the first workload means the second by the
/// latter's name.
pub(crate) fn find_ties(
    peers: &[Peer],
    sources: &[(&Value, &dyn Inventory)],
    is_same_application: impl Fn(usize, usize) -> bool,
) -> Vec<Ties> {
    let mut ties = vec![Ties::default(); peers.len()];
    for ServerAndSentinelIndices { server, sentinels } in
        pair_servers_with_sentinels_of_other_workloads(peers, sources, &is_same_application)
    {
        if let Some((ties, sentinels)) = ties.get_mut(server).zip(peers.get(sentinels)) {
            ties.watched_by = Some(sentinels.object.clone());
        }
    }
    let mut watching: HashMap<MasterKey, Vec<(usize, &Peer)>> = HashMap::new();
    for (index, peer) in peers.iter().enumerate() {
        for key in peer.keys_of_masters_with_known_non_loopback_host() {
            watching.entry(key).or_default().push((index, peer));
        }
    }
    for (index, (peer, ties)) in peers.iter().zip(&mut ties).enumerate() {
        for key in peer.keys_of_masters_with_known_non_loopback_host() {
            let watchers = watching.get(&key).into_iter().flatten().take(MAX_WORKLOADS_PER_MASTER);
            let others =
                watchers.filter(|(other, fellow)| fellow.object != peer.object && is_same_application(index, *other));
            let counts: Vec<Option<u64>> = others.map(|(_, fellow)| fellow.sentinel_count).collect();
            if !counts.is_empty() {
                ties.fellows.push((key.name.to_owned(), counts.into_iter().sum()));
            }
        }
    }
    mark_low_counts_unknown_if_more_sentinels_may_exist(peers, &mut ties, is_same_application);
    ties
}

/// Marks a Sentinel count as unknown if it is too small and undetected Sentinels may monitor the same master.
fn mark_low_counts_unknown_if_more_sentinels_may_exist(
    peers: &[Peer],
    ties: &mut [Ties],
    is_same_application: impl Fn(usize, usize) -> bool,
) {
    let mut by_namespace: HashMap<&str, Vec<(usize, &Peer)>> = HashMap::new();
    for (index, peer) in peers.iter().enumerate().filter(|(_, peer)| peer.may_have_sentinels) {
        by_namespace.entry(&peer.object.namespace).or_default().push((index, peer));
    }
    for (index, (peer, ties)) in peers
        .iter()
        .zip(ties)
        .enumerate()
        .filter(|(_, (peer, _))| peer.has_sentinels_but_too_few_to_lose_one_even_with(0))
    {
        let in_namespace =
            by_namespace.get(peer.object.namespace.as_str()).into_iter().flatten().take(MAX_COMPARED_WORKLOADS);
        let mut others = in_namespace.filter(|(_, other)| other.object != peer.object);
        if peer.is_sentinel_only_with_master_in_other_namespace()
            || others.any(|(other_index, other)| {
                peer.may_monitor_same_master_under_other_or_unknown_host(other)
                    && is_same_application(index, *other_index)
            })
        {
            peer.mark_low_sentinel_counts_unknown(ties);
        }
    }
}

/// A workload with servers and the other workload whose Sentinels monitor them, both as indices into `peers`.
struct ServerAndSentinelIndices {
    server: usize,
    sentinels: usize,
}

/// Finds the workloads whose servers are monitored by the Sentinels of another workload. A host means the first
/// workload that answers to it.
fn pair_servers_with_sentinels_of_other_workloads(
    peers: &[Peer],
    sources: &[(&Value, &dyn Inventory)],
    is_same_application: impl Fn(usize, usize) -> bool,
) -> Vec<ServerAndSentinelIndices> {
    let mut servers: HashMap<&str, NamespaceServers> = HashMap::new();
    for (index, (peer, (object, _))) in peers.iter().zip(sources).enumerate().filter(|(_, (peer, _))| peer.has_servers)
    {
        let servers = servers.entry(&peer.object.namespace).or_default();
        if let Some(service) = peer.governing_service.as_deref() {
            servers.by_governing_service.entry(service).or_default().push(index);
        }
        servers.objects.push((index, *object));
    }
    let mut watched = Vec::new();
    for (sentinels, (peer, (_, inventory))) in peers.iter().zip(sources).enumerate() {
        for (_, host) in &peer.masters {
            let mut candidates = BTreeSet::new();
            for namespace in list_namespaces_host_may_resolve_in(host, &peer.object.namespace) {
                if let Some(servers) = servers.get(namespace) {
                    candidates.extend(servers.list_candidates(namespace, host, *inventory));
                }
            }
            let first_match = candidates.into_iter().find(|index: &usize| {
                peers.get(*index).zip(sources.get(*index)).is_some_and(|(server, (object, _))| {
                    server.object != peer.object
                        && server.answers_to(object, host, &peer.object.namespace, *inventory)
                        && is_same_application(sentinels, *index)
                })
            });
            watched.extend(first_match.map(|server| ServerAndSentinelIndices { server, sentinels }));
        }
    }
    watched
}

/// The workloads with servers in one namespace, as indices into `peers`.
#[derive(Default)]
struct NamespaceServers<'a> {
    objects: Vec<(usize, &'a Value)>,
    by_label: OnceCell<ListIndex>,
    by_governing_service: HashMap<&'a str, Vec<usize>>,
}

impl NamespaceServers<'_> {
    /// Lists the workloads that may answer to `host`, which begins with the name of a Service or of one of its Pods.
    fn list_candidates(&self, namespace: &str, host: &str, inventory: &dyn Inventory) -> Vec<usize> {
        let mut candidates = Vec::new();
        for name in host.split('.').take(2) {
            candidates.extend(self.by_governing_service.get(name).into_iter().flatten().copied());
        }
        let service = inventory.service(namespace, host.split('.').next().unwrap_or_default()).found();
        if let Some(selector) = service.and_then(|service| json::at(service, "/spec/selector")?.as_object()) {
            let index = self.by_label.get_or_init(|| ListIndex::new(self.objects.iter().map(|(_, object)| *object)));
            let found = index.find(&Search::having(selector)).into_iter();
            candidates.extend(found.filter_map(|position| Some(self.objects.get(position)?.0)));
        }
        candidates
    }
}

/// Returns the namespaces that a host such as `cart`, `cart.shop` or `cart-0.cart.shop` may be in.
fn list_namespaces_host_may_resolve_in<'a>(host: &'a str, client_namespace: &'a str) -> BTreeSet<&'a str> {
    host.split('.').skip(1).take(2).chain([client_namespace]).collect()
}

impl Peer {
    /// Returns true if the workload has Sentinels, but too few even with `other_sentinels` from other workloads.
    fn has_sentinels_but_too_few_to_lose_one_even_with(&self, other_sentinels: u64) -> bool {
        self.sentinel_count.is_some_and(|own| own > 0 && own.saturating_add(other_sentinels) < self.required_sentinels)
    }

    /// For each monitored master that has too few known Sentinels to survive the loss of one, records in `ties` that
    /// the number of Sentinels in other workloads is unknown.
    pub(crate) fn mark_low_sentinel_counts_unknown(&self, ties: &mut Ties) {
        if self.masters.is_empty() && self.has_sentinels_but_too_few_to_lose_one_even_with(0) {
            ties.has_unseen_fellows = true;
        }
        for (name, _) in &self.masters {
            let known = ties.fellows.iter().find(|(known, _)| known == name).and_then(|(_, count)| *count);
            if self.has_sentinels_but_too_few_to_lose_one_even_with(known.unwrap_or(0)) {
                ties.fellows.retain(|(known, _)| known != name);
                ties.fellows.push((name.clone(), None));
            }
        }
    }

    /// Returns true if the workload has no servers and monitors a master in another namespace, where more Sentinels may
    /// run.
    fn is_sentinel_only_with_master_in_other_namespace(&self) -> bool {
        let own = self.object.namespace.as_str();
        let mut named = self.masters.iter().filter_map(|(_, host)| host.split_once(".svc")?.0.rsplit('.').next());
        !self.has_servers && !own.is_empty() && named.any(|namespace| namespace != own)
    }

    /// Returns true if the Sentinels of both workloads may monitor the same master under hosts that can't be matched
    /// exactly: an unknown or loopback host, or different names of one Service.
    fn may_monitor_same_master_under_other_or_unknown_host(&self, other_peer: &Self) -> bool {
        if self.masters.is_empty() || other_peer.masters.is_empty() {
            return true;
        }
        // Charts compute the master's host at startup. Two releases that each have their own servers and Service are
        // taken to monitor different masters.
        let is_one_release =
            !self.has_servers || !other_peer.has_servers || self.governing_service == other_peer.governing_service;
        for (name, host) in self.masters.iter().take(MAX_WORKLOADS_PER_MASTER) {
            for (other_name, other_host) in other_peer.masters.iter().take(MAX_WORKLOADS_PER_MASTER) {
                let may_be_same_host =
                    if is_loopback_or_placeholder_host(host) || is_loopback_or_placeholder_host(other_host) {
                        is_one_release
                    } else {
                        self.strip_cluster_suffix_and_own_namespace(host)
                            != other_peer.strip_cluster_suffix_and_own_namespace(other_host)
                            && do_hosts_have_same_service_name(host, other_host)
                    };
                if may_be_same_host && may_be_same_master_name(name, other_name) {
                    return true;
                }
            }
        }
        false
    }

    /// Returns the identity (name, host and namespace) of each monitored master whose host is neither loopback nor a
    /// placeholder. Sentinels whose masters have the same identity discover each other, because they use the same
    /// address and master name.
    fn keys_of_masters_with_known_non_loopback_host(&self) -> impl Iterator<Item = MasterKey<'_>> {
        self.masters.iter().filter(|(_, host)| !is_loopback_or_placeholder_host(host)).map(|(name, host)| {
            let is_address = host.parse::<IpAddr>().is_ok();
            let namespace = if is_address { "" } else { self.object.namespace.as_str() };
            MasterKey { name, host: self.strip_cluster_suffix_and_own_namespace(host), namespace }
        })
    }

    /// Lists the hosts of the masters that the workload's Sentinels monitor, without loopback hosts and placeholders.
    pub(crate) fn known_non_loopback_master_hosts(&self) -> impl Iterator<Item = &str> {
        self.masters.iter().map(|(_, host)| host.as_str()).filter(|host| !is_loopback_or_placeholder_host(host))
    }

    /// Strips the cluster's DNS suffix from a host, and the namespace before `.svc` if that is the workload's own.
    fn strip_cluster_suffix_and_own_namespace<'a>(&self, host: &'a str) -> &'a str {
        let host = host.trim_end_matches('.');
        let host = host.strip_suffix(".cluster.local").unwrap_or(host);
        let Some(host) = host.strip_suffix(".svc") else { return host };
        host.strip_suffix(self.object.namespace.as_str()).and_then(|host| host.strip_suffix('.')).unwrap_or(host)
    }

    /// Returns true if `host`, resolved in `namespace`, is a Pod of this workload or a Service that selects its Pods.
    /// `object` is the workload's manifest.
    #[must_use]
    pub(crate) fn answers_to(&self, object: &Value, host: &str, namespace: &str, inventory: &dyn Inventory) -> bool {
        let parts: Vec<&str> = host.trim_end_matches('.').split('.').collect();
        match parts.as_slice() {
            [service, rest @ ..]
                if self.dns_suffix_matches_own_namespace(rest, namespace)
                    && self.is_behind_service_by_selector_or_service_name_field(object, service, inventory) =>
            {
                true
            }
            [pod, service, rest @ ..] => {
                self.dns_suffix_matches_own_namespace(rest, namespace)
                    && self.has_governing_service(service)
                    && self.is_own_pod_name(pod)
            }
            _ => false,
        }
    }

    /// Returns true if the DNS labels after a Service's name (none, `shop` or `shop.svc.cluster.local`) refer to the
    /// workload's namespace.
    fn dns_suffix_matches_own_namespace(&self, dns_suffix: &[&str], client_namespace: &str) -> bool {
        match dns_suffix {
            [] => self.object.namespace == client_namespace,
            [named] | [named, "svc", ..] => self.object.namespace == *named,
            _ => false,
        }
    }

    fn has_governing_service(&self, service: &str) -> bool {
        self.governing_service.as_deref() == Some(service)
    }

    fn is_own_pod_name(&self, name: &str) -> bool {
        let ordinal = name.strip_prefix(self.object.name.as_str()).and_then(|rest| rest.strip_prefix('-'));
        ordinal.is_some_and(|ordinal| !ordinal.is_empty() && ordinal.bytes().all(|byte| byte.is_ascii_digit()))
    }

    fn is_behind_service_by_selector_or_service_name_field(
        &self,
        workload_object: &Value,
        service_name: &str,
        inventory: &dyn Inventory,
    ) -> bool {
        let Seen::Found(service) = inventory.service(&self.object.namespace, service_name) else {
            return self.has_governing_service(service_name);
        };
        let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
        let labels = json::at(workload_object, &format!("{}/metadata/labels", self.template));
        selector.is_some_and(|selector| {
            !selector.is_empty()
                && selector.iter().all(|(key, value)| labels.and_then(|labels| labels.get(key)) == Some(value))
        })
    }
}

fn may_be_same_master_name(first: &str, second: &str) -> bool {
    first == second || has_placeholder(first.as_bytes()) || has_placeholder(second.as_bytes())
}

/// Returns true if two hosts belong to the same Service, as `cart` and `cart-1.cart.shop` do.
fn do_hosts_have_same_service_name(first_host: &str, second_host: &str) -> bool {
    first_host.parse::<IpAddr>().is_err() && service_name_of_host(first_host) == service_name_of_host(second_host)
}

fn service_name_of_host(host: &str) -> &str {
    let mut labels = host.split('.');
    let first = labels.next().unwrap_or_default();
    if stateful_set_name_of_pod(first).is_some() { labels.next().unwrap_or(first) } else { first }
}

/// Returns true if a host is empty, loopback or a placeholder, and so can't identify a master that workloads share.
fn is_loopback_or_placeholder_host(host: &str) -> bool {
    host.is_empty()
        || host == "localhost"
        || host == "::1"
        || host.starts_with("127.")
        || has_placeholder(host.as_bytes())
}

#[cfg(test)]
mod tests;
