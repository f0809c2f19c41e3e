//! Groups the servers and Sentinels of one namespace into sets.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::member::RedisInstance;
use super::server_index::{ServerIndex, ServerKey};
use super::sets::{SentinelViewOfMaster, ServerSet};
use crate::kubernetes::ObjectRef;
use crate::workload::ADDRESS_ONLY_KIND;

/// The sets of servers, while they get their Sentinels.
struct Grouping<'a> {
    /// The sets, each under the position of its last server.
    sets: BTreeMap<usize, ServerSet<'a>>,
    /// The key in `sets` for each server.
    set_of_server: Vec<usize>,
    index: ServerIndex<'a>,
    /// The Sentinels that monitor none of the sets, by their workload and their master's name.
    without_servers: Vec<ServerSet<'a>>,
}

pub(super) fn group_into_server_sets<'a>(instances: &[&'a RedisInstance]) -> Vec<ServerSet<'a>> {
    let mut servers = Vec::new();
    let mut sentinels: BTreeMap<&ObjectRef, Vec<&RedisInstance>> = BTreeMap::new();
    for &instance in instances {
        if instance.is_sentinel {
            sentinels.entry(&instance.declared_setup.object).or_default().push(instance);
        } else {
            servers.push(instance);
        }
    }
    let mut grouping = Grouping::of_servers(&servers);
    for workload_sentinels in sentinels.values() {
        grouping.attach_sentinels(workload_sentinels);
    }
    let (mut stale, others): (Vec<_>, Vec<_>) = std::mem::take(&mut grouping.without_servers)
        .into_iter()
        .partition(ServerSet::has_only_sentinels_whose_master_is_down);
    stale.retain(|stale| !grouping.attach_stale_sentinels(stale));
    let unmonitored = grouping.list_unmonitored_masters();
    for set in &mut stale {
        set.unmonitored_masters = Rc::clone(&unmonitored);
    }
    grouping.sets.into_values().chain(others).chain(stale).collect()
}

