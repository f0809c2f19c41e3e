//! Findings that several renderings repeat for one line. The formats for people show the first, and list the others with it.

use std::collections::{HashMap, HashSet};

use super::causes::{Member, Merged, Shown, merge};
use super::numbered::Numbered;
use super::saved::{FindingGroups, SavedFinding, SavedReport};
use super::{CheckedFinding, RunReport};
use crate::kubernetes::{Lookup, ObjectRef};
use crate::policy::Action;
use crate::rules::{Finding, Severity};
use crate::workload::Needs;

/// The most workloads that are listed with one finding.
const MAX_LISTED: usize = 12;

/// The repeats among some findings, by the positions of those.
#[derive(Default)]
pub(super) struct Repeats {
    /// The position of each finding that is shown with another, and the position of that one.
    later: HashMap<usize, usize>,
    /// For the first of each group, where all of it occurs.
    lists: HashMap<usize, String>,
    /// The findings with one cause, where those are merged too.
    merged: Merged,
}

/// The parts of a finding that its repeats share.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Key<'a> {
    file: &'a str,
    line_and_column: (usize, usize),
    words: [&'a str; 4],
    grade: [&'static str; 2],
    /// The workload's name, if the finding is in the file of a chart or release that may make several.
    name: Option<&'a str>,
    suppressed_by: Option<&'a str>,
}

/// One finding, on a workload that starts in `file`.
struct Occurrence<'a> {
    position: usize,
    workload: &'a ObjectRef,
    file: &'a str,
}

impl Repeats {
    /// Finds the repeats among the findings that count. If `is_folded`, an overlay also repeats an earlier one whose server
    /// has the same name and the same findings in other files.
    pub(super) fn of_report(report: &RunReport, is_folded: bool) -> Self {
        let mut all = Vec::new();
        let mut copies = Vec::new();
        let mut firsts = HashMap::new();
        for (reported, findings) in report.number_findings() {
            let Some(start) = &reported.spot else { continue };
            let workload = &reported.workload.object;
            let mut own = Vec::new();
            for found in findings.iter().filter(|found| found.counts()) {
                let is_unknown = found.is_unknown();
                if is_unknown && !reported.is_rendered {
                    continue;
                }
                let key =
                    if is_unknown { Some(Key::of_unknown(found.item.finding())) } else { Key::of_checked(found.item) };
                let Some(key) = key else { continue };
                own.push((key, Occurrence { position: found.position, workload, file: &start.file }));
            }
            if is_folded && reported.is_rendered {
                let content: Vec<_> = own.iter().map(|(key, _)| (key.words, key.grade)).collect();
                let keys: Vec<Key> = own.iter().map(|(key, occurrence)| key.clone().for_workload(occurrence)).collect();
                let first = firsts.entry((&workload.kind, &workload.name, content)).or_insert(keys);
                for ((key, _), shared) in own.iter_mut().zip(first.iter()) {
                    key.clone_from(shared);
                }
            }
            if reported.is_generated { copies.append(&mut own) } else { all.append(&mut own) }
        }
        Self::group(all, copies)
    }

    /// Finds the findings that every total counts with another, whatever the text shows.
    pub(super) fn of_totals(report: &RunReport) -> Self {
        Self::of_report(report, true).with_causes(report, false, |_| true)
    }

    /// Finds the repeats among the findings that are suppressed in the same way.
    pub(super) fn of_suppressed(report: &RunReport) -> Self {
        let mut all = Vec::new();
        for (reported, findings) in report.number_findings() {
            let Some(start) = &reported.spot else { continue };
            for found in findings.iter().filter(|found| !found.counts()) {
                let Some(mut key) = Key::of_checked(found.item) else { continue };
                key.suppressed_by = found.item.suppressed_by();
                let workload = &reported.workload.object;
                all.push((key, Occurrence { position: found.position, workload, file: &start.file }));
            }
        }
        Self::group(all, Vec::new())
    }

    pub(super) fn of_saved(findings: &[Numbered<SavedFinding>]) -> Self {
        let mut all = Vec::new();
        for finding in findings {
            let (Some(key), Some(file)) = (Key::of_saved(finding), &finding.workload_file) else { continue };
            all.push((key, Occurrence { position: finding.position, workload: &finding.workload, file }));
        }
        Self::group(all, Vec::new())
    }

