//! The changes between two saved reports. Findings are matched by fingerprint and workload, not by line.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ptr;

use serde::Serialize;

use super::gained_namespaces::GainedNamespaces;
use super::gate::Gate;
use super::numbered::{Numbered, attach_positions};
use super::pairing::{
    WorkloadAndFile, count_occurrences, list_workloads, match_workloads_across_reports, workload_and_file_of,
};
use super::saved::{SavedFinding, SavedReport};
use super::worse::{is_about_running_server, list_findings_with_deviation_from_allowed};
use crate::rules::{self, Severity};
use crate::workload::FactName;

/// The change of a finding from an earlier report to a later report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DiffStatus {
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
#[derive(Debug)]
pub(crate) struct Compared<'a> {
    /// The change of the finding from the earlier report to the later report.
    pub(crate) status: DiffStatus,
    /// The finding from the later report, or from the earlier report if the later report lacks it.
    pub(crate) finding: &'a SavedFinding,
}

/// The comparison of two reports: each finding that counts in either report, with its status.
#[derive(Debug)]
pub(crate) struct Difference<'a> {
    /// The earlier report.
    pub(crate) old: &'a SavedReport,
    /// The later report.
    pub(crate) new: &'a SavedReport,
    /// The findings of the later report in their order, followed by those that only the earlier report has.
    pub(crate) findings: Vec<Compared<'a>>,
}

impl DiffStatus {
    /// All statuses, in output order.
    pub(crate) const ALL: [Self; 7] =
        [Self::New, Self::Worse, Self::Fixed, Self::Suppressed, Self::Gone, Self::Unseen, Self::Unchanged];

    /// Returns the name of the status, as every output format prints it.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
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
    pub(super) fn section_heading(self) -> &'static str {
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
    pub(crate) fn new(old: &'a SavedReport, new: &'a SavedReport) -> Self {
        let later = LaterReportIndex::from_reports(old, new);
        let before = list_findings_with_deviation_from_allowed(old);
        // Each value is a queue of indices into `before`, because one file may contain a workload several times, as the
        // base of several overlays does.
        let mut unmatched: HashMap<FindingMatchKey, VecDeque<usize>> = HashMap::new();
        for (index, measured) in before.iter().enumerate() {
            if let Some(home) = later.find_workload_in_later_report(measured.finding) {
                unmatched.entry(build_match_key(measured.finding, home)).or_default().push_back(index);
            }
        }
        let mut findings = Vec::new();
        let mut matched: HashSet<usize> = HashSet::new();
        for now in list_findings_with_deviation_from_allowed(new) {
            let index =
                unmatched.get_mut(&build_later_match_key(now.finding, &later.gained)).and_then(VecDeque::pop_front);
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
                findings.push(Compared {
                    status: later.classify_disappeared_finding(measured.finding),
                    finding: measured.finding,
                });
            }
        }
        Self { old, new, findings }
    }

    /// Returns the findings that have `status`.
    pub(crate) fn of(&self, status: DiffStatus) -> impl Iterator<Item = &'a SavedFinding> {
        self.findings.iter().filter(move |compared| compared.status == status).map(|compared| compared.finding)
    }

    /// Returns the findings that are new or worse than before.
    pub(super) fn new_or_worse_findings(&self) -> impl Iterator<Item = &'a SavedFinding> {
        self.of(DiffStatus::New).chain(self.of(DiffStatus::Worse))
    }

    /// Lists the new and the worse findings with their positions in the later report.
    pub(super) fn list_new_or_worse_with_positions(&self) -> Vec<Numbered<'a, SavedFinding>> {
        let numbered = attach_positions(&self.new.findings, 0).into_iter();
        let mut by_address: HashMap<_, _> = numbered.map(|finding| (ptr::from_ref(finding.item), finding)).collect();
        self.new_or_worse_findings().filter_map(|finding| by_address.remove(&ptr::from_ref(finding))).collect()
    }

    /// Returns the highest severity among the findings that are new or worse and fail a run under `gate`.
    #[must_use]
    pub(crate) fn highest_new(&self, gate: Gate) -> Option<Severity> {
        self.new_or_worse_findings().filter(|finding| finding.fails_run(gate)).map(|finding| finding.severity).max()
    }
}

