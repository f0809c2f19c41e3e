//! Counts the findings of a saved report by namespace, rule, severity or label.

use std::collections::{BTreeMap, BTreeSet};

use super::numbered::{Numbered, attach_positions};
use super::saved::{BySeverity, SavedFinding, SavedReport};
use super::tally::{DisplayedFindingCounts, FindingCounter};
use crate::kubernetes::ObjectRef;

/// The property by which findings are grouped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum GroupBy {
    /// The namespace of the workload.
    Namespace,
    /// The rule of the finding.
    Rule,
    /// The severity of the finding.
    Severity,
    /// The value of this label on the workload, or else on its Namespace. An owner or team label is typical.
    Label(String),
}

/// The counts for the findings that share a namespace, rule, severity or label value.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Group {
    /// The value that the findings share; empty if the namespace or label is missing.
    pub(crate) name: String,
    /// The number of workloads that the findings affect.
    pub(crate) workloads: usize,
    /// The number of findings of each severity. Findings with one cause count once.
    pub(crate) findings: BySeverity,
}

impl GroupBy {
    /// Returns the heading of the table column that lists the groups.
    #[must_use]
    pub(crate) fn title(&self) -> &str {
        match self {
            Self::Namespace => "namespace",
            Self::Rule => "rule",
            Self::Severity => "severity",
            Self::Label(key) => key,
        }
    }

    fn group_name_for_finding<'a>(&self, finding: &'a SavedFinding, label_value: &'a str) -> &'a str {
        match self {
            Self::Namespace => &finding.workload.namespace,
            Self::Rule => &finding.rule,
            Self::Severity => finding.severity.name(),
            Self::Label(_) => label_value,
        }
    }
}

/// Groups and counts the findings, the worst group first. Suppressed findings and unknown facts are not counted.
#[must_use]
pub(crate) fn group(report: &SavedReport, group_by: &GroupBy) -> Vec<Group> {
    let mut groups: BTreeMap<&str, Vec<Numbered<SavedFinding>>> = BTreeMap::new();
    let tally = FindingCounter::new(report);
    for (finding, label) in
        attach_positions(&report.findings, 0).into_iter().zip(report.list_label_value_of_each_finding(group_by.title()))
    {
        if finding.counts() && !finding.is_unknown() {
            groups.entry(group_by.group_name_for_finding(finding.item, label)).or_default().push(finding);
        }
    }
    let totals = tally.count_all_findings().known;
    let mut rows = Vec::with_capacity(groups.len());
    for (name, members) in groups {
        let objects: BTreeSet<&ObjectRef> = members.iter().map(|finding| &finding.item.workload).collect();
        let mut findings = DisplayedFindingCounts::from_cause_groups(&tally.group_by_cause(&members)).known;
        if *group_by == GroupBy::Severity {
            // A finding that is a consequence of a more severe finding is counted only in the row of that higher
            // severity.
            findings = BySeverity {
                high: findings.high.min(totals.high),
                medium: findings.medium.min(totals.medium),
                low: findings.low.min(totals.low),
                info: findings.info.min(totals.info),
            };
        }
        rows.push(Group { name: name.to_owned(), workloads: objects.len(), findings });
    }
    rows.sort_by_key(|group| std::cmp::Reverse(group.findings));
    rows
}
