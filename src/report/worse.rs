//! Decides whether a finding got worse between two reports: its severity rose, or its gap (the distance from the
//! allowed value) grew. Admission judges an update by the same gap.

use std::collections::{HashMap, VecDeque};

use super::pairing::{WorkloadAndFile, workload_and_file_of};
use super::saved::{Headroom, SavedFinding, SavedReport, SavedServer, SavedWorkload};
use crate::rules;

/// The relative difference below which two distances from the allowed value count as equal.
const TOLERANCE: f64 = 1e-7;

/// A finding with its gap: the distance between its value and the allowed value.
#[derive(Clone, Copy)]
pub(super) struct FindingWithDeviation<'a> {
    pub(super) finding: &'a SavedFinding,
    /// The distance from the allowed value; `None` if the report was saved without these distances.
    gap: Option<f64>,
    /// The bytes by which the memory limit is too small for the maxmemory. Earlier releases saved these, but no `gap`.
    missing_bytes: Option<u64>,
}

/// Lists the unsuppressed findings with their distances from the allowed values. Unknown facts are omitted.
pub(super) fn list_findings_with_deviation_from_allowed(report: &SavedReport) -> Vec<FindingWithDeviation<'_>> {
    let mut gaps: HashMap<(&str, Option<&str>), VecDeque<f64>> = HashMap::new();
    for saved in report.sections.gaps.iter().flatten() {
        gaps.entry((saved.fingerprint.as_str(), saved.workload_file.as_deref())).or_default().push_back(saved.gap);
    }
    let workloads: HashMap<WorkloadAndFile, &SavedWorkload> =
        report.workloads.iter().map(|saved| ((&saved.object, saved.file.as_deref()), saved)).collect();
    let mut measured = Vec::new();
    for finding in report.counted().filter(|finding| !finding.is_unknown()) {
        let key = (finding.fingerprint.as_str(), finding.workload_file.as_deref());
        let gap = gaps.get_mut(&key).and_then(VecDeque::pop_front).unwrap_or_default();
        let mut servers = workloads.get(&workload_and_file_of(finding)).into_iter().flat_map(|saved| &saved.servers);
        let server = servers.find(|server| is_about_oversized_maxmemory(finding, server));
        measured.push(FindingWithDeviation {
            finding,
            gap: report.sections.gaps.is_some().then_some(gap),
            missing_bytes: server.and_then(SavedServer::missing_bytes),
        });
    }
    measured
}

/// Returns true if a finding points at a maxmemory that is too large for the server's memory limit.
fn is_about_oversized_maxmemory(finding: &SavedFinding, server: &SavedServer) -> bool {
    let Some(origin) = &server.maxmemory_origin else { return false };
    let place = (&finding.object, &finding.at, finding.inner.map(|inner| inner.line));
    server.headroom() == Headroom::Overfull && place == (&origin.object, &origin.at, origin.line)
}

/// Returns true if a finding comes from the replies of a running server.
pub(super) fn is_about_running_server(finding: &SavedFinding) -> bool {
    rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live")
}

impl FindingWithDeviation<'_> {
    pub(super) fn is_worse_than(&self, before: &Self) -> bool {
        // For a running server only the severity is compared, since its figures change on their own.
        if self.finding.severity != before.finding.severity || is_about_running_server(self.finding) {
            return self.finding.severity > before.finding.severity;
        }
        match before.gap.zip(self.gap) {
            Some((before, now)) => now > before + TOLERANCE * before.max(1.0),
            None => before.missing_bytes.zip(self.missing_bytes).is_some_and(|(before, now)| now > before),
        }
    }
}
