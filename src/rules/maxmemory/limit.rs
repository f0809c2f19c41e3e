//! Sizes a memory limit. Every limit that Plimsoll writes or advises for a Redis server comes from [`Sizing::limit`].

use super::buffers::BufferBound;
use super::derivation::{Derivation, DeriveMethod};
use super::headroom::{Demand, Writes, memory_needed_without_fork};
use super::resilient::{ForkBehavior, OutputBufferClass};
use crate::workload::{Container, Fact, Topology, Workload};

const MIB: u64 = 1 << 20;
/// The smallest step of a limit for data, so that the advice seldom changes while the data grows.
const DATA_STEP: u64 = 32 * MIB;
/// The end of the search for a limit, 1Pi. A server may report any size.
const HIGHEST_LIMIT: u64 = 1 << 50;

/// What a limit must hold, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// A maxmemory that stays as it is. It gets the smallest limit, in whole MiB.
    Maxmemory(u64),
    /// The least maxmemory that the policy must derive. It gets a round limit, which holds all that is derived from it.
    Data(u64),
}

/// The hard limit of an output buffer, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutputBuffer {
    pub(crate) class: OutputBufferClass,
    pub(crate) bytes: u64,
}

/// The facts of a server and its policy that decide its limit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sizing {
    derivation: Derivation,
    forks: ForkBehavior,
    demand: Demand,
    /// The buffers that Plimsoll does not size, so that the limit must make room for them.
    buffers: [Option<OutputBuffer>; 2],
    /// The bytes that the server takes under a load that the caller knows of.
    peak: u64,
    /// The bytes that the caller wants left above maxmemory.
    spare: u64,
}

impl Sizing {
    pub(crate) fn for_server(derivation: Derivation, workload: &Workload, server: &Container) -> Self {
        let demand = Demand::of(workload, server, derivation.headroom().unwrap_or(Writes::ASSUMED));
        let mut buffers = [None; 2];
        // The other derivations do not promise that a slow client fits.
        if derivation.is_resilient() {
            buffers = [OutputBufferClass::Replica, OutputBufferClass::Subscriber]
                .map(|class| read_owners_buffer(workload, server, &demand, class));
        }
        Self { derivation, forks: ForkBehavior::for_server(workload, server), demand, buffers, peak: 0, spare: 0 }
    }

    /// For a server whose configuration is not at hand.
    pub(crate) fn new(derivation: Derivation, forks: ForkBehavior) -> Self {
        let writes = derivation.headroom().unwrap_or(Writes::ASSUMED);
        let demand = Demand::for_standalone_server((forks == ForkBehavior::Maybe).then_some(writes));
        Self { derivation, forks, demand, buffers: [None; 2], peak: 0, spare: 0 }
    }

    /// Like [`Sizing::new`], under the default profile.
    pub(crate) fn resilient(forks: ForkBehavior) -> Self {
        Self::new(Derivation { method: DeriveMethod::Resilient, ..Derivation::default() }, forks)
    }

    /// For the same server after it has begun to save.
    pub(crate) fn forking(self) -> Self {
        Self { forks: ForkBehavior::Maybe, ..self }
    }

    /// Makes the limit hold these bytes too.
    pub(crate) fn with_peak(self, peak: u64) -> Self {
        Self { peak, ..self }
    }

    /// Makes the limit leave these bytes above maxmemory, which may grow with it.
    pub(crate) fn with_spare(self, spare: u64) -> Self {
        Self { spare, ..self }
    }

    /// Returns `floor` if that holds `need`, or else the next limit that does. A floor is a size that somebody chose.
    pub(crate) fn limit(&self, need: Need, floor: u64) -> u64 {
        if self.holds(need, floor) {
            return floor;
        }
        let mut limit = round_up_to(self.lowest_limit(need).max(floor), MIB);
        if limit < HIGHEST_LIMIT && !self.holds(need, limit) {
            let (mut too_small, mut enough) = (limit / MIB, HIGHEST_LIMIT / MIB);
            while too_small + 1 < enough {
                let middle = too_small.midpoint(enough);
                if self.holds(need, middle * MIB) {
                    enough = middle;
                } else {
                    too_small = middle;
                }
            }
            limit = enough * MIB;
        }
        if let Need::Data(_) = need {
            limit = round_up_to(round_up(limit), DATA_STEP);
            // A derived maxmemory grows in steps, so a slightly higher limit can have less room beside it.
            while limit < HIGHEST_LIMIT && !self.holds(need, limit) {
                limit = round_up(limit + DATA_STEP);
            }
        }
        limit
    }

