//! Counts the findings of a saved report as the text of its run did: those with one cause count once.

use std::collections::HashMap;

use super::RunReport;
use super::numbered::{Numbered, number};
use super::repeats::Repeats;
use super::saved::{BySeverity, SavedFinding, SavedReport};

/// The longest chain: a finding follows from another, which repeats one of another role, of another overlay. A file may hold a circle.
const MAX_LINKS: usize = 8;

/// The findings of a report that are counted with another.
pub(super) struct Tally<'a> {
    report: &'a SavedReport,
    /// For each finding, the position of that other.
    links: Vec<Option<usize>>,
}

/// Findings that count as one.
pub(super) struct Counted<'a> {
    /// The cause, or the first of several alike.
    pub(super) lead: &'a SavedFinding,
    pub(super) others: Vec<&'a SavedFinding>,
    position: usize,
}

impl<'a> Tally<'a> {
    pub(super) fn new(report: &'a SavedReport) -> Self {
        if report.counted_with.iter().any(Option::is_some) {
            return Self { report, links: report.counted_with.clone() };
        }
        // Report objects and the files of earlier releases don't say it.
        let mut known = number(&report.findings, 0);
        known.retain(|finding| finding.counts() && !finding.is_unknown());
        let repeats = Repeats::of_saved(&known).with_saved_causes(report, &report.group_findings());
        Self { report, links: (0..report.findings.len()).map(|position| repeats.find_earlier(position)).collect() }
    }

    /// Folds some findings of the report, and leaves out those that are suppressed.
    pub(super) fn fold(&self, findings: &[Numbered<'a, SavedFinding>]) -> Vec<Counted<'a>> {
        let mut counting: Vec<_> = findings.iter().filter(|finding| finding.counts()).collect();
        counting.sort_by_key(|finding| follow(&self.links, finding.position).count());
        let mut by_root: HashMap<usize, Counted> = HashMap::new();
        for &Numbered { position, item } in counting {
            let root = follow(&self.links, position).last().unwrap_or(position);
            by_root.entry(root).and_modify(|counted| counted.others.push(item)).or_insert(Counted {
                lead: item,
                others: Vec::new(),
                position,
            });
        }
        let mut folded: Vec<Counted> = by_root.into_values().collect();
        folded.sort_by_key(|counted| counted.position);
        folded
    }

    pub(super) fn count_all(&self) -> Counts {
        Counts::of(&self.fold(&number(&self.report.findings, 0)))
    }
}

/// Lists the positions of the findings that one is counted with, the nearest first.
fn follow(links: &[Option<usize>], position: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(position), |position| *links.get(*position)?).skip(1).take(MAX_LINKS)
}

/// The numbers that people are shown.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Counts {
    /// Without unknown facts.
    pub(super) known: BySeverity,
    pub(super) unknown: usize,
}

impl Counts {
    pub(super) fn of(folded: &[Counted]) -> Self {
        let mut counts = Self::default();
        for Counted { lead, .. } in folded {
            if lead.is_unknown() {
                counts.unknown += 1;
            } else {
                counts.known.add(lead.severity);
            }
        }
        counts
    }

    /// Lists words such as `3 high`, without zeros.
    pub(super) fn describe_known(self) -> Vec<String> {
        let BySeverity { high, medium, low, info } = self.known;
        let counts = [(high, "high"), (medium, "medium"), (low, "low"), (info, "info")];
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, name)| format!("{count} {name}")).collect()
    }
}

impl SavedReport {
    /// Records which findings the text of the run counts with another.
    pub(super) fn link_findings(&mut self, run: &RunReport) {
        let repeats = Repeats::of_totals(run);
        let in_run = || self.unsaved.iter().map(|facts| facts.position_in_run);
        let positions: HashMap<usize, usize> = in_run().zip(0..).collect();
        self.counted_with = in_run().map(|position| positions.get(&repeats.find_earlier(position)?).copied()).collect();
    }

    /// Returns the links among the findings at these positions, once the others are gone.
    pub(super) fn narrow_links(&self, kept: &[usize]) -> Vec<Option<usize>> {
        let positions: HashMap<usize, usize> = kept.iter().copied().zip(0..).collect();
        let mut order = kept.to_vec();
        order.sort_by_key(|position| follow(&self.counted_with, *position).count());
        let (mut leads, mut links) = (HashMap::new(), HashMap::new());
        for position in order {
            let root = follow(&self.counted_with, position).last().unwrap_or(position);
            let lead = *leads.entry(root).or_insert(position);
            let nearest = follow(&self.counted_with, position).find(|other| positions.contains_key(other));
            if lead != position {
                links.insert(position, nearest.unwrap_or(lead));
            }
        }
        kept.iter().map(|position| positions.get(links.get(position)?).copied()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_circle_or_a_position_beyond_the_end_is_followed_only_so_far() {
        assert_eq!(follow(&[Some(1), Some(0)], 0).count(), MAX_LINKS);
        assert_eq!(follow(&[Some(9)], 0).collect::<Vec<_>>(), [9]);
        assert_eq!(follow(&[None, Some(0), Some(1)], 2).collect::<Vec<_>>(), [1, 0]);
    }
}
