//! The data that `plimsoll report` shows.

use super::groups::GroupBy;
use super::saved::SavedReport;
use super::trend::TrendPoint;

/// A saved report, with the trend over the earlier reports.
#[derive(Debug)]
pub(crate) struct Overview<'a> {
    /// The report.
    pub(crate) report: &'a SavedReport,
    /// The property by which the report's findings are grouped.
    pub(crate) by: GroupBy,
    /// One point for this report and for each earlier report, the oldest first.
    pub(crate) trend: &'a [TrendPoint],
}