/// The key that matches a finding across two reports: its fingerprint, and its workload's file in the later report.
type FindingMatchKey<'a> = (&'a str, Option<&'a str>);

fn build_match_key<'a>(finding: &'a SavedFinding, (_, file): WorkloadAndFile<'a>) -> FindingMatchKey<'a> {
    (finding.fingerprint.as_str(), file)
}

fn build_later_match_key<'a>(finding: &'a SavedFinding, gained: &GainedNamespaces<'a>) -> FindingMatchKey<'a> {
    (gained.fingerprint(finding), finding.workload_file.as_deref())
}

/// An index of the later report, used to decide why a finding of the earlier report has disappeared.
struct LaterReportIndex<'a> {
    /// The other fields name a workload without the namespace that it gained.
    gained: GainedNamespaces<'a>,
    /// Maps the workloads of the earlier report to those of the later one.
    paired_workloads: HashMap<WorkloadAndFile<'a>, WorkloadAndFile<'a>>,
    /// The number of times that each workload is listed in the earlier report and in the later report.
    workload_counts: [HashMap<WorkloadAndFile<'a>, usize>; 2],
    suppressed: HashSet<FindingMatchKey<'a>>,
    /// The workloads that have an unknown fact in the later report which was known in the earlier report.
    unseen: HashSet<WorkloadAndFile<'a>>,
    /// Those of `unseen` whose new unknown fact is a container's role, or its requests and limits.
    with_unseen_resources: HashSet<WorkloadAndFile<'a>>,
    /// The workloads whose running servers were queried.
    queried: HashSet<WorkloadAndFile<'a>>,
}

impl<'a> LaterReportIndex<'a> {
    fn from_reports(old: &'a SavedReport, new: &'a SavedReport) -> Self {
        let gained = GainedNamespaces::new(old, new);
        let identify = |workload| gained.workload(workload);
        let homes = match_workloads_across_reports(old, new, identify);
        // A fact that was already unknown in the earlier report can't be the reason why a finding disappeared.
        let mut unknown_before: HashSet<FindingMatchKey> = HashSet::new();
        for finding in old.findings.iter().filter(|finding| finding.is_unknown()) {
            unknown_before
                .extend(homes.get(&workload_and_file_of(finding)).map(|later| build_match_key(finding, *later)));
        }
        let unknown = new.findings.iter().filter(|finding| finding.is_unknown());
        let unseen = unknown.filter(|finding| !unknown_before.contains(&build_later_match_key(finding, &gained)));
        let hides_resources = |finding: &&SavedFinding| {
            [FactName::Role, FactName::Memory]
                .iter()
                .any(|fact| finding.subject.rsplit('/').next() == Some(fact.field()))
        };
        let suppressed = new.findings.iter().filter(|finding| !finding.counts());
        let asked = new.workloads.iter().filter(|saved| saved.asked);
        Self {
            paired_workloads: homes,
            workload_counts: [
                count_occurrences(list_workloads(old)),
                count_occurrences(list_workloads(new).map(identify)),
            ],
            suppressed: suppressed.map(|finding| build_later_match_key(finding, &gained)).collect(),
            with_unseen_resources: unseen
                .clone()
                .filter(hides_resources)
                .map(workload_and_file_of)
                .map(identify)
                .collect(),
            unseen: unseen.map(workload_and_file_of).map(identify).collect(),
            queried: asked.map(|saved| (&saved.object, saved.file.as_deref())).map(identify).collect(),
            gained,
        }
    }

