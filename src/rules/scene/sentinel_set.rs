//! Decides whether the known Sentinels are likely to be all the Sentinels that watch their master.

use crate::rules::define::context::Context;
use crate::workload::Sentinels;

/// The smallest number of Sentinels that can still agree on a failover after losing one. A smaller group is often part
/// of a set that is spread over several workloads, clusters or machines.
pub(crate) const MIN_SENTINELS: u64 = 3;

/// Returns true if Sentinels that Plimsoll can't see are likely to watch the same master.
///
/// Sentinels discover each other through the master, so the known count is only a lower bound. A quorum above that
/// count suggests more Sentinels, unless the known Sentinels reached the quorum before the update. A single Sentinel
/// with an unknown quorum also suggests more.
pub(crate) fn likely_has_sentinels_elsewhere(context: &Context, sentinels: &Sentinels) -> bool {
    let Some(known) = sentinels.known().filter(|known| *known < MIN_SENTINELS) else { return false };
    let known_before = context.old.and_then(|old| old.sentinels.as_ref()?.known()).unwrap_or(0);
    if sentinels.quorum.is_unknown() {
        return known == 1 && known_before <= 1;
    }
    let quorum = sentinels.masters.iter().map(|master| master.quorum.value).max().unwrap_or(0);
    quorum > known.max(known_before)
}
