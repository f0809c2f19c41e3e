//! The highest write rate at which each server can save a Redis snapshot within its memory limit.

use serde::{Deserialize, Serialize};

use super::workload::SavedWorkload;
use crate::report::RunReport;
use crate::rules::Demand;

/// The highest safe write rate of one server during a snapshot. A server that never forks, or lacks a memory limit or a
/// maxmemory, has no entry.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedSnapshot {
    /// The index of the server's workload in the report's workloads.
    pub(crate) workload: usize,
    pub(crate) container: String,
    pub(crate) writes_per_second: u64,
}

/// Lists each server's highest safe write rate during a snapshot. `saved_workloads` are the workloads of `report`, in
/// the same order.
pub(super) fn list_safe_snapshot_write_rates(
    report: &RunReport,
    saved_workloads: &[SavedWorkload],
) -> Vec<SavedSnapshot> {
    let mut snapshots = Vec::new();
    for (index, (checked, saved)) in report.workloads.iter().zip(saved_workloads).enumerate() {
        for (server, saved) in checked.workload.servers().zip(&saved.servers) {
            let Some((maxmemory, limit)) = saved.maxmemory_bytes.zip(saved.limit_bytes) else { continue };
            let demand = Demand::of(&checked.workload, server, checked.writes);
            let Some(rate) = demand.max_safe_write_rate(maxmemory, limit) else { continue };
            let container = server.name.clone();
            snapshots.push(SavedSnapshot {
                workload: index,
                container,
                writes_per_second: rate.capped_for_reporting(),
            });
        }
    }
    snapshots
}
