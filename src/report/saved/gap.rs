//! Saves how far each finding is from the allowed value, so that a later report can detect that the finding got worse.

use serde::{Deserialize, Serialize};

use crate::report::RunReport;

/// Gaps are rounded to six decimals, so that they are unchanged after being written as JSON and read again.
const PRECISION: f64 = 1e6;
/// The value of `suppressedBy` for a finding that a baseline accepts.
pub(crate) const SUPPRESSED_BY_BASELINE: &str = "baseline";

/// The distance of a finding's value from the allowed value. A finding that is not about an amount has no entry.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedGap {
    pub(crate) fingerprint: String,
    pub(crate) workload_file: Option<String>,
    /// The distance as a fraction of the allowed value: 0.5 means 50% too much or 50% too little.
    pub(crate) gap: f64,
}

/// Lists each finding's distance from the allowed value. For each workload the unsuppressed findings come first, then
/// the findings that a baseline accepts, since this report may become the next baseline.
pub(super) fn list_distances_from_allowed_values(report: &RunReport) -> Vec<SavedGap> {
    let mut gaps = Vec::new();
    for reported in &report.workloads {
        let accepted =
            reported.findings.iter().filter(|checked| checked.suppressed_by() == Some(SUPPRESSED_BY_BASELINE));
        for checked in reported.findings.iter().filter(|checked| checked.is_unsuppressed()).chain(accepted) {
            let finding = checked.finding();
            let gap = (finding.gap * PRECISION).round() / PRECISION;
            if gap > 0.0 && gap.is_finite() {
                let workload_file = reported.spot.as_ref().map(|spot| spot.file.to_string());
                gaps.push(SavedGap { fingerprint: finding.fingerprint(), workload_file, gap });
            }
        }
    }
    gaps
}
