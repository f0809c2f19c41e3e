//! Finds findings that repeat because several overlays or releases render the same source line. The formats for people
//! show the first finding, and list the other occurrences with it.

use std::collections::{HashMap, HashSet};

use super::causes::{MergedFindings, ShownFinding, WorkloadToMerge, merge_findings_by_cause};
use super::numbered::Numbered;
use super::saved::{FindingsByWorkload, SavedFinding};
use super::{CheckedFinding, RunReport};
use crate::kubernetes::{Lookup, ObjectRef};
use crate::policy::Action;
use crate::rules::{Finding, Severity};
use crate::workload::Needs;

/// The maximum number of workloads that are listed with one finding.
const MAX_LISTED: usize = 12;

/// The findings that repeat an earlier finding. Findings are identified by their positions in a list.
#[derive(Default)]
pub(super) struct RepeatedFindings {
    /// Maps the position of each repeated finding to the position of the finding under which it is shown.
    shown_under: HashMap<usize, usize>,
    /// Maps the position of the first finding of each group to a list such as `in 2 overlays: dev, prod`.
    occurrence_lists: HashMap<usize, String>,
    /// The findings that were merged because they have one cause; empty unless that merge was requested.
    merged: MergedFindings,
}

/// The fields that must be equal for one finding to be a repeat of another.
#[derive(Clone, PartialEq, Eq, Hash)]
struct RepeatKey<'a> {
    file: &'a str,
    line_and_column: (usize, usize),
    texts: [&'a str; 5],
    severity_and_action: [&'static str; 2],
    /// The workload's name, if the finding is in the file of a chart or release, which may render several workloads.
    name: Option<&'a str>,
    suppressed_by: Option<&'a str>,
}

/// One occurrence of a finding: its position, its workload, and the file in which the workload's definition starts.
struct Occurrence<'a> {
    position: usize,
    workload: &'a ObjectRef,
    file: &'a str,
}

impl RepeatedFindings {
    /// Finds the repeats among the unsuppressed findings. With `merge_equal_overlays`, an overlay also repeats an
    /// earlier overlay whose workload has the same name and the same findings, even in other files.
    pub(super) fn find_among_unsuppressed(report: &RunReport, merge_equal_overlays: bool) -> Self {
        let mut occurrences = Vec::new();
        let mut generated_copies = Vec::new();
        let mut firsts = HashMap::new();
        for (reported, findings) in report.list_numbered_findings_by_workload() {
            let Some(start) = &reported.spot else { continue };
            let workload = &reported.workload.object;
            let mut workload_occurrences = Vec::new();
            for numbered in findings.iter().filter(|numbered| numbered.is_unsuppressed()) {
                let is_unknown = numbered.is_unknown_fact();
                if is_unknown && !reported.is_rendered {
                    continue;
                }
                let key = if is_unknown {
                    Some(RepeatKey::from_unknown_fact(numbered.item.finding()))
                } else {
                    RepeatKey::from_checked_finding(numbered.item)
                };
                let Some(key) = key else { continue };
                workload_occurrences
                    .push((key, Occurrence { position: numbered.position, workload, file: &start.file }));
            }
            if merge_equal_overlays && reported.is_rendered {
                let content: Vec<_> =
                    workload_occurrences.iter().map(|(key, _)| (key.texts, key.severity_and_action)).collect();
                let keys: Vec<RepeatKey> = workload_occurrences
                    .iter()
                    .map(|(key, occurrence)| key.clone().with_workload_name_if_same_file(occurrence))
                    .collect();
                let first = firsts.entry((&workload.kind, &workload.name, content)).or_insert(keys);
                for ((key, _), shared) in workload_occurrences.iter_mut().zip(first.iter()) {
                    key.clone_from(shared);
                }
            }
            if reported.is_generated {
                generated_copies.append(&mut workload_occurrences);
            } else {
                occurrences.append(&mut workload_occurrences);
            }
        }
        Self::from_keyed_occurrences(occurrences, generated_copies)
    }

    /// Finds the findings that the report's totals count together with another finding, whatever the text format shows.
    pub(super) fn find_for_counting_totals(report: &RunReport) -> Self {
        Self::find_among_unsuppressed(report, true).with_findings_merged_by_cause(report, false, |_| true)
    }

    /// Finds the repeats among the suppressed findings. Only findings with equal `suppressed_by` repeat each other.
    pub(super) fn find_among_suppressed(report: &RunReport) -> Self {
        let mut occurrences = Vec::new();
        for (reported, findings) in report.list_numbered_findings_by_workload() {
            let Some(start) = &reported.spot else { continue };
            for numbered in findings.iter().filter(|numbered| !numbered.is_unsuppressed()) {
                let Some(mut key) = RepeatKey::from_checked_finding(numbered.item) else { continue };
                key.suppressed_by = numbered.item.suppressed_by();
                let workload = &reported.workload.object;
                occurrences.push((key, Occurrence { position: numbered.position, workload, file: &start.file }));
            }
        }
        Self::from_keyed_occurrences(occurrences, Vec::new())
    }

