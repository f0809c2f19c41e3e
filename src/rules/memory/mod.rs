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

use super::before::ChangeHarm;
use super::harm::Harm;
use super::input::Input;
use super::registry::Entry;
use super::same_cause::SameCause;
use crate::rules::rule::Described;
use crate::workload::FactName;

const NO_LIMIT: SameCause = SameCause::AsInContainer(memory_limit_missing::MemoryLimitMissing::INFO.id);

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<memory_quantity_invalid::MemoryQuantityInvalid>()
        .leads_to(Harm::FailedStart)
        .with_values(memory_quantity_invalid::in_values)
        .following_resources(),
    Entry::with_model::<memory_limit_missing::MemoryLimitMissing>()
        .leads_to(Harm::OomKill)
        .with_values(memory_limit_missing::in_values)
        .following_resources(),
    Entry::with_model::<memory_request_missing::MemoryRequestMissing>()
        .with_cause(NO_LIMIT)
        .with_values(memory_request_missing::in_values)
        .following_resources(),
    Entry::with_model::<memory_request_below_limit::MemoryRequestBelowLimit>()
        .with_values(memory_request_below_limit::in_values)
        .following_resources(),
    Entry::with_model::<maxmemory_missing::MaxmemoryMissing>()
        .reads(Input::Fact(FactName::MaxmemoryBytes))
        .with_cause(NO_LIMIT)
        .leads_to(Harm::OomKill)
        .with_values(maxmemory_missing::in_values)
        .following_resources(),
    Entry::with_model::<maxmemory_policy_missing::MaxmemoryPolicyMissing>()
        .with_cause(SameCause::After(maxmemory_missing::MaxmemoryMissing::INFO.id))
        .with_values(maxmemory_policy_missing::in_values),
    Entry::with_model::<maxmemory_above_ratio::MaxmemoryAboveRatio>()
        .reads(Input::Fact(FactName::MaxmemoryBytes))
        .leads_to(Harm::OomKill)
        .with_values(maxmemory_above_ratio::in_values)
        .following_resources(),
    Entry::with_model::<maxmemory_fixed_while_limit_changes::MaxmemoryFixedWhileLimitChanges>()
        .with_values(maxmemory_fixed_while_limit_changes::in_values),
    Entry::with_scene::<memory_limit_below_data::MemoryLimitBelowData>().judging_changes(ChangeHarm::NotLoaded),
    Entry::with_model::<config_not_accepted::ConfigNotAccepted>()
        .reads(Input::Configuration)
        .leads_to(Harm::FailedStart)
        .with_values(config_not_accepted::in_values),
    Entry::with_scene::<maxmemory_far_below_limit::MaxmemoryFarBelowLimit>(),
    Entry::with_scene::<maxmemory_policy_unfit::MaxmemoryPolicyUnfit>().with_values(maxmemory_policy_unfit::in_values),
    Entry::with_scene::<fork_headroom_thin::ForkHeadroomThin>()
        .leads_to(Harm::OomKill)
        .with_values(fork_headroom_thin::in_values)
        .following_resources(),
    Entry::with_scene::<burst_exceeds_headroom::BurstExceedsHeadroom>()
        .with_values(burst_exceeds_headroom::in_values)
        .following_resources()
        .leads_to(Harm::OomKill),
    Entry::with_scene::<autoscaler_fights_memory::AutoscalerFightsMemory>().leads_to(Harm::OomKill),
    Entry::with_scene::<replica_smaller_than_master::ReplicaSmallerThanMaster>()
        .leads_to(Harm::OomKill)
        .with_values(replica_smaller_than_master::in_values)
        .following_resources(),
    Entry::with_scene::<replica_buffer_not_sized::ReplicaBufferNotSized>()
        .with_values(replica_buffer_not_sized::in_values)
        .following_resources(),
    Entry::with_scene::<subscriber_buffer_not_sized::SubscriberBufferNotSized>()
        .with_values(subscriber_buffer_not_sized::in_values)
        .following_resources(),
    Entry::with_scene::<cache_never_evicts::CacheNeverEvicts>().with_values(cache_never_evicts::in_values),
    Entry::with_scene::<eviction_drops_data::EvictionDropsData>().with_values(eviction_drops_data::in_values),
];
