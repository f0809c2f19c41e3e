//! The saved report, which `-o json` prints, `plimsoll report` reads, and every format other than text is made from.
//! Its JSON is stable, and has the schema `docs/schemas/check.schema.json`.

mod audit;
mod diff_gate;
mod finding;
mod finding_list;
mod gap;
mod memory;
mod narrow;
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

pub(super) use self::audit::{OutgrowsMemory, RunningServer, SavedRisk};
pub(crate) use self::finding::label_fix;
pub(crate) use self::finding::{Inner, SavedEdit, SavedFinding, SavedFix, SavedRelated};
pub(crate) use self::gap::SUPPRESSED_BY_BASELINE;
pub(crate) use self::memory::{Headroom, SavedPeak, SavedServer};
pub(crate) use self::narrow::WorkloadSelection;
pub(crate) use self::rollout::SavedNamespace;
pub(crate) use self::rollout::SavedRollout;
pub(crate) use self::snapshot::SavedSnapshot;
pub(crate) use self::undated::format_time;
pub(crate) use self::unread::SavedUnread;
pub(crate) use self::unread::{UNREAD_REDIS, describe_unreadable_redis_inputs};
pub(crate) use self::workload::SavedWorkload;

use self::finding_list::list_saved_findings_fatal_first;
use self::sections::Sections;
use super::numbered::{Numbered, attach_positions};
use super::settings::SavedGate;
use super::triage::{AuditNextStep, Incident};
use super::{Repair, RunReport};
use crate::rules::Severity;

/// The version of the JSON format that this release writes.
const VERSION: u32 = 1;

/// The result of a `check` or `audit` run in serializable form, without the parsed models of the workloads.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedReport {
    /// The version of the report's JSON format.
    pub(crate) version: u32,
    /// The time at which the report was made, in whole seconds.
    pub(crate) time: Timestamp,
    /// The findings on workloads, then the findings on exceptions. For each workload the most severe finding comes
    /// first.
    pub(crate) findings: Vec<SavedFinding>,
    /// The counts of objects, workloads and findings.
    pub(crate) summary: SavedSummary,
    /// All Redis workloads, including those without findings.
    pub(crate) workloads: Vec<SavedWorkload>,
    /// The inputs that could not be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) unread: Vec<SavedUnread>,
    /// The number of entries at the start of `unread` that may contain Redis. These inputs fail the run.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) unread_redis: usize,
    /// The objects that may run Redis and are not judged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_judged: Vec<SavedUnread>,
    /// For a cluster, the predicted next rollout of each workload if the policies are enforced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rollouts: Option<Vec<SavedRollout>>,
    /// The API server's answers to dry runs of the fixes, the safest fix first; empty if no dry run was made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) repairs: Vec<Repair>,
    #[serde(flatten)]
    pub(crate) sections: Sections,
    /// The threshold that `report diff` uses unless the user names one.
    #[serde(skip)]
    pub(crate) diff_gate: Option<SavedGate>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// The counts of a report. A suppressed finding counts only in `suppressed`. An unknown fact counts in `unknown`, and
/// also as a finding of severity `info`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedSummary {
    /// The number of Redis workloads.
    pub(crate) workloads: usize,
    /// The number of Kubernetes objects that were read.
    pub(crate) objects: usize,
    /// The number of findings of each severity.
    pub(crate) by_severity: BySeverity,
    /// The number of findings of each rule that has any.
    pub(crate) by_rule: BTreeMap<String, usize>,
    /// The number of facts that could not be determined.
    pub(crate) unknown: usize,
    /// The number of suppressed findings.
    pub(crate) suppressed: usize,
    /// The number of objects that may run Redis but are not judged, such as the resources of operators.
    pub(crate) not_judged: usize,
    /// The number of files, documents or kinds that could not be read.
    pub(crate) unreadable: usize,
}

impl SavedSummary {
    /// Formats the nonzero counts that belong to no severity, such as `2 suppressed`. `unknown_fact_count` is the
    /// number of unknown facts without their repeats.
    pub(crate) fn format_unknown_suppressed_and_skipped_counts(&self, unknown_fact_count: usize) -> Vec<String> {
        let counts = [
            (unknown_fact_count, "unknown"),
            (self.suppressed, "suppressed"),
            (self.not_judged, "not judged"),
            (self.unreadable, "unreadable"),
        ];
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, name)| format!("{count} {name}")).collect()
    }
}

