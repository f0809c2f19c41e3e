//! The estimate of a server's memory use, which the rules, `plimsoll size`, `inspect` and the HTML page share.
//!
//! The estimate is fitted to runs of Redis 7.0, 8.8 and Valkey 9.1 in memory cgroups (`tests/data/survival.tsv`). The
//! peak is a sum of upper bounds, and recommended sizes are based on it. The highest write rate that a snapshot
//! survives is a best estimate, good to a factor of two. Neither covers fragmentation after the sizes of values change,
//! or a replica that never gets online.

use std::fmt;

use super::buffers::OutputBufferLimits;
use super::disk::SaveLoadSpeed;
use super::ratio::Ratio;
use super::resilient::ForkBehavior;
use crate::workload::{Container, Fields, Topology, Workload};

const MIB: u64 = 1 << 20;
/// The memory that a server without data uses.
const EMPTY_SERVER_BYTES: u64 = 12 * MIB;
/// The bytes that each of the first writes during a fork copies. Later writes copy less, because they hit more and more
/// pages that are already copied.
const COPIED_BYTES_PER_WRITE: u128 = 10 * 1024;
/// The minimum copy-on-write memory of a fork: a burst of 6,000 writes of 6 KiB, which even an idle server may get.
const MIN_FORK_BYTES: u64 = 6000 * 6 * 1024;
/// The maxmemory, in percent of the memory limit, that is safe even if a fork has to copy the whole data set.
const SAFE_MAXMEMORY_PERCENT: u64 = 45;
/// The highest write rate that Plimsoll reports as safe. At 50,000 writes per second, a full sync killed a server that
/// had enough memory for a whole copy of its data.
const HIGHEST_REPORTED_WRITE_RATE: u64 = 40_000;

/// The write load that a policy expects while a snapshot runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Writes {
    /// The number of writes per second.
    pub(crate) per_second: u32,
    /// The duration of a snapshot in seconds; 0 to estimate it from maxmemory and the CPU limit.
    pub(crate) snapshot_seconds: u32,
}

impl Default for Writes {
    fn default() -> Self {
        Self { per_second: 200, snapshot_seconds: 30 }
    }
}

impl Writes {
    /// The write load that is assumed if the policy specifies none.
    pub(crate) const ASSUMED: Self = Self { per_second: 200, snapshot_seconds: 0 };

    /// Returns the snapshot duration to store in the mark. An unspecified duration becomes the default, as in the marks
    /// that are already stored.
    pub(crate) fn snapshot_seconds_for_mark(self) -> u32 {
        if self.snapshot_seconds == 0 { Self::default().snapshot_seconds } else { self.snapshot_seconds }
    }
}

/// The inputs for estimating how much memory a server needs in addition to its data set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Demand {
    /// The write load during a snapshot; `None` if the server never forks.
    snapshots: Option<Writes>,
    speed: SaveLoadSpeed,
    /// The safety factor by which the estimated duration of a snapshot is multiplied.
    reserve: u64,
    feeds_replicas: bool,
    buffers: OutputBufferLimits,
}

/// The memory that a server uses at its peak in addition to its data set, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Peak {
    /// The memory of the server process itself and the allocator's waste, which are always present.
    pub(crate) overhead: u64,
    /// The memory that copy-on-write takes while a snapshot runs.
    pub(crate) fork: u64,
    /// The output buffer of a lagging replica. If a subscriber's buffer exceeds that plus `fork`, this is the
    /// subscriber's buffer minus `fork`.
    pub(crate) replica_buffer: u64,
}

/// The writes per second above which a snapshot takes a full server over its memory limit. `Display` writes a whole
/// clause for a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SafeWriteRate(pub(crate) u64);

impl Demand {
    /// Returns the memory demand of `server` under a write load. For an unknown setting, the worse case is assumed.
    #[must_use]
    pub(crate) fn of(workload: &Workload, server: &Container, writes: Writes) -> Self {
        let config = server.config.as_ref();
        let may_fork = ForkBehavior::for_server(workload, server) == ForkBehavior::Maybe;
        let demand = if workload.topology != Topology::Standalone
            || config.is_some_and(|config| config.has_replicas_elsewhere)
        {
            Self::for_replicated_server(writes)
        } else {
            Self::for_standalone_server(may_fork.then_some(writes))
        };
        Self {
            speed: SaveLoadSpeed::under_cpu_limit(config.and_then(|config| config.cpu_limit)),
            buffers: OutputBufferLimits::from_config(config),
            ..demand
        }
    }

