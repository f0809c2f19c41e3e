//! Groups the servers and Sentinels of one namespace into sets. Each set should have one master, or be one Redis
//! Cluster.

use std::collections::BTreeMap;

use super::member::{Address, Member, Response};
use crate::kubernetes::ObjectRef;
use crate::workload::{ADDRESS_ONLY_KIND, Fields};

/// The time within which a Sentinel pings the other Sentinels, plus a margin.
const PING_SECONDS: u64 = 5;

/// A group of servers that replicate the same data or form one Redis Cluster, together with their Sentinels.
#[derive(Default)]
pub(super) struct ServerSet<'a> {
    pub(super) servers: Vec<&'a Member>,
    pub(super) sentinels: Vec<&'a Member>,
    pub(super) watches: Vec<Watch<'a>>,
    /// The masters in the namespace that no Sentinel monitors. It is filled only for a set of Sentinels without
    /// servers.
    pub(super) unwatched: Vec<&'a Member>,
}

/// One Sentinel's view of one master that it monitors.
#[derive(Clone, Copy)]
pub(super) struct Watch<'a> {
    pub(super) sentinel: &'a Member,
    /// The master's entry in the reply to `SENTINEL MASTERS`.
    pub(super) fields: &'a Fields,
}

/// The evidence that a Sentinel reaches more Sentinels than belong to its set.
pub(super) struct ExcessSentinels<'a> {
    pub(super) watch: Watch<'a>,
    /// The number of usable Sentinels that `SENTINEL CKQUORUM` reports.
    pub(super) usable: u64,
    /// The number of Sentinels that belong to the set.
    pub(super) expected: u64,
}

pub(super) fn group<'a>(members: &[&'a Member]) -> Vec<ServerSet<'a>> {
    let mut sets: Vec<ServerSet> = Vec::new();
    let mut sentinels: BTreeMap<&ObjectRef, Vec<&Member>> = BTreeMap::new();
    for &member in members {
        if member.is_sentinel {
            sentinels.entry(&member.shape.object).or_default().push(member);
            continue;
        }
        let is_related =
            |set: &mut ServerSet| set.servers.iter().any(|server| joins(member, server) || joins(server, member));
        let mut servers: Vec<&Member> = sets.extract_if(.., is_related).flat_map(|set| set.servers).collect();
        servers.push(member);
        sets.push(ServerSet { servers, ..ServerSet::default() });
    }
    for workload_sentinels in sentinels.values() {
        add_sentinels(&mut sets, workload_sentinels);
    }
    let lost: Vec<ServerSet> = sets.extract_if(.., |set| set.has_lost_its_servers()).collect();
    for set in lost {
        add_lost_sentinels(&mut sets, set);
    }
    sets
}

/// Merges Sentinels whose master address is stale into the unmonitored set that their scripts name. If there is not
/// exactly one such set, the Sentinels remain a set of their own.
fn add_lost_sentinels<'a>(sets: &mut Vec<ServerSet<'a>>, mut lost: ServerSet<'a>) {
    let hosts: Vec<&String> = lost.sentinels.iter().flat_map(|sentinel| &sentinel.shape.named_hosts).collect();
    // If a Sentinel monitors several masters, it is unknown which of them a host name in its scripts refers to.
    let watches_one = lost.sentinels.iter().all(|sentinel| sentinel.answers.masters.len() <= 1);
    let mut named = Vec::new();
    for set in sets.iter_mut().filter(|set| set.is_unwatched()) {
        lost.unwatched.extend(set.masters());
        if set.servers.iter().any(|server| hosts.iter().any(|host| server.shape.answers_to(host))) {
            named.push(set);
        }
    }
    match named.as_mut_slice() {
        [set] if watches_one => (set.sentinels, set.watches) = (lost.sentinels, lost.watches),
        _ => sets.push(lost),
    }
}

/// Returns true if `server` belongs to the same set as `other`. Replicating from `other` does not count if the server's
/// workload should have its own master, since `other` is then a foreign master.
fn joins(server: &Member, other: &Member) -> bool {
    let is_lone_node =
        |node: &Member| node.shape.object.kind == ADDRESS_ONLY_KIND && node.number("cluster_enabled") == 1;
    server.shape.resource == other.shape.resource
        || server.shape.upstreams.iter().any(|host| other.shape.answers_to(host))
        || (!server.shape.holds_master() && server.follows(other))
        || (is_lone_node(server) && server.peers.iter().any(|peer| other.is_at(peer)))
}