/// The findings of a report, grouped by workload. Each finding has its position in the report.
pub(super) struct FindingsByWorkload<'a> {
    pub(super) workloads: Vec<(&'a SavedWorkload, Vec<Numbered<'a, SavedFinding>>)>,
    /// The findings that belong to no workload, such as the findings on exceptions.
    pub(super) others: Vec<Numbered<'a, SavedFinding>>,
}

/// The number of findings of each severity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct BySeverity {
    /// The number of findings of severity `high`.
    pub(crate) high: usize,
    /// The number of findings of severity `medium`.
    pub(crate) medium: usize,
    /// The number of findings of severity `low`.
    pub(crate) low: usize,
    /// The number of findings of severity `info`.
    pub(crate) info: usize,
}

impl SavedReport {
    /// Converts the report of a run into its saved form, with `time` as the time of its creation.
    pub(crate) fn from_run_report(report: &RunReport, time: Timestamp) -> Self {
        let mut findings = list_saved_findings_fatal_first(report);
        assign_repair_order_to_fixes(&mut findings, &report.repairs);
        let workloads: Vec<SavedWorkload> = report.workloads.iter().map(SavedWorkload::new).collect();
        let sections = Sections::new(report, &workloads);
        Self {
            version: VERSION,
            time: Timestamp::from_second(time.as_second()).unwrap_or(time),
            summary: SavedSummary {
                workloads: workloads.len(),
                objects: report.objects,
                not_judged: report.passed_over,
                unreadable: report.unreadable.len(),
                ..SavedSummary::from_findings(&findings)
            },
            findings,
            workloads,
            unread: report.unreadable.iter().map(SavedUnread::new).collect(),
            unread_redis: report.unread_redis,
            not_judged: report.unjudged.iter().map(|input| SavedUnread::new(&input.diagnostic)).collect(),
            rollouts: if report.rollouts.is_empty() { None } else { Some(SavedRollout::list_from_report(report)) },
            repairs: report.repairs.clone(),
            sections,
            diff_gate: Some(report.gate),
        }
    }

    /// Replaces the findings with those of `source` at `positions`.
    pub(super) fn copy_findings_from(&mut self, source: &Self, positions: &[usize]) {
        self.findings = source.select_findings(positions);
        self.recount_findings();
    }

    fn select_findings(&self, positions: &[usize]) -> Vec<SavedFinding> {
        let mut findings = Vec::new();
        for (position, counted_with) in positions.iter().zip(self.reindex_cause_links_for_kept_findings(positions)) {
            let Some(finding) = self.findings.get(*position) else { continue };
            findings.push(SavedFinding { counted_with, ..finding.clone() });
        }
        findings
    }

    fn recount_findings(&mut self) {
        let SavedSummary { workloads, objects, not_judged, unreadable, .. } = self.summary;
        self.summary =
            SavedSummary { workloads, objects, not_judged, unreadable, ..SavedSummary::from_findings(&self.findings) };
    }

