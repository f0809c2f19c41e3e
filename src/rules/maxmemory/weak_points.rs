//! Finds the events that can take a server at its maxmemory over its memory limit, such as a snapshot or a slow client,
//! and the advice against them. Several rules share this analysis.

use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::remedy::Suggestion;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Lifecycle;
use crate::rules::define::door::Door;
use crate::rules::finding::fix::Fix;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::buffers::BufferBound;
use crate::rules::maxmemory::disk::SaveLoadSpeed;
use crate::rules::maxmemory::headroom::{
    Demand, SafeWriteRate, Writes, measure_write_rate, memory_needed_without_fork,
};
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::resilient::OutputBufferClass;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::Scene;
use crate::workload::Container;

const MIB: u64 = 1 << 20;

/// A server whose data set has reached its maxmemory, with its container's memory limit. Amounts are in bytes.
pub(crate) struct ServerAtMaxmemory<'a, 's> {
    scene: &'a Scene<'s>,
    server: &'a Container,
    pub(crate) demand: Demand,
    pub(crate) maxmemory: u64,
    pub(crate) limit: u64,
    /// True if the server has no maxmemory yet, and `maxmemory` is the value that the policy is going to derive.
    is_maxmemory_yet_to_be_derived: bool,
}

/// An event that can get a server OOM-killed once its data set has reached maxmemory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OomScenario {
    /// A snapshot while the write rate, as stated in the policy or measured, is higher than the memory limit can
    /// absorb.
    Snapshot { rate: u64, max_safe_rate: SafeWriteRate, is_measured: bool },
    /// A client output buffer that fills up. `bytes` is the buffer's limit; `None` if it is unlimited.
    Buffer { reader: ClientClass, bytes: Option<u64> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientClass {
    Replica,
    Subscriber,
    Pipelines,
}

impl<'a, 's> ServerAtMaxmemory<'a, 's> {
    /// Models `server` at its maxmemory. Returns `None` if a fact is unknown, and in the cases that other rules report:
    /// a missing maxmemory, or one above the policy's share of the memory limit.
    pub(crate) fn for_container(scene: &'a Scene<'s>, server: &'a Container) -> Option<Self> {
        let (maxmemory, limit) = (scene.max_data_set_bytes(server)?, server.memory.limit_bytes()?);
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
        let demand = scene.estimate_memory_overhead(server, scene.expected_writes().unwrap_or(Writes::ASSUMED))?;
        Some(Self { scene, server, demand, maxmemory, limit, is_maxmemory_yet_to_be_derived: is_expected })
    }

    /// Returns true if the server has a maxmemory, and its memory limit is too low for the data set, a fork and a
    /// replica's output buffer together.
    pub(crate) fn lacks_memory_to_fork(&self) -> bool {
        let derivation = self.scene.context().derivation;
        // A maxmemory within the resilient share of the limit leaves memory for a whole copy of the data set, so the
        // worst cases need not be added up.
        if derivation.is_resilient() && derivation.maxmemory(self.limit) >= Some(self.maxmemory) {
            return false;
        }
        let replica_buffer_bytes =
            if self.demand.feeds_replicas() { self.demand.output_buffer_limits().replica_buffer_bytes() } else { 0 };
        let overhead_bytes = self.demand.parts(self.maxmemory).fork.saturating_add(replica_buffer_bytes);
        !self.is_maxmemory_yet_to_be_derived
            && memory_needed_without_fork(self.maxmemory).saturating_add(overhead_bytes) > self.limit
    }

    /// Returns true if the policy states a write load or asks for headroom, and the memory limit is too low for that.
    pub(crate) fn is_limit_too_low_for_policy_load(&self) -> bool {
        let Some(writes) = self.scene.expected_writes() else { return false };
        if !self.lacks_memory_to_fork() {
            return false;
        }
        let is_too_busy =
            self.max_safe_write_rate_during_snapshot().is_some_and(|borne| u64::from(writes.per_second) > borne.0);
        is_too_busy || self.demand.feeds_replicas() || self.scene.context().derivation.headroom().is_some()
    }

    /// Lists the events that can get the server OOM-killed, the most serious first.
    pub(crate) fn list_oom_scenarios(&self) -> Vec<OomScenario> {
        let buffers = self.demand.output_buffer_limits();
        let mut readers =
            vec![(ClientClass::Subscriber, buffers.subscriber), (ClientClass::Pipelines, buffers.pipelines)];
        if self.demand.feeds_replicas() {
            readers.push((ClientClass::Replica, buffers.replica));
        }
        let mut scenarios = Vec::new();
        for (reader, bound) in readers {
            match bound {
                BufferBound::Bytes(bytes)
                    if reader.memory_used_by_full_buffer(bytes) > self.bytes_between_maxmemory_and_limit() =>
                {
                    scenarios.push(OomScenario::Buffer { reader, bytes: Some(bytes) });
                }
                BufferBound::Unlimited => scenarios.push(OomScenario::Buffer { reader, bytes: None }),
                BufferBound::Bytes(_) | BufferBound::Unknown => {}
            }
        }
        scenarios.extend(self.find_oom_during_snapshot());
        scenarios.sort_by_key(|scenario| std::cmp::Reverse(scenario.ranking_key()));
        scenarios
    }

    /// Builds a violation that describes the most serious OOM scenario and the advice against it; `None` if there is no
    /// such scenario.
    pub(crate) fn report_worst_oom_scenario(
        &self,
        new_violation: impl FnOnce(ViolationMessage) -> Finding,
    ) -> Option<Finding> {
        let scenarios = self.list_oom_scenarios();
        let (worst, others) = scenarios.split_first()?;
        let (cause, advice, gap) = match *worst {
            OomScenario::Snapshot { rate, max_safe_rate: borne, is_measured } => {
                // The message omits a measured rate, which would change a continuous audit's report at every round.
                let load = if is_measured { "the measured rate".to_owned() } else { format!("{rate} writes/s") };
                let cause =
                    format!("{borne}{}, so {load} can kill it", self.demand.save_load_speed().describe_cpu_limit());
                (
                    cause,
                    self.advise_against_snapshot_oom(rate),
                    if is_measured { 0.0 } else { fraction_of(rate - borne.0, rate) },
                )
            }
            OomScenario::Buffer { reader, bytes } => {
                let buffer = bytes.map_or_else(
                    || "no bound".to_owned(),
                    |bytes| format!("buffer {}", size::format_mb_rounded_up(bytes)),
                );
                let (maxmemory, headroom_mib) = (
                    size::format_maxmemory_as_configured(self.server, self.maxmemory),
                    self.bytes_between_maxmemory_and_limit() / MIB,
                );
                let cause = format!(
                    "{} can kill it ({buffer}, maxmemory {maxmemory} leaves {headroom_mib}Mi)",
                    reader.display_name()
                );
                let gap = bytes.map_or(1.0, |bytes| {
                    fraction_of(
                        reader.memory_used_by_full_buffer(bytes) - self.bytes_between_maxmemory_and_limit(),
                        reader.memory_used_by_full_buffer(bytes),
                    )
                });
                (cause, self.advise_against_output_buffer_oom(&scenarios), gap)
            }
        };
        let others: Vec<&str> = others.iter().map(|scenario| scenario.display_name()).collect();
        let others = if others.is_empty() { String::new() } else { format!(", as can {}", others.join(" or ")) };
        let message = ViolationMessage::with_container_label(&self.server.name, format!("{cause}{others}"));
        Some(new_violation(message).with_gap_to_allowed_value(gap).with_fix(Fix::manual_from_options(advice)))
    }

    fn bytes_between_maxmemory_and_limit(&self) -> u64 {
        self.limit.saturating_sub(self.maxmemory)
    }

    fn max_safe_write_rate_during_snapshot(&self) -> Option<SafeWriteRate> {
        self.demand.max_safe_write_rate(self.maxmemory, self.limit)
    }

    /// Returns true if Plimsoll derives the maxmemory from the memory limit, so that raising the limit raises the
    /// maxmemory too.
    fn is_maxmemory_derived_from_limit(&self) -> bool {
        self.is_maxmemory_yet_to_be_derived || self.scene.context().owned.contains(&self.server.name, MAXMEMORY)
    }

    fn find_oom_during_snapshot(&self) -> Option<OomScenario> {
        let borne = self.max_safe_write_rate_during_snapshot()?;
        let stated =
            self.scene.expected_writes().map(|writes| u64::from(writes.per_second)).filter(|rate| *rate > borne.0);
        let running = self.scene.workload().live.iter().filter(|live| live.container == self.server.name);
        let measured = running.filter_map(|live| measure_write_rate(&live.answers.info)).max();
        let rate = stated.or(measured.filter(|rate| *rate > borne.0))?;
        Some(OomScenario::Snapshot { rate, max_safe_rate: borne, is_measured: stated.is_none() })
    }

    fn advise_against_snapshot_oom(&self, writes_per_second: u64) -> Vec<AdviceOption> {
        // A measured write rate is rounded up to a power of two, so that the advice stays the same while the rate
        // fluctuates.
        let is_stated =
            self.scene.expected_writes().is_some_and(|writes| u64::from(writes.per_second) == writes_per_second);
        let rate = if is_stated { Some(writes_per_second) } else { writes_per_second.checked_next_power_of_two() };
        let per_second = rate.and_then(|rate| u32::try_from(rate).ok()).unwrap_or(u32::MAX);
        let writes = Writes { per_second, ..self.scene.expected_writes().unwrap_or(Writes::ASSUMED) };
        let demand = Demand::of(self.scene.workload(), self.server, writes);
        let ratio = self.scene.context().derivation.ratio;
        let mut advice = vec![AdviceStep::LowerMaxmemory(demand.maxmemory(self.limit, ratio)).into()];
        if !self.is_maxmemory_derived_from_limit() {
            let limit = self.size_limit_for_peak(demand.with_safety_margin().peak(self.maxmemory));
            advice.push(AdviceStep::RaiseLimit(size::format_quantity(limit)).into());
        }
        if demand.save_load_speed() != SaveLoadSpeed::FULL && writes.snapshot_seconds == 0 {
            advice.push(AdviceOption::from_decision_text("give it a whole core"));
        }
        advice
    }

    /// Suggests limiting every output buffer that can get the server OOM-killed, or raising the memory limit to fit the
    /// largest.
    fn advise_against_output_buffer_oom(&self, scenarios: &[OomScenario]) -> Vec<AdviceOption> {
        let mut bounds = Suggestion::default();
        let mut limit = Some(0);
        for scenario in scenarios {
            let OomScenario::Buffer { reader, bytes } = *scenario else { continue };
            bounds.steps.push(self.suggest_step_against_buffer(reader, bytes));
            limit =
                limit.zip(bytes).map(|(limit, bytes)| self.memory_limit_needed_for_buffer(reader, bytes).max(limit));
            match reader {
                // The webhook can't see that a master has replicas in another workload, so the advice for the master is
                // attached to the replica's finding.
                ClientClass::Replica if self.scene.workload().is_permanent_replica_of_other_workload(self.server) => {
                    bounds = bounds.with_note("its master needs the same line");
                    limit = None;
                }
                ClientClass::Replica | ClientClass::Subscriber | ClientClass::Pipelines => {}
            }
        }
        let mut advice = vec![bounds.into()];
        advice.extend(limit.map(|limit| AdviceOption::from(AdviceStep::RaiseLimit(size::format_mi_rounded_up(limit)))));
        advice
    }

    fn suggest_step_against_buffer(&self, reader: ClientClass, buffer_bytes: Option<u64>) -> AdviceStep {
        // These shares of the memory above maxmemory proved safe in test runs. A replica gets the largest share,
        // because with a small buffer it never finishes a sync.
        let bytes = if reader == ClientClass::Replica {
            self.bytes_between_maxmemory_and_limit() / 3 * 2
        } else {
            (self.bytes_between_maxmemory_and_limit() / 5 * 2).min(32 * MIB)
        };
        let bound = size::format_redis_size((bytes / MIB).max(1) * MIB);
        match reader {
            ClientClass::Replica => {
                AdviceStep::set_directive(OutputBufferClass::Replica.directive_name(), format!("{bound} 0 0"))
            }
            ClientClass::Subscriber => AdviceStep::set_directive(
                OutputBufferClass::Subscriber.directive_name(),
                OutputBufferClass::Subscriber.format_capped_directive_value(self.limit, bytes),
            ),
            // `maxmemory-clients` would cap these replies, but it can crash Redis.
            ClientClass::Pipelines => {
                let room = self.limit.saturating_sub(buffer_bytes.unwrap_or(0));
                AdviceStep::LowerMaxmemory((room / MIB).max(1) * MIB)
            }
        }
    }

    fn size_limit_for_peak(&self, peak: u64) -> u64 {
        self.sizing().with_peak(peak).limit(Need::Maxmemory(self.maxmemory), 0)
    }

    fn sizing(&self) -> Sizing {
        Sizing::for_server(self.scene.context().derivation, self.scene.workload(), self.server)
    }

    fn memory_limit_needed_for_buffer(&self, reader: ClientClass, buffer_bytes: u64) -> u64 {
        let buffer = reader.memory_used_by_full_buffer(buffer_bytes);
        if self.is_maxmemory_derived_from_limit() {
            return self.sizing().with_spare(buffer).limit(Need::Data(self.maxmemory), self.limit.saturating_add(MIB));
        }
        let peak = self.demand.with_safety_margin().peak(self.maxmemory);
        self.size_limit_for_peak(peak.max(self.maxmemory.saturating_add(buffer)))
    }
}

impl OomScenario {
    /// Returns the key by which OOM scenarios are ranked, highest first: the bytes that a buffer takes. A snapshot
    /// ranks highest, since it happens in normal operation.
    fn ranking_key(self) -> u64 {
        match self {
            Self::Snapshot { .. } => u64::MAX,
            Self::Buffer { bytes: None, .. } => u64::MAX - 1,
            Self::Buffer { reader, bytes: Some(bytes) } => reader.memory_used_by_full_buffer(bytes),
        }
    }

    fn display_name(self) -> &'static str {
        match self {
            Self::Snapshot { .. } => "a snapshot",
            Self::Buffer { reader, .. } => reader.display_name(),
        }
    }
}

impl ClientClass {
    fn display_name(self) -> &'static str {
        match self {
            Self::Replica => "a stalled replica",
            Self::Subscriber => "a slow subscriber",
            Self::Pipelines => "many pipelines",
        }
    }

    /// Returns the bytes of memory that a full output buffer takes. A subscriber's buffer was measured at 25% above its
    /// limit.
    fn memory_used_by_full_buffer(self, buffer_limit: u64) -> u64 {
        if self == Self::Subscriber { buffer_limit.saturating_add(buffer_limit / 4) } else { buffer_limit }
    }
}
