//! Lists the findings of a run for its saved report.

use std::collections::BTreeSet;

use super::finding::SavedFinding;
use crate::engine::MessageWithAssumptions;
use crate::report::RunReport;
use crate::report::gate::GateAdjustment;

/// The facts about a finding that output formats need, but that have no field in the public [`SavedFinding`] or in the
/// JSON.
#[derive(Debug, Clone)]
pub(in crate::report) struct UnsavedFacts {
    /// The finding's position in [`RunReport::all_findings`].
    pub(in crate::report) position_in_run: usize,
    pub(super) assumed: Option<MessageWithAssumptions>,
}

/// Lists the findings, the fatal findings first. The three vectors have one entry for each finding, in the same order.
pub(super) fn list_saved_findings_fatal_first(
    report: &RunReport,
) -> (Vec<SavedFinding>, Vec<UnsavedFacts>, Vec<GateAdjustment>) {
    let workload_findings = report
        .workloads
        .iter()
        .flat_map(|workload| workload.findings.iter().map(move |checked| (checked, workload.spot.as_ref())));
    let mut entries = Vec::new();
    for (checked, spot) in workload_findings.chain(report.exceptions.iter().map(|checked| (checked, None))) {
        let facts = UnsavedFacts { position_in_run: entries.len(), assumed: checked.detailed.assumed.clone() };
        entries.push((SavedFinding::new(checked, spot), facts, GateAdjustment::new(checked.detailed.fail_adjustments)));
    }
    entries.sort_by_cached_key(|(finding, ..)| !finding.is_fatal());
    entries.into_iter().collect()
}

/// Lists the fingerprints whose findings are all advisory, that is, can't fail a run until their ruleset is selected.
/// Findings in two environments may share a fingerprint.
pub(super) fn list_advisory_fingerprints(report: &RunReport) -> BTreeSet<String> {
    let mut advisory = BTreeSet::new();
    for checked in report.all_findings() {
        if checked.is_exempt_from_failing_run() {
            advisory.insert(checked.finding().fingerprint());
        }
    }
    for checked in report.all_findings() {
        if !advisory.is_empty() && !checked.is_exempt_from_failing_run() {
            advisory.remove(&checked.finding().fingerprint());
        }
    }
    advisory
}
