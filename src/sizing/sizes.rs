//! Calculates the memory, CPU and storage of one Redis Pod from a load.

use super::load::{Load, PersistenceKind, TopologyKind};
use crate::kubernetes::Quantity;
use crate::rules::SENTINEL_MEMORY;
use crate::rules::maxmemory::disk::{self, SaveLoadSpeed};
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::rules::maxmemory::headroom::SafeWriteRate;
use crate::rules::maxmemory::limit::{self, Need, Sizing};
use crate::rules::maxmemory::resilient::{ForkBehavior, OutputBufferClass};
use crate::rules::maxmemory::size;
use crate::rules::{Demand, Derivation, Peak};
use crate::workload::Persistence;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
/// The default `save` points of redis-server.
const DEFAULT_SAVE_POINTS: &str = "3600 1 300 100 60 10000";
/// The smallest maxmemory that is recommended. Below it, the server's own overhead would be larger than the data.
const SMALLEST_MAXMEMORY: u64 = 64 * MIB;

/// The CPU request that is recommended for a Sentinel container.
pub(super) const SENTINEL_CPU_REQUEST: &str = "50m";

/// The recommended sizes of each Pod. Amounts of memory and storage are in bytes.
#[derive(Debug)]
pub(crate) struct RecommendedSizes {
    pub(super) load: Load,
    pub(super) maxmemory: u64,
    /// True if maxmemory was raised to all that the limit holds.
    pub(super) fills_limit: bool,
    /// The memory that a server needs in addition to maxmemory.
    pub(super) extra_memory: Peak,
    pub(super) peak: u64,
    sizing: Sizing,
    /// The time in seconds that writing an RDB snapshot is estimated to take, which decides the fork's copy-on-write
    /// memory.
    pub(super) snapshot_seconds: u64,
    /// The writes per second above which a snapshot exceeds the memory limit; `None` if the server never forks.
    pub(super) max_snapshot_write_rate: Option<SafeWriteRate>,
    /// The recommended memory limit of the server's container in bytes, which is also its memory request.
    pub(super) limit: u64,
    pub(super) claim: Option<u64>,
    pub(super) cpu_request: &'static str,
    pub(super) cpu_limit: &'static str,
    pub(super) load_seconds: u64,
    pub(super) grace_seconds: u64,
}

impl RecommendedSizes {
    /// With `floors`, the limit is sized as the other commands size a first limit.
    pub(crate) fn for_load(load: Load, floors: Option<FirstLimit>) -> Self {
        let grown = load.data_bytes.div_ceil(load.shards.into()) * (100 + u64::from(load.growth_percent)) / 100;
        let mut sizes = Self::for_maxmemory(load, grown.next_multiple_of(MIB).max(SMALLEST_MAXMEMORY), 0);
        let Some(floors) = floors else { return sizes };
        let limit = sizes.sizing.limit(Need::Data(sizes.maxmemory), floors.bytes());
        // A bisection finds the highest maxmemory for that limit, under the formula of any profile.
        let (mut fitting, mut too_high) = (sizes.maxmemory / MIB, limit / MIB + 1);
        while fitting + 1 < too_high {
            let middle = fitting.midpoint(too_high);
            sizes = Self::for_maxmemory(sizes.load, middle * MIB, limit);
            if sizes.limit == limit {
                fitting = middle;
            } else {
                too_high = middle;
            }
        }
        Self { fills_limit: true, ..Self::for_maxmemory(sizes.load, fitting * MIB, limit) }
    }

    fn for_maxmemory(load: Load, maxmemory: u64, lowest_limit: u64) -> Self {
        let persists = load.persistence != PersistenceKind::None;
        let demand = match load.topology {
            TopologyKind::Standalone => Demand::for_standalone_server(persists.then_some(load.writes)),
            _ => Demand::for_replicated_server(load.writes),
        };
        let demand = demand.with_safety_margin();
        let mut beside = demand.parts(maxmemory);
        let mut peak = demand.peak(maxmemory);
        let forks = if beside.fork > 0 { ForkBehavior::Maybe } else { ForkBehavior::Never };
        let mut sizing = Sizing::new(Derivation::default(), forks).with_peak(peak);
        if load.profile.reserves_for_full_fork_and_limits_buffers() {
            peak = u64::try_from(forks.smallest_limit_for_maxmemory(maxmemory)).unwrap_or(peak);
            sizing = Sizing::resilient(forks);
            let reserve = peak.saturating_sub(maxmemory + beside.overhead);
            beside.fork = if forks == ForkBehavior::Maybe { reserve } else { 0 };
            beside.replica_buffer = reserve - beside.fork;
        }
        let needed = sizing.limit(Need::Maxmemory(maxmemory), lowest_limit);
        let limit = if needed == lowest_limit { needed } else { limit::round_up(needed) };
        let load_seconds = SaveLoadSpeed::FULL.seconds_to_save_or_load(maxmemory);
        let saves_at_stop = matches!(load.persistence, PersistenceKind::Rdb | PersistenceKind::Both);
        Self {
            maxmemory,
            fills_limit: false,
            extra_memory: beside,
            peak,
            sizing,
            snapshot_seconds: demand.snapshot_seconds(maxmemory),
            max_snapshot_write_rate: demand.max_safe_write_rate(maxmemory, limit),
            limit,
            claim: persists.then(|| {
                (worst_case_data_copies_on_disk(load.persistence) * maxmemory).max(2 * limit).next_multiple_of(GIB)
            }),
            cpu_request: match load.commands_per_second {
                ..10_000 => "250m",
                10_000..25_000 => "500m",
                _ => "1",
            },
            cpu_limit: if beside.fork > 0 { "2" } else { "1" },
            load_seconds,
            grace_seconds: disk::recommended_grace_period_seconds(if saves_at_stop { load_seconds } else { 0 }),
            load,
        }
    }

