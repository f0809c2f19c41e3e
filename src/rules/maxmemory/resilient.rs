//! `derive: resilient`: a maxmemory and limits on output buffers with which a full server survives its bad moments.
//!
//! The constants are fitted to runs of real servers in memory cgroups (`docs/size.md`).

use super::size;
use crate::redis::{REPLICA_BUFFER, SUBSCRIBER_BUFFER};
use crate::rules::finding::Derived;
use crate::workload::{Container, Persistence, Topology, Workload};

const MIB: u64 = 1 << 20;
/// An empty server.
const EMPTY: u64 = 12 * MIB;
/// The peak of a server that forks, in percent of maxmemory: writes may make it copy every page.
const PEAK_WITH_FORK: u64 = 210;
/// The same without a fork: fragmentation and clients' buffers remain.
const PEAK_WITHOUT_FORK: u64 = 160;
/// The limit over a replica's buffer. With less, a full sync under writes starts over, and its forks kill the master.
const REPLICA_DIVISOR: u64 = 4;
/// The limit over a subscriber's buffer.
const SUBSCRIBER_DIVISOR: u64 = 10;
/// redis-server's own hard limit for a subscriber.
pub(crate) const DEFAULT_SUBSCRIBER_BYTES: u64 = 32 * MIB;
/// The smallest memory limit from which anything is derived.
pub(super) const SMALLEST_LIMIT: u64 = 32 * MIB;

/// Whether a server makes snapshots, rewrites its append-only file or syncs replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Forks {
    Maybe,
    Never,
}

impl Forks {
    /// Reads it from the model, which at admission does not show replicas in other workloads.
    pub(crate) fn of(workload: &Workload, server: &Container) -> Self {
        let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
        let never = workload.topology == Topology::Standalone && persistence == Some(&Persistence::None);
        let is_followed = server.config.as_ref().is_some_and(|config| config.is_followed);
        if never && !is_followed { Self::Never } else { Self::Maybe }
    }

    /// Returns the largest maxmemory whose peak fits a limit, in whole MiB.
    pub(crate) fn maxmemory(self, limit: u64) -> u64 {
        limit.saturating_sub(EMPTY).saturating_mul(100) / self.peak_percent() / MIB * MIB
    }

    /// Returns the smallest limit that holds the peak of a maxmemory.
    pub(crate) fn limit_for(self, maxmemory: u64) -> u128 {
        (u128::from(maxmemory) * u128::from(self.peak_percent())).div_ceil(100) + u128::from(EMPTY)
    }

    fn peak_percent(self) -> u64 {
        match self {
            Self::Maybe => PEAK_WITH_FORK,
            Self::Never => PEAK_WITHOUT_FORK,
        }
    }
}

/// Returns true if a server's maxmemory leaves room for a replica's whole buffer.
pub(crate) fn has_room_for_buffers(server: &Container) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    let sizes = maxmemory.zip(server.memory.limit_bytes());
    sizes.is_some_and(|(maxmemory, limit)| (1..=Forks::Never.maxmemory(limit)).contains(&maxmemory.value))
}

/// The output buffer of a class of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Buffer {
    Replica,
    Subscriber,
}

impl Buffer {
    /// Finds the buffer that a directive limits.
    pub(crate) fn of_directive(name: &str) -> Option<Self> {
        [Self::Replica, Self::Subscriber].into_iter().find(|buffer| buffer.directive() == name)
    }

    pub(crate) fn directive(self) -> &'static str {
        match self {
            Self::Replica => REPLICA_BUFFER,
            Self::Subscriber => SUBSCRIBER_BUFFER,
        }
    }

    /// Returns the directive's value under a memory limit. A subscriber never gets more than redis-server's default.
    pub(crate) fn value(self, limit: u64) -> String {
        self.value_within(limit, u64::MAX)
    }

    /// Returns that value with a hard limit of at most `most` bytes.
    pub(crate) fn value_within(self, limit: u64, most: u64) -> String {
        let hard = (limit.max(SMALLEST_LIMIT) / self.divisor()).min(most.max(MIB)) / MIB * MIB;
        match self {
            // A soft limit would end a long sync below the hard one.
            Self::Replica => format!("{} 0 0", size::directive(hard)),
            Self::Subscriber => {
                let hard = hard.min(DEFAULT_SUBSCRIBER_BYTES);
                format!("{} {} 60", size::directive(hard), size::directive(hard / 4))
            }
        }
    }

    /// Returns true if a server with this memory limit gets the directive.
    pub(crate) fn is_sized_under(self, limit: u64) -> bool {
        limit >= SMALLEST_LIMIT && (self == Self::Replica || limit / self.divisor() < DEFAULT_SUBSCRIBER_BYTES)
    }

    /// Returns a server's value with its origin for the mark; `None` if its memory limit calls for none.
    pub(crate) fn derive(self, server: &Container) -> Option<(String, Derived)> {
        let limit = server.memory.limit_bytes().filter(|limit| self.is_sized_under(*limit))?;
        let derived = Derived { limit: server.memory.limit_text()?, by: format!("share:1/{}", self.divisor()) };
        Some((self.value(limit), derived))
    }

    pub(crate) fn divisor(self) -> u64 {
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
    fn the_smallest_limit_for_a_maxmemory_gives_it_back() {
        for forks in [Forks::Maybe, Forks::Never] {
            for maxmemory in [9, 24, 100, 481, 65_536].map(|size| size * MIB) {
                let limit = u64::try_from(forks.limit_for(maxmemory)).unwrap();
                assert_eq!(forks.maxmemory(limit), maxmemory);
                assert!(forks.maxmemory(limit - MIB) < maxmemory);
            }
            assert_eq!(forks.maxmemory(0), 0);
            assert!(forks.maxmemory(u64::MAX) > 0);
        }
    }

    #[test]
    fn a_subscriber_gets_at_most_the_default() {
        assert!(Buffer::Subscriber.is_sized_under(319 * MIB) && !Buffer::Subscriber.is_sized_under(320 * MIB));
        assert_eq!(Buffer::Subscriber.value(1024 * MIB), "32mb 8mb 60");
    }
}
