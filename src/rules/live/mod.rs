//! The rules that check the replies of running servers. They report nothing without `plimsoll audit --live`. Their
//! shared code is in `rules/live_check.rs`.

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
mod live_queue_filling;
mod live_quorum_unreachable;
mod live_replication_lag;
mod live_save_failing;
mod live_slots_uncovered;

use super::registry::Entry;

/// The rules of this group, in the order in which Plimsoll lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<live_maxmemory_differs::LiveMaxmemoryDiffers>(),
    Entry::with_model::<live_config_differs::LiveConfigDiffers>(),
    Entry::with_model::<live_memory_near_limit::LiveMemoryNearLimit>(),
    Entry::with_model::<live_memory_above_80::LiveMemoryAbove80>(),
    Entry::with_model::<live_evicting::LiveEvicting>(),
    Entry::with_model::<live_hit_ratio_below_90::LiveHitRatioBelow90>(),
    Entry::with_model::<live_fragmented::LiveFragmented>(),
    Entry::with_model::<live_paused::LivePaused>(),
    Entry::with_model::<live_clients_spike::LiveClientsSpike>(),
    Entry::with_model::<live_save_failing::LiveSaveFailing>(),
    Entry::with_model::<live_replication_lag::LiveReplicationLag>(),
    Entry::with_model::<live_quorum_unreachable::LiveQuorumUnreachable>(),
    Entry::with_model::<live_slots_uncovered::LiveSlotsUncovered>(),
    Entry::with_model::<live_cluster_not_ok::LiveClusterNotOk>(),
    Entry::with_scene::<live_queue_filling::LiveQueueFilling>(),
];