/// Adds the Sentinels of one workload to each set that they monitor. Sentinels may monitor several sets, so sharing
/// them never merges two sets.
fn add_sentinels<'a>(sets: &mut Vec<ServerSet<'a>>, sentinels: &[&'a Member]) {
    let Some(shape) = sentinels.first().map(|sentinel| &sentinel.shape) else { return };
    let mut by_name: BTreeMap<&str, Vec<Watch>> = BTreeMap::new();
    for &sentinel in sentinels {
        for fields in &sentinel.answers.masters {
            let watch = Watch { sentinel, fields };
            by_name.entry(watch.name()).or_default().push(watch);
        }
    }
    if by_name.is_empty() {
        by_name.insert("", Vec::new());
    }
    let is_declared = |server: &&Member| {
        server.shape.resource == shape.resource || server.shape.watched_by.as_ref() == Some(&shape.object)
    };
    let declared = sets.iter().position(|set| by_name.len() == 1 && set.servers.iter().any(is_declared));
    for watches in by_name.into_values() {
        let index = declared.or_else(|| sets.iter().position(|set| watches.iter().any(|watch| set.is_seen_by(*watch))));
        match index.and_then(|index| sets.get_mut(index)) {
            Some(set) => {
                set.sentinels.extend(sentinels);
                set.watches.extend(watches);
            }
            None => sets.push(ServerSet { sentinels: sentinels.to_vec(), watches, ..ServerSet::default() }),
        }
    }
}

impl<'a> ServerSet<'a> {
    fn is_seen_by(&self, watch: Watch) -> bool {
        self.servers
            .iter()
            .any(|server| watch.names(server) || (server.is_replica() && server.upstream() == watch.address()))
    }

    fn has_lost_its_servers(&self) -> bool {
        self.servers.is_empty() && !self.watches.is_empty() && self.watches.iter().all(|watch| watch.has_flag("s_down"))
    }

    fn is_unwatched(&self) -> bool {
        self.sentinels.is_empty() && self.servers.iter().all(|server| server.number("cluster_enabled") == 0)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &'a Member> {
        self.servers.iter().chain(&self.sentinels).copied()
    }

    pub(super) fn select(&self, predicate: impl Fn(&Member) -> bool) -> Vec<&'a Member> {
        self.servers.iter().copied().filter(|server| predicate(server)).collect()
    }

    pub(super) fn masters(&self) -> Vec<&'a Member> {
        self.select(Member::is_master)
    }

    pub(super) fn replicas(&self) -> Vec<&'a Member> {
        self.select(Member::is_replica)
    }

    pub(super) fn down(&self) -> Vec<&'a Member> {
        self.select(|server| server.response == Response::Down)
    }

    pub(super) fn unasked(&self) -> Vec<&'a Member> {
        self.select(|server| matches!(server.response, Response::Unasked(_)))
    }

    pub(super) fn have_all_answered(&self) -> bool {
        self.servers.iter().all(|server| server.response == Response::Answered)
    }

    /// Finds a Sentinel that reaches more Sentinels than belong to the set.
    pub(super) fn find_foreign_sentinels(&self) -> Option<ExcessSentinels<'a>> {
        let youngest = self.sentinels.iter().map(|sentinel| sentinel.number("uptime_in_seconds")).min()?;
        let pods = u64::try_from(self.sentinels.len()).ok()?;
        for &watch in self.watches.iter().filter(|watch| watch.sentinel.shape.object.kind != ADDRESS_ONLY_KIND) {
            let expected = pods.max(watch.sentinel.shape.sentinel_count);
            // The `CKQUORUM` reply begins like `OK 3 usable Sentinels`. The Sentinel of a replaced Pod is counted until
            // it is detected as down, so recently started sets are skipped.
            let usable = watch.text("ckquorum").split(' ').nth(1).and_then(|count| count.parse().ok()).unwrap_or(0);
            if usable > expected && youngest > watch.number("down-after-milliseconds") / 1000 + PING_SECONDS {
                return Some(ExcessSentinels { watch, usable, expected });
            }
        }
        None
    }

    /// Returns true if the Sentinels monitor several masters in this set, under different master names.
    pub(super) fn is_sharded(&self) -> bool {
        self.watches.first().is_some_and(|first| self.watches.iter().any(|watch| watch.name() != first.name()))
    }
}

impl<'a> Watch<'a> {
    pub(super) fn name(self) -> &'a str {
        self.text("name")
    }

    pub(super) fn text(self, field: &str) -> &'a str {
        self.fields.text(field).unwrap_or_default()
    }

    pub(super) fn number(self, field: &str) -> u64 {
        self.fields.number(field).unwrap_or(0)
    }

    pub(super) fn has_flag(self, flag: &str) -> bool {
        self.text("flags").split(',').any(|listed| listed == flag)
    }

    pub(super) fn address(self) -> Option<Address> {
        Address::read(self.fields, "ip", "port")
    }

    pub(super) fn describe_address(self) -> String {
        self.address().map_or_else(|| "?".to_owned(), |address| address.to_string())
    }

    /// Returns true if the Sentinel reports this server as its master.
    pub(super) fn names(self, server: &Member) -> bool {
        let id = self.text("runid");
        (!id.is_empty() && id == server.text("run_id")) || self.address().is_some_and(|address| server.is_at(&address))
    }
}
