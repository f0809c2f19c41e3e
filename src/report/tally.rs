//! Counts the findings of a saved report as the run's text output did: findings with the same cause count once.

use std::collections::HashMap;

use super::RunReport;
use super::numbered::{Numbered, attach_positions};
use super::repeats::RepeatedFindings;
use super::saved::{BySeverity, SavedFinding, SavedReport};

/// The maximum number of links followed from a finding to its cause. A real chain is short (to the cause, then to its
/// repeat in another role, then in another overlay), but a saved file may contain a cycle.
const MAX_LINKS: usize = 8;

/// Counts the findings of a saved report, merging those that have the same cause.
pub(super) struct FindingCounter<'a> {
    report: &'a SavedReport,
    /// For each finding, the index of the finding with which it is counted; `None` if it counts on its own.
    links: Vec<Option<usize>>,
}

/// A group of findings that have the same cause, and so count as one finding.
pub(super) struct FindingsWithSameCause<'a> {
    /// The finding that represents the group: the cause, or the first of several equal findings.
    pub(super) lead: &'a SavedFinding,
    pub(super) others: Vec<&'a SavedFinding>,
    position: usize,
}

impl<'a> FindingCounter<'a> {
    pub(super) fn new(report: &'a SavedReport) -> Self {
        let links = report.list_cause_links();
        if links.iter().any(Option::is_some) {
            return Self { report, links };
        }
        // A cluster's report objects and the files of earlier releases store no links between findings, so the links
        // are computed here.
        let mut known = attach_positions(&report.findings, 0);
        known.retain(|finding| finding.counts() && !finding.is_unknown());
        let repeats = RepeatedFindings::find_among_saved(&known)
            .with_saved_findings_merged_by_cause(&report.group_findings_by_workload());
        Self {
            report,
            links: (0..report.findings.len())
                .map(|position| repeats.find_first_occurrence_position(position))
                .collect(),
        }
    }

    /// Groups `findings`, which belong to the report, by cause. Suppressed findings are omitted.
    pub(super) fn group_by_cause(&self, findings: &[Numbered<'a, SavedFinding>]) -> Vec<FindingsWithSameCause<'a>> {
        let mut unsuppressed: Vec<_> = findings.iter().filter(|finding| finding.counts()).collect();
        unsuppressed.sort_by_key(|finding| follow_cause_links(&self.links, finding.position).count());
        let mut by_root: HashMap<usize, FindingsWithSameCause> = HashMap::new();
        for &Numbered { position, item } in unsuppressed {
            let root = follow_cause_links(&self.links, position).last().unwrap_or(position);
            by_root.entry(root).and_modify(|group| group.others.push(item)).or_insert(FindingsWithSameCause {
                lead: item,
                others: Vec::new(),
                position,
            });
        }
        let mut groups: Vec<FindingsWithSameCause> = by_root.into_values().collect();
        groups.sort_by_key(|group| group.position);
        groups
    }

    pub(super) fn count_all_findings(&self) -> DisplayedFindingCounts {
        DisplayedFindingCounts::from_cause_groups(&self.group_by_cause(&attach_positions(&self.report.findings, 0)))
    }
}

/// Lists the indexes of the findings with which the finding at `position` is counted, the nearest link first.
fn follow_cause_links(links: &[Option<usize>], position: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(position), |position| *links.get(*position)?).skip(1).take(MAX_LINKS)
}

/// The numbers of findings that a report displays, after findings with the same cause are merged.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DisplayedFindingCounts {
    /// The number of findings of each severity, excluding unknown facts.
    pub(super) known: BySeverity,
    pub(super) unknown: usize,
}

impl DisplayedFindingCounts {
    pub(super) fn from_cause_groups(groups: &[FindingsWithSameCause]) -> Self {
        let mut counts = Self::default();
        for FindingsWithSameCause { lead, .. } in groups {
            if lead.is_unknown() {
                counts.unknown += 1;
            } else {
                counts.known.add(lead.severity);
            }
        }
        counts
    }

    /// Lists a phrase such as `3 high` for each severity that has findings.
    pub(super) fn format_counts_by_severity(self) -> Vec<String> {
        let BySeverity { high, medium, low, info } = self.known;
        let counts = [(high, "high"), (medium, "medium"), (low, "low"), (info, "info")];
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, name)| format!("{count} {name}")).collect()
    }
}

impl RunReport {
    /// Lists, for each position in `order`, the index in `order` of the finding with which the text output counts it.
    pub(super) fn list_cause_links_in_order(&self, order: &[usize]) -> Vec<Option<usize>> {
        let repeats = RepeatedFindings::find_for_counting_totals(self);
        let indexes: HashMap<usize, usize> = order.iter().copied().zip(0..).collect();
        order.iter().map(|position| indexes.get(&repeats.find_first_occurrence_position(*position)?).copied()).collect()
    }
}

impl SavedReport {
    fn list_cause_links(&self) -> Vec<Option<usize>> {
        self.findings.iter().map(|finding| finding.counted_with).collect()
    }

    /// Returns the new value of `counted_with` after all findings except those at `kept_positions` are removed.
    pub(super) fn reindex_cause_links_for_kept_findings(&self, kept_positions: &[usize]) -> Vec<Option<usize>> {
        let positions: HashMap<usize, usize> = kept_positions.iter().copied().zip(0..).collect();
        let old_links = self.list_cause_links();
        let mut order = kept_positions.to_vec();
        order.sort_by_key(|position| follow_cause_links(&old_links, *position).count());
        let (mut leads, mut links) = (HashMap::new(), HashMap::new());
        for position in order {
            let root = follow_cause_links(&old_links, position).last().unwrap_or(position);
            let lead = *leads.entry(root).or_insert(position);
            let nearest = follow_cause_links(&old_links, position).find(|other| positions.contains_key(other));
            if lead != position {
                links.insert(position, nearest.unwrap_or(lead));
            }
        }
        kept_positions.iter().map(|position| positions.get(links.get(position)?).copied()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stops_following_links_in_a_cycle_or_beyond_the_end() {
        assert_eq!(follow_cause_links(&[Some(1), Some(0)], 0).count(), MAX_LINKS);
        assert_eq!(follow_cause_links(&[Some(9)], 0).collect::<Vec<_>>(), [9]);
        assert_eq!(follow_cause_links(&[None, Some(0), Some(1)], 2).collect::<Vec<_>>(), [1, 0]);
    }
}
