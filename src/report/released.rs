//! The report types of the public Rust API. The commands use the private [`RunReport`], into which `Report` converts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;

use jiff::Timestamp;

use super::checked::{CheckedFinding, CheckedWorkload, TextEdit};
use super::format::ToText;
use super::gate::Gate;
use super::page::Page;
use super::repair::Repair;
use super::rollout::NextRollout;
use super::run::RunReport;
use super::saved::SavedReport;
use super::text::ReportText;
use crate::engine::Judged;
use crate::rules::{Severity, UNKNOWN_FACT};
use crate::workload::Workload;
use crate::yaml::{Diagnostic, Location};

/// The workloads and findings from one check of files or one audit of a cluster.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// The number of Kubernetes objects that were read.
    pub objects: usize,
    /// The files, documents or kinds that could not be read.
    pub unreadable: Vec<Diagnostic>,
    /// The number of objects that may run Redis but are not judged, such as the resources of operators.
    pub passed_over: usize,
    /// The namespace to which the audit was restricted; `None` if there was no such restriction.
    pub namespace: Option<String>,
    /// The Redis workloads among the objects that were read.
    pub workloads: Vec<ReportedWorkload>,
    /// The findings on exceptions, such as an expired or unused exception.
    pub exceptions: Vec<LocatedFinding>,
    /// For a cluster, the predicted next rollout of each workload if the policies are enforced.
    pub rollouts: Vec<NextRollout>,
    /// The API server's answers to dry runs of the fixes, the safest fix first; empty if no dry run was made.
    pub repairs: Vec<Repair>,
}

/// A workload and its findings.
#[derive(Debug)]
pub struct ReportedWorkload {
    /// The workload.
    pub workload: Box<Workload>,
    /// The workload's labels.
    pub labels: BTreeMap<String, String>,
    /// The workload's location; `None` if the workload is not in a file.
    pub spot: Option<Location>,
    /// The workload's findings, the most severe first.
    pub findings: Vec<LocatedFinding>,
}

/// A finding and its location.
#[derive(Debug)]
pub struct LocatedFinding {
    /// The finding and its action.
    pub judged: Judged,
    /// The finding's location; `None` if the finding is not in a file.
    pub spot: Option<Location>,
    /// The location of each of the finding's related places, in their order.
    pub related: Vec<Option<Location>>,
    /// The text edits that apply the fix to files; empty if the fix does more than replace values, or if edits were not
    /// requested.
    pub edits: Vec<TextEdit>,
    /// The reason why the API server refuses the fix; `None` if it accepts the fix or was not queried.
    pub refused: Option<String>,
    /// True if the fix restarts running Pods.
    pub restarts: bool,
}

impl Report {
    /// Sets `restarts` on each finding whose fix restarts the Pods of its running workload.
    pub fn find_restarts(&mut self) {
        for ReportedWorkload { workload, findings, .. } in &mut self.workloads {
            for finding in findings {
                finding.restarts = finding.judged.patches.iter().any(|patch| patch.restarts(workload));
            }
        }
    }

    /// Puts the workloads with the most severe findings first.
    pub fn put_worst_first(&mut self) {
        self.workloads.sort_by_key(|reported| {
            let known = reported.findings.iter().filter(|finding| finding.counts() && !finding.is_unknown());
            Reverse(known.map(|finding| finding.judged.finding.severity).max())
        });
    }

    /// Returns all findings: first the findings on workloads, then the findings on exceptions.
    pub fn all(&self) -> impl Iterator<Item = &LocatedFinding> {
        self.workloads.iter().flat_map(|reported| &reported.findings).chain(&self.exceptions)
    }

    /// Returns the findings that are not suppressed.
    pub fn counted(&self) -> impl Iterator<Item = &LocatedFinding> {
        self.all().filter(|finding| finding.counts())
    }

    /// Returns the number of unsuppressed findings that only report an unknown fact.
    #[must_use]
    pub fn unknown(&self) -> usize {
        self.counted().filter(|finding| finding.is_unknown()).count()
    }

    /// Returns the number of suppressed findings.
    #[must_use]
    pub fn suppressed(&self) -> usize {
        self.all().filter(|finding| !finding.counts()).count()
    }

