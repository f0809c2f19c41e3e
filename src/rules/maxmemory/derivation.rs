//! The derivation of maxmemory from a container's memory limit.

use super::existing::Existing;
use super::headroom::{Demand, Writes};
use super::ratio::Ratio;
use super::resilient::{ForkBehavior, SMALLEST_LIMIT};
use super::size;
use crate::rules::finding::remark::ViolationRemark;
use crate::workload::{Container, Workload};

/// A policy's settings for deriving maxmemory from the memory limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Derivation {
    /// The share of the memory limit that maxmemory may take.
    pub(crate) ratio: Ratio,
    /// True if Plimsoll may lower a maxmemory that the user has set above the ratio.
    pub(crate) override_: bool,
    pub(crate) method: DeriveMethod,
    /// The percentage of the limit that an operator's resource asks for. It replaces the policy's method.
    pub(crate) asked_percent: Option<u8>,
    /// The treatment of existing servers that run without a maxmemory set by Plimsoll.
    pub(crate) existing: Existing,
}

/// The policy's `derive`. No method gives more than the ratio.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeriveMethod {
    Ratio,
    /// Leaves room for a snapshot under this write load.
    Headroom(Writes),
    /// Leaves room for a fork under any writes.
    Resilient,
}

impl Default for Derivation {
    fn default() -> Self {
        Self {
            ratio: Ratio::GUIDE,
            override_: false,
            method: DeriveMethod::Ratio,
            asked_percent: None,
            existing: Existing::Keep,
        }
    }
}

const MIB: u64 = 1 << 20;
const RESILIENT: &str = "resilient";

impl Derivation {
    /// Returns `limit x ratio` in bytes, rounded down to a whole MiB; `None` for a limit below 32 MiB, since `0mb`
    /// would be unlimited. Under `derive: resilient` the result also leaves enough memory for a fork.
    #[must_use]
    pub(crate) fn maxmemory(&self, limit_bytes: u64) -> Option<u64> {
        self.derive_maxmemory_from_limit(ForkBehavior::Maybe, limit_bytes)
    }

    /// Returns true under `derive: resilient`.
    pub(crate) fn is_resilient(&self) -> bool {
        self.method == DeriveMethod::Resilient
    }

    /// Returns the write load that a snapshot must survive under `derive: headroom`.
    pub(crate) fn headroom(&self) -> Option<Writes> {
        match self.method {
            DeriveMethod::Headroom(writes) if self.asked_percent.is_none() => Some(writes),
            _ => None,
        }
    }

    /// Derives this percentage of the limit, but at most the allowed ratio.
    pub(crate) fn with_asked_percent(self, percent: u64) -> Self {
        Self { asked_percent: u8::try_from(percent.min(100)).ok(), ..self }
    }

    /// Returns the share of the limit that an operator's resource asks for, as far as the policy allows it.
    pub(crate) fn asked_share(&self) -> Option<Ratio> {
        let asked = Ratio::try_from(f64::from(self.asked_percent?) / 100.0).ok()?;
        Some(asked.min(self.ratio))
    }

    /// Returns the maxmemory for a memory limit, like [`Derivation::maxmemory`], but for the given fork behaviour.
    pub(crate) fn derive_maxmemory_from_limit(&self, forks: ForkBehavior, limit_bytes: u64) -> Option<u64> {
        let mut derived = self.asked_share().unwrap_or(self.ratio).of(limit_bytes) / MIB * MIB;
        if self.is_resilient() && self.asked_share().is_none() {
            derived = derived.min(forks.largest_maxmemory_for_limit(limit_bytes));
        }
        (limit_bytes >= SMALLEST_LIMIT && derived > 0).then_some(derived)
    }

    /// Returns the maxmemory for `server` under a memory limit: [`Derivation::maxmemory`], lowered under `derive:
    /// headroom` until the server's estimated peak fits.
    #[must_use]
    pub(crate) fn maxmemory_for(&self, workload: &Workload, server: &Container, limit_bytes: u64) -> Option<u64> {
        let forks = ForkBehavior::for_server(workload, server);
        self.maxmemory_for_demand(forks, |writes| Demand::of(workload, server, writes), limit_bytes)
    }

    pub(super) fn maxmemory_for_demand(
        &self,
        forks: ForkBehavior,
        demand: impl FnOnce(Writes) -> Demand,
        limit_bytes: u64,
    ) -> Option<u64> {
        let derived = self.derive_maxmemory_from_limit(forks, limit_bytes)?;
        let Some(writes) = self.headroom() else { return Some(derived) };
        let fitting = demand(writes).maxmemory(limit_bytes, self.ratio);
        (fitting > 0).then(|| fitting.min(derived))
    }

