//! The bounds that a configuration sets on the output buffers of its clients, which maxmemory does not limit.

use super::size;
use crate::workload::{Config, Fact};

const MIB: u64 = 1 << 20;
const DEFAULT_REPLICA: u64 = 256 * MIB;
const DEFAULT_SUBSCRIBER: u64 = 32 * MIB;
/// The replies that [`PIPELINES`] clients left in a server, each of which had asked for 1 MB at once.
const PIPELINE_REPLIES: u64 = 26 * MIB;
const PIPELINES: u64 = 50;

/// The most that a buffer holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bound {
    Bytes(u64),
    Unlimited,
    Unknown,
}

/// The bounds for each class of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Buffers {
    /// All replicas share one buffer.
    pub(crate) replica: Bound,
    /// For one subscriber.
    pub(crate) subscriber: Bound,
    /// For a burst of ordinary clients together.
    pub(crate) pipelines: Bound,
}

impl Buffers {
    /// Those of redis-server.
    pub(crate) const DEFAULT: Self = Self {
        replica: Bound::Bytes(DEFAULT_REPLICA),
        subscriber: Bound::Bytes(DEFAULT_SUBSCRIBER),
        pipelines: Bound::Bytes(PIPELINE_REPLIES),
    };
    const UNKNOWN: Self = Self { replica: Bound::Unknown, subscriber: Bound::Unknown, pipelines: Bound::Unknown };

    /// Reads the hard limits of `client-output-buffer-limit`, and `maxmemory-clients`, which exempts replicas.
    pub(crate) fn of(config: Option<&Config>) -> Self {
        let Some(config) = config else { return Self::UNKNOWN };
        let mut buffers = match config.directive("client-output-buffer-limit") {
            Fact::Set(setting) => Self::parse(&setting.value),
            Fact::Unset => Self::DEFAULT,
            Fact::Unknown(_) => return Self::UNKNOWN,
        };
        let all_clients = read_maxmemory_clients(config);
        buffers.subscriber = buffers.subscriber.within(all_clients);
        buffers.pipelines = buffers.pipelines.within(all_clients);
        buffers
    }

    /// Parses the value as `CONFIG GET` writes it: class, hard limit, soft limit and seconds, for each class.
    fn parse(value: &str) -> Self {
        let mut buffers = Self::DEFAULT;
        let words: Vec<&str> = value.split_whitespace().collect();
        for limits in words.chunks(4) {
            let [class, hard, ..] = limits else { continue };
            let bound = Bound::parse(hard);
            match (*class, bound) {
                ("slave" | "replica", _) => buffers.replica = bound,
                ("pubsub", _) => buffers.subscriber = bound,
                ("normal", Bound::Bytes(each)) => {
                    buffers.pipelines = Bound::Bytes(each.saturating_mul(PIPELINES).min(PIPELINE_REPLIES));
                }
                _ => {}
            }
        }
        buffers
    }

    /// Returns the bytes that the sum counts for a replica: the default where it has no known bound.
    pub(crate) fn replica_bytes(self) -> u64 {
        self.replica.bytes().unwrap_or(DEFAULT_REPLICA)
    }

    /// Returns the bytes that the sum counts for one subscriber or a burst of pipelines, whichever takes more.
    pub(crate) fn client_bytes(self) -> u64 {
        self.subscriber.bytes().unwrap_or(DEFAULT_SUBSCRIBER).max(self.pipelines.bytes().unwrap_or(PIPELINE_REPLIES))
    }
}

impl Bound {
    fn parse(text: &str) -> Self {
        match size::of_directive(text) {
            Some(0) => Self::Unlimited,
            Some(bytes) => Self::Bytes(bytes),
            None => Self::Unknown,
        }
    }

    fn bytes(self) -> Option<u64> {
        if let Self::Bytes(bytes) = self { Some(bytes) } else { None }
    }

    fn within(self, other: Self) -> Self {
        match (self, other) {
            (Self::Bytes(one), Self::Bytes(other)) => Self::Bytes(one.min(other)),
            (Self::Unlimited, bound) | (bound, Self::Unlimited) => bound,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
        }
    }
}

/// The value is a size, or a percentage of maxmemory.
fn read_maxmemory_clients(config: &Config) -> Bound {
    let value = match config.directive("maxmemory-clients") {
        Fact::Set(setting) => setting.value,
        Fact::Unset => return Bound::Unlimited,
        Fact::Unknown(_) => return Bound::Unknown,
    };
    let Some(percent) = value.strip_suffix('%') else { return Bound::parse(&value) };
    match (percent.parse::<u64>(), config.maxmemory.value()) {
        (Ok(0), _) => Bound::Unlimited,
        (Ok(percent), Some(maxmemory)) => Bound::Bytes((maxmemory.value / 100).saturating_mul(percent)),
        _ => Bound::Unknown,
    }
}
