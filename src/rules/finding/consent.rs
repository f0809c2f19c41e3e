//! The annotation by which an owner accepts a finding, and the changes that need it.

use crate::rules::maxmemory::existing_data::has_no_maxmemory;
use crate::rules::scene::find_evicting_maxmemory_policy;
use crate::workload::Container;

/// The annotation that lists the rule ids to ignore, separated by commas or line breaks, or `*` for all rules.
pub(crate) const IGNORE: &str = "plimsoll.dev/ignore";
/// The rule that reports a restart that empties a declared queue or store.
pub(crate) const RESTART_RULE: &str = "data-left-behind";
/// The rule that reports the first limit of a declared queue or store, and a first maxmemory that makes it evict.
pub(crate) const FIRST_BOUND_RULE: &str = "memory-limit-below-data";
/// The rule that reports turning the append-only file on. The webhook takes another annotation for it.
pub(crate) const AOF_RULE: &str = "aof-enabled-over-rdb";

/// Returns true if the server has an eviction policy that its first maxmemory would put into effect.
pub(crate) fn has_dormant_eviction_policy(server: &Container) -> bool {
    has_no_maxmemory(server) && find_evicting_maxmemory_policy(server).is_some()
}

/// Says how to accept a change.
pub(crate) fn advise_annotation(rule_ids: &str) -> String {
    format!("add `{IGNORE}: {rule_ids}` to the workload's own annotations")
}
