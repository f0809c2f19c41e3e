//! Lists the findings of a run for its saved report.

use std::collections::BTreeSet;

use super::finding::SavedFinding;
use crate::engine::MessageWithAssumptions;
use crate::report::RunReport;
use crate::report::gate::Counting;

/// The facts of a finding that formats need, and for which neither the released [`SavedFinding`] nor the file has a field.
#[derive(Debug, Clone)]
pub(in crate::report) struct UnsavedFacts {
    /// Its position in [`RunReport::all`].
    pub(in crate::report) position_in_run: usize,
    pub(super) assumed: Option<MessageWithAssumptions>,
}

/// Lists the findings, the fatal ones first, with their facts and the ways in which they count.
pub(super) fn list_findings(report: &RunReport) -> (Vec<SavedFinding>, Vec<UnsavedFacts>, Vec<Counting>) {
    let of_workloads =
        report.workloads.iter().flat_map(|it| it.findings.iter().map(move |found| (found, it.spot.as_ref())));
    let mut all = Vec::new();
    for (found, spot) in of_workloads.chain(report.exceptions.iter().map(|found| (found, None))) {
        let facts = UnsavedFacts { position_in_run: all.len(), assumed: found.weighed.assumed.clone() };
        all.push((SavedFinding::new(found, spot), facts, Counting::new(found.weighed.fail_adjustments)));
    }
    all.sort_by_cached_key(|(finding, ..)| !finding.is_fatal());
    all.into_iter().collect()
}

/// Lists the fingerprints whose findings are all advisory. Two environments may share a fingerprint.
pub(super) fn list_advisory(report: &RunReport) -> BTreeSet<String> {
    let mut advisory = BTreeSet::new();
    for found in report.all() {
        if found.is_advisory() {
            advisory.insert(found.finding().fingerprint());
        }
    }
    for found in report.all() {
        if !advisory.is_empty() && !found.is_advisory() {
            advisory.remove(&found.finding().fingerprint());
        }
    }
    advisory
}
