//! The changes between two saved reports. Findings are matched by fingerprint, not by location.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use serde::Serialize;

use super::gate::Gate;
use super::saved::{SavedFinding, SavedReport};
use crate::kubernetes::ObjectRef;
use crate::rules::{self, Severity};

/// What has become of a finding from one report to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DiffStatus {
    /// It was not there, or did not count.
    New,
    /// It was there, and is more severe now.
    Worse,
    /// The finding is gone, and everything needed to confirm that was visible.
    Fixed,
    /// Somebody suppressed it.
    Suppressed,
    /// Its workload is not in the later report.
    Gone,
    /// It may still be there: something about its workload can't be seen any more.
    Unseen,
    /// It is there still.
    Unchanged,
}

/// A finding and what has become of it.
#[derive(Debug, Serialize)]
pub struct Compared<'a> {
    /// What has become of it.
    pub status: DiffStatus,
    /// As the later report has it; where it is not in that, as the earlier one has it.
    pub finding: &'a SavedFinding,
}

/// All that counts in one of two reports.
#[derive(Debug)]
pub struct Difference<'a> {
    /// The earlier report.
    pub old: &'a SavedReport,
    /// The later report.
    pub new: &'a SavedReport,
    /// In the order of the later report, then of the earlier one.
    pub findings: Vec<Compared<'a>>,
}

impl DiffStatus {
    /// All statuses, in output order.
    pub const ALL: [Self; 7] =
        [Self::New, Self::Worse, Self::Fixed, Self::Suppressed, Self::Gone, Self::Unseen, Self::Unchanged];

    /// The name in every output.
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

    /// The heading for findings of this status.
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
        // Several files may hold the same workload: then each of its findings is there as often.
        let mut before: HashMap<&str, VecDeque<Severity>> = HashMap::new();
        for finding in list_known_findings(old) {
            before.entry(&finding.fingerprint).or_default().push_back(finding.severity);
        }
        let mut findings = Vec::new();
        let mut after: HashMap<&str, usize> = HashMap::new();
        for finding in list_known_findings(new) {
            *after.entry(&finding.fingerprint).or_default() += 1;
            let status = match before.get_mut(&*finding.fingerprint).and_then(VecDeque::pop_front) {
                None => DiffStatus::New,
                Some(severity) if severity < finding.severity => DiffStatus::Worse,
                Some(_) => DiffStatus::Unchanged,
            };
            findings.push(Compared { status, finding });
        }
        let later = Later::of(old, new);
        for finding in list_known_findings(old) {
            let still = after.entry(&finding.fingerprint).or_default();
            if *still > 0 {
                *still -= 1;
            } else {
                findings.push(Compared { status: later.status(finding), finding });
            }
        }
        Self { old, new, findings }
    }

    /// The findings of a status.
    pub fn of(&self, status: DiffStatus) -> impl Iterator<Item = &'a SavedFinding> {
        self.findings.iter().filter(move |compared| compared.status == status).map(|compared| compared.finding)
    }

    /// What is new, and what is worse than before.
    pub(super) fn added(&self) -> impl Iterator<Item = &'a SavedFinding> {
        self.of(DiffStatus::New).chain(self.of(DiffStatus::Worse))
    }

    /// The highest severity among the findings that are new or worse and fail a run.
    #[must_use]
    pub fn highest_new(&self, gate: Gate) -> Option<Severity> {
        let failing = self.added().filter(|finding| gate.fails(finding.severity, finding.action));
        failing.map(|finding| finding.severity).max()
    }
}

/// What counts, without what only says that something could not be seen.
fn list_known_findings(report: &SavedReport) -> impl Iterator<Item = &SavedFinding> {
    report.counted().filter(|finding| !finding.is_unknown())
}

/// What the later report tells of findings that do not count in it.
struct Later<'a> {
    /// Those that are there as often as before: several files may hold the same one.
    workloads: HashSet<&'a ObjectRef>,
    suppressed: HashSet<&'a str>,
    /// Those of which something can't be seen that could be before.
    unseen: HashSet<&'a ObjectRef>,
    /// Those whose running servers were asked.
    asked: HashSet<&'a ObjectRef>,
}

impl<'a> Later<'a> {
    fn of(old: &SavedReport, report: &'a SavedReport) -> Self {
        let suppressed = report.findings.iter().filter(|finding| !finding.counts());
        // What could not be seen then either did not hide the finding.
        let unseen_before = old.findings.iter().filter(|finding| finding.is_unknown());
        let unseen_before: HashSet<&str> = unseen_before.map(|finding| finding.fingerprint.as_str()).collect();
        let unseen = report.findings.iter().filter(|finding| finding.is_unknown());
        let unseen = unseen.filter(|finding| !unseen_before.contains(finding.fingerprint.as_str()));
        let (before, after) = (count_workloads(old), count_workloads(report));
        Self {
            workloads: after.keys().copied().filter(|object| after.get(object) >= before.get(object)).collect(),
            suppressed: suppressed.map(|finding| finding.fingerprint.as_str()).collect(),
            unseen: unseen.map(|finding| &finding.workload).collect(),
            asked: report.workloads.iter().filter(|saved| saved.asked).map(|saved| &saved.object).collect(),
        }
    }

    fn status(&self, finding: &SavedFinding) -> DiffStatus {
        let is_live = rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live");
        if self.suppressed.contains(finding.fingerprint.as_str()) {
            DiffStatus::Suppressed
        } else if !finding.is_of_exception() && !self.workloads.contains(&finding.workload) {
            DiffStatus::Gone
        } else if self.unseen.contains(&finding.workload) || is_live && !self.asked.contains(&finding.workload) {
            DiffStatus::Unseen
        } else {
            DiffStatus::Fixed
        }
    }
}

fn count_workloads(report: &SavedReport) -> BTreeMap<&ObjectRef, usize> {
    let mut counts = BTreeMap::new();
    for workload in &report.workloads {
        *counts.entry(&workload.object).or_default() += 1;
    }
    counts
}
