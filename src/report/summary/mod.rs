//! Summarises a report: each workload's risk, the totals, the changes since an earlier report, and the most useful
//! tasks. The HTML and the text output both take their counts from here.

mod audited;
mod concern;
mod progress;
mod standing;
mod tasks;

pub(super) use self::audited::Audited;
pub(super) use self::concern::{Concern, Totals, list_caveats, list_concerns};
pub(crate) use self::progress::Progress;
pub(super) use self::standing::{Standing, count_totals, list_standings};
pub(super) use self::tasks::{TaskSubject, choose_tasks};
