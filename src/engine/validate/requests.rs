//! Findings on memory requests that are not raised because the workload runs.

use crate::engine::capacity::running::Running;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::patch::ownership::Record;
use crate::policy::{Policy, Replaces};
use crate::rules::Finding;

/// Adds to these findings why their fixes were withheld, and returns those that are warned of at most.
pub(super) fn explain_kept_requests(policy: &Policy, review: &Review, findings: &mut [Finding]) -> Vec<Finding> {
    // Under `replaces: deny` no request is raised anyway, and the ratchet alone decides.
    let applies = review.kind == RequestKind::Workload && policy.replaces != Replaces::Deny && !findings.is_empty();
    let Some(stored) = review.past.object.as_deref().filter(|_| applies) else { return Vec::new() };
    let new = &*review.request.object;
    let revision = Record::revision_returned_to(stored, new);
    let running = Running::new(policy, stored, new, revision.as_ref());
    running.withhold(findings, new);
    findings.iter().filter(|finding| !review.past.is_forgeable && running.excuses(finding, new)).cloned().collect()
}
