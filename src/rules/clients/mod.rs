//! Rules on the workloads that connect to a Redis.

mod client_bypasses_sentinel;
mod client_misses_server;
mod client_single_node_of_cluster;

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<client_bypasses_sentinel::ClientBypassesSentinel>(),
    Entry::with_scene::<client_single_node_of_cluster::ClientSingleNodeOfCluster>(),
    Entry::with_scene::<client_misses_server::ClientMissesServer>(),
];
