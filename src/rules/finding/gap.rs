//! Computes and compares the gaps of findings. A gap is the relative distance of a checked value from the allowed value.

use crate::rules::finding::Finding;
use crate::workload::{Container, Workload};

/// The tolerance for comparing gaps.
const GAP_TOLERANCE: f64 = 1e-7;

/// Returns `part / whole`, or 0 if `whole` is 0. Rules use it to measure how far a value is from the allowed value.
#[expect(clippy::cast_precision_loss, reason = "a gap is compared, not added up; 52 bits are enough")]
pub(crate) fn fraction_of(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}

/// Returns true if the change of a workload from `old` to `new` makes a finding more severe, or widens its gap.
pub(crate) fn is_made_worse(before: &Finding, after: &Finding, old: &Workload, new: &Workload) -> bool {
    if after.severity != before.severity {
        return after.severity > before.severity;
    }
    after.gap > before.gap + GAP_TOLERANCE * before.gap.max(1.0) && !is_only_memory_increase(old, new)
}

/// Returns true if a memory limit rises, while the request does not fall and maxmemory is unchanged. The gaps between
/// these values and the limit then grow, but the risk does not.
fn is_only_memory_increase(old: &Workload, new: &Workload) -> bool {
    let maxmemory = |server: &Container| Some(server.config.as_ref()?.maxmemory.value()?.value);
    let request = |server: &Container| server.memory.request.as_ref().map(|request| request.bytes);
    old.servers().zip(new.servers()).any(|(old, new)| {
        old.memory.limit_bytes().is_some_and(|limit| Some(limit) < new.memory.limit_bytes())
            && request(old) <= request(new)
            && maxmemory(old) == maxmemory(new)
    })
}
