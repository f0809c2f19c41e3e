//! Computes how much memory a single Pod, and all Pods of a namespace together, may request, as the API server's
//! admission plugins `LimitRanger` and `ResourceQuota` do.

mod compact_nodes;
mod limit_range;
mod nodes;
mod placement;
mod pods;
mod resource_quota;
mod scope;
mod surge;
mod usage;

pub(crate) use self::compact_nodes::{CompactNode, SharedLabels};
pub(crate) use self::limit_range::{
    explain_limit_range_rejection, limit_ranges_allow_memory_request_and_limit,
    list_limit_ranges_in_namespace_of_workload,
};
pub(crate) use self::nodes::{NodeMemory, PodMemoryRequest, SchedulableNode};
pub(crate) use self::placement::{
    EligibleNode, can_pods_move_freely_between_eligible_nodes, list_eligible_nodes_largest_first,
    reduce_unterminated_pod_to_scheduling_fields, requested_memory_bytes_unless_terminated,
};
pub(crate) use self::pods::{
    RequestsOrLimits, WorkloadPods, parse_quantity_as_bytes, strip_fields_irrelevant_to_quota,
};
pub(crate) use self::resource_quota::{QuotaMemoryBound, ResourceQuota};
pub(crate) use self::scope::{QuotaScopes, ScopeError};
pub(crate) use self::surge::{
    count_extra_pods_during_rollout, count_pods_on_current_template, count_updated_pods, is_rolling_out,
};
pub(crate) use self::usage::{ComponentChanges, OtherQuotaUsers};