    /// Also merges the findings that have one cause, among those that are `is_shown`.
    pub(super) fn with_causes(
        self,
        report: &RunReport,
        is_brief: bool,
        is_shown: impl Fn(&CheckedFinding) -> bool,
    ) -> Self {
        let mut members = Vec::new();
        for (reported, findings) in report.number_findings() {
            let mut member = Member::of_reported(reported);
            for found in &findings {
                if found.counts() && !found.is_unknown() && is_shown(found.item) && self.is_first(found) {
                    member.findings.push(Shown::of_checked(found, is_brief, self.list(found)));
                }
            }
            if member.may_merge() {
                members.push(member);
            }
        }
        self.with_merged(merge(&members))
    }

    /// The same for a saved report.
    pub(super) fn with_saved_causes(self, report: &SavedReport, groups: &FindingGroups) -> Self {
        let mut members = Vec::new();
        for (workload, findings) in &groups.workloads {
            let (file, line) = (workload.file.as_deref(), workload.line.unwrap_or(0));
            let mut shown = Vec::new();
            for finding in findings {
                if finding.counts() && !finding.is_unknown() && self.is_first(finding) {
                    shown.push(Shown::of_saved(finding, report, self.list(finding)));
                }
            }
            let member = Member { title: workload.title(), object: &workload.object, file, line, findings: shown };
            if member.may_merge() {
                members.push(member);
            }
        }
        self.with_merged(merge(&members))
    }

    fn with_merged(mut self, merged: Merged) -> Self {
        self.later.extend(&merged.later);
        Self { merged, ..self }
    }

    /// `copies` are in generated files. Each repeats the same finding on a workload of its name, wherever that is written.
    fn group<'a>(all: Vec<(Key<'a>, Occurrence<'a>)>, copies: Vec<(Key<'a>, Occurrence<'a>)>) -> Self {
        let mut groups: HashMap<Key, usize> = HashMap::new();
        let mut members: Vec<Vec<Occurrence>> = Vec::new();
        let mut originals = HashMap::new();
        for (key, occurrence) in all {
            let key = key.for_workload(&occurrence);
            let content = (key.words, key.grade, occurrence.workload);
            let index = *groups.entry(key).or_insert(members.len());
            if !copies.is_empty() {
                originals.entry(content).or_insert(index);
            }
            match members.get_mut(index) {
                Some(group) => group.push(occurrence),
                None => members.push(vec![occurrence]),
            }
        }
        for (key, copy) in copies {
            let original = originals.get(&(key.words, key.grade, copy.workload));
            if let Some(group) = original.and_then(|index| members.get_mut(*index)) {
                group.push(copy);
            }
        }
        let mut repeats = Self::default();
        for group in &members {
            if let [first, later @ ..] = group.as_slice()
                && !later.is_empty()
            {
                repeats.lists.insert(first.position, list_workloads(group));
                repeats.later.extend(later.iter().map(|occurrence| (occurrence.position, first.position)));
            }
        }
        repeats
    }

    /// Returns false for a finding that repeats an earlier one.
    pub(super) fn is_first<T>(&self, finding: &Numbered<T>) -> bool {
        !self.later.contains_key(&finding.position)
    }

    /// Returns the position of the finding that the one at this position is shown with.
    pub(super) fn find_earlier(&self, position: usize) -> Option<usize> {
        self.later.get(&position).copied()
    }

    /// Says where a finding and its repeats occur, such as `in 2 overlays: dev, prod`; `None` if it has none.
    pub(super) fn list<T>(&self, finding: &Numbered<T>) -> Option<&str> {
        self.lists.get(&finding.position).map(String::as_str)
    }

    /// Names the findings that have the same cause as this one, in sentences.
    pub(super) fn list_merged<T>(&self, finding: &Numbered<T>) -> Vec<String> {
        let position = finding.position;
        let mut sentences = Vec::new();
        if let Some(rules) = self.merged.covered.get(&position) {
            let rules: Vec<&str> = rules.iter().map(String::as_str).collect();
            sentences.push(format!("same cause: {}", rules.join(", ")));
        }
        sentences.extend(self.merged.others.get(&position).into_iter().flatten().cloned());
        sentences
    }

    /// Returns the message of a finding, with that list.
    pub(super) fn message(&self, finding: &Numbered<SavedFinding>) -> String {
        self.list(finding).map_or_else(|| finding.message.clone(), |list| format!("{} ({list})", finding.message))
    }
}

