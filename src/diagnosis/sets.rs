//! Groups the servers and Sentinels of one namespace into sets. Each set should have one master, or be one Redis
//! Cluster.

use std::collections::BTreeMap;

use super::member::{HostPort, QueryOutcome, RedisInstance};
use crate::kubernetes::ObjectRef;
use crate::workload::{ADDRESS_ONLY_KIND, Fields};

/// The time within which a Sentinel pings the other Sentinels, plus a margin.
const PING_SECONDS: u64 = 5;

/// A group of servers that replicate the same data or form one Redis Cluster, together with their Sentinels.
#[derive(Default)]
pub(super) struct ServerSet<'a> {
    pub(super) servers: Vec<&'a RedisInstance>,
    pub(super) sentinels: Vec<&'a RedisInstance>,
    pub(super) sentinel_views: Vec<SentinelViewOfMaster<'a>>,
    /// The masters in the namespace that no Sentinel monitors. It is filled only for a set of Sentinels without
    /// servers.
    pub(super) unmonitored_masters: Vec<&'a RedisInstance>,
}

/// One Sentinel's view of one master that it monitors.
#[derive(Clone, Copy)]
pub(super) struct SentinelViewOfMaster<'a> {
    pub(super) sentinel: &'a RedisInstance,
    /// The monitored master's entry in the Sentinel's reply to `SENTINEL MASTERS`.
    pub(super) fields: &'a Fields,
}

/// The evidence that a Sentinel reaches more Sentinels than belong to its set.
pub(super) struct ExcessSentinels<'a> {
    pub(super) watch: SentinelViewOfMaster<'a>,
    /// The number of usable Sentinels that `SENTINEL CKQUORUM` reports.
    pub(super) usable: u64,
    /// The number of Sentinels that are known to belong to this set of servers, from its Pods and manifests.
    pub(super) expected: u64,
}

pub(super) fn group_into_server_sets<'a>(instances: &[&'a RedisInstance]) -> Vec<ServerSet<'a>> {
    let mut sets: Vec<ServerSet> = Vec::new();
    let mut sentinels: BTreeMap<&ObjectRef, Vec<&RedisInstance>> = BTreeMap::new();
    for &instance in instances {
        if instance.is_sentinel {
            sentinels.entry(&instance.declared_setup.object).or_default().push(instance);
            continue;
        }
        let is_related = |set: &mut ServerSet| {
            set.servers
                .iter()
                .any(|server| belongs_to_same_set(instance, server) || belongs_to_same_set(server, instance))
        };
        let mut servers: Vec<&RedisInstance> = sets.extract_if(.., is_related).flat_map(|set| set.servers).collect();
        servers.push(instance);
        sets.push(ServerSet { servers, ..ServerSet::default() });
    }
    for workload_sentinels in sentinels.values() {
        attach_sentinels_to_monitored_sets(&mut sets, workload_sentinels);
    }
    let lost: Vec<ServerSet> = sets.extract_if(.., |set| set.has_only_sentinels_whose_master_is_down()).collect();
    for set in lost {
        attach_stale_sentinels_to_set_their_scripts_name(&mut sets, set);
    }
    sets
}

