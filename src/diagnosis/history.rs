//! Compares the data of servers by their replication IDs and offsets, and chooses the server whose data should be kept.
//!
//! An offset counts bytes within the history of one replication ID, so offsets under different IDs can't be compared.

use std::cmp::Reverse;

use super::member::RedisInstance;
use super::services::is_only_master_behind_write_service;
use super::sets::ServerSet;

/// The most servers whose data is described in the advice of a recovery step.
const MAX_LISTED: usize = 8;
/// The number of leading digits of a replication ID that messages show.
const ID_DIGITS: usize = 6;

/// The relation of a server's data to the data of a master that would overwrite it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DataRelationToMaster {
    /// The server is empty, or has an earlier state of the master's data.
    Contained,
    /// The server and the master share a history, but the server may have writes that the master lacks.
    Forked,
    /// There is no evidence that the master has the server's data.
    Unrelated,
}

pub(super) fn compare_data_with_master(server: &RedisInstance, master: &RedisInstance) -> DataRelationToMaster {
    let keys = server.sum_keyspace_counter_over_databases("keys");
    if keys == 0 {
        return DataRelationToMaster::Contained;
    }
    // A master with less than half the keys may have had a `FLUSHALL`, so a lagging server may have the last copy.
    if master.sum_keyspace_counter_over_databases("keys") < keys.div_ceil(2) || !have_common_history(server, master) {
        return DataRelationToMaster::Unrelated;
    }
    let (id, offset) = (server.info_text("master_replid"), server.info_number("master_repl_offset"));
    let is_behind = (id == master.info_text("master_replid") && offset <= master.info_number("master_repl_offset"))
        || (id == master.info_text("master_replid2") && offset < master.info_number("second_repl_offset"));
    if is_behind && server.info_text("slave_read_only") != "0" {
        DataRelationToMaster::Contained
    } else {
        DataRelationToMaster::Forked
    }
}

/// Returns true if two servers share a current or previous replication ID.
fn have_common_history(first: &RedisInstance, second: &RedisInstance) -> bool {
    let ids = first.list_replication_ids();
    second.list_replication_ids().iter().any(|id| ids.contains(id))
}

pub(super) fn have_same_replication_id(servers: &[&RedisInstance]) -> bool {
    let first = servers.first().map(|server| server.info_text("master_replid"));
    servers.iter().all(|server| Some(server.info_text("master_replid")) == first)
}

/// Chooses the server that should become the only master; `None` if every choice may overwrite data that only another
/// server has.
pub(super) fn choose_master_that_preserves_data<'a>(set: &ServerSet<'a>) -> Option<&'a RedisInstance> {
    let mut candidates = set.masters();
    if candidates.is_empty() {
        // Without a master, the replicas may follow each other in a cycle, or copy the data of a master outside the
        // set.
        let has_stray = set.servers.iter().any(|server| replicates_from_outside_set(set, server));
        candidates = set.filter_servers(|server| server.is_replica() && !(has_stray && server.is_master_link_up()));
    }
    candidates.retain(|master| {
        set.servers.iter().all(|server| can_master_overwrite_server_without_losing_used_data(set, master, server))
    });
    candidates.into_iter().min_by_key(|server| {
        let may_be_promoted = server.info_text("slave_priority") != "0";
        let replicas = server.info_number("connected_slaves");
        Reverse((may_be_promoted, is_master_chosen_by_sentinels_or_write_service(set, server), replicas))
    })
}

fn can_master_overwrite_server_without_losing_used_data(
    set: &ServerSet,
    master: &RedisInstance,
    server: &RedisInstance,
) -> bool {
    if !server.is_master() && !server.is_replica() {
        // The server did not answer, so it may have data that an empty master lacks.
        return master.sum_keyspace_counter_over_databases("keys") > 0;
    }
    // A connected replica only copies its master, and that master is compared separately.
    if std::ptr::eq(master, server)
        || (server.is_master_link_up() && set.masters().iter().any(|other| server.is_replica_of(other)))
    {
        return true;
    }
    match compare_data_with_master(server, master) {
        DataRelationToMaster::Contained => true,
        DataRelationToMaster::Forked => {
            server.is_master()
                && is_master_chosen_by_sentinels_or_write_service(set, master)
                && !is_master_chosen_by_sentinels_or_write_service(set, server)
        }
        DataRelationToMaster::Unrelated => false,
    }
}

/// Returns true if clients write to this server: most Sentinels report it as master or, without Sentinels, it is the
/// only master behind a Service for writes.
fn is_master_chosen_by_sentinels_or_write_service(set: &ServerSet, server: &RedisInstance) -> bool {
    if set.sentinel_views.is_empty() {
        return is_only_master_behind_write_service(set, server);
    }
    server.is_master()
        && set.sentinel_views.iter().filter(|watch| watch.reports_as_master(server)).count() * 2
            > set.sentinel_views.len()
}

/// Returns true if a replica is connected to a master outside its replication set.
pub(super) fn replicates_from_outside_set(set: &ServerSet, replica: &RedisInstance) -> bool {
    replica.is_master_link_up() && !set.servers.iter().any(|other| replica.is_replica_of(other))
}

/// Describes the key count and the replication history of each server that answered.
pub(super) fn describe_keys_and_replication_ids(servers: &[&RedisInstance], set: &ServerSet) -> String {
    let mut parts = Vec::new();
    for server in servers.iter().filter(|server| server.is_master() || server.is_replica()).take(MAX_LISTED) {
        let (name, keys) = (&server.name, server.sum_keyspace_counter_over_databases("keys"));
        let id: String =
            server.info_text("master_replid").chars().filter(char::is_ascii_hexdigit).take(ID_DIGITS).collect();
        let unit = if keys == 1 { "key" } else { "keys" };
        parts.push(match server.master_address().filter(|_| replicates_from_outside_set(set, server)) {
            _ if keys == 0 => format!("{name} is empty"),
            Some(upstream) => format!("{name} holds {keys} {unit} of {upstream}, a master outside the set"),
            None => format!("{name} holds {keys} {unit} of history {id}"),
        });
    }
    parts.join("; ")
}