    /// Finds a buffer that takes a full server above `limit`.
    pub(crate) fn find_overflowing_buffer(&self, maxmemory: u64, limit: u64) -> Option<OutputBuffer> {
        for buffer in self.buffers.into_iter().flatten() {
            let beside = match buffer.class {
                // A full sync needs the fork and the buffer at once.
                OutputBufferClass::Replica => self.demand.parts(maxmemory).fork,
                // This buffer was measured at 25% above its limit.
                OutputBufferClass::Subscriber => buffer.bytes / 4,
            };
            let peak = memory_needed_without_fork(maxmemory).saturating_add(buffer.bytes).saturating_add(beside);
            if buffer.exceeds_share_of(limit) && peak > limit {
                return Some(buffer);
            }
        }
        None
    }

    fn holds(&self, need: Need, limit: u64) -> bool {
        if limit < self.lowest_limit(need) {
            return false;
        }
        let maxmemory = match need {
            Need::Maxmemory(bytes) => {
                if self.derivation.headroom().is_some() && self.derive(self.forks, limit) < Some(bytes) {
                    return false;
                }
                bytes
            }
            Need::Data(bytes) => {
                if self.derive(self.forks, limit) < Some(bytes) {
                    return false;
                }
                // A later fix may turn snapshots off, and the server then gets the higher maxmemory.
                let forks = if self.demand.feeds_replicas() { self.forks } else { ForkBehavior::Never };
                self.derive(forks, limit).unwrap_or(0)
            }
        };
        maxmemory.saturating_add(self.spare) <= limit && self.find_overflowing_buffer(maxmemory, limit).is_none()
    }

    /// Returns the whole MiB that the ratio, a full server and a known peak ask for.
    fn lowest_limit(&self, need: Need) -> u64 {
        let (Need::Maxmemory(maxmemory) | Need::Data(maxmemory)) = need;
        let when_full = if self.derivation.is_resilient() {
            // The advised maxmemory is rounded down to a whole MiB, and must not be less than this one.
            self.forks.smallest_limit_for_maxmemory(round_up_to(maxmemory, MIB))
        } else {
            memory_needed_without_fork(maxmemory).into()
        };
        let bytes = self.derivation.ratio.smallest_limit_for_maxmemory(maxmemory).max(when_full);
        round_up_to(u64::try_from(bytes).unwrap_or(u64::MAX).max(self.peak), MIB)
    }

    fn derive(&self, forks: ForkBehavior, limit: u64) -> Option<u64> {
        self.derivation.maxmemory_for_demand(forks, |_| self.demand, limit)
    }
}

impl Derivation {
    /// Returns the smallest memory limit under which `server` may keep `maxmemory`.
    pub(crate) fn smallest_limit_for_server(&self, workload: &Workload, server: &Container, maxmemory: u64) -> u64 {
        Sizing::for_server(*self, workload, server).limit(Need::Maxmemory(maxmemory), 0)
    }
}

impl OutputBuffer {
    /// `derive: resilient` leaves room for the share of a limit that Plimsoll itself gives a buffer.
    fn exceeds_share_of(self, limit: u64) -> bool {
        self.bytes > self.class.share_of_limit(limit)
    }
}

