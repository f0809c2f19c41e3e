//! The limits that a Redis configuration sets on client output buffers, which maxmemory does not limit.

use super::size;
use crate::redis::MAXMEMORY_CLIENTS;
use crate::workload::{Config, Fact};

const MIB: u64 = 1 << 20;
const DEFAULT_REPLICA: u64 = 256 * MIB;
const DEFAULT_SUBSCRIBER: u64 = 32 * MIB;
/// The measured size of the replies that a server buffered for [`PIPELINING_CLIENTS`] clients, each of which requested
/// 1 MB at once.
const PIPELINE_REPLY_BYTES: u64 = 26 * MIB;
const PIPELINING_CLIENTS: u64 = 50;

/// The maximum size of a client output buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BufferBound {
    Bytes(u64),
    Unlimited,
    Unknown,
}

/// The maximum size of the output buffer for each class of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutputBufferLimits {
    /// The limit of the one buffer that all replicas share.
    pub(crate) replica: BufferBound,
    /// The limit for each Pub/Sub subscriber.
    pub(crate) subscriber: BufferBound,
    /// The limit for all ordinary clients together during a burst of pipelined requests.
    pub(crate) pipelines: BufferBound,
}

impl OutputBufferLimits {
    /// The limits under the default configuration of redis-server.
    pub(crate) const DEFAULT: Self = Self {
        replica: BufferBound::Bytes(DEFAULT_REPLICA),
        subscriber: BufferBound::Bytes(DEFAULT_SUBSCRIBER),
        pipelines: BufferBound::Bytes(PIPELINE_REPLY_BYTES),
    };
    const UNKNOWN: Self =
        Self { replica: BufferBound::Unknown, subscriber: BufferBound::Unknown, pipelines: BufferBound::Unknown };

    /// Reads the hard limits of `client-output-buffer-limit`, and `maxmemory-clients`, which exempts replicas.
    pub(crate) fn from_config(config: Option<&Config>) -> Self {
        let Some(config) = config else { return Self::UNKNOWN };
        let mut buffers = match config.directive("client-output-buffer-limit") {
            Fact::Set(setting) => Self::parse(&setting.value),
            Fact::Unset => Self::DEFAULT,
            Fact::Unknown(_) => return Self::UNKNOWN,
        };
        let all_clients = read_maxmemory_clients(config);
        buffers.subscriber = buffers.subscriber.capped_by(all_clients);
        buffers.pipelines = buffers.pipelines.capped_by(all_clients);
        buffers
    }

    /// Parses `client-output-buffer-limit` as `CONFIG GET` prints it: class, hard limit, soft limit and seconds, for
    /// each class.
    fn parse(client_output_buffer_limit: &str) -> Self {
        let mut buffers = Self::DEFAULT;
        let words: Vec<&str> = client_output_buffer_limit.split_whitespace().collect();
        for limits in words.chunks(4) {
            let [class, hard, ..] = limits else { continue };
            let bound = BufferBound::parse(hard);
            match (*class, bound) {
                ("slave" | "replica", _) => buffers.replica = bound,
                ("pubsub", _) => buffers.subscriber = bound,
                ("normal", BufferBound::Bytes(per_client)) => {
                    buffers.pipelines =
                        BufferBound::Bytes(per_client.saturating_mul(PIPELINING_CLIENTS).min(PIPELINE_REPLY_BYTES));
                }
                _ => {}
            }
        }
        buffers
    }

    /// Returns the size of the replica buffer for the estimate of peak memory. The default applies if the buffer is
    /// unlimited or its limit is unknown.
    pub(crate) fn replica_buffer_bytes(self) -> u64 {
        self.replica.bytes().unwrap_or(DEFAULT_REPLICA)
    }

    /// Returns the size of client buffers for the estimate of peak memory: that of one subscriber or of a burst of
    /// pipelines, whichever is larger.
    pub(crate) fn largest_client_buffer_bytes(self) -> u64 {
        self.subscriber
            .bytes()
            .unwrap_or(DEFAULT_SUBSCRIBER)
            .max(self.pipelines.bytes().unwrap_or(PIPELINE_REPLY_BYTES))
    }
}

impl BufferBound {
    fn parse(text: &str) -> Self {
        match size::parse_redis_size(text) {
            Some(0) => Self::Unlimited,
            Some(bytes) => Self::Bytes(bytes),
            None => Self::Unknown,
        }
    }

    fn bytes(self) -> Option<u64> {
        if let Self::Bytes(bytes) = self { Some(bytes) } else { None }
    }

    fn capped_by(self, other: Self) -> Self {
        match (self, other) {
            (Self::Bytes(first), Self::Bytes(second)) => Self::Bytes(first.min(second)),
            (Self::Unlimited, bound) | (bound, Self::Unlimited) => bound,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
        }
    }
}

/// Reads `maxmemory-clients`, whose value is a size or a percentage of maxmemory.
fn read_maxmemory_clients(config: &Config) -> BufferBound {
    let value = match config.directive(MAXMEMORY_CLIENTS) {
        Fact::Set(setting) => setting.value,
        Fact::Unset => return BufferBound::Unlimited,
        Fact::Unknown(_) => return BufferBound::Unknown,
    };
    let Some(percent) = value.strip_suffix('%') else { return BufferBound::parse(&value) };
    match (percent.parse::<u64>(), config.maxmemory.value()) {
        (Ok(0), _) => BufferBound::Unlimited,
        (Ok(percent), Some(maxmemory)) => BufferBound::Bytes((maxmemory.value / 100).saturating_mul(percent)),
        _ => BufferBound::Unknown,
    }
}
