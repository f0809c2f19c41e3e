//! The sizes of `derive: resilient`: a maxmemory and output buffer limits with which a full server survives forks and
//! slow clients.
//!
//! The constants are fitted to runs of real servers in memory cgroups (`docs/size.md`).

use super::derived::Derived;
use super::size;
use crate::redis::{REPLICA_BUFFER, SUBSCRIBER_BUFFER};
use crate::workload::{Config, Container, Persistence, Topology, Workload};

const MIB: u64 = 1 << 20;
/// The memory that a server without data uses.
const EMPTY_SERVER_BYTES: u64 = 12 * MIB;
/// The peak of a server that forks, in percent of maxmemory: writes may make it copy every page.
const PEAK_PERCENT_WITH_FORK: u64 = 210;
/// The peak of a server that never forks, in percent of maxmemory. It covers fragmentation and client buffers.
const PEAK_PERCENT_WITHOUT_FORK: u64 = 160;
/// The replica buffer is the memory limit divided by this number. With a smaller buffer, a full sync under writes
/// starts over, and the repeated forks kill the master.
const REPLICA_DIVISOR: u64 = 4;
/// A subscriber's buffer is the memory limit divided by this number.
const SUBSCRIBER_DIVISOR: u64 = 10;
/// The default hard limit of redis-server for a subscriber's output buffer.
pub(crate) const DEFAULT_SUBSCRIBER_BYTES: u64 = 32 * MIB;
/// The smallest memory limit from which Plimsoll derives a maxmemory or a buffer limit.
pub(super) const SMALLEST_LIMIT: u64 = 32 * MIB;

/// Distinguishes servers that may fork (for a snapshot, an AOF rewrite or a replica's sync) from those that never do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ForkBehavior {
    Maybe,
    Never,
}

impl ForkBehavior {
    /// Determines if `server` may fork; nothing else does. A replica's sync needs a fork, and the webhook sees no
    /// replicas in other workloads, so a name such as `cart-master` counts as a sign of them.
    pub(crate) fn for_server(workload: &Workload, server: &Container) -> Self {
        let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
        let never = workload.topology == Topology::Standalone && persistence == Some(&Persistence::None);
        let is_followed = server.config.as_ref().is_some_and(|config| config.has_replicas_elsewhere);
        // Such a server gets the default save points together with its maxmemory.
        let will_save = server.config.as_ref().is_some_and(Config::needs_save_points_with_first_argument);
        if never && !is_followed && !will_save && !workload.is_named_like_part { Self::Never } else { Self::Maybe }
    }

    /// Returns the largest maxmemory whose peak fits a limit, in whole MiB.
    pub(crate) fn largest_maxmemory_for_limit(self, limit: u64) -> u64 {
        limit.saturating_sub(EMPTY_SERVER_BYTES).saturating_mul(100) / self.peak_percent_of_maxmemory() / MIB * MIB
    }

    /// Returns the smallest memory limit that fits the peak of a server with this `maxmemory`.
    pub(crate) fn smallest_limit_for_maxmemory(self, maxmemory: u64) -> u128 {
        (u128::from(maxmemory) * u128::from(self.peak_percent_of_maxmemory())).div_ceil(100)
            + u128::from(EMPTY_SERVER_BYTES)
    }

    fn peak_percent_of_maxmemory(self) -> u64 {
        match self {
            Self::Maybe => PEAK_PERCENT_WITH_FORK,
            Self::Never => PEAK_PERCENT_WITHOUT_FORK,
        }
    }
}

/// Returns true if a server's maxmemory leaves enough of its memory limit for a replica's whole output buffer.
pub(crate) fn has_spare_memory_for_output_buffers(server: &Container) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    let sizes = maxmemory.zip(server.memory.limit_bytes());
    sizes.is_some_and(|(maxmemory, limit)| {
        (1..=ForkBehavior::Never.largest_maxmemory_for_limit(limit)).contains(&maxmemory.value)
    })
}

/// The output buffer of a class of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OutputBufferClass {
    Replica,
    Subscriber,
}

