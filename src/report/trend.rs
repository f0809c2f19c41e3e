//! How findings came and went over several saved reports.

use jiff::Timestamp;

use super::difference::{DiffStatus, Difference};
use super::saved::{BySeverity, SavedReport};
use super::summary::{Concern, count_totals, list_standings};
use super::tally::{Counts, Tally};

/// One report among those before and after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrendPoint {
    /// When it was made.
    pub time: Timestamp,
    /// Redis workloads.
    pub workloads: usize,
    /// Those that are killed as their data grow.
    pub deadly: usize,
    /// Findings of each severity; `info` holds what could not be seen, too.
    pub findings: BySeverity,
    /// Findings that the report before did not have; nothing for the first.
    pub new: Option<usize>,
    /// Findings that were fixed since the report before; nothing for the first.
    pub fixed: Option<usize>,
}

impl TrendPoint {
    /// The points of reports in the order of their time.
    #[must_use]
    pub fn of_all<'a>(reports: impl IntoIterator<Item = &'a SavedReport>) -> Vec<Self> {
        let mut points = Vec::new();
        let mut before: Option<&SavedReport> = None;
        for report in reports {
            let difference = before.map(|before| Difference::new(before, report));
            let count = |status| difference.as_ref().map(|difference| difference.of(status).count());
            let Counts { known, unknown } = Tally::new(report).count_all();
            points.push(Self {
                time: report.time,
                workloads: report.summary.workloads,
                deadly: count_totals(report, &list_standings(report)).count(Concern::OutOfMemory),
                findings: BySeverity { info: known.info + unknown, ..known },
                new: count(DiffStatus::New),
                fixed: count(DiffStatus::Fixed),
            });
            before = Some(report);
        }
        points
    }
}