impl<'a> Grouping<'a> {
    fn of_servers(servers: &[&'a RedisInstance]) -> Self {
        let index = ServerIndex::new(servers);
        let mut earlier_relatives = vec![Vec::new(); servers.len()];
        for (position, server) in servers.iter().enumerate() {
            for other in index.find(list_keys_of_relatives(server)) {
                if other != position && belongs_to_same_set(server, servers[other]) {
                    earlier_relatives[position.max(other)].push(position.min(other));
                }
            }
        }
        let mut members: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        let mut set_of_server = vec![0; servers.len()];
        for (position, relatives) in earlier_relatives.into_iter().enumerate() {
            let related: BTreeSet<usize> = relatives.into_iter().map(|other| set_of_server[other]).collect();
            let mut merged: Vec<usize> = related.iter().filter_map(|set| members.remove(set)).flatten().collect();
            merged.push(position);
            for member in &merged {
                set_of_server[*member] = position;
            }
            members.insert(position, merged);
        }
        let mut sets = BTreeMap::new();
        for (key, members) in members {
            let servers = members.into_iter().map(|member| servers[member]).collect();
            sets.insert(key, ServerSet { servers, ..ServerSet::default() });
        }
        Self { sets, set_of_server, index, without_servers: Vec::new() }
    }

    /// Lists the sets that have a server with one of `keys`, and pass `test`.
    fn find_sets(&self, keys: Vec<ServerKey<'a>>, test: impl Fn(&ServerSet) -> bool) -> BTreeSet<usize> {
        let mut found: BTreeSet<usize> =
            self.index.find(keys).into_iter().map(|server| self.set_of_server[server]).collect();
        found.retain(|key| self.sets.get(key).is_some_and(&test));
        found
    }

    /// Adds the Sentinels of one workload to each set that they monitor. Sentinels may monitor several sets, so sharing
    /// them never merges two sets.
    fn attach_sentinels(&mut self, sentinels: &[&'a RedisInstance]) {
        let Some(setup) = sentinels.first().map(|sentinel| &sentinel.declared_setup) else { return };
        let mut by_name: BTreeMap<&str, Vec<SentinelViewOfMaster>> = BTreeMap::new();
        for &sentinel in sentinels {
            for fields in &sentinel.answers.masters {
                let view = SentinelViewOfMaster { sentinel, fields };
                by_name.entry(view.master_name()).or_default().push(view);
            }
        }
        if by_name.is_empty() {
            by_name.insert("", Vec::new());
        }
        let declared_keys = vec![ServerKey::Resource(&setup.resource), ServerKey::WatchedBy(&setup.object)];
        let declared = self.find_sets(declared_keys, |_| by_name.len() == 1).pop_first();
        for views in by_name.into_values() {
            let key = declared.or_else(|| self.find_monitored_set(&views));
            if let Some(set) = key.and_then(|key| self.sets.get_mut(&key)) {
                set.sentinels.extend(sentinels);
                set.sentinel_views.extend(views);
            } else {
                let sentinels = sentinels.to_vec();
                self.without_servers.push(ServerSet { sentinels, sentinel_views: views, ..ServerSet::default() });
            }
        }
    }

    fn find_monitored_set(&self, views: &[SentinelViewOfMaster<'a>]) -> Option<usize> {
        let mut keys = Vec::new();
        for view in views {
            keys.extend([ServerKey::RunId(view.master_field_text("runid")), ServerKey::Follows(view.master_address())]);
            keys.extend(view.master_address().into_iter().flat_map(ServerKey::list_for_address));
        }
        self.find_sets(keys, |set| views.iter().any(|view| set.is_monitored_by(*view))).pop_first()
    }

    /// Adds Sentinels whose master address is stale to the set that has no Sentinels yet, and whose host name appears in
    /// their scripts. Returns false if there is not exactly one such set.
    fn attach_stale_sentinels(&mut self, stale: &ServerSet<'a>) -> bool {
        // If a Sentinel monitors several masters, it is unknown which of them a host name in its scripts refers to.
        if stale.sentinels.iter().any(|sentinel| sentinel.answers.masters.len() > 1) {
            return false;
        }
        let mut named = BTreeSet::new();
        for host in stale.sentinels.iter().flat_map(|sentinel| &sentinel.declared_setup.named_hosts) {
            named.extend(self.find_sets(ServerKey::list_for_host(host), |set| {
                set.is_non_cluster_without_sentinels()
                    && set.servers.iter().any(|server| server.declared_setup.is_dns_name_of_own_pod_or_service(host))
            }));
        }
        let only = named.first().filter(|_| named.len() == 1);
        let Some(set) = only.and_then(|key| self.sets.get_mut(key)) else { return false };
        set.sentinels.clone_from(&stale.sentinels);
        set.sentinel_views.clone_from(&stale.sentinel_views);
        true
    }

    fn list_unmonitored_masters(&self) -> Rc<[&'a RedisInstance]> {
        let unmonitored = self.sets.values().filter(|set| set.is_non_cluster_without_sentinels());
        let mut masters: Vec<&RedisInstance> = unmonitored.flat_map(ServerSet::masters).collect();
        if masters.iter().any(|master| master.info_number("connected_slaves") > 0) {
            masters.retain(|master| master.info_number("connected_slaves") > 0);
        }
        masters.into()
    }
}

/// Lists the keys of each server for which [`belongs_to_same_set`] may hold.
fn list_keys_of_relatives(server: &RedisInstance) -> Vec<ServerKey<'_>> {
    let mut keys = vec![ServerKey::Resource(&server.declared_setup.resource)];
    keys.push(ServerKey::ReplicationId(server.info_text("master_replid")));
    for host in &server.declared_setup.master_hosts {
        keys.extend(ServerKey::list_for_host(host));
    }
    for address in server.master_address().into_iter().chain(server.peers.iter().cloned()) {
        keys.extend(ServerKey::list_for_address(address));
    }
    keys
}

/// Returns true if `server` belongs to the same set as `other_server`. Replicating from `other_server` does not count
/// if the server's workload should have its own master, since `other_server` is then a foreign master.
fn belongs_to_same_set(server: &RedisInstance, other_server: &RedisInstance) -> bool {
    let is_lone_node = |node: &RedisInstance| {
        node.declared_setup.object.kind == ADDRESS_ONLY_KIND && node.info_number("cluster_enabled") == 1
    };
    server.declared_setup.resource == other_server.declared_setup.resource
        || server
            .declared_setup
            .master_hosts
            .iter()
            .any(|host| other_server.declared_setup.is_dns_name_of_own_pod_or_service(host))
        || (!server.declared_setup.must_one_of_own_servers_be_master() && server.is_replica_of(other_server))
        || (is_lone_node(server) && server.peers.iter().any(|peer| other_server.has_address(peer)))
}