/// Merges Sentinels whose master address is stale into the set of servers that has no Sentinels yet, and whose host
/// name appears in the Sentinels' scripts. If there is not exactly one such set, the Sentinels remain a set of their
/// own.
fn attach_stale_sentinels_to_set_their_scripts_name<'a>(
    sets: &mut Vec<ServerSet<'a>>,
    mut stale_sentinels: ServerSet<'a>,
) {
    let hosts: Vec<&String> =
        stale_sentinels.sentinels.iter().flat_map(|sentinel| &sentinel.declared_setup.named_hosts).collect();
    // If a Sentinel monitors several masters, it is unknown which of them a host name in its scripts refers to.
    let watches_one = stale_sentinels.sentinels.iter().all(|sentinel| sentinel.answers.masters.len() <= 1);
    let mut named = Vec::new();
    for set in sets.iter_mut().filter(|set| set.is_non_cluster_without_sentinels()) {
        stale_sentinels.unmonitored_masters.extend(set.masters());
        if set
            .servers
            .iter()
            .any(|server| hosts.iter().any(|host| server.declared_setup.is_dns_name_of_own_pod_or_service(host)))
        {
            named.push(set);
        }
    }
    match named.as_mut_slice() {
        [set] if watches_one => {
            (set.sentinels, set.sentinel_views) = (stale_sentinels.sentinels, stale_sentinels.sentinel_views);
        }
        _ => sets.push(stale_sentinels),
    }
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

/// Adds the Sentinels of one workload to each set that they monitor. Sentinels may monitor several sets, so sharing
/// them never merges two sets.
fn attach_sentinels_to_monitored_sets<'a>(sets: &mut Vec<ServerSet<'a>>, sentinels: &[&'a RedisInstance]) {
    let Some(shape) = sentinels.first().map(|sentinel| &sentinel.declared_setup) else { return };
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
    let is_declared = |server: &&RedisInstance| {
        server.declared_setup.resource == shape.resource
            || server.declared_setup.watched_by.as_ref() == Some(&shape.object)
    };
    let declared = sets.iter().position(|set| by_name.len() == 1 && set.servers.iter().any(is_declared));
    for views in by_name.into_values() {
        let index =
            declared.or_else(|| sets.iter().position(|set| views.iter().any(|view| set.is_monitored_by(*view))));
        match index.and_then(|index| sets.get_mut(index)) {
            Some(set) => {
                set.sentinels.extend(sentinels);
                set.sentinel_views.extend(views);
            }
            None => {
                sets.push(ServerSet { sentinels: sentinels.to_vec(), sentinel_views: views, ..ServerSet::default() });
            }
        }
    }
}

impl<'a> ServerSet<'a> {
    fn is_monitored_by(&self, view: SentinelViewOfMaster) -> bool {
        self.servers.iter().any(|server| {
            view.reports_as_master(server) || (server.is_replica() && server.master_address() == view.master_address())
        })
    }

    fn has_only_sentinels_whose_master_is_down(&self) -> bool {
        self.servers.is_empty()
            && !self.sentinel_views.is_empty()
            && self.sentinel_views.iter().all(|view| view.master_has_flag("s_down"))
    }

    fn is_non_cluster_without_sentinels(&self) -> bool {
        self.sentinels.is_empty() && self.servers.iter().all(|server| server.info_number("cluster_enabled") == 0)
    }

    pub(super) fn servers_and_sentinels(&self) -> impl Iterator<Item = &'a RedisInstance> {
        self.servers.iter().chain(&self.sentinels).copied()
    }

    pub(super) fn filter_servers(&self, predicate: impl Fn(&RedisInstance) -> bool) -> Vec<&'a RedisInstance> {
        self.servers.iter().copied().filter(|server| predicate(server)).collect()
    }

    pub(super) fn masters(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(RedisInstance::is_master)
    }

    pub(super) fn replicas(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(RedisInstance::is_replica)
    }

    pub(super) fn stopped_servers(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(|server| server.response == QueryOutcome::Down)
    }

    pub(super) fn unqueried_servers(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(|server| matches!(server.response, QueryOutcome::NotQueried(_)))
    }

    pub(super) fn have_all_servers_answered(&self) -> bool {
        self.servers.iter().all(|server| server.response == QueryOutcome::Answered)
    }

    /// Finds a Sentinel that reaches more Sentinels than belong to the set; `None` if no Sentinel does.
    pub(super) fn find_sentinel_that_reaches_foreign_sentinels(&self) -> Option<ExcessSentinels<'a>> {
        let youngest = self.sentinels.iter().map(|sentinel| sentinel.info_number("uptime_in_seconds")).min()?;
        let pods = u64::try_from(self.sentinels.len()).ok()?;
        for &watch in
            self.sentinel_views.iter().filter(|watch| watch.sentinel.declared_setup.object.kind != ADDRESS_ONLY_KIND)
        {
            let expected = pods.max(watch.sentinel.declared_setup.sentinel_count);
            // The `CKQUORUM` reply begins like `OK 3 usable Sentinels`. The Sentinel of a replaced Pod is counted until
            // it is detected as down, so recently started sets are skipped.
            let usable =
                watch.master_field_text("ckquorum").split(' ').nth(1).and_then(|count| count.parse().ok()).unwrap_or(0);
            if usable > expected
                && youngest > watch.master_field_number("down-after-milliseconds") / 1000 + PING_SECONDS
            {
                return Some(ExcessSentinels { watch, usable, expected });
            }
        }
        None
    }

    /// Returns true if the Sentinels monitor several masters in this set, under different master names.
    pub(super) fn has_several_sentinel_master_names(&self) -> bool {
        self.sentinel_views
            .first()
            .is_some_and(|first| self.sentinel_views.iter().any(|watch| watch.master_name() != first.master_name()))
    }
}

impl<'a> SentinelViewOfMaster<'a> {
    pub(super) fn master_name(self) -> &'a str {
        self.master_field_text("name")
    }

    pub(super) fn master_field_text(self, field: &str) -> &'a str {
        self.fields.text(field).unwrap_or_default()
    }

    pub(super) fn master_field_number(self, field: &str) -> u64 {
        self.fields.number(field).unwrap_or(0)
    }

    pub(super) fn master_has_flag(self, flag: &str) -> bool {
        self.master_field_text("flags").split(',').any(|listed| listed == flag)
    }

    pub(super) fn master_address(self) -> Option<HostPort> {
        HostPort::from_reply_fields(self.fields, "ip", "port")
    }

    pub(super) fn format_master_address(self) -> String {
        self.master_address().map_or_else(|| "?".to_owned(), |address| address.to_string())
    }

    /// Returns true if the Sentinel reports this server as its master.
    pub(super) fn reports_as_master(self, server: &RedisInstance) -> bool {
        let id = self.master_field_text("runid");
        (!id.is_empty() && id == server.info_text("run_id"))
            || self.master_address().is_some_and(|address| server.has_address(&address))
    }
}
