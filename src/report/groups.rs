//! Saved findings, counted by what people ask about: where, what, how bad, whose.

use std::collections::{BTreeMap, BTreeSet};

use super::numbered::{Numbered, number};
use super::saved::{BySeverity, SavedFinding, SavedReport};
use super::tally::{Counts, Tally};
use crate::kubernetes::ObjectRef;

/// What findings are counted by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupBy {
    /// The namespace of the workload.
    Namespace,
    /// The rule.
    Rule,
    /// The severity.
    Severity,
    /// A label of the workload or else of its Namespace, such as that of its owner.
    Label(String),
}

/// Findings that have something in common.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// What they have in common; empty where it is not there.
    pub name: String,
    /// How many workloads they affect.
    pub workloads: usize,
    /// How many there are. Those with one cause count once.
    pub findings: BySeverity,
}

impl GroupBy {
    /// The head of its column.
    #[must_use]
    pub fn title(&self) -> &str {
        match self {
            Self::Namespace => "namespace",
            Self::Rule => "rule",
            Self::Severity => "severity",
            Self::Label(key) => key,
        }
    }

    fn name<'a>(&self, finding: &'a SavedFinding, label: &'a str) -> &'a str {
        match self {
            Self::Namespace => &finding.workload.namespace,
            Self::Rule => &finding.rule,
            Self::Severity => finding.severity.name(),
            Self::Label(_) => label,
        }
    }
}

/// The groups of what counts, the worst first. What could not be seen is counted nowhere.
#[must_use]
pub fn group(report: &SavedReport, by: &GroupBy) -> Vec<Group> {
    let mut groups: BTreeMap<&str, Vec<Numbered<SavedFinding>>> = BTreeMap::new();
    let tally = Tally::new(report);
    for (finding, label) in number(&report.findings, 0).into_iter().zip(report.label_findings(by.title())) {
        if finding.counts() && !finding.is_unknown() {
            groups.entry(by.name(finding.item, label)).or_default().push(finding);
        }
    }
    let totals = tally.count_all().known;
    let mut all = Vec::with_capacity(groups.len());
    for (name, members) in groups {
        let objects: BTreeSet<&ObjectRef> = members.iter().map(|finding| &finding.item.workload).collect();
        let mut findings = Counts::of(&tally.fold(&members)).known;
        if *by == GroupBy::Severity {
            // A finding that follows from a worse one is counted in the row of that.
            findings = BySeverity {
                high: findings.high.min(totals.high),
                medium: findings.medium.min(totals.medium),
                low: findings.low.min(totals.low),
                info: findings.info.min(totals.info),
            };
        }
        all.push(Group { name: name.to_owned(), workloads: objects.len(), findings });
    }
    all.sort_by_key(|group| std::cmp::Reverse(group.findings));
    all
}
