//! A report as it is saved: what `-o json` prints, what `plimsoll report` reads, and what every other format is a function
//! of. A contract: `docs/schemas/check.schema.json` describes it.

mod audit;
mod file;
mod finding;
mod finding_list;
mod gap;
mod memory;
mod narrow;
mod purpose;
mod read;
mod rollout;
mod sections;
mod snapshot;
mod undated;
mod unread;
mod workload;

use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

pub(super) use self::audit::{Outgrows, RunningServer, SavedRisk};
pub(crate) use self::finding::introduce_fix;
pub use self::finding::{Inner, SavedEdit, SavedFinding, SavedFix, SavedRelated};
pub(crate) use self::gap::BASELINE;
pub use self::memory::{Headroom, SavedOrigin, SavedPeak, SavedServer};
pub(crate) use self::narrow::Selection;
pub use self::read::ReadError;
pub(crate) use self::rollout::SavedNamespace;
pub use self::rollout::SavedRollout;
pub(crate) use self::snapshot::SavedSnapshot;
pub(crate) use self::undated::format_time;
pub use self::unread::SavedUnread;
pub(crate) use self::unread::{UNREAD_REDIS, describe_unread_redis};
pub use self::workload::SavedWorkload;

use self::finding_list::{UnsavedFacts, list_findings};
use self::purpose::Purposes;
use self::sections::Sections;
use super::gate::{Counting, Gate};
use super::numbered::{Numbered, number};
use super::triage::Incident;
use super::{Repair, RunReport};
use crate::engine::MessageWithAssumptions;
use crate::rules::Severity;

/// The version of the shape that this program writes.
const VERSION: u32 = 1;

/// Everything that a door found, without the models.
#[derive(Debug, Clone)]
pub struct SavedReport {
    /// The version of this shape.
    pub version: u32,
    /// When it was made, in whole seconds.
    pub time: Timestamp,
    /// On workloads, then on exceptions; of each workload the most severe first.
    pub findings: Vec<SavedFinding>,
    /// How many there are.
    pub summary: SavedSummary,
    /// The Redis workloads, those without findings too.
    pub workloads: Vec<SavedWorkload>,
    /// What could not be read.
    pub unread: Vec<SavedUnread>,
    /// How many of the `unread`, from the first, may hold Redis: they fail the run.
    pub(crate) unread_redis: usize,
    /// The objects that may run Redis and are not judged.
    pub(crate) not_judged: Vec<SavedUnread>,
    /// For a cluster, what enforcing the policies would do.
    pub rollouts: Option<Vec<SavedRollout>>,
    /// What the API server says to the fixes, the safest first, where it was asked.
    pub repairs: Vec<Repair>,
    pub(crate) sections: Sections,
    pub(super) purposes: Purposes,
    /// One for each finding, in their order. The released [`SavedFinding`] can't gain a field.
    pub(super) countings: Vec<Counting>,
    /// For each finding, the position of the one that totals for people count it with; may be empty.
    pub(super) counted_with: Vec<Option<usize>>,
    /// One for each finding, in their order; empty if the report was read from a file.
    pub(super) unsaved: Vec<UnsavedFacts>,
}

/// Counts. Suppressed findings are counted as such and nowhere else; unknown facts count as the `info` that they are, too.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedSummary {
    /// Redis workloads.
    pub workloads: usize,
    /// Kubernetes objects that were read.
    pub objects: usize,
    /// Findings of each severity.
    pub by_severity: BySeverity,
    /// Findings of each rule that has any.
    pub by_rule: BTreeMap<String, usize>,
    /// Facts that could not be seen.
    pub unknown: usize,
    /// Findings that somebody suppressed.
    pub suppressed: usize,
    /// Objects that may run Redis and are not judged, such as the resources of operators.
    pub not_judged: usize,
    /// Files, documents or kinds that could not be read.
    pub unreadable: usize,
}

impl SavedSummary {
    /// What is in no number of a severity, such as `2 suppressed`. `unknown` is the number of facts without their repeats.
    pub(crate) fn others(&self, unknown: usize) -> Vec<String> {
        let counts = [
            (unknown, "unknown"),
            (self.suppressed, "suppressed"),
            (self.not_judged, "not judged"),
            (self.unreadable, "unreadable"),
        ];
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, name)| format!("{count} {name}")).collect()
    }
}

/// A workload and what was found on it.
#[derive(Debug)]
pub struct WorkloadFindings<'a> {
    /// The workload.
    pub workload: &'a SavedWorkload,
    /// Most severe first.
    pub findings: Vec<&'a SavedFinding>,
}

