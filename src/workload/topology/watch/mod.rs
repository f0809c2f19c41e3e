//! Sentinels and what they watch in other workloads: one topology, wherever its parts are.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use serde_json::Value;

use super::Topology;
use super::replica::set_of_pod;
use crate::kubernetes::{Inventory, ObjectRef, Pointer, Seen, json};
use crate::redis::has_placeholder;
use crate::workload::model::Workload;
use crate::workload::role::Role;
use crate::workload::unknown::unknown_facts;

/// Workloads whose Sentinels watch one master that are looked at: from three on nothing is short.
const MAX_FELLOWS: usize = 16;
/// Workloads with Sentinels of one namespace that are compared with a set that has too few.
const MAX_NEIGHBOURS: usize = 256;
/// The fewest Sentinels of which one may be lost.
const ENOUGH: u64 = 3;
/// The name in [`Ties::fellows`] of a master that can't be seen.
const UNSEEN_MASTER: &str = "";

/// What the Sentinels of other workloads are to one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ties {
    /// The workload whose Sentinels watch its servers.
    pub watched_by: Option<ObjectRef>,
    /// How many Sentinels of other workloads watch a master that its own watch, by the name of that, where there are any;
    /// nothing where one of these workloads does not say how many Pods it has, or where more may watch it unseen.
    pub fellows: Vec<(String, Option<u64>)>,
}

impl Workload {
    /// Takes note of what the Sentinels of other workloads are to it.
    pub fn tie(&mut self, ties: &Ties) {
        if let Some(sentinels) = ties.watched_by.as_ref().filter(|_| self.topology != Topology::Cluster) {
            self.topology = Topology::Sentinel;
            self.watched_by = Some(sentinels.clone());
        }
        let masters = self.sentinels.iter_mut().flat_map(|sentinels| &mut sentinels.masters);
        for master in masters {
            let fellows = ties.fellows.iter().find(|(name, _)| *name == master.name);
            master.fellows = fellows.map_or(Some(0), |(_, count)| *count);
        }
        if let Some(sentinels) = &mut self.sentinels {
            if ties.fellows.iter().any(|(name, _)| name == UNSEEN_MASTER) {
                sentinels.count = None;
            }
            self.unknown = unknown_facts(self);
        }
    }

    /// Whether its Sentinels are too few by themselves, so that those of other workloads matter.
    pub(crate) fn needs_more_sentinels(&self) -> bool {
        self.sentinels.is_some() && self.peer().is_short(0)
    }

    /// Takes over its ties from an earlier model of the same workload.
    #[must_use]
    pub fn tied_as(mut self, earlier: &Self) -> Self {
        let masters = earlier.sentinels.iter().flat_map(|sentinels| &sentinels.masters);
        let mut fellows: Vec<_> = masters.map(|master| (master.name.clone(), master.fellows)).collect();
        if earlier.sentinels.as_ref().is_some_and(|sentinels| sentinels.count.is_none()) {
            fellows.push((UNSEEN_MASTER.to_owned(), None));
        }
        self.tie(&Ties { watched_by: earlier.watched_by.clone(), fellows });
        self
    }

    /// It as the Sentinels of others find it, and its own others.
    #[must_use]
    pub fn peer(&self) -> Peer {
        let in_pod = self.containers.iter().filter(|container| container.role == Role::Sentinel).count();
        let sentinels = self.sentinels.as_ref();
        let quorums = sentinels.iter().flat_map(|sentinels| &sentinels.masters).map(|master| master.quorum.value);
        let mut unknown = self.containers.iter().filter(|container| container.role == Role::Unknown);
        Peer {
            may_have_sentinels: sentinels.map_or_else(
                || unknown.any(|container| container.name.contains("sentinel")),
                |sentinels| sentinels.count != Some(0),
            ),
            wanted: sentinels.and_then(|sentinels| sentinels.count).map_or(0, |_| quorums.fold(ENOUGH, enough_for)),
            object: self.object.clone(),
            template: self.template.clone(),
            governing: self.governing.as_ref().map(|governing| governing.name.clone()),
            has_servers: self.servers().next().is_some(),
            sentinels: match self.object.kind.as_str() {
                "Pod" => u64::try_from(in_pod).ok(),
                _ => sentinels.and_then(|sentinels| sentinels.count),
            },
            masters: sentinels.map_or_else(Vec::new, |sentinels| {
                sentinels.masters.iter().map(|master| (master.name.clone(), master.host.clone())).collect()
            }),
        }
    }
}

