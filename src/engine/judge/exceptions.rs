//! Reports expired, expiring and unused exceptions, as findings that never deny.

use crate::engine::verdict::Judged;
use crate::kubernetes::ObjectRef;
use crate::policy::{self, Action, Policies};

/// Returns a finding for each exception that has expired, is about to expire, or suppresses no finding. Admission never
/// reports these. `workloads` are all judged workloads, and `judged` are their findings.
#[must_use]
pub fn exception_findings<'a>(
    policies: &Policies,
    workloads: impl IntoIterator<Item = &'a ObjectRef>,
    judged: impl IntoIterator<Item = &'a Judged>,
) -> Vec<Judged> {
    let used = judged.into_iter().filter_map(|judged| judged.suppressed_by.as_deref());
    let mut reported = Vec::new();
    for finding in policy::report_expired_expiring_and_unused_exceptions(policies, workloads, used) {
        reported.push(Judged::new(finding, Action::Audit, None));
    }
    reported
}