    /// Returns the bytes that the memory calculation reserves for the output buffers of a replica and of a subscriber.
    pub(super) fn replica_and_subscriber_buffer_bytes(&self) -> [u64; 2] {
        let bytes = self.extra_memory.replica_buffer;
        if self.load.topology == TopologyKind::Standalone { [0, bytes] } else { [bytes, 0] }
    }

    /// Formats maxmemory in the syntax of redis.conf.
    pub(super) fn format_maxmemory(&self) -> String {
        size::format_redis_size(self.maxmemory)
    }

    /// Lists the recommended directives of a server, with their values in the syntax of redis.conf.
    pub(super) fn list_redis_directives(&self) -> Vec<(&'static str, String)> {
        let persistence = self.load.persistence;
        let has_snapshots = matches!(persistence, PersistenceKind::Rdb | PersistenceKind::Both);
        let mut directives = vec![
            ("maxmemory", self.format_maxmemory()),
            ("maxmemory-policy", self.load.policy.clone()),
            ("appendonly", if persistence.has_append_only_file() { "yes" } else { "no" }.to_owned()),
            ("save", if has_snapshots { DEFAULT_SAVE_POINTS } else { "\"\"" }.to_owned()),
        ];
        let limits = self.format_output_buffer_limits_if_resilient();
        if !limits.is_empty() {
            directives.push(("client-output-buffer-limit", limits));
        }
        directives
    }

    /// Lists the recommended directives as command-line arguments of redis-server.
    pub(super) fn list_server_arguments(&self) -> Vec<String> {
        let directives = self.list_redis_directives().into_iter();
        directives.flat_map(|(name, value)| [format!("--{name}"), value.trim_matches('"').to_owned()]).collect()
    }

    /// Returns the value of `client-output-buffer-limit` for the profiles `resilient` and `bounded`. The string is
    /// empty for the other profiles, and if no buffer needs a limit.
    pub(super) fn format_output_buffer_limits_if_resilient(&self) -> String {
        let mut limits = Vec::new();
        for (class, buffer) in [("replica", OutputBufferClass::Replica), ("pubsub", OutputBufferClass::Subscriber)] {
            if self.load.profile.reserves_for_full_fork_and_limits_buffers()
                && buffer.needs_directive_under_limit(self.limit)
            {
                limits.push(format!("{class} {}", buffer.format_directive_value(self.limit)));
            }
        }
        limits.join(" ")
    }

    /// Returns the `resources` of the server's container.
    pub(super) fn container_resources(&self) -> serde_json::Value {
        let memory = format_byte_quantity(self.limit);
        serde_json::json!({
            "requests": {"cpu": self.cpu_request, "memory": memory},
            "limits": {"cpu": self.cpu_limit, "memory": memory},
        })
    }
}

pub(super) fn sentinel_resources() -> serde_json::Value {
    serde_json::json!({"requests": {"cpu": SENTINEL_CPU_REQUEST, "memory": SENTINEL_MEMORY}, "limits": {"memory": SENTINEL_MEMORY}})
}

pub(super) fn format_byte_quantity(bytes: u64) -> String {
    Quantity::of_bytes(bytes).to_string()
}

/// Returns how many copies of the data set are on the disk in the worst case.
pub(super) fn worst_case_data_copies_on_disk(persistence: PersistenceKind) -> u64 {
    disk::max_data_copies_on_disk(match persistence {
        PersistenceKind::None => Persistence::None,
        PersistenceKind::Rdb => Persistence::Rdb,
        PersistenceKind::Aof => Persistence::Aof,
        PersistenceKind::Both => Persistence::Both,
    })
}
