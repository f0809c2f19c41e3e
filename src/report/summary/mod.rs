//! Summarises a report: each workload's risk, the totals, the changes since an earlier report, and the most useful
//! tasks. The HTML and the text output both take their counts from here.

mod audited;
mod concern;
mod progress;
mod standing;
mod tasks;

pub(super) use self::audited::WorkloadAuditResults;
pub(super) use self::concern::{Concern, ConcernTotals, list_undercount_warnings, list_workload_concerns};
pub(crate) use self::progress::ChangesSinceReport;
pub(super) use self::standing::{WorkloadSummary, count_workloads_by_concern, summarise_workloads};
pub(super) use self::tasks::{TaskSubject, choose_most_useful_tasks};