/// The findings of a report by their workloads, numbered by their positions in it.
pub(super) struct FindingGroups<'a> {
    pub(super) workloads: Vec<(&'a SavedWorkload, Vec<Numbered<'a, SavedFinding>>)>,
    /// Those of no workload, such as the findings on exceptions.
    pub(super) others: Vec<Numbered<'a, SavedFinding>>,
}

/// A number for each severity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BySeverity {
    /// Of high severity.
    pub high: usize,
    /// Of medium severity.
    pub medium: usize,
    /// Of low severity.
    pub low: usize,
    /// Worth knowing.
    pub info: usize,
}

impl SavedReport {
    /// A report as it is saved, made at this time.
    pub(crate) fn of_run(report: &RunReport, time: Timestamp) -> Self {
        let (mut findings, unsaved, countings) = list_findings(report);
        number_repairs(&mut findings, &report.repairs);
        let workloads: Vec<SavedWorkload> = report.workloads.iter().map(SavedWorkload::new).collect();
        let mut purposes = Purposes::default();
        for (saved, checked) in workloads.iter().zip(&report.workloads) {
            purposes.add(saved, checked.purpose.clone());
        }
        let sections = Sections::new(report, &workloads);
        let mut saved = Self {
            version: VERSION,
            time: Timestamp::from_second(time.as_second()).unwrap_or(time),
            summary: SavedSummary {
                workloads: workloads.len(),
                objects: report.objects,
                not_judged: report.passed_over,
                unreadable: report.unreadable.len(),
                ..SavedSummary::of_findings(&findings)
            },
            findings,
            workloads,
            unread: report.unreadable.iter().map(SavedUnread::new).collect(),
            unread_redis: report.unread_redis,
            not_judged: report.unjudged.iter().map(|input| SavedUnread::new(&input.diagnostic)).collect(),
            rollouts: if report.rollouts.is_empty() { None } else { Some(SavedRollout::list(report)) },
            repairs: report.repairs.clone(),
            sections,
            purposes,
            countings,
            counted_with: Vec::new(),
            unsaved,
        };
        saved.link_findings(report);
        saved
    }

    pub(super) fn find_counting(&self, finding: &Numbered<SavedFinding>) -> Counting {
        self.countings.get(finding.position).copied().unwrap_or_default()
    }

    /// Returns true if a finding that nobody suppressed fails a run.
    pub(super) fn fails(&self, finding: &Numbered<SavedFinding>, gate: Gate) -> bool {
        self.find_counting(finding).fails(gate, finding.severity, finding.action)
    }

    pub(super) fn find_assumed(&self, finding: &Numbered<SavedFinding>) -> Option<&MessageWithAssumptions> {
        self.unsaved.get(finding.position)?.assumed.as_ref()
    }

    /// A report of findings that were saved elsewhere, in this many objects.
    pub(super) fn of_findings(
        findings: Vec<SavedFinding>,
        workloads: Vec<SavedWorkload>,
        objects: usize,
        time: Timestamp,
    ) -> Self {
        let summary = SavedSummary { workloads: workloads.len(), objects, ..SavedSummary::of_findings(&findings) };
        let time = Timestamp::from_second(time.as_second()).unwrap_or(time);
        Self {
            version: VERSION,
            time,
            findings,
            summary,
            workloads,
            unread: Vec::new(),
            unread_redis: 0,
            not_judged: Vec::new(),
            rollouts: None,
            repairs: Vec::new(),
            sections: Sections::default(),
            purposes: Purposes::default(),
            countings: Vec::new(),
            counted_with: Vec::new(),
            unsaved: Vec::new(),
        }
    }

    /// The workloads, each with its findings, and the findings that belong to none of them, such as those on exceptions.
    #[must_use]
    pub fn by_workload(&self) -> (Vec<WorkloadFindings<'_>>, Vec<&SavedFinding>) {
        let groups = self.group_findings();
        let mut workloads = Vec::with_capacity(groups.workloads.len());
        for (workload, findings) in groups.workloads {
            workloads
                .push(WorkloadFindings { workload, findings: findings.iter().map(|finding| finding.item).collect() });
        }
        (workloads, groups.others.iter().map(|finding| finding.item).collect())
    }

