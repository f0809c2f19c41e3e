//! Lists the findings of a run for its saved report.

use super::finding::SavedFinding;
use crate::engine::MessageWithAssumptions;
use crate::report::RunReport;
use crate::report::gate::GateAdjustment;

/// The facts about a finding that have no field in the public [`SavedFinding`].
#[derive(Debug, Clone, Default)]
pub(in crate::report) struct FindingDetails {
    pub(super) gate_adjustment: GateAdjustment,
    /// The position of another finding with which this one counts as one in the printed totals.
    pub(in crate::report) counted_with: Option<usize>,
    /// The finding's position in [`RunReport::all_findings`]; `None` if the report was read from a file.
    pub(in crate::report) position_in_run: Option<usize>,
    pub(super) assumed: Option<MessageWithAssumptions>,
}

/// Lists the findings and their details, the fatal findings first.
pub(super) fn list_saved_findings_fatal_first(report: &RunReport) -> (Vec<SavedFinding>, Vec<FindingDetails>) {
    let workload_findings = report
        .workloads
        .iter()
        .flat_map(|workload| workload.findings.iter().map(move |checked| (checked, workload.spot.as_ref())));
    let mut entries = Vec::new();
    for (checked, spot) in workload_findings.chain(report.exceptions.iter().map(|checked| (checked, None))) {
        let details = FindingDetails {
            gate_adjustment: GateAdjustment::new(checked.detailed.fail_adjustments),
            counted_with: None,
            position_in_run: Some(entries.len()),
            assumed: checked.detailed.assumed.clone(),
        };
        entries.push((SavedFinding::new(checked, spot), details));
    }
    entries.sort_by_cached_key(|(finding, _)| !finding.is_fatal());

    let order: Vec<usize> = entries.iter().filter_map(|(_, details)| details.position_in_run).collect();
    for ((_, details), link) in entries.iter_mut().zip(report.list_cause_links_in_order(&order)) {
        details.counted_with = link;
    }
    entries.into_iter().collect()
}
