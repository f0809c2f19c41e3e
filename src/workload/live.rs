//! The replies of a workload's running servers, as data. The caller that queries the servers stores the replies in
//! [`super::Workload::live`], which otherwise stays empty.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The number of hash slots in a Redis Cluster.
pub(crate) const SLOTS: u16 = 16_384;

/// One running server or Sentinel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LiveServer {
    /// The name of the server's Pod, or the address at which the server was queried.
    pub(crate) name: String,
    /// The name of the server's container; empty if unknown.
    pub(crate) container: String,
    /// The current memory limit of the server's container in bytes, which an in-place resize may have changed since the
    /// Pod was created; `None` if no limit is known.
    pub(crate) limit_bytes: Option<u64>,
    /// The running server's replies to commands such as `INFO` and `CONFIG GET`.
    pub(crate) answers: Answers,
}

/// The replies of one server. A command that was not sent, or that the server refused, leaves its field empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Answers {
    /// The reply to `CONFIG GET` for the directives that the server's configuration sets.
    pub(crate) config: Fields,
    /// The reply to `INFO`.
    pub(crate) info: Fields,
    /// The reply to `LATENCY LATEST`: the longest latency of each event, in milliseconds.
    pub(crate) pauses: Fields,
    /// The reply to `CLUSTER INFO`.
    pub(crate) cluster: Fields,
    /// The Redis Cluster's hash slots that have an online master, according to `CLUSTER SHARDS`; `None` without a reply
    /// to that command.
    pub(crate) served_slots: Option<Vec<RangeInclusive<u16>>>,
    /// The reply to `SENTINEL MASTERS`. Each master has the reply to `SENTINEL CKQUORUM` in the field `ckquorum`.
    pub(crate) masters: Vec<Fields>,
    /// True if the server refused the connection with `max number of clients reached`.
    pub(crate) is_at_maxclients: bool,
}

/// A server that started less than this many seconds ago may not have found its peers yet.
const JUST_STARTED_SECONDS: u64 = 10;
/// The seconds without an acknowledgement after which a replica counts as silent. A healthy replica acknowledges each
/// second.
const SILENT_SECONDS: u64 = 10;

/// A replica that lags behind, according to its master's `INFO`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LaggingReplica {
    /// The seconds since the replica's last acknowledgement.
    pub(crate) seconds: u64,
    /// The bytes that the replica has not acknowledged.
    pub(crate) bytes: u64,
}

impl LaggingReplica {
    pub(crate) fn has_stopped_acknowledging(self) -> bool {
        self.seconds >= SILENT_SECONDS
    }
}

impl Answers {
    /// Returns true if the server started so recently that it may still be looking for its master or its peers.
    pub(crate) fn has_uptime_under_ten_seconds(&self) -> bool {
        self.info.number("uptime_in_seconds").is_some_and(|seconds| seconds < JUST_STARTED_SECONDS)
    }

    /// Returns the part of `used_memory` that Redis compares with maxmemory, which excludes replica and AOF buffers;
    /// `None` if `INFO` lacks `used_memory`.
    pub(crate) fn bytes_counted_for_maxmemory(&self) -> Option<u64> {
        Some(
            self.info.number("used_memory")?.saturating_sub(self.info.number("mem_not_counted_for_evict").unwrap_or(0)),
        )
    }

    /// Returns true for a replica whose link to its master is down while it is neither syncing nor loading its data
    /// from disk.
    pub(crate) fn is_master_link_down_and_not_syncing(&self) -> bool {
        self.info.text("master_link_status") == Some("down")
            && self.info.number("master_sync_in_progress") == Some(0)
            && self.info.number("loading").unwrap_or(0) == 0
    }

    /// Returns true for a replica whose link to its master has never been up. Redis then reports
    /// `master_link_down_since_seconds` as -1.
    pub(crate) fn is_replica_that_never_reached_its_master(&self) -> bool {
        self.is_master_link_down_and_not_syncing() && self.info.number("master_link_down_since_seconds").is_none()
    }

    /// Returns true for the `INFO` fields that describe a master's replicas: `slave0`, `slave1` and so on.
    pub(crate) fn is_replica_info_field(name: &str) -> bool {
        name.strip_prefix("slave").is_some_and(|number| number.parse::<u32>().is_ok())
    }

    /// Lists a master's replicas whose replication state in `INFO` is `replication_state`, each as a text such as
    /// `ip=10.0.0.7,port=6379,state=online,offset=14,lag=0`.
    pub(crate) fn list_info_lines_of_replicas_in_state(&self, replication_state: &str) -> Vec<&str> {
        let replicas =
            self.info.iter().filter(|(name, _)| Self::is_replica_info_field(name)).map(|(_, replica)| replica);
        replicas.filter(|replica| find_replica_attribute(replica, "state") == Some(replication_state)).collect()
    }

    /// Lists the online replicas that have stopped acknowledging, or that lag by more than the replication backlog.
    pub(crate) fn list_lagging_replicas(&self) -> Vec<LaggingReplica> {
        let sizes = self.info.number("master_repl_offset").zip(self.info.number("repl_backlog_size"));
        let Some((sent, backlog)) = sizes else { return Vec::new() };
        let mut lagging = Vec::new();
        for replica in self.list_info_lines_of_replicas_in_state("online") {
            let [offset, lag] =
                ["offset", "lag"].map(|name| find_replica_attribute(replica, name)?.parse::<u64>().ok());
            let (Some(offset), Some(seconds)) = (offset, lag) else { continue };
            // A replica's offset stays 0 while it loads its first full sync, which is no lag.
            let replica = LaggingReplica { seconds, bytes: if offset == 0 { 0 } else { sent.saturating_sub(offset) } };
            if replica.has_stopped_acknowledging() || replica.bytes > backlog {
                lagging.push(replica);
            }
        }
        lagging
    }
}

fn find_replica_attribute<'a>(replica_info: &'a str, attribute: &str) -> Option<&'a str> {
    replica_info.split(',').find_map(|pair| pair.strip_prefix(attribute)?.strip_prefix('='))
}

/// The fields of a server's reply, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Fields(BTreeMap<String, String>);

impl Fields {
    /// Returns the text of the field `name` in a server's reply, such as `role` in `INFO`; `None` if the field is
    /// absent.
    #[must_use]
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Returns the field `name` of a server's reply as a number; `None` if it is absent or not a non-negative integer.
    #[must_use]
    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.text(name)?.parse().ok()
    }

    /// Iterates over the names and values of all fields, sorted by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Sets the field `name` of a server's reply to `value`, replacing any earlier value.
    pub(crate) fn insert(&mut self, name: &str, value: String) {
        self.0.insert(name.to_owned(), value);
    }
}

impl FromIterator<(String, String)> for Fields {
    fn from_iter<Pairs: IntoIterator<Item = (String, String)>>(pairs: Pairs) -> Self {
        Self(pairs.into_iter().collect())
    }
}
