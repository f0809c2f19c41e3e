//! The write rate that a snapshot of each server bears.

use serde::{Deserialize, Serialize};

use super::workload::SavedWorkload;
use crate::report::RunReport;
use crate::rules::Demand;

/// The rate of one server. Servers that never fork, or lack a limit or a maxmemory, have no entry.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedSnapshot {
    /// The index in the report's workloads.
    pub(crate) workload: usize,
    pub(crate) container: String,
    pub(crate) writes_per_second: u64,
}

/// Lists the rates in the order of `saved`, which are the report's workloads.
pub(super) fn list_snapshots(report: &RunReport, saved: &[SavedWorkload]) -> Vec<SavedSnapshot> {
    let mut snapshots = Vec::new();
    for (index, (reported, saved)) in report.workloads.iter().zip(saved).enumerate() {
        for (server, saved) in reported.workload.servers().zip(&saved.servers) {
            let Some((maxmemory, limit)) = saved.maxmemory_bytes.zip(saved.limit_bytes) else { continue };
            let demand = Demand::of(&reported.workload, server, reported.writes);
            let Some(borne) = demand.borne_rate(maxmemory, limit) else { continue };
            let container = server.name.clone();
            snapshots.push(SavedSnapshot { workload: index, container, writes_per_second: borne.stated() });
        }
    }
    snapshots
}