    pub(super) fn find_among_saved(findings: &[Numbered<SavedFinding>]) -> Self {
        let mut occurrences = Vec::new();
        for finding in findings {
            let (Some(key), Some(file)) = (RepeatKey::from_saved_finding(finding), &finding.workload_file) else {
                continue;
            };
            occurrences.push((key, Occurrence { position: finding.position, workload: &finding.workload, file }));
        }
        Self::from_keyed_occurrences(occurrences, Vec::new())
    }

    /// Also merges the findings that have one cause, among the findings for which `is_shown` returns true.
    pub(super) fn with_findings_merged_by_cause(
        self,
        report: &RunReport,
        is_brief: bool,
        is_shown: impl Fn(&CheckedFinding) -> bool,
    ) -> Self {
        let mut workloads = Vec::new();
        for (reported, findings) in report.list_numbered_findings_by_workload() {
            let mut to_merge = WorkloadToMerge::from_checked_workload(reported);
            for numbered in &findings {
                if numbered.is_unsuppressed()
                    && !numbered.is_unknown_fact()
                    && is_shown(numbered.item)
                    && self.is_first_occurrence(numbered)
                {
                    to_merge.findings.push(ShownFinding::from_checked_finding(
                        numbered,
                        is_brief,
                        self.describe_occurrences(numbered),
                    ));
                }
            }
            if to_merge.has_mergeable_findings() {
                workloads.push(to_merge);
            }
        }
        self.with_merged_findings(merge_findings_by_cause(&workloads))
    }

    /// Also merges the findings of a saved report that have one cause.
    pub(super) fn with_saved_findings_merged_by_cause(self, groups: &FindingsByWorkload) -> Self {
        let mut workloads = Vec::new();
        for (workload, findings) in &groups.workloads {
            let (file, line) = (workload.file.as_deref(), workload.line.unwrap_or(0));
            let mut shown = Vec::new();
            for finding in findings {
                if finding.counts() && !finding.is_unknown() && self.is_first_occurrence(finding) {
                    shown.push(ShownFinding::from_saved_finding(finding, self.describe_occurrences(finding)));
                }
            }
            let to_merge = WorkloadToMerge {
                title: workload.display_name(),
                object: &workload.object,
                file,
                line,
                findings: shown,
            };
            if to_merge.has_mergeable_findings() {
                workloads.push(to_merge);
            }
        }
        self.with_merged_findings(merge_findings_by_cause(&workloads))
    }

    fn with_merged_findings(mut self, merged: MergedFindings) -> Self {
        self.shown_under.extend(&merged.shown_under);
        Self { merged, ..self }
    }

    /// Groups `occurrences` by key. Each of `generated_copies` is in a generated file, and joins the group of an equal
    /// finding on a workload with the same name, in any file.
    fn from_keyed_occurrences<'a>(
        occurrences: Vec<(RepeatKey<'a>, Occurrence<'a>)>,
        generated_copies: Vec<(RepeatKey<'a>, Occurrence<'a>)>,
    ) -> Self {
        let mut groups: HashMap<RepeatKey, usize> = HashMap::new();
        let mut occurrence_groups: Vec<Vec<Occurrence>> = Vec::new();
        let mut originals = HashMap::new();
        for (key, occurrence) in occurrences {
            let key = key.with_workload_name_if_same_file(&occurrence);
            let content = (key.texts, key.severity_and_action, occurrence.workload);
            let index = *groups.entry(key).or_insert(occurrence_groups.len());
            if !generated_copies.is_empty() {
                originals.entry(content).or_insert(index);
            }
            match occurrence_groups.get_mut(index) {
                Some(group) => group.push(occurrence),
                None => occurrence_groups.push(vec![occurrence]),
            }
        }
        for (key, copy) in generated_copies {
            let original = originals.get(&(key.texts, key.severity_and_action, copy.workload));
            if let Some(group) = original.and_then(|index| occurrence_groups.get_mut(*index)) {
                group.push(copy);
            }
        }
        let mut repeats = Self::default();
        for group in &occurrence_groups {
            if let [first, later @ ..] = group.as_slice()
                && !later.is_empty()
            {
                repeats.occurrence_lists.insert(first.position, format_occurrence_list(group));
                repeats.shown_under.extend(later.iter().map(|occurrence| (occurrence.position, first.position)));
            }
        }
        repeats
    }

    /// Returns false if the finding is shown under another finding, which it repeats or which causes it.
    pub(super) fn is_first_occurrence<T>(&self, finding: &Numbered<T>) -> bool {
        !self.shown_under.contains_key(&finding.position)
    }

    /// Returns the position of the finding under which the finding at `position` is shown; `None` if it is shown
    /// itself.
    pub(super) fn find_first_occurrence_position(&self, position: usize) -> Option<usize> {
        self.shown_under.get(&position).copied()
    }

    /// Returns the list of a finding's occurrences, such as `in 2 overlays: dev, prod`; `None` if the finding has no
    /// repeats.
    pub(super) fn describe_occurrences<T>(&self, finding: &Numbered<T>) -> Option<&str> {
        self.occurrence_lists.get(&finding.position).map(String::as_str)
    }

    /// Returns sentences that mention the other findings with the same cause as `finding`.
    pub(super) fn describe_same_cause_findings<T>(&self, finding: &Numbered<T>) -> Vec<String> {
        let position = finding.position;
        let mut sentences = Vec::new();
        if let Some(rules) = self.merged.consequent_rules.get(&position) {
            let rules: Vec<&str> = rules.iter().map(String::as_str).collect();
            sentences.push(format!("same cause: {}", rules.join(", ")));
        }
        sentences.extend(self.merged.other_occurrences.get(&position).into_iter().flatten().cloned());
        sentences
    }

    /// Returns the message of a finding, followed by the list of its occurrences if it has repeats.
    pub(super) fn format_message_with_occurrences(&self, finding: &Numbered<SavedFinding>) -> String {
        self.describe_occurrences(finding)
            .map_or_else(|| finding.message.clone(), |list| format!("{} ({list})", finding.message))
    }
}