impl OutputBufferClass {
    /// Finds the buffer that a directive limits.
    pub(crate) fn from_directive_name(directive_name: &str) -> Option<Self> {
        [Self::Replica, Self::Subscriber].into_iter().find(|buffer| buffer.directive_name() == directive_name)
    }

    pub(crate) fn directive_name(self) -> &'static str {
        match self {
            Self::Replica => REPLICA_BUFFER,
            Self::Subscriber => SUBSCRIBER_BUFFER,
        }
    }

    /// Returns the value of this class's directive under a memory limit. A subscriber never gets more than
    /// redis-server's default.
    pub(crate) fn format_directive_value(self, memory_limit: u64) -> String {
        self.format_capped_directive_value(memory_limit, u64::MAX)
    }

    /// Returns the value of this class's directive, with a hard limit of at most `max_hard_limit` bytes.
    pub(crate) fn format_capped_directive_value(self, memory_limit: u64, max_hard_limit: u64) -> String {
        let hard = self.share_of_limit(memory_limit.max(SMALLEST_LIMIT)).min(max_hard_limit.max(MIB)) / MIB * MIB;
        match self {
            // A replica gets no soft limit, which would abort a long sync before the hard limit is reached.
            Self::Replica => format!("{} 0 0", size::format_redis_size(hard)),
            Self::Subscriber => {
                let hard = hard.min(DEFAULT_SUBSCRIBER_BYTES);
                format!("{} {} 60", size::format_redis_size(hard), size::format_redis_size(hard / 4))
            }
        }
    }

    /// Returns true if Plimsoll limits this buffer on a server with this memory limit.
    pub(crate) fn needs_directive_under_limit(self, memory_limit: u64) -> bool {
        memory_limit >= SMALLEST_LIMIT
            && (self != Self::Subscriber || self.share_of_limit(memory_limit) < DEFAULT_SUBSCRIBER_BYTES)
    }

    /// Returns the buffer's directive value for `server`, and its derivation for the mark; `None` if the server's
    /// memory limit does not call for the directive.
    pub(crate) fn derive_directive_value(self, server: &Container) -> Option<(String, Derived)> {
        let limit = server.memory.limit_bytes().filter(|limit| self.needs_directive_under_limit(*limit))?;
        let by = format!("share:1/{}", self.memory_limit_divisor());
        Some((self.format_directive_value(limit), Derived { limit: server.memory.limit_text()?, by }))
    }

    /// Returns the bytes of a memory limit that this buffer may take.
    pub(crate) fn share_of_limit(self, memory_limit: u64) -> u64 {
        memory_limit / self.memory_limit_divisor()
    }

    /// Says how the value follows from the memory limit.
    pub(crate) fn describe_share(self) -> String {
        format!("1/{} of the limit", self.memory_limit_divisor())
    }

    fn memory_limit_divisor(self) -> u64 {
        match self {
            Self::Replica => REPLICA_DIVISOR,
            Self::Subscriber => SUBSCRIBER_DIVISOR,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_limit_for_a_maxmemory_derives_that_maxmemory() {
        for forks in [ForkBehavior::Maybe, ForkBehavior::Never] {
            for maxmemory in [9, 24, 100, 481, 65_536].map(|size| size * MIB) {
                let limit = u64::try_from(forks.smallest_limit_for_maxmemory(maxmemory)).unwrap();
                assert_eq!(forks.largest_maxmemory_for_limit(limit), maxmemory);
                assert!(forks.largest_maxmemory_for_limit(limit - MIB) < maxmemory);
            }
            assert_eq!(forks.largest_maxmemory_for_limit(0), 0);
            assert!(forks.largest_maxmemory_for_limit(u64::MAX) > 0);
        }
    }

    #[test]
    fn a_subscriber_gets_at_most_the_default() {
        assert!(
            OutputBufferClass::Subscriber.needs_directive_under_limit(319 * MIB)
                && !OutputBufferClass::Subscriber.needs_directive_under_limit(320 * MIB)
        );
        assert_eq!(OutputBufferClass::Subscriber.format_directive_value(1024 * MIB), "32mb 8mb 60");
    }
}