    /// Returns the memory demand of a server without replicas. `snapshot_writes` is the write load during a snapshot,
    /// or `None` if the server makes no snapshots.
    pub(crate) fn for_standalone_server(snapshot_writes: Option<Writes>) -> Self {
        Self {
            snapshots: snapshot_writes,
            speed: SaveLoadSpeed::FULL,
            reserve: 1,
            feeds_replicas: false,
            buffers: OutputBufferLimits::DEFAULT,
        }
    }

    /// Returns the memory demand of a server that may have replicas. Their first sync forks, even if `save` is off.
    pub(crate) fn for_replicated_server(writes: Writes) -> Self {
        Self { feeds_replicas: true, ..Self::for_standalone_server(Some(writes)) }
    }

    /// Returns this demand with the safety margin for recommending sizes: a snapshot may take twice the estimated time.
    pub(crate) fn with_safety_margin(self) -> Self {
        Self { reserve: 2, ..self }
    }

    pub(crate) fn feeds_replicas(&self) -> bool {
        self.feeds_replicas
    }

    pub(crate) fn output_buffer_limits(&self) -> OutputBufferLimits {
        self.buffers
    }

    pub(crate) fn save_load_speed(&self) -> SaveLoadSpeed {
        self.speed
    }

    /// Returns the estimated peak memory use of a server with this `maxmemory`, in bytes.
    #[must_use]
    pub(crate) fn peak(&self, maxmemory: u64) -> u64 {
        let Peak { overhead, fork, replica_buffer } = self.parts(maxmemory);
        maxmemory.saturating_add(overhead).saturating_add(fork).saturating_add(replica_buffer)
    }

    /// Returns the amounts by which a server's peak memory use exceeds `maxmemory`: overhead, fork and output buffer.
    #[must_use]
    pub(crate) fn parts(&self, maxmemory: u64) -> Peak {
        let fork = self.copy_on_write_bytes(maxmemory);
        // A full sync needs the fork and the replica's buffer at once. A slow client counts as a separate event, so its
        // buffer is not added to them.
        let replica = if self.feeds_replicas { self.buffers.replica_buffer_bytes() } else { 0 };
        let replica_buffer = replica.max(self.buffers.largest_client_buffer_bytes().saturating_sub(fork));
        Peak { overhead: memory_needed_without_fork(maxmemory) - maxmemory, fork, replica_buffer }
    }