    /// Builds a report from findings and workloads that are already in saved form. `object_count` is the number of
    /// objects that were read.
    pub(super) fn from_findings(
        findings: Vec<SavedFinding>,
        workloads: Vec<SavedWorkload>,
        object_count: usize,
        time: Timestamp,
    ) -> Self {
        let summary = SavedSummary {
            workloads: workloads.len(),
            objects: object_count,
            ..SavedSummary::from_findings(&findings)
        };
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
            diff_gate: None,
        }
    }

    pub(super) fn group_findings_by_workload(&self) -> FindingsByWorkload<'_> {
        let mut indices = HashMap::with_capacity(self.workloads.len());
        let mut workloads = Vec::with_capacity(self.workloads.len());
        for (index, workload) in self.workloads.iter().enumerate() {
            let key = (&workload.object, workload.file.as_deref(), workload.line);
            indices.insert((key, workload.component_name()), index);
            // A finding on an operator's resource as a whole is listed under the resource's first component.
            indices.entry((key, None)).or_insert(index);
            workloads.push((workload, Vec::new()));
        }
        let mut others = Vec::new();
        for numbered in attach_positions(&self.findings, 0) {
            let finding = numbered.item;
            let key = (&finding.workload, finding.workload_file.as_deref(), finding.workload_line);
            // A finding on an exception refers to a workload, but the exception is defined elsewhere, so it goes to
            // `others`.
            let component = finding.subject.split_once('/').map(|(component, _)| component);
            let index = indices.get(&(key, component)).or_else(|| indices.get(&(key, None)));
            let index = if finding.is_of_exception() { None } else { index };
            match index.and_then(|index| workloads.get_mut(*index)) {
                Some((_, findings)) => findings.push(numbered),
                None => others.push(numbered),
            }
        }
        FindingsByWorkload { workloads, others }
    }

    /// Returns the value of the label `label_key` on a workload, or else on its Namespace; empty if neither has the
    /// label.
    pub(super) fn find_workload_or_namespace_label<'a>(
        &'a self,
        workload: &'a SavedWorkload,
        label_key: &str,
    ) -> &'a str {
        workload
            .labels
            .get(label_key)
            .map_or_else(|| self.find_namespace_label(&workload.object.namespace, label_key), String::as_str)
    }

    fn find_namespace_label(&self, namespace: &str, label_key: &str) -> &str {
        self.sections
            .namespace_labels
            .get(namespace)
            .and_then(|labels| labels.get(label_key))
            .map_or("", String::as_str)
    }

    /// Lists, for each finding in order, the value of the label `label_key` on its workload or Namespace. A finding on
    /// an exception uses the workload that the exception covers.
    pub(super) fn list_label_value_of_each_finding(&self, label_key: &str) -> Vec<&str> {
        let groups = self.group_findings_by_workload();
        let mut labels = BTreeMap::new();
        for (workload, findings) in groups.workloads {
            let label = self.find_workload_or_namespace_label(workload, label_key);
            labels.extend(findings.iter().map(|finding| (finding.position, label)));
        }
        for finding in groups.others {
            let label = match self.workloads.iter().find(|workload| workload.object == finding.workload) {
                Some(workload) => self.find_workload_or_namespace_label(workload, label_key),
                None => self.find_namespace_label(&finding.workload.namespace, label_key),
            };
            labels.insert(finding.position, label);
        }
        labels.into_values().collect()
    }

    pub(super) fn current_incidents(&self) -> impl Iterator<Item = &Incident> {
        self.sections.audit.iter().flat_map(|audit| &audit.incidents).filter(|incident| incident.is_current)
    }

    pub(super) fn next_steps(&self) -> &[AuditNextStep] {
        self.sections.audit.as_ref().map_or(&[], |audit| &audit.next_steps)
    }

    /// Returns the rules that `audit --rule` selected.
    pub(super) fn rules_selected_for_audit(&self) -> &[String] {
        self.sections.audit.as_ref().map_or(&[], |audit| &audit.rules)
    }

    /// Lists the current incidents of an audit as notes, which output formats show beside the findings.
    pub(crate) fn list_incidents_as_notes(&self) -> Vec<SavedUnread> {
        let mut notes = Vec::new();
        for incident in self.current_incidents() {
            notes.push(SavedUnread {
                file: None,
                line: None,
                why: format!(
                    "{}: {}",
                    self.name_with_cluster(&incident.workload.to_string()),
                    incident.message_with_explanation()
                ),
            });
        }
        notes
    }

    /// Splits the unreadable inputs into those that may contain Redis and the rest.
    pub(crate) fn split_unreadable_into_redis_and_other(&self) -> (&[SavedUnread], &[SavedUnread]) {
        self.unread.split_at(self.unread_redis.min(self.unread.len()))
    }

    /// Returns the findings that are not suppressed.
    pub(crate) fn counted(&self) -> impl Iterator<Item = &SavedFinding> {
        self.findings.iter().filter(|finding| finding.counts())
    }
}

/// Sets `order` on each accepted fix to its rank among the accepted `repairs`, counted from 1.
fn assign_repair_order_to_fixes(findings: &mut [SavedFinding], repairs: &[Repair]) {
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
    fn from_findings(findings: &[SavedFinding]) -> Self {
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
    pub(super) fn add_counts(&mut self, other: Self) {
        self.high += other.high;
        self.medium += other.medium;
        self.low += other.low;
        self.info += other.info;
    }

    /// Adds 1 to the count for `severity`.
    pub(crate) fn add(&mut self, severity: Severity) {
        match severity {
            Severity::High => self.high += 1,
            Severity::Medium => self.medium += 1,
            Severity::Low => self.low += 1,
            Severity::Info => self.info += 1,
        }
    }
}
