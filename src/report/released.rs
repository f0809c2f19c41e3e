//! The report of the public Rust API. The commands work with [`RunReport`], into which this converts.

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

/// Everything that a door found.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// How many Kubernetes objects were read.
    pub objects: usize,
    /// The files, documents or kinds that could not be read.
    pub unreadable: Vec<Diagnostic>,
    /// How many objects may run Redis and are not judged, such as the resources of operators.
    pub passed_over: usize,
    /// The one namespace of a cluster that was audited; nothing where there is no such bound.
    pub namespace: Option<String>,
    /// The Redis workloads among them.
    pub workloads: Vec<ReportedWorkload>,
    /// What has become of the exceptions.
    pub exceptions: Vec<LocatedFinding>,
    /// For a cluster, what enforcing the policies would do.
    pub rollouts: Vec<NextRollout>,
    /// What the API server says to the fixes, the safest first; empty where it was not asked.
    pub repairs: Vec<Repair>,
}

/// A workload and what was found on it.
#[derive(Debug)]
pub struct ReportedWorkload {
    /// The workload.
    pub workload: Box<Workload>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its location, if it is in a file.
    pub spot: Option<Location>,
    /// Most severe first.
    pub findings: Vec<LocatedFinding>,
}

/// A finding and its location.
#[derive(Debug)]
pub struct LocatedFinding {
    /// The finding and what is done about it.
    pub judged: Judged,
    /// Its location, if it is in a file.
    pub spot: Option<Location>,
    /// The locations of its related places, in order.
    pub related: Vec<Option<Location>>,
    /// What its fix writes in files; nothing where it does more than replace values, and where nobody asked.
    pub edits: Vec<TextEdit>,
    /// Why its fix is refused, where an API server was asked.
    pub refused: Option<String>,
    /// Whether its fix restarts Pods that run.
    pub restarts: bool,
}

impl Report {
    /// Finds out which fixes restart the Pods of workloads that run.
    pub fn find_restarts(&mut self) {
        for ReportedWorkload { workload, findings, .. } in &mut self.workloads {
            for found in findings {
                found.restarts = found.judged.patches.iter().any(|patch| patch.restarts(workload));
            }
        }
    }

    /// Puts the workloads with the most severe findings first.
    pub fn put_worst_first(&mut self) {
        self.workloads.sort_by_key(|reported| {
            let known = reported.findings.iter().filter(|found| found.counts() && !found.is_unknown());
            Reverse(known.map(|found| found.judged.finding.severity).max())
        });
    }

    /// All findings: those on workloads, then those on exceptions.
    pub fn all(&self) -> impl Iterator<Item = &LocatedFinding> {
        self.workloads.iter().flat_map(|reported| &reported.findings).chain(&self.exceptions)
    }

    /// All findings that nobody suppressed.
    pub fn counted(&self) -> impl Iterator<Item = &LocatedFinding> {
        self.all().filter(|found| found.counts())
    }

    /// How many of them say that something could not be seen.
    #[must_use]
    pub fn unknown(&self) -> usize {
        self.counted().filter(|found| found.is_unknown()).count()
    }

    /// How many findings are suppressed.
    #[must_use]
    pub fn suppressed(&self) -> usize {
        self.all().filter(|found| !found.counts()).count()
    }

    fn to_run_report(&self) -> RunReport {
        RunReport {
            objects: self.objects,
            unreadable: self.unreadable.clone(),
            passed_over: self.passed_over,
            namespace: self.namespace.clone(),
            workloads: self.workloads.iter().map(ReportedWorkload::to_checked).collect(),
            exceptions: self.exceptions.iter().map(LocatedFinding::to_checked).collect(),
            rollouts: self.rollouts.clone(),
            repairs: self.repairs.clone(),
            ..RunReport::default()
        }
    }
}

impl ReportedWorkload {
    fn to_checked(&self) -> CheckedWorkload {
        let findings = self.findings.iter().map(LocatedFinding::to_checked).collect();
        CheckedWorkload {
            labels: self.labels.clone(),
            spot: self.spot.clone(),
            ..CheckedWorkload::new(self.workload.clone(), findings)
        }
    }
}

impl LocatedFinding {
    /// Whether it counts for the exit code.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.judged.suppressed_by.is_none()
    }

    /// Whether it says only that something could not be seen.
    #[must_use]
    pub fn is_unknown(&self) -> bool {
        self.judged.finding.rule == UNKNOWN_FACT
    }

    fn to_checked(&self) -> CheckedFinding {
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
        ReportText { report, is_folded: false, is_brief: false, gate: Gate::Severity(Severity::Info) }.write_text(page)
    }
}

impl SavedReport {
    /// A report as it is saved, made at this time.
    #[must_use]
    pub fn new(report: &Report, time: Timestamp) -> Self {
        Self::of_run(&report.to_run_report(), time)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;
    use crate::policy::Policies;

    fn report_of(names: &[&str]) -> Report {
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
    fn a_callers_report_is_printed_and_saved() {
        let report = report_of(&["cart"]);
        let mut text = Vec::new();
        report.write_text(&mut Page::new(&mut text, None)).unwrap();
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("Pod cart") && text.contains("3 not judged"), "{text}");
        assert_eq!(SavedReport::new(&report, Timestamp::UNIX_EPOCH).findings.len(), report.all().count());
    }

    #[test]
    fn a_purpose_stays_with_its_workload_when_a_caller_sorts_them() {
        let mut file = json!(SavedReport::new(&report_of(&["cart", "jobs"]), Timestamp::UNIX_EPOCH));
        file["workloads"][1]["purpose"] = json!({"value": "cache", "source": "annotation"});
        let mut saved = SavedReport::read(file.to_string().as_bytes()).unwrap();
        assert!(saved.workloads[1].labels.is_empty());
        saved.workloads.reverse();
        assert_eq!(json!(saved)["workloads"], json!([file["workloads"][1], file["workloads"][0]]));
    }
}
