//! What the running servers of a workload say of themselves, as data: whoever asks them puts it into [`Workload::live`].
//! Nothing is known where nobody asked.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The slots of a Redis Cluster.
pub const SLOTS: u16 = 16_384;

/// One running server or Sentinel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LiveServer {
    /// Its Pod, or the address at which it was asked.
    pub name: String,
    /// Its container; empty where that is not known.
    pub container: String,
    /// The memory limit in bytes that holds now, which a resize in place may have changed since the Pod was made.
    pub limit_bytes: Option<u64>,
    /// What it said.
    pub answers: Answers,
}

/// What a server said. What it was not asked, or would not say, is not there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answers {
    /// `CONFIG GET`, of the directives that its configuration sets.
    pub config: Fields,
    /// `INFO`.
    pub info: Fields,
    /// `LATENCY LATEST`: by the event, the longest time that it took, in milliseconds.
    pub pauses: Fields,
    /// `CLUSTER INFO`.
    pub cluster: Fields,
    /// The slots that a master serves which is online, by `CLUSTER SHARDS`.
    pub served_slots: Option<Vec<RangeInclusive<u16>>>,
    /// `SENTINEL MASTERS`, each with what `SENTINEL CKQUORUM` says as the field `ckquorum`.
    pub masters: Vec<Fields>,
}

/// A server that started less than so many seconds ago may not have found its peers yet.
const FRESH_SECONDS: u64 = 10;
/// A healthy replica acknowledges each second.
const SILENT_SECONDS: u64 = 10;
/// Stands in for `INFO` where the server refused the connection for `maxclients`. No server writes a name with a colon.
const OUT_OF_CONNECTIONS: &str = "plimsoll:out_of_connections";

/// A replica that is behind, as its master sees it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LaggingReplica {
    /// Seconds since its last acknowledgement.
    pub(crate) seconds: u64,
    /// Bytes that it has not acknowledged.
    pub(crate) bytes: u64,
}

impl LaggingReplica {
    pub(crate) fn is_silent(self) -> bool {
        self.seconds >= SILENT_SECONDS
    }
}

impl Answers {
    /// Records that the server refused the connection with `max number of clients reached`.
    pub(crate) fn out_of_connections() -> Self {
        Self { info: Fields::from_iter([(OUT_OF_CONNECTIONS.to_owned(), String::new())]), ..Self::default() }
    }

    pub(crate) fn is_out_of_connections(&self) -> bool {
        self.info.text(OUT_OF_CONNECTIONS).is_some()
    }

    /// Returns true if the server may still be looking for its master or its peers.
    pub(crate) fn is_fresh(&self) -> bool {
        self.info.number("uptime_in_seconds").is_some_and(|seconds| seconds < FRESH_SECONDS)
    }

    /// Returns the bytes that Redis compares with maxmemory. Replica and AOF buffers do not count.
    pub(crate) fn counted_memory(&self) -> Option<u64> {
        Some(
            self.info.number("used_memory")?.saturating_sub(self.info.number("mem_not_counted_for_evict").unwrap_or(0)),
        )
    }

    /// Returns true for a replica whose link is down while it neither syncs nor loads its own file.
    pub(crate) fn is_link_down(&self) -> bool {
        self.info.text("master_link_status") == Some("down")
            && self.info.number("master_sync_in_progress") == Some(0)
            && self.info.number("loading").unwrap_or(0) == 0
    }

    /// Returns true for a replica whose link is down and has never been up: the time is -1 then.
    pub(crate) fn has_never_synced(&self) -> bool {
        self.is_link_down() && self.info.number("master_link_down_since_seconds").is_none()
    }

    /// Returns true for `slave0`, `slave1` and so on.
    pub(crate) fn is_replica_field(name: &str) -> bool {
        name.strip_prefix("slave").is_some_and(|number| number.parse::<u32>().is_ok())
    }

    /// Lists a master's replicas in this state, each as `ip=10.0.0.7,port=6379,state=online,offset=14,lag=0`.
    pub(crate) fn replicas_in(&self, state: &str) -> Vec<&str> {
        let replicas = self.info.iter().filter(|(name, _)| Self::is_replica_field(name)).map(|(_, replica)| replica);
        replicas.filter(|replica| find_part(replica, "state") == Some(state)).collect()
    }

    /// Lists the online replicas that are silent, or lack more than the backlog holds.
    pub(crate) fn lagging_replicas(&self) -> Vec<LaggingReplica> {
        let sizes = self.info.number("master_repl_offset").zip(self.info.number("repl_backlog_size"));
        let Some((sent, backlog)) = sizes else { return Vec::new() };
        let mut lagging = Vec::new();
        for replica in self.replicas_in("online") {
            let [offset, lag] = ["offset", "lag"].map(|name| find_part(replica, name)?.parse::<u64>().ok());
            let (Some(offset), Some(seconds)) = (offset, lag) else { continue };
            // The offset stays 0 while a replica loads its first copy.
            let replica = LaggingReplica { seconds, bytes: if offset == 0 { 0 } else { sent.saturating_sub(offset) } };
            if replica.is_silent() || replica.bytes > backlog {
                lagging.push(replica);
            }
        }
        lagging
    }
}

fn find_part<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split(',').find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
}

/// Fields by their names, as a server writes them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields(BTreeMap<String, String>);

impl Fields {
    /// The text of a field.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// A field that is a whole number from 0.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<u64> {
        self.text(name)?.parse().ok()
    }

    /// All fields, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Adds a field.
    pub fn insert(&mut self, name: &str, value: String) {
        self.0.insert(name.to_owned(), value);
    }
}

impl FromIterator<(String, String)> for Fields {
    fn from_iter<Pairs: IntoIterator<Item = (String, String)>>(pairs: Pairs) -> Self {
        Self(pairs.into_iter().collect())
    }
}
