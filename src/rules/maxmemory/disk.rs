//! Estimates of the time to load or save a data set, and of the disk space that its files take.
//!
//! Measured per core with Redis 7.0, 8.8 and Valkey 9.1, loading ran at 73 to 240 MB/s, and saving at 86 to 174 MB/s.

use crate::workload::Persistence;

/// A conservative rate of loading and saving data, for one whole core and a network volume.
const BYTES_PER_SECOND: u64 = 100_000_000;
const MILLICORES_PER_CORE: u64 = 1000;

/// The `terminationGracePeriodSeconds` of a Pod that sets none.
pub(crate) const DEFAULT_GRACE_SECONDS: u64 = 30;

/// The speed at which a server loads and saves its data, which depends on its CPU limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SaveLoadSpeed {
    millicores: u64,
}

impl SaveLoadSpeed {
    /// The speed with one whole core. Loading and saving use one thread, so more cores are no faster.
    pub(crate) const FULL: Self = Self { millicores: MILLICORES_PER_CORE };

    /// Returns the speed under a CPU limit in thousandths of a core.
    pub(crate) fn under_cpu_limit(limit_millicores: Option<u64>) -> Self {
        Self { millicores: limit_millicores.unwrap_or(MILLICORES_PER_CORE).clamp(1, MILLICORES_PER_CORE) }
    }

    pub(crate) fn bytes_per_second(self) -> u64 {
        BYTES_PER_SECOND / MILLICORES_PER_CORE * self.millicores
    }

    pub(crate) fn seconds_to_save_or_load(self, bytes: u64) -> u64 {
        bytes.div_ceil(self.bytes_per_second())
    }

    /// Returns the suffix for a message that names the CPU limit, such as ` at the CPU limit 100m`; empty at full
    /// speed.
    pub(crate) fn describe_cpu_limit(self) -> String {
        if self == Self::FULL { String::new() } else { format!(" at the CPU limit {}m", self.millicores) }
    }
}

/// Returns the `terminationGracePeriodSeconds` to recommend if the save at shutdown takes `save_seconds`.
pub(crate) fn recommended_grace_period_seconds(save_seconds: u64) -> u64 {
    save_seconds.saturating_mul(2).max(DEFAULT_GRACE_SECONDS)
}

/// Returns how many copies of the data set the disk holds at worst.
///
/// A new snapshot is written while the old file still exists. An append-only file doubles in size before Redis rewrites
/// it into a second file.
pub(crate) fn max_data_copies_on_disk(persistence: Persistence) -> u64 {
    match persistence {
        Persistence::None => 0,
        Persistence::Rdb => 2,
        Persistence::Aof => 3,
        Persistence::Both => 4,
    }
}