/// Raises a number of Sentinels so that a quorum is reached after the loss of one.
fn enough_for(count: u64, quorum: u64) -> u64 {
    count.max(quorum.saturating_add(1))
}

/// What it takes to know of a workload what Sentinels of another one are to it, or its own to another one.
#[derive(Debug, Clone, PartialEq)]
pub struct Peer {
    /// The workload.
    pub object: ObjectRef,
    template: Pointer,
    governing: Option<String>,
    has_servers: bool,
    /// How many Sentinels it has, where it says so.
    sentinels: Option<u64>,
    may_have_sentinels: bool,
    /// How many Sentinels its masters need; 0 where its own are not counted.
    wanted: u64,
    /// The masters that its Sentinels watch: the name and the host of each.
    masters: Vec<(String, String)>,
}

/// What two workloads call one master.
#[derive(Debug, PartialEq, Eq, Hash)]
struct MasterKey<'a> {
    name: &'a str,
    host: &'a str,
    /// The namespace in which the host is looked for; empty for an address.
    namespace: &'a str,
}

/// What the Sentinels of other workloads are to each of these. `answers_to` says whether a server answers to a host of
/// Sentinels (server, Sentinels, host); of several the first is meant. `sees` says whether two belong to one application, as far
/// as their names tell.
pub fn find_ties(
    peers: &[Peer],
    answers_to: impl Fn(usize, usize, &str) -> bool,
    sees: impl Fn(usize, usize) -> bool,
) -> Vec<Ties> {
    let mut ties = vec![Ties::default(); peers.len()];
    for (server, sentinels) in find_watched(peers, answers_to) {
        if let Some((ties, sentinels)) = ties.get_mut(server).zip(peers.get(sentinels)) {
            ties.watched_by = Some(sentinels.object.clone());
        }
    }
    let mut watching: HashMap<MasterKey, Vec<(usize, &Peer)>> = HashMap::new();
    for (index, peer) in peers.iter().enumerate() {
        for key in peer.keys() {
            watching.entry(key).or_default().push((index, peer));
        }
    }
    for (index, (peer, ties)) in peers.iter().zip(&mut ties).enumerate() {
        for key in peer.keys() {
            let all = watching.get(&key).into_iter().flatten().take(MAX_FELLOWS);
            let others = all.filter(|(other, fellow)| fellow.object != peer.object && sees(index, *other));
            let counts: Vec<Option<u64>> = others.map(|(_, fellow)| fellow.sentinels).collect();
            if !counts.is_empty() {
                ties.fellows.push((key.name.to_owned(), counts.into_iter().sum()));
            }
        }
    }
    forget_doubtful_counts(peers, &mut ties, sees);
    ties
}

/// Makes the number of Sentinels unknown where it is too small, and others may watch the same master unseen.
fn forget_doubtful_counts(peers: &[Peer], ties: &mut [Ties], sees: impl Fn(usize, usize) -> bool) {
    let mut by_namespace: HashMap<&str, Vec<(usize, &Peer)>> = HashMap::new();
    for (index, peer) in peers.iter().enumerate().filter(|(_, peer)| peer.may_have_sentinels) {
        by_namespace.entry(&peer.object.namespace).or_default().push((index, peer));
    }
    for (index, (peer, ties)) in peers.iter().zip(ties).enumerate().filter(|(_, (peer, _))| peer.is_short(0)) {
        let near = by_namespace.get(peer.object.namespace.as_str()).into_iter().flatten().take(MAX_NEIGHBOURS);
        let mut others = near.filter(|(_, other)| other.object != peer.object);
        if peer.watches_other_namespace() || others.any(|(at, other)| peer.may_share_master(other) && sees(index, *at))
        {
            peer.doubt_short_counts(ties);
        }
    }
}