impl<'a> Key<'a> {
    fn for_workload(self, occurrence: &Occurrence<'a>) -> Self {
        let own = (self.file == occurrence.file).then_some(occurrence.workload.name.as_str());
        Self { name: self.name.or(own), ..self }
    }

    fn of_checked(found: &'a CheckedFinding) -> Option<Self> {
        let (spot, finding) = (found.spot.as_ref()?, found.finding());
        let fix = finding.fix.as_ref().map_or("", |fix| fix.description.as_str());
        let words: [&str; 4] = [&finding.rule, &finding.subject, &finding.message, fix];
        let line_and_column = (spot.span.start.line, spot.span.start.column);
        Some(Self::new(&spot.file, line_and_column, words, (finding.severity, found.action())))
    }

    /// An unknown fact is the same wherever it is written, and in whichever namespace an object is missing.
    fn of_unknown(finding: &'a Finding) -> Self {
        let missing = match &finding.needs {
            Some(Needs::Absent(object)) => Some(&**object),
            Some(Needs::Lookup(lookup)) => match &**lookup {
                Lookup::Object(object) => Some(object),
                _ => None,
            },
            _ => None,
        };
        let words: [&str; 4] = match missing {
            Some(object) => [&finding.rule, &finding.subject, &object.kind, &object.name],
            None => [&finding.rule, &finding.subject, &finding.message, ""],
        };
        Self::new("", (0, 0), words, (finding.severity, Action::Audit))
    }

    fn of_saved(finding: &'a SavedFinding) -> Option<Self> {
        let fix = finding.fix.as_ref().map_or("", |fix| fix.description.as_str());
        let words: [&str; 4] = [&finding.rule, &finding.subject, &finding.message, fix];
        let line_and_column = (finding.line?, finding.column?);
        Some(Self::new(finding.file.as_deref()?, line_and_column, words, (finding.severity, finding.action)))
    }

    fn new(
        file: &'a str,
        line_and_column: (usize, usize),
        words: [&'a str; 4],
        (severity, action): (Severity, Action),
    ) -> Self {
        Self { file, line_and_column, words, grade: [severity.name(), action.name()], name: None, suppressed_by: None }
    }
}

fn list_workloads(group: &[Occurrence]) -> String {
    let files: HashSet<&str> = group.iter().map(|occurrence| occurrence.file).collect();
    let overlays: Option<Vec<String>> = group.iter().map(|occurrence| name_overlay(occurrence.file)).collect();
    let (noun, mut names) = match overlays {
        Some(overlays) if files.len() == group.len() => ("overlays", overlays),
        _ => ("workloads", group.iter().map(|one| name_workload(one, files.len() > 1)).collect()),
    };
    if names.len() > MAX_LISTED {
        names.truncate(MAX_LISTED);
        names.push(format!("and {} more", group.len() - MAX_LISTED));
    }
    format!("in {} {noun}: {}", group.len(), names.join(", "))
}

/// Returns the folder of a kustomization; `None` for any other file.
fn name_overlay(file: &str) -> Option<String> {
    let (folder, name) = file.rsplit_once('/').unwrap_or((".", file));
    name.to_ascii_lowercase().starts_with("kustomization").then(|| folder.trim_start_matches("./").to_owned())
}

fn name_workload(Occurrence { workload, file, .. }: &Occurrence, with_file: bool) -> String {
    let name = format!("{}/{}", workload.namespace, workload.name);
    let name = name.trim_start_matches('/');
    if !with_file {
        return name.to_owned();
    }
    format!("{name} ({})", name_overlay(file).as_deref().unwrap_or(file.trim_start_matches("./")))
}
