//! The rules that check the replies of running servers. They report nothing without `plimsoll audit --live`. Their
//! shared code is in `rules/define/live_check.rs`.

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
mod live_writes_refused;

pub(crate) use self::live_writes_refused::describe_refused_writes;
use super::define::registry::Entry;

/// The rules of this group, in the order in which Plimsoll lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<live_maxmemory_differs::LiveMaxmemoryDiffers>(),
    Entry::for_model_rule::<live_config_differs::LiveConfigDiffers>(),
    Entry::for_scene_rule::<live_memory_near_limit::LiveMemoryNearLimit>(),
    Entry::for_model_rule::<live_memory_above_80::LiveMemoryAbove80>(),
    Entry::for_model_rule::<live_evicting::LiveEvicting>(),
    Entry::for_model_rule::<live_hit_ratio_below_90::LiveHitRatioBelow90>(),
    Entry::for_model_rule::<live_fragmented::LiveFragmented>(),
    Entry::for_model_rule::<live_paused::LivePaused>(),
    Entry::for_model_rule::<live_clients_spike::LiveClientsSpike>(),
    Entry::for_model_rule::<live_save_failing::LiveSaveFailing>(),
    Entry::for_model_rule::<live_replication_lag::LiveReplicationLag>(),
    Entry::for_model_rule::<live_quorum_unreachable::LiveQuorumUnreachable>(),
    Entry::for_model_rule::<live_slots_uncovered::LiveSlotsUncovered>(),
    Entry::for_model_rule::<live_cluster_not_ok::LiveClusterNotOk>(),
    Entry::for_scene_rule::<live_queue_filling::LiveQueueFilling>(),
    Entry::for_model_rule::<live_writes_refused::LiveWritesRefused>(),
];