/// The workloads whose servers Sentinels of another one watch, each with these, as indices of `peers`.
fn find_watched(peers: &[Peer], answers_to: impl Fn(usize, usize, &str) -> bool) -> Vec<(usize, usize)> {
    let mut servers: HashMap<&str, Vec<(usize, &Peer)>> = HashMap::new();
    for (index, peer) in peers.iter().enumerate().filter(|(_, peer)| peer.has_servers) {
        servers.entry(&peer.object.namespace).or_default().push((index, peer));
    }
    let mut watched = Vec::new();
    for (sentinels, peer) in peers.iter().enumerate() {
        for (_, host) in &peer.masters {
            let near = namespaces_of(host, &peer.object.namespace).into_iter().filter_map(|name| servers.get(name));
            let others = near.flatten().filter(|(_, server)| server.object != peer.object);
            let meant = others.map(|(index, _)| *index).filter(|server| answers_to(*server, sentinels, host)).min();
            watched.extend(meant.map(|server| (server, sentinels)));
        }
    }
    watched
}

/// The namespaces that a host may be in, seen from this one: `cart`, `cart.shop`, `cart-0.cart.shop`.
fn namespaces_of<'a>(host: &'a str, own: &'a str) -> BTreeSet<&'a str> {
    host.split('.').skip(1).take(2).chain([own]).collect()
}

impl Peer {
    /// Whether it has Sentinels, and too few even with so many of others.
    fn is_short(&self, fellows: u64) -> bool {
        self.sentinels.is_some_and(|own| own > 0 && own.saturating_add(fellows) < self.wanted)
    }

    /// Makes the number of Sentinels unknown for each master that has too few known ones.
    pub(crate) fn doubt_short_counts(&self, ties: &mut Ties) {
        if self.masters.is_empty() && self.is_short(0) {
            ties.fellows.push((UNSEEN_MASTER.to_owned(), None));
        }
        for (name, _) in &self.masters {
            let known = ties.fellows.iter().find(|(known, _)| known == name).and_then(|(_, count)| *count);
            if self.is_short(known.unwrap_or(0)) {
                ties.fellows.retain(|(known, _)| known != name);
                ties.fellows.push((name.clone(), None));
            }
        }
    }

    /// Whether it has only Sentinels, for a master in another namespace: more of them may run there.
    fn watches_other_namespace(&self) -> bool {
        let own = self.object.namespace.as_str();
        let mut named = self.masters.iter().filter_map(|(_, host)| host.split_once(".svc")?.0.rsplit('.').next());
        !self.has_servers && !own.is_empty() && named.any(|namespace| namespace != own)
    }

    /// Whether another workload's Sentinels may watch one of its masters, though the two are not seen to name the same host.
    fn may_share_master(&self, other: &Self) -> bool {
        if self.masters.is_empty() || other.masters.is_empty() {
            return true;
        }
        // Charts work the host out at the start: two releases, each with servers and a Service of its own, stay apart.
        let is_one_release = !self.has_servers || !other.has_servers || self.governing == other.governing;
        for (name, host) in self.masters.iter().take(MAX_FELLOWS) {
            for (other_name, other_host) in other.masters.iter().take(MAX_FELLOWS) {
                let may_be_same_host = if is_everywhere(host) || is_everywhere(other_host) {
                    is_one_release
                } else {
                    self.short(host) != other.short(other_host) && is_same_service(host, other_host)
                };
                if may_be_same_host && may_be_equal(name, other_name) {
                    return true;
                }
            }
        }
        false
    }

