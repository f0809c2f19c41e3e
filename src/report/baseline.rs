//! Findings that were saved earlier and accepted, so that only new and worse ones fail a run.

use std::collections::HashSet;

use super::difference::{DiffStatus, Difference};
use super::gained_namespaces::GainedNamespaces;
use super::run::RunReport;
use super::saved::{SUPPRESSED_BY_BASELINE, SavedReport};

pub(crate) struct Baseline(SavedReport);

impl Baseline {
    pub(crate) fn new(mut report: SavedReport) -> Self {
        // A report that was made with a baseline may itself become the next baseline, so the findings that the old
        // baseline suppressed must count again.
        for finding in &mut report.findings {
            finding.suppressed_by.take_if(|suppressor| suppressor == SUPPRESSED_BY_BASELINE);
        }
        Self(report)
    }

    /// Suppresses the findings of `report` that the baseline contains, unless they became worse.
    pub(crate) fn suppress_accepted_findings(&self, report: &mut RunReport) {
        let accepted = self.find_accepted_positions(report);
        let findings =
            report.workloads.iter_mut().flat_map(|workload| &mut workload.findings).chain(&mut report.exceptions);
        for (position, finding) in findings.enumerate() {
            if accepted.contains(&position) {
                finding.judged.suppressed_by = Some(SUPPRESSED_BY_BASELINE.to_owned());
            }
        }
    }

    /// Returns the positions in [`RunReport::all_findings`] of the findings that the baseline accepts.
    fn find_accepted_positions(&self, report: &RunReport) -> HashSet<usize> {
        let unknown = self.0.findings.iter().filter(|finding| finding.is_unknown());
        let unknown: HashSet<&str> = unknown.map(|finding| finding.fingerprint.as_str()).collect();
        let current = SavedReport::from_run_report(report, self.0.time);
        let gained = GainedNamespaces::new(&self.0, &current);
        // `Difference::findings` begins with the findings of `current`, in their order, without suppressed findings and
        // unknown facts.
        let mut compared = Difference::new(&self.0, &current).findings.into_iter();
        let mut accepted = HashSet::new();
        for finding in &current.findings {
            if !finding.counts() {
                continue;
            }
            let is_accepted = if finding.is_unknown() {
                unknown.contains(gained.fingerprint(finding))
            } else {
                compared.next().is_some_and(|compared| compared.status == DiffStatus::Unchanged)
            };
            if is_accepted {
                accepted.extend(finding.position_in_run);
            }
        }
        accepted
    }
}
