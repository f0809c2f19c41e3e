//! Finds the events that can take a server at its maxmemory over its memory limit, such as a snapshot or a slow client,
//! and the advice against them. Several rules share this analysis.

use super::context::Lifecycle;
use super::gap::share;
use super::info::Door;
use super::maxmemory::buffers::Bound;
use super::maxmemory::disk::Speed;
use super::maxmemory::headroom::{BorneRate, Demand, Writes, floor_of_use, measure_write_rate};
use super::maxmemory::resilient::Buffer;
use super::maxmemory::size::{self, MAXMEMORY};
use super::proposal::Proposal;
use super::remedy::Remedy;
use super::scene::Scene;
use super::violation::{Message, Violation};
use crate::rules::remedy::Suggestion;
use crate::rules::step::Step;
use crate::workload::Container;

const MIB: u64 = 1 << 20;

/// A server whose data set has reached its maxmemory, with its container's memory limit. Amounts are in bytes.
pub(crate) struct FullServer<'a, 's> {
    scene: &'a Scene<'s>,
    server: &'a Container,
    pub(crate) demand: Demand,
    pub(crate) maxmemory: u64,
    pub(crate) limit: u64,
    /// True if the server has no maxmemory yet, and `maxmemory` is the value that the policy is going to derive.
    is_expected: bool,
}

