//! The changes between two saved reports. Findings are matched by fingerprint and workload, not by line.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ptr;

use serde::Serialize;

use super::gate::Gate;
use super::numbered::{Numbered, number};
use super::pairing::{Home, home, pair_workloads};
use super::saved::{SavedFinding, SavedReport};
use super::worse::{is_live, measure_findings};
use crate::rules::Severity;

/// The change of a finding from an earlier report to a later report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DiffStatus {
    /// The finding was absent from the earlier report, or did not count there.
    New,
    /// The finding is now more severe, or further from the allowed value, than in the earlier report.
    Worse,
    /// The finding is gone, and everything needed to confirm that was visible.
    Fixed,
    /// The finding is suppressed in the later report.
    Suppressed,
    /// The finding's workload is not in the later report.
    Gone,
    /// The finding is no longer reported but may still apply, because a fact about its workload is now unknown.
    Unseen,
    /// The finding is in both reports, and is no worse in the later report.
    Unchanged,
}

/// A finding and its status in the comparison of two reports.
#[derive(Debug, Serialize)]
pub struct Compared<'a> {
    /// The change of the finding from the earlier report to the later report.
    pub status: DiffStatus,
    /// The finding from the later report, or from the earlier report if the later report lacks it.
    pub finding: &'a SavedFinding,
}

/// The comparison of two reports: each finding that counts in either report, with its status.
#[derive(Debug)]
pub struct Difference<'a> {
    /// The earlier report.
    pub old: &'a SavedReport,
    /// The later report.
    pub new: &'a SavedReport,
    /// The findings of the later report in their order, followed by those that only the earlier report has.
    pub findings: Vec<Compared<'a>>,
}

impl DiffStatus {
    /// All statuses, in output order.
    pub const ALL: [Self; 7] =
        [Self::New, Self::Worse, Self::Fixed, Self::Suppressed, Self::Gone, Self::Unseen, Self::Unchanged];

    /// Returns the name of the status, as every output format prints it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Worse => "worse",
            Self::Fixed => "fixed",
            Self::Suppressed => "suppressed",
            Self::Gone => "gone",
            Self::Unseen => "unseen",
            Self::Unchanged => "unchanged",
        }
    }

    /// Returns the heading of the section that lists the findings with this status.
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::New => "New",
            Self::Worse => "Worse than before",
            Self::Fixed => "Fixed",
            Self::Suppressed => "Suppressed since",
            Self::Gone => "Gone with their workloads",
            Self::Unseen => "Possibly still there: the workload could not be checked in full",
            Self::Unchanged => "Unchanged",
        }
    }
}

impl<'a> Difference<'a> {
    /// Compares two reports.
    #[must_use]
    pub fn new(old: &'a SavedReport, new: &'a SavedReport) -> Self {
        let later = Later::of(old, new);
        let before = measure_findings(old);
        // Each value is a queue of indices into `before`, because one file may contain a workload several times, as the
        // base of several overlays does.
        let mut unmatched: HashMap<Key, VecDeque<usize>> = HashMap::new();
        for (index, measured) in before.iter().enumerate() {
            if let Some(home) = later.find_home(measured.finding) {
                unmatched.entry(key(measured.finding, home)).or_default().push_back(index);
            }
        }
        let mut findings = Vec::new();
        let mut matched: HashSet<usize> = HashSet::new();
        for now in measure_findings(new) {
            let index = unmatched.get_mut(&key(now.finding, home(now.finding))).and_then(VecDeque::pop_front);
            matched.extend(index);
            let status = match index.and_then(|index| before.get(index)) {
                None => DiffStatus::New,
                Some(before) if now.is_worse_than(before) => DiffStatus::Worse,
                Some(_) => DiffStatus::Unchanged,
            };
            findings.push(Compared { status, finding: now.finding });
        }
        for (index, measured) in before.iter().enumerate() {
            if !matched.contains(&index) {
                findings.push(Compared { status: later.status(measured.finding), finding: measured.finding });
            }
        }
        Self { old, new, findings }
    }

