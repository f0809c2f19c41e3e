//! Lists the findings of a run for its saved report.

use super::finding::SavedFinding;
use crate::report::RunReport;

/// Lists the findings, the fatal ones first.
pub(super) fn list_saved_findings_fatal_first(report: &RunReport) -> Vec<SavedFinding> {
    let workload_findings = report
        .workloads
        .iter()
        .flat_map(|workload| workload.findings.iter().map(move |checked| (checked, Some(workload))));
    let mut findings = Vec::new();
    for (checked, workload) in workload_findings.chain(report.exceptions.iter().map(|checked| (checked, None))) {
        findings.push(SavedFinding::new(checked, workload, findings.len()));
    }
    findings.sort_by_cached_key(|finding| !finding.is_fatal());

    let order: Vec<usize> = findings.iter().filter_map(|finding| finding.position_in_run).collect();
    for (finding, link) in findings.iter_mut().zip(report.list_cause_links_in_order(&order)) {
        finding.counted_with = link;
    }
    findings
}
