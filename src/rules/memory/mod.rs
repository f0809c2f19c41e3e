//! Rules on memory: requests, limits, maxmemory, and the configuration that sets it.

mod autoscaler_fights_memory;
mod burst_exceeds_headroom;
mod cache_never_evicts;
pub(crate) mod config_not_accepted;
mod eviction_drops_data;
pub(crate) mod fork_headroom_thin;
pub(crate) mod maxmemory_above_ratio;
mod maxmemory_far_below_limit;
pub(crate) mod maxmemory_fixed_while_limit_changes;
pub(crate) mod maxmemory_missing;
pub(crate) mod maxmemory_policy_missing;
mod maxmemory_policy_unfit;
mod memory_limit_below_data;
pub(crate) mod memory_limit_missing;
pub(crate) mod memory_quantity_invalid;
pub(crate) mod memory_request_below_limit;
pub(crate) mod memory_request_missing;
mod replica_buffer_not_sized;
pub(crate) mod replica_smaller_than_master;
mod subscriber_buffer_not_sized;

use super::define::registry::Entry;

/// The rules of this group, in the order in which Plimsoll lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_model_rule::<memory_quantity_invalid::MemoryQuantityInvalid>(),
    Entry::for_scene_rule::<memory_limit_missing::MemoryLimitMissing>(),
    Entry::for_model_rule::<memory_request_missing::MemoryRequestMissing>(),
    Entry::for_model_rule::<memory_request_below_limit::MemoryRequestBelowLimit>(),
    Entry::for_scene_rule::<maxmemory_missing::MaxmemoryMissing>(),
    Entry::for_model_rule::<maxmemory_policy_missing::MaxmemoryPolicyMissing>(),
    Entry::for_model_rule::<maxmemory_above_ratio::MaxmemoryAboveRatio>(),
    Entry::for_model_rule::<maxmemory_fixed_while_limit_changes::MaxmemoryFixedWhileLimitChanges>(),
    Entry::for_scene_rule::<memory_limit_below_data::MemoryLimitBelowData>(),
    Entry::for_model_rule::<config_not_accepted::ConfigNotAccepted>(),
    Entry::for_scene_rule::<maxmemory_far_below_limit::MaxmemoryFarBelowLimit>(),
    Entry::for_scene_rule::<maxmemory_policy_unfit::MaxmemoryPolicyUnfit>(),
    Entry::for_scene_rule::<fork_headroom_thin::ForkHeadroomThin>(),
    Entry::for_scene_rule::<burst_exceeds_headroom::BurstExceedsHeadroom>(),
    Entry::for_scene_rule::<autoscaler_fights_memory::AutoscalerFightsMemory>(),
    Entry::for_scene_rule::<replica_smaller_than_master::ReplicaSmallerThanMaster>(),
    Entry::for_scene_rule::<replica_buffer_not_sized::ReplicaBufferNotSized>(),
    Entry::for_scene_rule::<subscriber_buffer_not_sized::SubscriberBufferNotSized>(),
    Entry::for_scene_rule::<cache_never_evicts::CacheNeverEvicts>(),
    Entry::for_scene_rule::<eviction_drops_data::EvictionDropsData>(),
];