    pub(super) fn group_findings(&self) -> FindingGroups<'_> {
        let mut indices = HashMap::with_capacity(self.workloads.len());
        let mut all = Vec::with_capacity(self.workloads.len());
        for (index, workload) in self.workloads.iter().enumerate() {
            let key = (&workload.object, workload.file.as_deref(), workload.line);
            indices.insert((key, workload.component()), index);
            // A finding on a resource as a whole goes to its first component.
            indices.entry((key, None)).or_insert(index);
            all.push((workload, Vec::new()));
        }
        let mut others = Vec::new();
        for numbered in number(&self.findings, 0) {
            let finding = numbered.item;
            let key = (&finding.workload, finding.workload_file.as_deref(), finding.workload_line);
            // An exception refers to a workload but is defined elsewhere.
            let component = finding.subject.split_once('/').map(|(component, _)| component);
            let index = indices.get(&(key, component)).or_else(|| indices.get(&(key, None)));
            let index = index.filter(|_| !finding.is_of_exception());
            match index.and_then(|index| all.get_mut(*index)) {
                Some((_, findings)) => findings.push(numbered),
                None => others.push(numbered),
            }
        }
        FindingGroups { workloads: all, others }
    }

    /// Returns a label of a workload, or else of its Namespace; empty if neither has it.
    pub(super) fn find_label<'a>(&'a self, workload: &'a SavedWorkload, key: &str) -> &'a str {
        workload
            .labels
            .get(key)
            .map_or_else(|| self.find_namespace_label(&workload.object.namespace, key), String::as_str)
    }

    fn find_namespace_label(&self, namespace: &str, key: &str) -> &str {
        self.sections.namespace_labels.get(namespace).and_then(|labels| labels.get(key)).map_or("", String::as_str)
    }

    /// Lists that label for each finding, in their order. One on an exception has that of the workload which it names.
    pub(super) fn label_findings(&self, key: &str) -> Vec<&str> {
        let groups = self.group_findings();
        let mut labels = BTreeMap::new();
        for (workload, findings) in groups.workloads {
            let label = self.find_label(workload, key);
            labels.extend(findings.iter().map(|finding| (finding.position, label)));
        }
        for finding in groups.others {
            let label = match self.workloads.iter().find(|workload| workload.object == finding.workload) {
                Some(workload) => self.find_label(workload, key),
                None => self.find_namespace_label(&finding.workload.namespace, key),
            };
            labels.insert(finding.position, label);
        }
        labels.into_values().collect()
    }

    pub(super) fn current_incidents(&self) -> impl Iterator<Item = &Incident> {
        self.sections.audit.iter().flat_map(|audit| &audit.incidents).filter(|incident| incident.is_current)
    }

    /// Returns the rules that `audit --rule` named.
    pub(super) fn chosen_rules(&self) -> &[String] {
        self.sections.audit.as_ref().map_or(&[], |audit| &audit.rules)
    }

    /// Lists the current incidents of an audit, as the notes that formats show beside their findings.
    pub(crate) fn incident_notes(&self) -> Vec<SavedUnread> {
        let mut notes = Vec::new();
        for incident in self.current_incidents() {
            notes.push(SavedUnread {
                file: None,
                line: None,
                why: format!("{}: {}", incident.workload, incident.describe()),
            });
        }
        notes
    }

    /// Splits what could not be read into that which may hold Redis, and the rest.
    pub(crate) fn split_unread(&self) -> (&[SavedUnread], &[SavedUnread]) {
        self.unread.split_at(self.unread_redis.min(self.unread.len()))
    }

    /// The findings that nobody suppressed.
    pub fn counted(&self) -> impl Iterator<Item = &SavedFinding> {
        self.findings.iter().filter(|finding| finding.counts())
    }
}

/// Tells each fix its number in the order of repair.
fn number_repairs(findings: &mut [SavedFinding], repairs: &[Repair]) {
    let accepted = repairs.iter().filter(|repair| repair.refused.is_none());
    let numbered =
        accepted.zip(1..).map(|(repair, order)| ((&*repair.rule, &repair.workload, &*repair.subject), order));
    let numbers: HashMap<_, usize> = numbered.collect();
    for finding in findings {
        let key = (&*finding.rule, &finding.workload, &*finding.subject);
        if let (Some(fix), Some(order)) = (&mut finding.fix, numbers.get(&key)) {
            fix.order = Some(*order);
        }
    }
}

impl SavedSummary {
    fn of_findings(findings: &[SavedFinding]) -> Self {
        let mut summary = Self::default();
        for finding in findings {
            if !finding.counts() {
                summary.suppressed += 1;
                continue;
            }
            summary.by_severity.add(finding.severity);
            summary.unknown += usize::from(finding.is_unknown());
            *summary.by_rule.entry(finding.rule.clone()).or_default() += 1;
        }
        summary
    }
}

impl BySeverity {
    /// Counts one more.
    pub fn add(&mut self, severity: Severity) {
        match severity {
            Severity::High => self.high += 1,
            Severity::Medium => self.medium += 1,
            Severity::Low => self.low += 1,
            Severity::Info => self.info += 1,
        }
    }
}
