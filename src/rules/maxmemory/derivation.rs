//! How maxmemory is derived from the memory limit.

use super::existing::Existing;
use super::headroom::{Demand, Writes, floor_of_use};
use super::ratio::Ratio;
use super::resilient::{Forks, SMALLEST_LIMIT};
use super::size;
use crate::rules::remark::{Remark, word_reasons};
use crate::workload::{Container, Workload};

/// How maxmemory is derived from the memory limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Derivation {
    /// The share of the limit.
    pub ratio: Ratio,
    /// Whether a value of the user's above the ratio may be lowered.
    pub override_: bool,
    /// Under `derive: headroom` the writes that a snapshot has to bear; nothing under `derive: ratio`.
    pub headroom: Option<Writes>,
    /// What becomes of servers that run without one.
    pub existing: Existing,
}

impl Default for Derivation {
    fn default() -> Self {
        Self { ratio: Ratio::GUIDE, override_: false, headroom: None, existing: Existing::Keep }
    }
}

const MIB: u64 = 1 << 20;
const RESILIENT: &str = "resilient";

impl Derivation {
    /// `floor(limit x ratio)` to a whole MiB, in bytes; nothing for a limit below 32 MiB, since `0mb` would be unlimited.
    /// Under `derive: resilient` it is at most what a server that forks gets.
    #[must_use]
    pub fn maxmemory(&self, limit_bytes: u64) -> Option<u64> {
        self.maxmemory_if(Forks::Maybe, limit_bytes)
    }

    /// Returns true under `derive: resilient`.
    pub(crate) fn is_resilient(&self) -> bool {
        self.ratio.is_resilient
    }

    /// Turns `derive: resilient` on or off.
    pub(crate) fn resilient(mut self, is_resilient: bool) -> Self {
        self.ratio.is_resilient = is_resilient;
        self
    }

    /// Returns [`Derivation::maxmemory`] for a server that forks, or never does.
    pub(crate) fn maxmemory_if(&self, forks: Forks, limit_bytes: u64) -> Option<u64> {
        let share = self.ratio.of(limit_bytes) / MIB * MIB;
        let derived = if self.is_resilient() { share.min(forks.maxmemory(limit_bytes)) } else { share };
        (limit_bytes >= SMALLEST_LIMIT && derived > 0).then_some(derived)
    }

    /// The maxmemory of a server: [`Derivation::maxmemory`], lowered under `derive: headroom` to what its peak leaves.
    #[must_use]
    pub fn maxmemory_for(&self, workload: &Workload, server: &Container, limit_bytes: u64) -> Option<u64> {
        let derived = self.maxmemory_if(Forks::of(workload, server), limit_bytes)?;
        let Some(writes) = self.headroom else { return Some(derived) };
        let fitting = Demand::of(workload, server, writes).maxmemory(limit_bytes, self.ratio);
        (fitting > 0).then(|| fitting.min(derived))
    }

    /// The smallest limit, in whole MiB, for which `maxmemory` does not exceed the ratio, and which holds what a full server
    /// needs beside it (1.1 x maxmemory + 12 MiB, and a fork under `derive: resilient`); in bytes.
    #[must_use]
    pub fn limit_for(&self, maxmemory: u64) -> u64 {
        self.limit_if(Forks::Maybe, maxmemory)
    }

    /// Returns the smallest limit under which this server may keep its maxmemory.
    pub(crate) fn smallest_limit(&self, workload: &Workload, server: &Container, maxmemory: u64) -> u64 {
        // The derivation rounds down to whole MiB.
        let maxmemory = if self.is_resilient() { maxmemory.div_ceil(MIB).saturating_mul(MIB) } else { maxmemory };
        self.limit_if(Forks::of(workload, server), maxmemory)
    }