    /// Returns the largest maxmemory whose peak fits `limit` with a safety margin, rounded down to a whole MiB. The
    /// result is never above `ratio`, and never below 45% of the limit unless `ratio` is lower.
    #[must_use]
    pub(crate) fn maxmemory(&self, limit: u64, ratio: Ratio) -> u64 {
        let mut high = ratio.of(limit) / MIB;
        let mut low = (multiply_by_fraction(limit, SAFE_MAXMEMORY_PERCENT, 100) / MIB).min(high);
        while low < high {
            let middle = low + (high - low).div_ceil(2);
            if self.with_safety_margin().peak(middle * MIB) <= limit {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        low * MIB
    }

    /// Returns the duration of a full server's snapshot in seconds: the policy's value, or else an estimate.
    pub(crate) fn snapshot_seconds(&self, maxmemory: u64) -> u64 {
        self.configured_snapshot_seconds()
            .unwrap_or_else(|| self.speed.seconds_to_save_or_load(maxmemory.saturating_mul(self.reserve)))
    }

    /// Returns the highest write rate at which a snapshot fits `limit`, rounded down to two significant digits; `None`
    /// if the server never forks.
    pub(crate) fn max_safe_write_rate(&self, maxmemory: u64, limit: u64) -> Option<SafeWriteRate> {
        self.snapshots?;
        // A full server usually takes 1.04 x maxmemory. The estimate of the peak uses the upper bound, 1.1, instead.
        let (data, spare) = (maxmemory, limit.saturating_sub(maxmemory).saturating_sub(maxmemory / 25));
        if spare >= data {
            return Some(SafeWriteRate(u64::MAX));
        }
        // This solves the formula of `copy_on_write_bytes` for the bytes that the writes touch.
        let touched = u128::from(data) * u128::from(spare) / u128::from(data - spare);
        let rate = match self.configured_snapshot_seconds() {
            Some(seconds) => touched / (COPIED_BYTES_PER_WRITE * u128::from(seconds)),
            None => {
                touched.saturating_mul(self.speed.bytes_per_second().into())
                    / (COPIED_BYTES_PER_WRITE * u128::from(data))
            }
        };
        let rate = u64::try_from(rate).unwrap_or(u64::MAX);
        let step = 10_u64.pow(rate.checked_ilog10().unwrap_or(0).saturating_sub(1));
        Some(SafeWriteRate(rate / step * step))
    }

    fn configured_snapshot_seconds(&self) -> Option<u64> {
        self.snapshots.map(|writes| u64::from(writes.snapshot_seconds)).filter(|seconds| *seconds > 0)
    }

    /// Returns the bytes that copy-on-write takes during a fork. The result approaches `maxmemory` as the writes grow.
    fn copy_on_write_bytes(&self, maxmemory: u64) -> u64 {
        let Some(writes) = self.snapshots else { return 0 };
        let (data, each_second) = (u128::from(maxmemory), u128::from(writes.per_second) * COPIED_BYTES_PER_WRITE);
        let touched = match self.configured_snapshot_seconds() {
            Some(seconds) => each_second * u128::from(seconds),
            None => each_second * data * u128::from(self.reserve) / u128::from(self.speed.bytes_per_second()),
        };
        let touched = touched.min(u128::from(u64::MAX));
        let copied = u64::try_from(data * touched / (data + touched).max(1)).unwrap_or(maxmemory);
        copied.max(MIN_FORK_BYTES).min(maxmemory)
    }
}

impl SafeWriteRate {
    /// Returns the writes per second to show to users, capped at [`HIGHEST_REPORTED_WRITE_RATE`].
    pub(crate) fn capped_for_reporting(self) -> u64 {
        self.0.min(HIGHEST_REPORTED_WRITE_RATE)
    }
}

impl SafeWriteRate {
    /// Returns true if the rate is low enough for a busy server to reach.
    pub(crate) fn is_low_enough_to_risk_oom(self) -> bool {
        self.0 < HIGHEST_REPORTED_WRITE_RATE
    }
}

impl fmt::Display for SafeWriteRate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => formatter.write_str("a save risks an OOM kill at any write rate"),
            HIGHEST_REPORTED_WRITE_RATE.. => {
                write!(formatter, "a snapshot fits even at {HIGHEST_REPORTED_WRITE_RATE} writes/s")
            }
            rate => write!(formatter, "a save risks an OOM kill above about {rate} writes/s"),
        }
    }
}

/// Returns a running server's changes a second since its last snapshot, or since its start.
pub(crate) fn measure_write_rate(info: &Fields) -> Option<u64> {
    let since_save = info.number("server_time_usec").zip(info.number("rdb_last_save_time"));
    let seconds =
        since_save.map(|(now, saved)| (now / 1_000_000).saturating_sub(saved)).or(info.number("uptime_in_seconds"))?;
    Some(info.number("rdb_changes_since_last_save")?.div_ceil(seconds.max(1)))
}

/// Returns the bytes that a full server needs without any fork: 1.1 x maxmemory + 12 MiB.
pub(crate) fn memory_needed_without_fork(maxmemory: u64) -> u64 {
    maxmemory.saturating_add(maxmemory / 10).saturating_add(EMPTY_SERVER_BYTES)
}

/// Returns the size of the largest data set whose [`memory_needed_without_fork`] fits `limit`. The size is rounded down
/// to a whole MiB, and is at least 1 MiB.
pub(crate) fn max_data_bytes_under_limit(limit: u64) -> u64 {
    (multiply_by_fraction(limit.saturating_sub(EMPTY_SERVER_BYTES), 10, 11) / MIB).max(1) * MIB
}