    /// Returns the findings that have `status`.
    pub fn of(&self, status: DiffStatus) -> impl Iterator<Item = &'a SavedFinding> {
        self.findings.iter().filter(move |compared| compared.status == status).map(|compared| compared.finding)
    }

    /// Returns the findings that are new or worse than before.
    pub(super) fn added(&self) -> impl Iterator<Item = &'a SavedFinding> {
        self.of(DiffStatus::New).chain(self.of(DiffStatus::Worse))
    }

    /// Lists the new and the worse findings with their positions in the later report.
    pub(super) fn number_added(&self) -> Vec<Numbered<'a, SavedFinding>> {
        let numbered = number(&self.new.findings, 0).into_iter();
        let mut by_address: HashMap<_, _> = numbered.map(|finding| (ptr::from_ref(finding.item), finding)).collect();
        self.added().filter_map(|finding| by_address.remove(&ptr::from_ref(finding))).collect()
    }

    /// Returns the highest severity among the findings that are new or worse and fail a run under `gate`.
    #[must_use]
    pub fn highest_new(&self, gate: Gate) -> Option<Severity> {
        let failing = self.number_added().into_iter().filter(|finding| self.new.fails(finding, gate));
        failing.map(|finding| finding.severity).max()
    }
}

/// The key that matches a finding across two reports: its fingerprint, and its workload's file in the later report.
type Key<'a> = (&'a str, Option<&'a str>);

fn key<'a>(finding: &'a SavedFinding, (_, file): Home<'a>) -> Key<'a> {
    (finding.fingerprint.as_str(), file)
}

/// An index of the later report, used to decide why a finding of the earlier report has disappeared.
struct Later<'a> {
    /// Maps the workloads of the earlier report to those of the later one.
    homes: HashMap<Home<'a>, Home<'a>>,
    /// The number of times that each workload is listed in the earlier report and in the later report.
    counts: [HashMap<Home<'a>, usize>; 2],
    suppressed: HashSet<Key<'a>>,
    /// The workloads that have an unknown fact in the later report which was known in the earlier report.
    unseen: HashSet<Home<'a>>,
    /// The workloads whose running servers were queried.
    asked: HashSet<Home<'a>>,
}

impl<'a> Later<'a> {
    fn of(old: &'a SavedReport, new: &'a SavedReport) -> Self {
        let homes = pair_workloads(old, new);
        // A fact that was already unknown in the earlier report can't be the reason why a finding disappeared.
        let mut unknown_before: HashSet<Key> = HashSet::new();
        for finding in old.findings.iter().filter(|finding| finding.is_unknown()) {
            unknown_before.extend(homes.get(&home(finding)).map(|later| key(finding, *later)));
        }
        let unknown = new.findings.iter().filter(|finding| finding.is_unknown());
        let unseen = unknown.filter(|finding| !unknown_before.contains(&key(finding, home(finding))));
        let suppressed = new.findings.iter().filter(|finding| !finding.counts());
        let asked = new.workloads.iter().filter(|saved| saved.asked);
        Self {
            homes,
            counts: [count_workloads(old), count_workloads(new)],
            suppressed: suppressed.map(|finding| key(finding, home(finding))).collect(),
            unseen: unseen.map(home).collect(),
            asked: asked.map(|saved| (&saved.object, saved.file.as_deref())).collect(),
        }
    }

    /// Returns the workload and file in the later report for a finding of the earlier report; `None` if the workload is
    /// gone.
    fn find_home(&self, finding: &'a SavedFinding) -> Option<Home<'a>> {
        if finding.is_of_exception() { Some(home(finding)) } else { self.homes.get(&home(finding)).copied() }
    }

    fn status(&self, finding: &'a SavedFinding) -> DiffStatus {
        let Some(later_workload) = self.find_home(finding) else { return DiffStatus::Gone };
        let [before, after] = &self.counts;
        if self.suppressed.contains(&key(finding, later_workload)) {
            DiffStatus::Suppressed
        } else if !finding.is_of_exception() && after.get(&later_workload) < before.get(&home(finding)) {
            DiffStatus::Gone
        } else if self.unseen.contains(&later_workload) || is_live(finding) && !self.asked.contains(&later_workload) {
            DiffStatus::Unseen
        } else {
            DiffStatus::Fixed
        }
    }
}

fn count_workloads(report: &SavedReport) -> HashMap<Home<'_>, usize> {
    let mut counts = HashMap::new();
    for workload in &report.workloads {
        *counts.entry((&workload.object, workload.file.as_deref())).or_default() += 1;
    }
    counts
}
