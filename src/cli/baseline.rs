//! Findings that were saved earlier and accepted, so that only new and worse ones fail a run.

use std::collections::HashSet;
use std::path::Path;

use jiff::Timestamp;

use super::args::links::refuse_links_out;
use super::failure::Failure;
use super::report::read_report;
use crate::report::{BASELINE, DiffStatus, Difference, RunReport, SavedFinding, SavedReport};

pub(super) struct Baseline(SavedReport);

impl Baseline {
    pub(super) fn read(file: &Path) -> Result<Self, Failure> {
        refuse_links_out([&file.to_owned()])?;
        if !file.exists() {
            let help = "create it with `plimsoll check PATH --no-baseline -o json=FILE`";
            return Err(Failure::Usage(format!("{}: the baseline does not exist; {help}", file.display())));
        }
        let mut saved = read_report(file)?;
        // A report that was made with a baseline may be the next baseline.
        for finding in &mut saved.findings {
            finding.suppressed_by.take_if(|by| by == BASELINE);
        }
        Ok(Self(saved))
    }

    /// Suppresses the findings that the baseline holds, unless they became worse.
    pub(super) fn apply(&self, report: &mut RunReport) {
        let current = SavedReport::of_run(report, Timestamp::now());
        let difference = Difference::new(&self.0, &current);
        // By address: two overlays may have findings with one fingerprint.
        let unchanged: HashSet<*const SavedFinding> =
            difference.of(DiffStatus::Unchanged).map(std::ptr::from_ref).collect();
        let unknown = self.0.findings.iter().filter(|finding| finding.is_unknown());
        let unknown: HashSet<&str> = unknown.map(|finding| finding.fingerprint.as_str()).collect();
        let all = report.workloads.iter_mut().flat_map(|workload| &mut workload.findings).chain(&mut report.exceptions);
        for (found, saved) in all.zip(&current.findings) {
            if unchanged.contains(&std::ptr::from_ref(saved)) || unknown.contains(saved.fingerprint.as_str()) {
                found.weighed.judged.suppressed_by.get_or_insert_with(|| BASELINE.to_owned());
            }
        }
    }
}
