//! Rules on the answers of running servers. They are silent without `plimsoll audit --live`. Their shared code is in
//! `rules/live_check.rs`.

mod live_clients_spike;
mod live_cluster_not_ok;
mod live_config_differs;
mod live_evicting;
mod live_fragmented;
mod live_hit_ratio_below_90;
mod live_maxmemory_differs;
mod live_memory_above_80;
mod live_memory_near_limit;
mod live_paused;
mod live_quorum_unreachable;
mod live_replication_lag;
mod live_save_failing;
mod live_slots_uncovered;

use super::harm::Harm;
use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::new::<live_maxmemory_differs::LiveMaxmemoryDiffers>().leads_to(Harm::OomKill),
    Entry::new::<live_config_differs::LiveConfigDiffers>(),
    Entry::new::<live_memory_near_limit::LiveMemoryNearLimit>().leads_to(Harm::OomKill),
    Entry::new::<live_memory_above_80::LiveMemoryAbove80>(),
    Entry::new::<live_evicting::LiveEvicting>(),
    Entry::new::<live_hit_ratio_below_90::LiveHitRatioBelow90>(),
    Entry::new::<live_fragmented::LiveFragmented>(),
    Entry::new::<live_paused::LivePaused>(),
    Entry::new::<live_clients_spike::LiveClientsSpike>(),
    Entry::new::<live_save_failing::LiveSaveFailing>().leads_to(Harm::Outage),
    Entry::new::<live_replication_lag::LiveReplicationLag>(),
    Entry::new::<live_quorum_unreachable::LiveQuorumUnreachable>(),
    Entry::new::<live_slots_uncovered::LiveSlotsUncovered>().leads_to(Harm::Outage),
    Entry::new::<live_cluster_not_ok::LiveClusterNotOk>().leads_to(Harm::Outage),
];