    /// The masters that its Sentinels watch, as others call them too: Sentinels find one another through a master's address, where
    /// they call it by the same name.
    fn keys(&self) -> impl Iterator<Item = MasterKey<'_>> {
        self.masters.iter().filter(|(_, host)| !is_everywhere(host)).map(|(name, host)| {
            let is_address = host.parse::<IpAddr>().is_ok();
            let namespace = if is_address { "" } else { self.object.namespace.as_str() };
            MasterKey { name, host: self.short(host), namespace }
        })
    }

    /// Lists the hosts of the masters that its Sentinels watch.
    pub(crate) fn watched_hosts(&self) -> impl Iterator<Item = &str> {
        self.masters.iter().map(|(_, host)| host.as_str()).filter(|host| !is_everywhere(host))
    }

    /// A host without what every name in the cluster, or in its namespace, may end with.
    fn short<'a>(&self, host: &'a str) -> &'a str {
        let host = host.trim_end_matches('.');
        let host = host.strip_suffix(".cluster.local").unwrap_or(host);
        let Some(host) = host.strip_suffix(".svc") else { return host };
        host.strip_suffix(self.object.namespace.as_str()).and_then(|host| host.strip_suffix('.')).unwrap_or(host)
    }

    /// Whether a Pod of it has this name in DNS, seen from a namespace, or a Service of this name selects its Pods.
    /// `object` is what it was read from.
    #[must_use]
    pub fn answers_to(&self, object: &Value, host: &str, namespace: &str, inventory: &dyn Inventory) -> bool {
        let parts: Vec<&str> = host.trim_end_matches('.').split('.').collect();
        match parts.as_slice() {
            [service, rest @ ..] if self.is_in(rest, namespace) && self.is_behind(object, service, inventory) => true,
            [pod, service, rest @ ..] => self.is_in(rest, namespace) && self.governs(service) && self.is_pod(pod),
            _ => false,
        }
    }

    /// Whether what follows the name of a Service means the workload's namespace: nothing, `shop`, `shop.svc.cluster.local`.
    fn is_in(&self, rest: &[&str], namespace: &str) -> bool {
        match rest {
            [] => self.object.namespace == namespace,
            [named] | [named, "svc", ..] => self.object.namespace == *named,
            _ => false,
        }
    }

    fn governs(&self, service: &str) -> bool {
        self.governing.as_deref() == Some(service)
    }

    fn is_pod(&self, name: &str) -> bool {
        let ordinal = name.strip_prefix(self.object.name.as_str()).and_then(|rest| rest.strip_prefix('-'));
        ordinal.is_some_and(|ordinal| !ordinal.is_empty() && ordinal.bytes().all(|byte| byte.is_ascii_digit()))
    }

    fn is_behind(&self, object: &Value, service: &str, inventory: &dyn Inventory) -> bool {
        let Seen::Found(found) = inventory.service(&self.object.namespace, service) else {
            return self.governs(service);
        };
        let selector = json::at(found, "/spec/selector").and_then(Value::as_object);
        let labels = json::at(object, &format!("{}/metadata/labels", self.template));
        selector.is_some_and(|selector| {
            !selector.is_empty()
                && selector.iter().all(|(key, value)| labels.and_then(|labels| labels.get(key)) == Some(value))
        })
    }
}

fn may_be_equal(one: &str, other: &str) -> bool {
    one == other || has_placeholder(one.as_bytes()) || has_placeholder(other.as_bytes())
}

/// Whether two hosts are one Service, or Pods under it: `cart`, `cart-1.cart.shop`.
fn is_same_service(one: &str, other: &str) -> bool {
    one.parse::<IpAddr>().is_err() && service_of(one) == service_of(other)
}

fn service_of(host: &str) -> &str {
    let mut labels = host.split('.');
    let first = labels.next().unwrap_or_default();
    labels.next().filter(|_| set_of_pod(first).is_some()).unwrap_or(first)
}

/// Whether a host means each Pod itself, or is to be filled in: that is not a common master.
fn is_everywhere(host: &str) -> bool {
    host.is_empty()
        || host == "localhost"
        || host == "::1"
        || host.starts_with("127.")
        || has_placeholder(host.as_bytes())
}

#[cfg(test)]
mod tests;
