//! Tells whether a finding got worse between two reports: it is more severe, or further from the allowed value. Admission
//! judges an update by the same gap.

use std::collections::{HashMap, VecDeque};

use super::pairing::{Home, home};
use super::saved::{Headroom, SavedFinding, SavedReport, SavedServer, SavedWorkload};
use crate::rules;

/// Gaps that differ by less are the same.
const TOLERANCE: f64 = 1e-7;

/// A finding and how bad it is.
#[derive(Clone, Copy)]
pub(super) struct Measured<'a> {
    pub(super) finding: &'a SavedFinding,
    /// `None` if its report was saved without gaps.
    gap: Option<f64>,
    /// For a maxmemory that does not fit its limit, the bytes that are missing. Earlier releases saved these, but no gaps.
    missing_bytes: Option<u64>,
}

/// Lists the findings that count, without the unknown facts.
pub(super) fn measure_findings(report: &SavedReport) -> Vec<Measured<'_>> {
    let mut gaps: HashMap<(&str, Option<&str>), VecDeque<f64>> = HashMap::new();
    for saved in report.sections.gaps.iter().flatten() {
        gaps.entry((saved.fingerprint.as_str(), saved.workload_file.as_deref())).or_default().push_back(saved.gap);
    }
    let workloads: HashMap<Home, &SavedWorkload> =
        report.workloads.iter().map(|saved| ((&saved.object, saved.file.as_deref()), saved)).collect();
    let mut measured = Vec::new();
    for finding in report.counted().filter(|finding| !finding.is_unknown()) {
        let key = (finding.fingerprint.as_str(), finding.workload_file.as_deref());
        let gap = gaps.get_mut(&key).and_then(VecDeque::pop_front).unwrap_or_default();
        let mut servers = workloads.get(&home(finding)).into_iter().flat_map(|saved| &saved.servers);
        let server = servers.find(|server| is_about_excess(finding, server));
        measured.push(Measured {
            finding,
            gap: report.sections.gaps.is_some().then_some(gap),
            missing_bytes: server.and_then(SavedServer::missing_bytes),
        });
    }
    measured
}

/// Returns true if a finding points at a maxmemory that the server's limit can't hold.
fn is_about_excess(finding: &SavedFinding, server: &SavedServer) -> bool {
    let Some(origin) = &server.maxmemory_origin else { return false };
    let place = (&finding.object, &finding.at, finding.inner.map(|inner| inner.line));
    server.headroom() == Headroom::Overfull && place == (&origin.object, &origin.at, origin.line)
}

/// Returns true if a finding is about what a running server said.
pub(super) fn is_live(finding: &SavedFinding) -> bool {
    rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live")
}

impl Measured<'_> {
    pub(super) fn is_worse_than(&self, before: &Self) -> bool {
        // The figures of a running server change by themselves.
        if self.finding.severity != before.finding.severity || is_live(self.finding) {
            return self.finding.severity > before.finding.severity;
        }
        match before.gap.zip(self.gap) {
            Some((before, now)) => now > before + TOLERANCE * before.max(1.0),
            None => before.missing_bytes.zip(self.missing_bytes).is_some_and(|(before, now)| now > before),
        }
    }
}
