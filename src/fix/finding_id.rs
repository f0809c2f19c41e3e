//! The identity of a finding.

use crate::kubernetes::ObjectRef;
use crate::rules::Finding;

/// Identifies a finding by workload, rule and subject, so that it can be recognised in another rendering.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FindingId {
    pub(super) workload: ObjectRef,
    pub(super) rule: String,
    pub(super) subject: String,
}

impl FindingId {
    pub(super) fn from_finding(finding: &Finding) -> Self {
        Self { workload: finding.workload.clone(), rule: finding.rule.to_string(), subject: finding.subject.clone() }
    }
}
