//! Compares the data of servers by their replication IDs and offsets, and chooses the server whose data should be kept.
//!
//! An offset counts bytes within the history of one replication ID, so offsets under different IDs can't be compared.

use std::cmp::Reverse;

use super::member::Member;
use super::services::gets_writes;
use super::sets::ServerSet;

/// The most servers whose data is described in the advice of a recovery step.
const MAX_LISTED: usize = 8;
/// The number of leading digits of a replication ID that messages show.
const ID_DIGITS: usize = 6;

/// The relation of a server's data to the data of a master that would overwrite it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Relation {
    /// The server is empty, or has an earlier state of the master's data.
    Contained,
    /// The server and the master share a history, but the server may have writes that the master lacks.
    Forked,
    /// There is no evidence that the master has the server's data.
    Unrelated,
}

pub(super) fn relate(server: &Member, master: &Member) -> Relation {
    let keys = server.count("keys");
    if keys == 0 {
        return Relation::Contained;
    }
    let (server_ids, master_ids) = (list_histories(server), list_histories(master));
    // A master with less than half the keys may have had a `FLUSHALL`, so a lagging server may have the last copy.
    if master.count("keys") < keys.div_ceil(2) || !server_ids.iter().any(|id| master_ids.contains(id)) {
        return Relation::Unrelated;
    }
    let (id, offset) = (server.text("master_replid"), server.number("master_repl_offset"));
    let is_behind = (id == master.text("master_replid") && offset <= master.number("master_repl_offset"))
        || (id == master.text("master_replid2") && offset < master.number("second_repl_offset"));
    if is_behind && server.text("slave_read_only") != "0" { Relation::Contained } else { Relation::Forked }
}

/// Lists a server's current and previous replication IDs. An ID of all zeros means unset, and is left out.
fn list_histories(server: &Member) -> Vec<&str> {
    let mut ids = vec![server.text("master_replid"), server.text("master_replid2")];
    ids.retain(|id| id.bytes().any(|digit| digit != b'0'));
    ids
}

pub(super) fn have_one_history(servers: &[&Member]) -> bool {
    let first = servers.first().map(|server| server.text("master_replid"));
    servers.iter().all(|server| Some(server.text("master_replid")) == first)
}

/// Chooses the server that should become the only master; `None` if every choice may lose data that matters.
pub(super) fn choose_master<'a>(set: &ServerSet<'a>) -> Option<&'a Member> {
    let mut candidates = set.masters();
    if candidates.is_empty() {
        // Without a master, the replicas may follow each other in a cycle, or copy the data of a master outside the
        // set.
        let has_stray = set.servers.iter().any(|server| is_stray(set, server));
        candidates = set.select(|server| server.is_replica() && !(has_stray && server.is_linked()));
    }
    candidates.retain(|master| set.servers.iter().all(|server| may_replace(set, master, server)));
    candidates.into_iter().min_by_key(|server| {
        let may_be_promoted = server.text("slave_priority") != "0";
        let replicas = server.number("connected_slaves");
        Reverse((may_be_promoted, is_in_use(set, server), replicas))
    })
}

fn may_replace(set: &ServerSet, master: &Member, server: &Member) -> bool {
    if !server.is_master() && !server.is_replica() {
        // The server did not answer, so it may have data that an empty master lacks.
        return master.count("keys") > 0;
    }
    // A connected replica only copies its master, and that master is compared separately.
    if std::ptr::eq(master, server) || (server.is_linked() && set.masters().iter().any(|other| server.follows(other))) {
        return true;
    }
    match relate(server, master) {
        Relation::Contained => true,
        Relation::Forked => server.is_master() && is_in_use(set, master) && !is_in_use(set, server),
        Relation::Unrelated => false,
    }
}

/// Returns true if most Sentinels report this server as master. Without Sentinels, true if a Service sends it the
/// writes.
fn is_in_use(set: &ServerSet, server: &Member) -> bool {
    if set.watches.is_empty() {
        return gets_writes(set, server);
    }
    server.is_master() && set.watches.iter().filter(|watch| watch.names(server)).count() * 2 > set.watches.len()
}

/// Returns true if a replica is connected to a master outside its replication set.
pub(super) fn is_stray(set: &ServerSet, replica: &Member) -> bool {
    replica.is_linked() && !set.servers.iter().any(|other| replica.follows(other))
}

/// Describes the key count and the replication history of each server that answered.
pub(super) fn describe_data(servers: &[&Member], set: &ServerSet) -> String {
    let mut parts = Vec::new();
    for server in servers.iter().filter(|server| server.is_master() || server.is_replica()).take(MAX_LISTED) {
        let (name, keys) = (&server.name, server.count("keys"));
        let id: String = server.text("master_replid").chars().filter(char::is_ascii_hexdigit).take(ID_DIGITS).collect();
        let unit = if keys == 1 { "key" } else { "keys" };
        parts.push(match server.upstream().filter(|_| is_stray(set, server)) {
            _ if keys == 0 => format!("{name} is empty"),
            Some(upstream) => format!("{name} holds {keys} {unit} of {upstream}, a master outside the set"),
            None => format!("{name} holds {keys} {unit} of history {id}"),
        });
    }
    parts.join("; ")
}
