//! Counts the total, new and fixed findings over a series of saved reports.

use jiff::Timestamp;

use super::difference::{DiffStatus, Difference};
use super::saved::{BySeverity, SavedReport};
use super::summary::{Concern, count_workloads_by_concern, summarise_workloads};
use super::tally::{DisplayedFindingCounts, FindingCounter};

/// The counts of one report in a series of reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TrendPoint {
    /// The time at which the report was made.
    pub(crate) time: Timestamp,
    /// The number of Redis workloads.
    pub(crate) workloads: usize,
    /// The number of workloads that will be OOM-killed as their data grows.
    pub(crate) deadly: usize,
    /// The number of findings of each severity; `info` also includes the unknown facts.
    pub(crate) findings: BySeverity,
    /// The number of findings that the previous report did not have; `None` for the first report.
    pub(crate) new: Option<usize>,
    /// The number of findings that were fixed since the previous report; `None` for the first report.
    pub(crate) fixed: Option<usize>,
}

impl TrendPoint {
    /// Returns one point for each of `reports`, which must be sorted by time.
    #[must_use]
    pub(crate) fn of_all<'a>(reports: impl IntoIterator<Item = &'a SavedReport>) -> Vec<Self> {
        let mut points = Vec::new();
        let mut before: Option<&SavedReport> = None;
        for report in reports {
            let difference = before.map(|before| Difference::new(before, report));
            let count = |status| difference.as_ref().map(|difference| difference.of(status).count());
            let DisplayedFindingCounts { known, unknown } = FindingCounter::new(report).count_all_findings();
            points.push(Self {
                time: report.time,
                workloads: report.summary.workloads,
                deadly: count_workloads_by_concern(report, &summarise_workloads(report))
                    .count_workloads_with(Concern::OutOfMemory),
                findings: BySeverity { info: known.info + unknown, ..known },
                new: count(DiffStatus::New),
                fixed: count(DiffStatus::Fixed),
            });
            before = Some(report);
        }
        points
    }
}
