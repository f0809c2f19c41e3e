//! The findings of a whole cluster at one moment: one report for each Redis workload that has findings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::report_object::ReportObject;
use crate::rules::{RuleId, Severity};

/// The number of consecutive query rounds in which a finding or diagnosis of a running server must appear before it is
/// reported.
pub(super) const ROUNDS_TO_CONFIRM: u32 = 2;
/// The number of consecutive query rounds without a reported finding or diagnosis after which it is removed.
pub(super) const ROUNDS_TO_CLEAR: u32 = 3;

/// The namespace and the name of a report object.
pub(super) type NamespacedReportName = (String, String);

/// The result of one audit pass: the reports that the cluster should have, and the counts for the metrics.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ClusterFindings {
    pub(super) reports: BTreeMap<NamespacedReportName, Arc<ReportObject>>,
    /// The kinds of workloads that could not be listed. Their stored reports are not deleted.
    pub(super) unread_kinds: BTreeSet<&'static str>,
    /// The reports of workloads that may or may not be Redis, because some kind is unreadable. They are not deleted.
    pub(super) undecided_reports: BTreeSet<NamespacedReportName>,
    pub(super) workloads: usize,
    pub(super) counts: BTreeMap<FindingCountKey, usize>,
}

/// The key by which findings are counted. Keys sort by severity first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FindingCountKey {
    pub(super) severity: Severity,
    pub(super) rule: RuleId,
    pub(super) namespace: String,
}