    /// Says how large a limit has to be.
    pub(crate) fn describe_limit(&self) -> &'static str {
        if self.is_resilient() { "2.2 times your data" } else { "a third more than your data" }
    }

    fn limit_if(&self, forks: Forks, maxmemory: u64) -> u64 {
        let peak = if self.is_resilient() { forks.limit_for(maxmemory) } else { floor_of_use(maxmemory).into() };
        let bytes = self.ratio.smallest_whole(maxmemory).max(peak);
        u64::try_from(bytes.div_ceil(u128::from(MIB)) * u128::from(MIB)).unwrap_or(u64::MAX)
    }

    /// What a limit makes of maxmemory, for who has neither: `with a limit of 1Gi maxmemory becomes 768mb`.
    #[must_use]
    pub fn example(&self) -> String {
        self.example_for(1 << 30, "1Gi")
    }

    /// The same for a limit of so many bytes, written as `limit`.
    #[must_use]
    pub fn example_for(&self, bytes: u64, limit: &str) -> String {
        let maxmemory = self.maxmemory(bytes).map_or_else(|| "a share of it".to_owned(), size::directive);
        format!("with a limit of {limit} maxmemory becomes {maxmemory}")
    }

    /// Reads the mark's name of one that needs the limit alone: `ratio:0.75`, `resilient:0.75`.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        let (way, ratio) = name.split_once(':').filter(|(way, _)| ["ratio", RESILIENT].contains(way))?;
        let ratio = Ratio::try_from(ratio.parse::<f64>().ok()?).ok()?;
        Some(Self { ratio, ..Self::default() }.resilient(way == RESILIENT))
    }

    /// How the mark names it: `ratio:0.75`, `resilient:0.75`, or `headroom:0.75` with the writes a second and the seconds of a snapshot.
    #[must_use]
    pub fn name(&self) -> String {
        match self.headroom {
            None if self.is_resilient() => format!("{RESILIENT}:{}", self.ratio),
            None => format!("ratio:{}", self.ratio),
            Some(writes) => format!("headroom:{}:{}:{}", self.ratio, writes.per_second, writes.seconds_in_mark()),
        }
    }

    /// How a message says where a maxmemory comes from; `limit` as it is written.
    #[must_use]
    pub fn sum(&self, workload: &Workload, server: &Container, maxmemory: u64, limit: &str) -> String {
        word_reasons(&self.explain(workload, server, maxmemory, limit))
    }

    /// Returns the same as remarks.
    pub(crate) fn explain(&self, workload: &Workload, server: &Container, maxmemory: u64, limit: &str) -> Vec<Remark> {
        let demand = Demand::of(workload, server, self.headroom.unwrap_or(Writes::ASSUMED));
        let (peak, limit_bytes) = (demand.peak(maxmemory), server.memory.limit_bytes().unwrap_or(u64::MAX));
        let origin = match self.headroom {
            None if self.is_resilient() => {
                match [Forks::Maybe, Forks::Never].map(|forks| maxmemory <= forks.maxmemory(limit_bytes)) {
                    [true, _] => format!("leaves room for a fork and buffers in the limit {limit}"),
                    [false, true] => format!("it never saves, so the limit {limit} needs no room for snapshots"),
                    [false, false] => "it had as much before".to_owned(),
                }
            }
            None => format!("{} of the limit {limit}", self.ratio),
            Some(_) if peak > limit_bytes => {
                format!("alone it leaves a peak of {}, above the limit {limit}", size::rounded_up(peak))
            }
            Some(_) => format!("a peak of {} within the limit {limit}", size::rounded_up(peak)),
        };
        let mut remarks = vec![Remark::Reason(origin)];
        remarks.extend(demand.borne_rate(maxmemory, limit_bytes).map(Remark::WriteRate));
        remarks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn derives_whole_mebibytes() {
        let derivation = Derivation::default();
        assert_eq!(derivation.maxmemory(2 * GIB), Some(1536 * MIB));
        assert_eq!(derivation.maxmemory(33 * MIB), Some(24 * MIB));
        assert_eq!(derivation.maxmemory(32 * MIB - 1), None);
        assert_eq!(derivation.maxmemory(0), None);
    }

    #[test]
    fn limit_for_is_the_other_way_round() {
        let derivation = Derivation::default();
        assert_eq!(derivation.limit_for(1536 * MIB), 2 * GIB);
        assert_eq!(derivation.limit_for(1537 * MIB), 2050 * MIB);
        assert_eq!(derivation.limit_for(u64::MAX), u64::MAX);
        assert_eq!(derivation.limit_for(30 * MIB), 45 * MIB, "0.75 of 40Mi would leave no room for an empty server");
        assert_eq!(derivation.example(), "with a limit of 1Gi maxmemory becomes 768mb");
    }
}