/// An event that can get a server OOM-killed once its data set has reached maxmemory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WeakPoint {
    /// A snapshot while the write rate, as stated in the policy or measured, is higher than the memory limit can
    /// absorb.
    Snapshot { rate: u64, borne: BorneRate, is_measured: bool },
    /// A client output buffer that fills up. `bytes` is the buffer's limit; `None` if it is unlimited.
    Buffer { reader: Reader, bytes: Option<u64> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reader {
    Replica,
    Subscriber,
    Pipelines,
}

impl<'a, 's> FullServer<'a, 's> {
    /// Models `server` at its maxmemory. Returns `None` if a fact is unknown, and in the cases that other rules report:
    /// a missing maxmemory, or one above the policy's share of the memory limit.
    pub(crate) fn of(scene: &'a Scene<'s>, server: &'a Container) -> Option<Self> {
        let (maxmemory, limit) = (scene.full_data_set(server)?, server.memory.limit_bytes()?);
        let is_expected = server.config.as_ref()?.maxmemory.value().is_none_or(|setting| setting.value == 0);
        let context = scene.context();
        // At admission the server is judged after the fixes. If it still has no maxmemory then, it is not going to get
        // one.
        let may_get_maxmemory = context.lifecycle == Lifecycle::Creating && context.door != Door::Admission;
        if maxmemory > context.derivation.ratio.of(limit) || (is_expected && !may_get_maxmemory) {
            return None;
        }
        if is_expected && context.derivation.is_resilient() {
            return None; // This derivation adds the buffer limits together with the maxmemory.
        }
        let demand = scene.demand(server, scene.writes().unwrap_or(Writes::ASSUMED))?;
        Some(Self { scene, server, demand, maxmemory, limit, is_expected })
    }

    /// Returns true if the server has a maxmemory, and its memory limit is too low for the data set, a fork and a
    /// replica's output buffer together.
    pub(crate) fn lacks_room_to_fork(&self) -> bool {
        let derivation = self.scene.context().derivation;
        // A maxmemory within the resilient share of the limit leaves memory for a whole copy of the data set, so the
        // worst cases need not be added up.
        if derivation.is_resilient() && derivation.maxmemory(self.limit) >= Some(self.maxmemory) {
            return false;
        }
        let replica_buffer_bytes = if self.demand.feeds_replicas() { self.demand.buffers().replica_bytes() } else { 0 };
        let overhead_bytes = self.demand.parts(self.maxmemory).fork.saturating_add(replica_buffer_bytes);
        !self.is_expected && floor_of_use(self.maxmemory).saturating_add(overhead_bytes) > self.limit
    }

    /// Returns true if the policy states a write load or asks for headroom, and the memory limit is too low for that.
    pub(crate) fn fails_its_policy(&self) -> bool {
        let Some(writes) = self.scene.writes() else { return false };
        if !self.lacks_room_to_fork() {
            return false;
        }
        let is_too_busy = self.borne_rate().is_some_and(|borne| u64::from(writes.per_second) > borne.0);
        is_too_busy || self.demand.feeds_replicas() || self.scene.context().derivation.headroom.is_some()
    }

    /// Lists the events that can get the server OOM-killed, the most serious first.
    pub(crate) fn weak_points(&self) -> Vec<WeakPoint> {
        let buffers = self.demand.buffers();
        let mut readers = vec![(Reader::Subscriber, buffers.subscriber), (Reader::Pipelines, buffers.pipelines)];
        if self.demand.feeds_replicas() {
            readers.push((Reader::Replica, buffers.replica));
        }
        let mut scenarios = Vec::new();
        for (reader, bound) in readers {
            match bound {
                Bound::Bytes(bytes) if reader.takes(bytes) > self.left() => {
                    scenarios.push(WeakPoint::Buffer { reader, bytes: Some(bytes) });
                }
                Bound::Unlimited => scenarios.push(WeakPoint::Buffer { reader, bytes: None }),
                Bound::Bytes(_) | Bound::Unknown => {}
            }
        }
        scenarios.extend(self.find_fatal_snapshot());
        scenarios.sort_by_key(|scenario| std::cmp::Reverse(scenario.need()));
        scenarios
    }

    /// Builds a violation that describes the most serious OOM scenario and the advice against it; `None` if there is no
    /// such scenario.
    pub(crate) fn describe(&self, new_violation: impl FnOnce(Message) -> Violation) -> Option<Violation> {
        let scenarios = self.weak_points();
        let (worst, others) = scenarios.split_first()?;
        let (cause, advice, gap) = match *worst {
            WeakPoint::Snapshot { rate, borne, is_measured } => {
                // The message omits a measured rate, which would change a continuous audit's report at every round.
                let load = if is_measured { "the measured rate".to_owned() } else { format!("{rate} writes/s") };
                let cause = format!("{borne}{}, so {load} can kill it", self.demand.speed().describe_limit());
                (cause, self.cure_snapshot(rate), if is_measured { 0.0 } else { share(rate - borne.0, rate) })
            }
            WeakPoint::Buffer { reader, bytes } => {
                let buffer =
                    bytes.map_or_else(|| "no bound".to_owned(), |bytes| format!("buffer {}", size::about(bytes)));
                let (maxmemory, headroom_mib) = (size::as_written(self.server, self.maxmemory), self.left() / MIB);
                let cause =
                    format!("{} can kill it ({buffer}, maxmemory {maxmemory} leaves {headroom_mib}Mi)", reader.name());
                let gap = bytes.map_or(1.0, |bytes| share(reader.takes(bytes) - self.left(), reader.takes(bytes)));
                (cause, self.cure_buffers(&scenarios), gap)
            }
        };
        let others: Vec<&str> = others.iter().map(|scenario| scenario.name()).collect();
        let others = if others.is_empty() { String::new() } else { format!(", as can {}", others.join(" or ")) };
        let message = Message::in_container(&self.server.name, format!("{cause}{others}"));
        Some(new_violation(message).gap(gap).fix(Proposal::by_hand(advice)))
    }

    fn left(&self) -> u64 {
        self.limit.saturating_sub(self.maxmemory)
    }

    fn borne_rate(&self) -> Option<BorneRate> {
        self.demand.borne_rate(self.maxmemory, self.limit)
    }

    /// Returns true if Plimsoll derives the maxmemory from the memory limit, so that raising the limit raises the
    /// maxmemory too.
    fn follows_limit(&self) -> bool {
        self.is_expected || self.scene.context().owned.contains(&self.server.name, MAXMEMORY)
    }

    fn find_fatal_snapshot(&self) -> Option<WeakPoint> {
        let borne = self.borne_rate()?;
        let stated = self.scene.writes().map(|writes| u64::from(writes.per_second)).filter(|rate| *rate > borne.0);
        let running = self.scene.workload().live.iter().filter(|live| live.container == self.server.name);
        let measured = running.filter_map(|live| measure_write_rate(&live.answers.info)).max();
        let rate = stated.or(measured.filter(|rate| *rate > borne.0))?;
        Some(WeakPoint::Snapshot { rate, borne, is_measured: stated.is_none() })
    }

    fn cure_snapshot(&self, writes_per_second: u64) -> Vec<Remedy> {
        // A measured write rate is rounded up to a power of two, so that the advice stays the same while the rate
        // fluctuates.
        let is_stated = self.scene.writes().is_some_and(|writes| u64::from(writes.per_second) == writes_per_second);
        let rate = if is_stated { Some(writes_per_second) } else { writes_per_second.checked_next_power_of_two() };
        let per_second = rate.and_then(|rate| u32::try_from(rate).ok()).unwrap_or(u32::MAX);
        let writes = Writes { per_second, ..self.scene.writes().unwrap_or(Writes::ASSUMED) };
        let demand = Demand::of(self.scene.workload(), self.server, writes);
        let ratio = self.scene.context().derivation.ratio;
        let mut advice = vec![Step::LowerMaxmemory(demand.maxmemory(self.limit, ratio)).into()];
        if !self.follows_limit() {
            advice.push(Step::RaiseLimit(size::quantity(demand.limit_for(self.maxmemory, ratio))).into());
        }
        if demand.speed() != Speed::FULL && writes.snapshot_seconds == 0 {
            advice.push(Remedy::decision("give it a whole core"));
        }
        advice
    }

    /// Suggests limiting every output buffer that can get the server OOM-killed, or raising the memory limit to fit the
    /// largest.
    fn cure_buffers(&self, scenarios: &[WeakPoint]) -> Vec<Remedy> {
        let mut bounds = Suggestion::default();
        let mut limit = Some(0);
        for scenario in scenarios {
            let WeakPoint::Buffer { reader, bytes } = *scenario else { continue };
            bounds.steps.push(self.bound(reader));
            limit = limit.zip(bytes).map(|(limit, bytes)| self.limit_for_buffer(reader, bytes).max(limit));
            match reader {
                // The webhook can't see that a master has replicas in another workload, so the advice for the master is
                // attached to the replica's finding.
                Reader::Replica if self.scene.workload().is_plain_replica(self.server) => {
                    bounds = bounds.note("its master needs the same line");
                    limit = None;
                }
                Reader::Pipelines => bounds = bounds.only_if("it is Redis 7 or later"),
                Reader::Replica | Reader::Subscriber => {}
            }
        }
        let mut advice = vec![bounds.into()];
        advice.extend(limit.map(|limit| Remedy::from(Step::RaiseLimit(size::rounded_up(limit)))));
        advice
    }

    fn bound(&self, reader: Reader) -> Step {
        // These shares of the memory above maxmemory proved safe in test runs. A replica gets the largest share,
        // because with a small buffer it never finishes a sync.
        let bytes = if reader == Reader::Replica { self.left() / 3 * 2 } else { (self.left() / 5 * 2).min(32 * MIB) };
        let bound = size::directive((bytes / MIB).max(1) * MIB);
        match reader {
            Reader::Replica => Step::directive(Buffer::Replica.directive(), format!("{bound} 0 0")),
            Reader::Subscriber => {
                Step::directive(Buffer::Subscriber.directive(), Buffer::Subscriber.value_within(self.limit, bytes))
            }
            Reader::Pipelines => Step::directive("maxmemory-clients", bound),
        }
    }

    fn limit_for_buffer(&self, reader: Reader, buffer_bytes: u64) -> u64 {
        if !self.follows_limit() {
            let ratio = self.scene.context().derivation.ratio;
            return self
                .demand
                .limit_for(self.maxmemory, ratio)
                .max(self.maxmemory.saturating_add(reader.takes(buffer_bytes)));
        }
        // The maxmemory grows with the limit, so a binary search finds the smallest limit that also fits the buffer.
        let derivation = self.scene.context().derivation;
        let (mut too_small, mut enough) = (self.limit / MIB, u64::MAX / MIB);
        while too_small + 1 < enough {
            let middle = too_small.midpoint(enough);
            let maxmemory = derivation.maxmemory_for(self.scene.workload(), self.server, middle * MIB).unwrap_or(0);
            if maxmemory.saturating_add(reader.takes(buffer_bytes)) <= middle * MIB {
                enough = middle;
            } else {
                too_small = middle;
            }
        }
        enough * MIB
    }
}

impl WeakPoint {
    /// Returns the key by which OOM scenarios are ranked, highest first: the bytes that a buffer takes. A snapshot
    /// ranks highest, since it happens in normal operation.
    fn need(self) -> u64 {
        match self {
            Self::Snapshot { .. } => u64::MAX,
            Self::Buffer { bytes: None, .. } => u64::MAX - 1,
            Self::Buffer { reader, bytes: Some(bytes) } => reader.takes(bytes),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Snapshot { .. } => "a snapshot",
            Self::Buffer { reader, .. } => reader.name(),
        }
    }
}

impl Reader {
    fn name(self) -> &'static str {
        match self {
            Self::Replica => "a stalled replica",
            Self::Subscriber => "a slow subscriber",
            Self::Pipelines => "many pipelines",
        }
    }

    /// Returns the bytes of memory that a full output buffer takes. A subscriber's buffer was measured at 25% above its
    /// limit.
    fn takes(self, buffer_limit: u64) -> u64 {
        if self == Self::Subscriber { buffer_limit.saturating_add(buffer_limit / 4) } else { buffer_limit }
    }
}