    fn to_run_report(&self) -> RunReport {
        RunReport {
            objects: self.objects,
            unreadable: self.unreadable.clone(),
            passed_over: self.passed_over,
            namespace: self.namespace.clone(),
            workloads: self.workloads.iter().map(ReportedWorkload::to_checked_workload).collect(),
            exceptions: self.exceptions.iter().map(LocatedFinding::to_checked_finding).collect(),
            rollouts: self.rollouts.clone(),
            repairs: self.repairs.clone(),
            ..RunReport::default()
        }
    }
}

impl ReportedWorkload {
    fn to_checked_workload(&self) -> CheckedWorkload {
        let findings = self.findings.iter().map(LocatedFinding::to_checked_finding).collect();
        CheckedWorkload {
            labels: self.labels.clone(),
            spot: self.spot.clone(),
            ..CheckedWorkload::new(self.workload.clone(), findings)
        }
    }
}

impl LocatedFinding {
    /// Returns true if the finding is not suppressed, and so counts for the exit code.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.judged.suppressed_by.is_none()
    }

    /// Returns true if the finding only reports that a fact could not be determined.
    #[must_use]
    pub fn is_unknown(&self) -> bool {
        self.judged.finding.rule == UNKNOWN_FACT
    }

    fn to_checked_finding(&self) -> CheckedFinding {
        CheckedFinding {
            spot: self.spot.clone(),
            related: self.related.clone(),
            edits: self.edits.clone(),
            refused: self.refused.clone(),
            restarts: self.restarts,
            ..CheckedFinding::new(self.judged.clone().into())
        }
    }
}

impl ToText for Report {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        let report = &self.to_run_report();
        ReportText { report, is_collapsed: false, is_brief: false, gate: Gate::Severity(Severity::Info) }
            .write_text(page)
    }
}

impl SavedReport {
    /// Converts `report` into its saved form, with `time` as the time of its creation.
    #[must_use]
    pub fn new(report: &Report, time: Timestamp) -> Self {
        Self::from_run_report(&report.to_run_report(), time)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;
    use crate::policy::Policies;

    fn build_report_with_pods(names: &[&str]) -> Report {
        let policies = Policies::profile("baseline").unwrap();
        let mut report = Report { objects: names.len(), passed_over: 3, ..Report::default() };
        for name in names {
            let spec = json!({"containers": [{"name": "redis", "image": "redis:7.4.5"}]});
            let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec});
            let workload = Box::new(Workload::read(&pod, &Snapshot::new()).unwrap());
            let mut findings = Vec::new();
            for judged in crate::engine::judge(&policies, &workload, &pod, &Snapshot::new()) {
                findings.push(LocatedFinding {
                    judged,
                    spot: None,
                    related: Vec::new(),
                    edits: Vec::new(),
                    refused: None,
                    restarts: false,
                });
            }
            report.workloads.push(ReportedWorkload { workload, labels: BTreeMap::new(), spot: None, findings });
        }
        report
    }

    #[test]
    fn prints_and_saves_a_report_built_through_the_public_api() {
        let report = build_report_with_pods(&["cart"]);
        let mut text = Vec::new();
        report.write_text(&mut Page::new(&mut text, None)).unwrap();
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("Pod cart") && text.contains("3 not judged"), "{text}");
        assert_eq!(SavedReport::new(&report, Timestamp::UNIX_EPOCH).findings.len(), report.all().count());
    }

    #[test]
    fn keeps_each_purpose_with_its_workload_after_reordering() {
        let mut file = json!(SavedReport::new(&build_report_with_pods(&["cart", "jobs"]), Timestamp::UNIX_EPOCH));
        file["workloads"][1]["purpose"] = json!({"value": "cache", "source": "annotation"});
        let mut saved = SavedReport::read(file.to_string().as_bytes()).unwrap();
        assert!(saved.workloads[1].labels.is_empty());
        saved.workloads.reverse();
        assert_eq!(json!(saved)["workloads"], json!([file["workloads"][1], file["workloads"][0]]));
    }
}
