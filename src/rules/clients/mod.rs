//! Rules on the workloads that connect to a Redis.

mod client_bypasses_sentinel;
mod client_misses_server;
mod client_single_node_of_cluster;

use super::define::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<client_bypasses_sentinel::ClientBypassesSentinel>(),
    Entry::for_scene_rule::<client_single_node_of_cluster::ClientSingleNodeOfCluster>(),
    Entry::for_scene_rule::<client_misses_server::ClientMissesServer>(),
];