impl<'a> RepeatKey<'a> {
    fn with_workload_name_if_same_file(self, occurrence: &Occurrence<'a>) -> Self {
        let workload_name = (self.file == occurrence.file).then_some(occurrence.workload.name.as_str());
        Self { name: self.name.or(workload_name), ..self }
    }

    fn from_checked_finding(checked: &'a CheckedFinding) -> Option<Self> {
        let (spot, finding) = (checked.spot.as_ref()?, checked.finding());
        let fix = finding.fix.as_ref().map_or("", |fix| fix.description.as_str());
        let step = checked.first_step.as_deref().unwrap_or_default();
        let texts: [&str; 5] = [&finding.rule, &finding.subject, finding.plain_message(), step, fix];
        let line_and_column = (spot.span.start.line, spot.span.start.column);
        Some(Self::new(&spot.file, line_and_column, texts, finding.severity, checked.webhook_action()))
    }

    /// Builds the key of an unknown fact. The key ignores the file location, and the namespace of a missing object, so
    /// that such findings count as repeats.
    fn from_unknown_fact(finding: &'a Finding) -> Self {
        let missing = match &finding.needs {
            Some(Needs::Absent(object)) => Some(&**object),
            Some(Needs::Lookup(lookup)) => match &**lookup {
                Lookup::Object(object) => Some(object),
                _ => None,
            },
            _ => None,
        };
        let texts: [&str; 5] = match missing {
            Some(object) => [&finding.rule, &finding.subject, &object.kind, &object.name, ""],
            None => [&finding.rule, &finding.subject, finding.plain_message(), "", ""],
        };
        Self::new("", (0, 0), texts, finding.severity, Action::Audit)
    }

    fn from_saved_finding(finding: &'a SavedFinding) -> Option<Self> {
        let fix = finding.fix.as_ref().map_or("", |fix| fix.description.as_str());
        let step = finding.fix.as_ref().and_then(|fix| fix.first_step.as_deref()).unwrap_or_default();
        let texts: [&str; 5] = [&finding.rule, &finding.subject, &finding.message, step, fix];
        let line_and_column = (finding.line?, finding.column?);
        Some(Self::new(finding.file.as_deref()?, line_and_column, texts, finding.severity, finding.action))
    }

    fn new(
        file: &'a str,
        line_and_column: (usize, usize),
        texts: [&'a str; 5],
        severity: Severity,
        action: Action,
    ) -> Self {
        Self {
            file,
            line_and_column,
            texts,
            severity_and_action: [severity.name(), action.name()],
            name: None,
            suppressed_by: None,
        }
    }
}

fn format_occurrence_list(group: &[Occurrence]) -> String {
    let files: HashSet<&str> = group.iter().map(|occurrence| occurrence.file).collect();
    let overlays: Option<Vec<String>> =
        group.iter().map(|occurrence| find_kustomization_folder(occurrence.file)).collect();
    let (noun, mut names) = match overlays {
        Some(overlays) if files.len() == group.len() => ("overlays", overlays),
        _ => ("workloads", group.iter().map(|occurrence| format_workload_name(occurrence, files.len() > 1)).collect()),
    };
    if names.len() > MAX_LISTED {
        names.truncate(MAX_LISTED);
        names.push(format!("and {} more", group.len() - MAX_LISTED));
    }
    format!("in {} {noun}: {}", group.len(), names.join(", "))
}

/// Returns the folder of a kustomization; `None` for any other file.
fn find_kustomization_folder(file: &str) -> Option<String> {
    let (folder, name) = file.rsplit_once('/').unwrap_or((".", file));
    name.to_ascii_lowercase().starts_with("kustomization").then(|| folder.trim_start_matches("./").to_owned())
}

fn format_workload_name(Occurrence { workload, file, .. }: &Occurrence, with_file: bool) -> String {
    let name = format!("{}/{}", workload.namespace, workload.name);
    let name = name.trim_start_matches('/');
    if !with_file {
        return name.to_owned();
    }
    format!("{name} ({})", find_kustomization_folder(file).as_deref().unwrap_or(file.trim_start_matches("./")))
}
