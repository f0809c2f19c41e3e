//! Computes how much memory Pods may request, each and per namespace, as the API server's admission plugins
//! `ResourceQuota` and `LimitRanger` do.

mod limit_range;
mod nodes;
mod placement;
mod pods;
mod resource_quota;
mod scope;
mod surge;

pub(crate) use self::limit_range::{allows_memory, limit_ranges_of, refusal_by_limit_range};
pub(crate) use self::nodes::{Node, NodeMemory, PodRequest};
pub(crate) use self::placement::{
    UsableNode, list_usable_nodes, may_change_nodes, reduce_node, reduce_pod, requested_memory,
};
pub(crate) use self::pods::{Counted, Pods, bytes, take_out_uncounted};
pub(crate) use self::resource_quota::{Bound, ResourceQuota};
pub(crate) use self::scope::{ScopeError, Scopes};
pub(crate) use self::surge::{count_surge, count_updated};
