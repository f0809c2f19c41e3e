//! How far each finding is from the allowed value, so that a later report can tell that it got worse.

use serde::{Deserialize, Serialize};

use crate::report::RunReport;

/// Six decimals survive being written as JSON and read again.
const PRECISION: f64 = 1e6;
/// The value of `suppressedBy` for a finding that a baseline accepts.
pub(crate) const BASELINE: &str = "baseline";

/// The gap of a finding. Findings that measure nothing have no entry.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedGap {
    pub(crate) fingerprint: String,
    pub(crate) workload_file: Option<String>,
    /// 0.5 is half as much again as is allowed, or half too little.
    pub(crate) gap: f64,
}

/// Lists the gaps of the findings that count, in their order. Those in a baseline follow, since the report may be the next
/// baseline.
pub(super) fn list_gaps(report: &RunReport) -> Vec<SavedGap> {
    let mut gaps = Vec::new();
    for reported in &report.workloads {
        let accepted = reported.findings.iter().filter(|found| found.suppressed_by() == Some(BASELINE));
        for found in reported.findings.iter().filter(|found| found.counts()).chain(accepted) {
            let finding = found.finding();
            let gap = (finding.gap * PRECISION).round() / PRECISION;
            if gap > 0.0 && gap.is_finite() {
                let workload_file = reported.spot.as_ref().map(|spot| spot.file.to_string());
                gaps.push(SavedGap { fingerprint: finding.fingerprint(), workload_file, gap });
            }
        }
    }
    gaps
}