/// Reads a buffer that the owner has set above its share. One that can't be read has its default size if the server is
/// known to have replicas.
fn read_owners_buffer(
    workload: &Workload,
    server: &Container,
    demand: &Demand,
    class: OutputBufferClass,
) -> Option<OutputBuffer> {
    let (config, limits) = (server.config.as_ref()?, demand.output_buffer_limits());
    let limit = server.memory.limit_bytes().unwrap_or(0);
    let has_replicas =
        config.has_replicas_elsewhere || !matches!(workload.topology, Topology::Standalone | Topology::Unknown);
    let bytes = match (class, config.directive(class.directive_name())) {
        (OutputBufferClass::Replica, Fact::Set(_)) if demand.feeds_replicas() => match limits.replica {
            BufferBound::Unknown => return None,
            BufferBound::Bytes(_) | BufferBound::Unlimited => limits.replica_buffer_bytes(),
        },
        (OutputBufferClass::Replica, Fact::Unknown(_)) if has_replicas => limits.replica_buffer_bytes(),
        (OutputBufferClass::Subscriber, Fact::Set(_)) if let BufferBound::Bytes(bytes) = limits.subscriber => bytes,
        _ => return None,
    };
    let buffer = OutputBuffer { class, bytes };
    buffer.exceeds_share_of(limit).then_some(buffer)
}

/// Rounds a memory limit up to a round number, by at most a sixteenth.
pub(crate) fn round_up(limit: u64) -> u64 {
    round_up_to(limit, (limit.min(HIGHEST_LIMIT).next_power_of_two() / 32).max(MIB))
}

fn round_up_to(bytes: u64, step: u64) -> u64 {
    bytes.div_ceil(step).saturating_mul(step)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;

    fn resilient_with(args: &[&str]) -> Sizing {
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
            "spec": {"containers": [{"name": "redis", "image": "redis:7.4", "args": args}]}});
        let workload = Workload::read(&pod, &Snapshot::complete([])).unwrap();
        let derivation = Derivation { method: DeriveMethod::Resilient, ..Derivation::default() };
        Sizing::for_server(derivation, &workload, workload.servers().next().unwrap())
    }

    #[test]
    fn a_maxmemory_gets_the_smallest_limit() {
        let by_ratio = Sizing::new(Derivation::default(), ForkBehavior::Maybe);
        let limits = [1536, 1537, 30].map(|size| by_ratio.limit(Need::Maxmemory(size * MIB), 0) / MIB);
        assert_eq!(limits, [2048, 2050, 45], "0.75 of 40Mi would leave no room for an empty server");
        assert_eq!(by_ratio.with_peak(3000 * MIB - 1).limit(Need::Maxmemory(1536 * MIB), 0), 3000 * MIB);
        assert_eq!(resilient_with(&["--save", ""]).limit(Need::Maxmemory(40 * MIB), 0), 76 * MIB);
        assert_eq!(resilient_with(&[]).limit(Need::Maxmemory(500 * MIB), 0), 1062 * MIB);
        assert_eq!(resilient_with(&[]).limit(Need::Maxmemory(500 * MIB - 999), 0), 1062 * MIB);
    }

    #[test]
    fn data_gets_the_floor_or_a_round_limit() {
        let sizing = Sizing::resilient(ForkBehavior::Maybe);
        let limits = [(30, 100), (30, 64), (230, 500), (500, 512), (4280, 0)]
            .map(|(data, floor)| sizing.limit(Need::Data(data * MIB), floor * MIB) / MIB);
        assert_eq!(limits, [100, 96, 500, 1088, 9216]);
    }

    #[test]
    fn a_buffer_counts_if_the_owner_set_it_and_the_server_uses_it() {
        let limit = |args: &[&str]| resilient_with(args).limit(Need::Data(0), 512 * MIB) / MIB;
        let replica = ["--client-output-buffer-limit", "replica 256mb 64mb 60", "--cluster-enabled", "yes"];
        assert_eq!(limit(&replica), 640);
        assert_eq!([limit(&replica[..2]), limit(&replica[2..])], [512; 2]);
        assert_eq!(resilient_with(&replica).limit(Need::Maxmemory(238 * MIB), 0), 565 * MIB);
        assert!(limit(&["--client-output-buffer-limit", "pubsub 1gb 0 0"]) > 2048);
    }

    #[test]
    fn absurd_sizes_end_the_search() {
        let sizing = resilient_with(&["--client-output-buffer-limit", "pubsub 4000000gb 0 0"]);
        assert_eq!(sizing.limit(Need::Data(0), 0), HIGHEST_LIMIT);
        for need in [Need::Maxmemory(u64::MAX), Need::Data(u64::MAX)] {
            assert_eq!(sizing.limit(need, 0), u64::MAX);
        }
    }
}