    /// Describes the memory limit that a server needs, relative to the size of its data.
    pub(crate) fn describe_recommended_limit(&self) -> &'static str {
        if self.is_resilient() { "2.2 times your data" } else { "a third more than your data" }
    }

    /// Returns an example for users who have set no limit and no maxmemory: `with a limit of 1Gi maxmemory becomes
    /// 768mb`.
    #[must_use]
    pub(crate) fn example(&self) -> String {
        self.example_for(1 << 30, "1Gi")
    }

    /// Returns a sentence such as `with a limit of 1Gi maxmemory becomes 768mb` for a memory limit, which is given both
    /// in bytes and as text.
    #[must_use]
    pub(crate) fn example_for(&self, limit_bytes: u64, limit_text: &str) -> String {
        let maxmemory = self.maxmemory(limit_bytes).map_or_else(|| "a share of it".to_owned(), size::format_redis_size);
        format!("with a limit of {limit_text} maxmemory becomes {maxmemory}")
    }

    /// Parses a derivation as the mark stores it, such as `ratio:0.75` or `resilient:0.75`; `None` for `headroom`,
    /// which depends on more than the memory limit.
    #[must_use]
    pub(crate) fn parse(name_in_mark: &str) -> Option<Self> {
        let (method, ratio) = match name_in_mark.split_once(':')? {
            ("ratio", ratio) => (DeriveMethod::Ratio, ratio),
            (RESILIENT, ratio) => (DeriveMethod::Resilient, ratio),
            _ => return None,
        };
        let ratio = Ratio::try_from(ratio.parse::<f64>().ok()?).ok()?;
        Some(Self { ratio, method, ..Self::default() })
    }

    /// Returns the derivation as the mark stores it: `ratio:0.75`, `resilient:0.75`, or `headroom:0.75` followed by the
    /// writes per second and the seconds of a snapshot.
    #[must_use]
    pub(crate) fn name(&self) -> String {
        if let Some(share) = self.asked_share() {
            return format!("ratio:{share}");
        }
        match self.headroom() {
            None if self.is_resilient() => format!("{RESILIENT}:{}", self.ratio),
            None => format!("ratio:{}", self.ratio),
            Some(writes) => {
                format!("headroom:{}:{}:{}", self.ratio, writes.per_second, writes.snapshot_seconds_for_mark())
            }
        }
    }

    /// Returns the remarks that explain how `maxmemory` follows from the memory limit.
    pub(crate) fn explain_derived_maxmemory(
        &self,
        workload: &Workload,
        server: &Container,
        maxmemory: u64,
        limit_text: &str,
    ) -> Vec<ViolationRemark> {
        let demand = Demand::of(workload, server, self.headroom().unwrap_or(Writes::ASSUMED));
        let (peak, limit_bytes) = (demand.peak(maxmemory), server.memory.limit_bytes().unwrap_or(u64::MAX));
        let origin = match self.headroom() {
            _ if let Some(share) = self.asked_share() => {
                format!("{share} of the limit {limit_text}, after the resource's percentage")
            }
            None if self.is_resilient() => {
                match [ForkBehavior::Maybe, ForkBehavior::Never]
                    .map(|forks| maxmemory <= forks.largest_maxmemory_for_limit(limit_bytes))
                {
                    [true, _] => format!("leaves room for a fork and buffers in the limit {limit_text}"),
                    [false, true] => format!("it never saves, so the limit {limit_text} needs no room for snapshots"),
                    [false, false] => "it had as much before".to_owned(),
                }
            }
            None => format!("{} of the limit {limit_text}", self.ratio),
            Some(_) if peak > limit_bytes => {
                format!("alone it leaves a peak of {}, above the limit {limit_text}", size::format_mi_rounded_up(peak))
            }
            Some(_) => format!("a peak of {} within the limit {limit_text}", size::format_mi_rounded_up(peak)),
        };
        let mut remarks = vec![ViolationRemark::Reason(origin)];
        remarks.extend(demand.max_safe_write_rate(maxmemory, limit_bytes).map(ViolationRemark::WriteRate));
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
        assert_eq!(derivation.example(), "with a limit of 1Gi maxmemory becomes 768mb");
    }
}
