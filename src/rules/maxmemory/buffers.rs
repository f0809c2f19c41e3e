//! The limits that a Redis configuration sets on client output buffers, which maxmemory does not limit.

use super::size;
use crate::workload::{Config, Fact};

const MIB: u64 = 1 << 20;
const DEFAULT_REPLICA: u64 = 256 * MIB;
const DEFAULT_SUBSCRIBER: u64 = 32 * MIB;
/// The measured size of the replies that a server buffered for [`PIPELINING_CLIENTS`] clients, each of which requested
/// 1 MB at once.
const PIPELINE_REPLIES: u64 = 26 * MIB;
const PIPELINES: u64 = 50;

/// The maximum size of a client output buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bound {
    Bytes(u64),
    Unlimited,
    Unknown,
}

/// The maximum size of the output buffer for each class of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Buffers {
    /// The limit of the one buffer that all replicas share.
    pub(crate) replica: Bound,
    /// The limit for each Pub/Sub subscriber.
    pub(crate) subscriber: Bound,
    /// The limit for all ordinary clients together during a burst of pipelined requests.
    pub(crate) pipelines: Bound,
}

impl Buffers {
    /// The limits under the default configuration of redis-server.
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

    /// Parses `client-output-buffer-limit` as `CONFIG GET` prints it: class, hard limit, soft limit and seconds, for
    /// each class.
    fn parse(client_output_buffer_limit: &str) -> Self {
        let mut buffers = Self::DEFAULT;
        let words: Vec<&str> = client_output_buffer_limit.split_whitespace().collect();
        for limits in words.chunks(4) {
            let [class, hard, ..] = limits else { continue };
            let bound = Bound::parse(hard);
            match (*class, bound) {
                ("slave" | "replica", _) => buffers.replica = bound,
                ("pubsub", _) => buffers.subscriber = bound,
                ("normal", Bound::Bytes(per_client)) => {
                    buffers.pipelines = Bound::Bytes(per_client.saturating_mul(PIPELINES).min(PIPELINE_REPLIES));
                }
                _ => {}
            }
        }
        buffers
    }

    /// Returns the size of the replica buffer for the estimate of peak memory. The default applies if the buffer is
    /// unlimited or its limit is unknown.
    pub(crate) fn replica_bytes(self) -> u64 {
        self.replica.bytes().unwrap_or(DEFAULT_REPLICA)
    }

    /// Returns the size of client buffers for the estimate of peak memory: that of one subscriber or of a burst of
    /// pipelines, whichever is larger.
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
            (Self::Bytes(first), Self::Bytes(second)) => Self::Bytes(first.min(second)),
            (Self::Unlimited, bound) | (bound, Self::Unlimited) => bound,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
        }
    }
}

/// Reads `maxmemory-clients`, whose value is a size or a percentage of maxmemory.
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
