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

use super::registry::Entry;

/// The rules of this group, in the order in which Plimsoll lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<memory_quantity_invalid::MemoryQuantityInvalid>(),
    Entry::with_model::<memory_limit_missing::MemoryLimitMissing>(),
    Entry::with_model::<memory_request_missing::MemoryRequestMissing>(),
    Entry::with_model::<memory_request_below_limit::MemoryRequestBelowLimit>(),
    Entry::with_model::<maxmemory_missing::MaxmemoryMissing>(),
    Entry::with_model::<maxmemory_policy_missing::MaxmemoryPolicyMissing>(),
    Entry::with_model::<maxmemory_above_ratio::MaxmemoryAboveRatio>(),
    Entry::with_model::<maxmemory_fixed_while_limit_changes::MaxmemoryFixedWhileLimitChanges>(),
    Entry::with_scene::<memory_limit_below_data::MemoryLimitBelowData>(),
    Entry::with_model::<config_not_accepted::ConfigNotAccepted>(),
    Entry::with_scene::<maxmemory_far_below_limit::MaxmemoryFarBelowLimit>(),
    Entry::with_scene::<maxmemory_policy_unfit::MaxmemoryPolicyUnfit>(),
    Entry::with_scene::<fork_headroom_thin::ForkHeadroomThin>(),
    Entry::with_scene::<burst_exceeds_headroom::BurstExceedsHeadroom>(),
    Entry::with_scene::<autoscaler_fights_memory::AutoscalerFightsMemory>(),
    Entry::with_scene::<replica_smaller_than_master::ReplicaSmallerThanMaster>(),
    Entry::with_scene::<replica_buffer_not_sized::ReplicaBufferNotSized>(),
    Entry::with_scene::<subscriber_buffer_not_sized::SubscriberBufferNotSized>(),
    Entry::with_scene::<cache_never_evicts::CacheNeverEvicts>(),
    Entry::with_scene::<eviction_drops_data::EvictionDropsData>(),
];