    /// Returns the workload and file in the later report for a finding of the earlier report; `None` if the workload is
    /// gone.
    fn find_workload_in_later_report(&self, finding: &'a SavedFinding) -> Option<WorkloadAndFile<'a>> {
        if finding.is_of_exception() {
            Some(workload_and_file_of(finding))
        } else {
            self.paired_workloads.get(&workload_and_file_of(finding)).copied()
        }
    }

    fn classify_disappeared_finding(&self, finding: &'a SavedFinding) -> DiffStatus {
        let Some(later_workload) = self.find_workload_in_later_report(finding) else { return DiffStatus::Gone };
        let [before, after] = &self.workload_counts;
        let reads_only_resources = rules::entry(&finding.rule).is_some_and(|entry| entry.info.reads_only_resources);
        let unseen = if reads_only_resources { &self.with_unseen_resources } else { &self.unseen };
        if self.suppressed.contains(&build_match_key(finding, later_workload)) {
            DiffStatus::Suppressed
        } else if !finding.is_of_exception() && after.get(&later_workload) < before.get(&workload_and_file_of(finding))
        {
            DiffStatus::Gone
        } else if unseen.contains(&later_workload)
            || is_about_running_server(finding) && !self.queried.contains(&later_workload)
        {
            DiffStatus::Unseen
        } else {
            DiffStatus::Fixed
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::DiffStatus::{Fixed, Gone, New, Unchanged};
    use super::*;
    use crate::report::saved::SavedSummary;

    /// Builds a report from the namespace, the file and the rules with findings of each Deployment named `a`.
    fn report(workloads: &[(&str, &str, &[&str])]) -> SavedReport {
        let (mut saved, mut findings) = (Vec::new(), Vec::new());
        for (namespace, file, rules) in workloads {
            let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "namespace": namespace, "name": "a"});
            saved.push(json!({"object": object, "file": file, "labels": {}, "topology": "unknown", "servers": []}));
            for rule in *rules {
                findings.push(json!({
                    "rule": rule, "severity": "high", "message": "", "fingerprint": format!("{rule} {namespace}"),
                    "subject": "redis", "workload": object, "workloadFile": file, "object": object, "at": "",
                    "related": [], "action": "warn",
                }));
            }
        }
        let summary = SavedSummary::default();
        let time = "2027-01-01T00:00:00Z";
        let text = json!({"version": 1, "time": time, "findings": findings, "summary": summary, "workloads": saved});
        SavedReport::read(text.to_string().as_bytes()).unwrap()
    }

    fn compare(old: &[(&str, &str, &[&str])], new: &[(&str, &str, &[&str])]) -> Vec<DiffStatus> {
        let (old, new) = (report(old), report(new));
        Difference::new(&old, &new).findings.iter().map(|compared| compared.status).collect()
    }

    #[test]
    fn a_workload_that_gains_a_namespace_keeps_its_findings() {
        let statuses = compare(&[("", "./a.yaml", &["kept", "mended"])], &[("shop", "a.yaml", &["kept", "added"])]);
        assert_eq!(statuses, [Unchanged, New, Fixed]);
    }

    #[test]
    fn another_file_or_another_namespace_is_another_workload() {
        assert_eq!(compare(&[("", "a.yaml", &["x"])], &[("shop", "b.yaml", &["x"])]), [New, Gone]);
        assert_eq!(compare(&[("test", "a.yaml", &["x"])], &[("shop", "a.yaml", &["x"])]), [New, Gone]);
        assert_eq!(compare(&[("shop", "a.yaml", &["x"])], &[("", "a.yaml", &["x"])]), [New, Gone]);
    }

    #[test]
    fn a_namesake_in_a_new_file_does_not_inherit_the_findings() {
        let statuses = compare(&[("", "a.yaml", &["x"])], &[("", "b.yaml", &["x"]), ("shop", "a.yaml", &["x"])]);
        assert_eq!(statuses, [New, Unchanged]);
    }

    #[test]
    fn each_overlay_of_a_shared_file_matches_one_earlier_entry() {
        let bare: (&str, &str, &[&str]) = ("", "base.yaml", &["x"]);
        let [shop, test] = ["shop", "test"].map(|namespace| (namespace, bare.1, bare.2));
        assert_eq!(compare(&[bare, bare], &[shop, test]), [Unchanged, Unchanged]);
        assert_eq!(compare(&[bare, bare], &[shop, bare]), [Unchanged, Unchanged]);
        assert_eq!(compare(&[bare], &[shop, test]), [Unchanged, New]);
        assert_eq!(compare(&[bare], &[shop, bare]), [New, Unchanged]);
        assert_eq!(compare(&[bare, test], &[test, shop]), [Unchanged, Unchanged]);
    }
}