fn multiply_by_fraction(whole: u64, numerator: u64, denominator: u64) -> u64 {
    let part = u128::from(whole) * u128::from(numerator) / u128::from(denominator);
    u64::try_from(part).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::maxmemory::buffers::BufferBound;

    const M: u64 = 256 * MIB;

    /// Returns the memory demand of a server that gets `writes` writes during one snapshot.
    fn demand(writes: u32, replica_buffer: u64) -> Demand {
        let demand =
            Demand::for_standalone_server((writes > 0).then_some(Writes { per_second: writes, snapshot_seconds: 1 }));
        let buffers = OutputBufferLimits { replica: BufferBound::Bytes(replica_buffer), ..OutputBufferLimits::DEFAULT };
        Demand { feeds_replicas: replica_buffer > 0, buffers, ..demand }
    }

    /// A measured run in which a server with a maxmemory forked. Sizes are in MiB.
    #[derive(Debug)]
    struct Run {
        server: &'static str,
        load: &'static str,
        limit: u64,
        maxmemory: u64,
        rate: u64,
        is_killed: bool,
        data: u64,
        /// The number of writes until the snapshot ended or the server was killed.
        writes: u64,
    }

    impl Run {
        fn parse(line: &'static str) -> Option<Self> {
            let cells: Vec<&str> = line.split('\t').collect();
            let [server, limit, load, rate, _, arguments, verdict, _, facts] = cells[..] else { return None };
            let fact = |name: &str| -> Option<u64> { facts.split(name).nth(1)?.split(' ').next()?.parse().ok() };
            Some(Self {
                server,
                load,
                limit: limit.parse().ok()?,
                maxmemory: arguments.split("--maxmemory ").nth(1)?.split("mb").next()?.parse().ok()?,
                rate: rate.parse().ok()?,
                is_killed: verdict == "killed",
                data: fact("data_mib=")?,
                writes: fact("writes_meanwhile=")?,
            })
        }
    }

    #[test]
    fn the_stated_rate_is_below_every_fatal_load_and_near_the_fatal_rate() {
        let runs: Vec<Run> = include_str!("../../../tests/data/survival.tsv").lines().filter_map(Run::parse).collect();
        let mut compared = 0;
        for run in &runs {
            let borne = Demand::for_standalone_server(Some(Writes::ASSUMED))
                .max_safe_write_rate(run.maxmemory * MIB, run.limit * MIB);
            let stated = borne.unwrap().capped_for_reporting();
            assert!(!run.is_killed || stated < run.rate, "{stated}: {run:?}");
            if stated == HIGHEST_REPORTED_WRITE_RATE {
                continue; // The reported rate is capped, so the real one may be higher.
            }
            if !run.is_killed {
                assert!(run.rate <= 2 * stated, "{stated}: {run:?}");
                continue;
            }
            // Estimate the duration of this snapshot from the completed snapshots of the same server.
            let ended = runs.iter().filter(|other| {
                other.server == run.server && other.load == "bgsave" && !other.is_killed && other.rate >= 2000
            });
            let mut micros_per_mib: Vec<u64> =
                ended.map(|completed| completed.writes * 1_000_000 / completed.rate / completed.data).collect();
            micros_per_mib.sort_unstable();
            let fatal = run.writes * 1_000_000 / (run.data * micros_per_mib[micros_per_mib.len() / 2]);
            assert!(stated <= 2 * fatal && fatal <= 2 * stated, "{stated} against {fatal}: {run:?}");
            compared += 1;
        }
        assert!(compared >= 25, "{compared}");
    }

    #[test]
    fn the_rate_falls_with_the_cpu_limit_and_a_longer_snapshot_but_not_with_the_size() {
        let usual = Demand::for_standalone_server(Some(Writes::ASSUMED));
        let rate = |demand: Demand, limit: u64| demand.max_safe_write_rate(limit / 4 * 3, limit).unwrap().0;
        assert_eq!([64 * MIB, M, 256 * M].map(|limit| rate(usual, limit)), [4000; 3]);
        assert_eq!(rate(Demand { speed: SaveLoadSpeed::under_cpu_limit(Some(100)), ..usual }, M), 400);
        assert_eq!(rate(Demand::for_standalone_server(Some(Writes::default())), M), 270);
        assert_eq!(Demand::for_standalone_server(None).max_safe_write_rate(M, 2 * M), None);
        assert_eq!(usual.max_safe_write_rate(M, 3 * M).unwrap().to_string(), "a snapshot fits even at 40000 writes/s");
        assert_eq!(usual.max_safe_write_rate(M, M / 2), Some(SafeWriteRate(0)));
    }

    /// Each case has the number of writes during the fork, and the measured peak in percent of maxmemory.
    #[test]
    fn the_peak_covers_what_was_measured() {
        for (maxmemory, writes, buffer, measured) in [
            (M, 0, 0, 108),                // full, no fork
            (64 * MIB, 0, 0, 121),         // full, no fork, small
            (M, 430_000, 0, 206),          // BGSAVE at full speed, 100 B
            (M, 65_000, 0, 153),           // at full speed, 10 KB
            (M, 5_200_000, 0, 207),        // 26 s at full speed
            (M, 27 * 500, 0, 141),         // 500 writes a second
            (M, 22 * 2000, 0, 173),        // 2000 writes a second
            (M, 43 * 5000, 0, 202),        // 5000 writes a second
            (M, 13 * 500, 0, 113),         // 500 writes a second, 10 KB
            (64 * MIB, 1_000_000, 0, 210), // small, at full speed
            (M, 18 * 500, M, 136),         // a replica attaches slowly, 10 KB
            (M, 60 * 500, 32 * MIB, 122),  // a replica stops reading, with a lower limit
        ] {
            let peak = demand(writes, buffer).peak(maxmemory);
            assert!(peak >= maxmemory * measured / 100, "{maxmemory} {writes} {buffer}: {peak}");
        }
    }

    #[test]
    fn absurd_values_do_not_overflow() {
        assert_eq!(memory_needed_without_fork(u64::MAX), u64::MAX);
        let busy =
            Demand::for_replicated_server(Writes { per_second: u32::MAX, snapshot_seconds: 0 }).with_safety_margin();
        assert_eq!(busy.peak(u64::MAX), u64::MAX);
        assert_eq!(busy.max_safe_write_rate(u64::MAX / 4 * 3, u64::MAX), Some(SafeWriteRate(4000)));
    }

    #[test]
    fn a_replica_that_attaches_at_full_speed_is_not_covered() {
        let measured = M * 321 / 100;
        assert!(demand(10_000_000, M).peak(M) < measured, "its buffer overshoots the limit; the page says so");
    }

    #[test]
    fn finds_the_largest_maxmemory_whose_peak_fits() {
        let whole_limit = Ratio::try_from(1.0).unwrap();
        for limit in [256, 512, 1024, 4096, 65536].map(|limit| limit * MIB) {
            for (writes, buffer) in [(0, 0), (6000, 0), (60_000, 0), (10_000_000, 0), (6000, 32 * MIB)] {
                let demand = demand(writes, buffer);
                let maxmemory = demand.maxmemory(limit, whole_limit);
                let least = multiply_by_fraction(limit, SAFE_MAXMEMORY_PERCENT, 100) / MIB * MIB;
                if maxmemory > least {
                    assert!(demand.peak(maxmemory) <= limit, "{limit} {writes} {buffer}: {maxmemory}");
                }
                assert!(demand.peak(maxmemory + 2 * MIB) > limit, "{limit} {writes} {buffer}: {maxmemory}");
            }
        }
    }

    #[test]
    fn stays_between_the_safe_share_and_the_ratio() {
        let limit = 1024 * MIB;
        let ratio = Ratio::GUIDE;
        assert_eq!(demand(0, 0).maxmemory(limit, ratio), 768 * MIB);
        assert_eq!(Demand::for_replicated_server(Writes::ASSUMED).maxmemory(limit, ratio), 655 * MIB);
        assert_eq!(demand(6000, 512 * MIB).maxmemory(limit, ratio), 460 * MIB, "45% and no less");
        assert_eq!(demand(0, 0).maxmemory(limit, Ratio::try_from(0.3).unwrap()), 307 * MIB);
        assert_eq!(demand(u32::MAX, 0).maxmemory(u64::MAX, ratio) % MIB, 0);
    }
}
