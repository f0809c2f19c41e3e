//! Groups the members of one namespace into the sets that should each have one master, or be one Cluster.

use std::collections::BTreeMap;

use super::member::{Address, Member, Response};
use crate::kubernetes::ObjectRef;
use crate::workload::{Fields, LONE_SERVER};

/// The time in which a Sentinel pings the others, with some to spare.
const PING_SECONDS: u64 = 5;

/// Servers that hold the same data, with their Sentinels.
#[derive(Default)]
pub(super) struct ServerSet<'a> {
    pub(super) servers: Vec<&'a Member>,
    pub(super) sentinels: Vec<&'a Member>,
    pub(super) watches: Vec<Watch<'a>>,
    /// For Sentinels without servers, the masters of the namespace that no Sentinel watches.
    pub(super) unwatched: Vec<&'a Member>,
}

/// One Sentinel's view of one master.
#[derive(Clone, Copy)]
pub(super) struct Watch<'a> {
    pub(super) sentinel: &'a Member,
    /// An entry of `SENTINEL MASTERS`.
    pub(super) fields: &'a Fields,
}

pub(super) fn group<'a>(members: &[&'a Member]) -> Vec<ServerSet<'a>> {
    let mut sets: Vec<ServerSet> = Vec::new();
    let mut sentinels: BTreeMap<&ObjectRef, Vec<&Member>> = BTreeMap::new();
    for &member in members {
        if member.is_sentinel {
            sentinels.entry(&member.shape.object).or_default().push(member);
            continue;
        }
        let is_related = |set: &mut ServerSet| set.servers.iter().any(|it| joins(member, it) || joins(it, member));
        let mut servers: Vec<&Member> = sets.extract_if(.., is_related).flat_map(|set| set.servers).collect();
        servers.push(member);
        sets.push(ServerSet { servers, ..ServerSet::default() });
    }
    for of_workload in sentinels.values() {
        add_sentinels(&mut sets, of_workload);
    }
    let lost: Vec<ServerSet> = sets.extract_if(.., |set| set.has_lost_its_servers()).collect();
    for set in lost {
        add_lost_sentinels(&mut sets, set);
    }
    sets
}

/// Adds Sentinels that hold a stale address to the only unwatched set that their scripts name. Otherwise they stay apart.
fn add_lost_sentinels<'a>(sets: &mut Vec<ServerSet<'a>>, mut lost: ServerSet<'a>) {
    let hosts: Vec<&String> = lost.sentinels.iter().flat_map(|sentinel| &sentinel.shape.named_hosts).collect();
    // Of several masters, nothing tells which one had this name.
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

/// A workload that should hold its own master joins no other by following it: that is a foreign master.
fn joins(one: &Member, other: &Member) -> bool {
    let is_lone_node = |it: &Member| it.shape.object.kind == LONE_SERVER && it.number("cluster_enabled") == 1;
    one.shape.resource == other.shape.resource
        || one.shape.upstreams.iter().any(|host| other.shape.answers_to(host))
        || (!one.shape.holds_master() && one.follows(other))
        || (is_lone_node(one) && one.peers.iter().any(|peer| other.is_at(peer)))
}

/// Adds the Sentinels of one workload to each set that they watch. They may watch several, so they merge none.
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
    let is_declared =
        |it: &&Member| it.shape.resource == shape.resource || it.shape.watched_by.as_ref() == Some(&shape.object);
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
        self.servers.iter().any(|it| watch.names(it) || (it.is_replica() && it.upstream() == watch.address()))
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

    pub(super) fn select(&self, belongs: impl Fn(&Member) -> bool) -> Vec<&'a Member> {
        self.servers.iter().copied().filter(|server| belongs(server)).collect()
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

    /// Finds a Sentinel that reaches more Sentinels than the set has, and returns it with both numbers.
    pub(super) fn find_foreign_sentinels(&self) -> Option<(Watch<'a>, u64, u64)> {
        let youngest = self.sentinels.iter().map(|sentinel| sentinel.number("uptime_in_seconds")).min()?;
        let pods = u64::try_from(self.sentinels.len()).ok()?;
        for &watch in self.watches.iter().filter(|watch| watch.sentinel.shape.object.kind != LONE_SERVER) {
            let own = pods.max(watch.sentinel.shape.sentinels);
            // The answer begins with `OK 3 usable Sentinels`. That of a replaced Pod counts until it is seen to be down.
            let usable = watch.text("ckquorum").split(' ').nth(1).and_then(|count| count.parse().ok()).unwrap_or(0);
            if usable > own && youngest > watch.number("down-after-milliseconds") / 1000 + PING_SECONDS {
                return Some((watch, usable, own));
            }
        }
        None
    }

    /// Returns true if its Sentinels know several masters in it, by different names.
    pub(super) fn is_sharded(&self) -> bool {
        self.watches.first().is_some_and(|first| self.watches.iter().any(|watch| watch.name() != first.name()))
    }
}

impl<'a> Watch<'a> {
    pub(super) fn name(self) -> &'a str {
        self.text("name")
    }

    pub(super) fn text(self, name: &str) -> &'a str {
        self.fields.text(name).unwrap_or_default()
    }

    pub(super) fn number(self, name: &str) -> u64 {
        self.fields.number(name).unwrap_or(0)
    }

    pub(super) fn has_flag(self, flag: &str) -> bool {
        self.text("flags").split(',').any(|own| own == flag)
    }

    pub(super) fn address(self) -> Option<Address> {
        Address::read(self.fields, "ip", "port")
    }

    pub(super) fn describe_address(self) -> String {
        self.address().map_or_else(|| "?".to_owned(), |address| address.to_string())
    }

    /// Returns true if this server is the Sentinel's master.
    pub(super) fn names(self, server: &Member) -> bool {
        let id = self.text("runid");
        (!id.is_empty() && id == server.text("run_id")) || self.address().is_some_and(|address| server.is_at(&address))
    }
}
