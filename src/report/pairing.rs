//! Matches the workloads of two reports. Environments of one application repeat names, so a workload is identified by
//! its name and its file. Paths need not be equal, since files move and the reports may come from different checkouts.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use super::saved::{SavedFinding, SavedReport};
use crate::kubernetes::ObjectRef;

/// The maximum number of trailing path components that are compared when two paths are not equal.
const MAX_DEPTH: usize = 8;

/// The file that defines a workload; `None` for a workload in a cluster.
type WorkloadFile<'a> = Option<&'a str>;

/// A workload and its file.
pub(super) type WorkloadAndFile<'a> = (&'a ObjectRef, WorkloadFile<'a>);

/// The part of a path that is compared.
#[derive(Clone, Copy)]
enum ComparedPathPart {
    Whole,
    /// The given number of components at the end of the path, including the file name.
    LastComponents(usize),
    /// The given number of folders at the end of the path, without the file name.
    LastFolders(usize),
}

/// Returns the workload of a finding and its file.
pub(super) fn workload_and_file_of(finding: &SavedFinding) -> WorkloadAndFile<'_> {
    (&finding.workload, finding.workload_file.as_deref())
}

pub(super) fn list_workloads(report: &SavedReport) -> impl Iterator<Item = WorkloadAndFile<'_>> {
    report.workloads.iter().map(|workload| (&workload.object, workload.file.as_deref()))
}

pub(super) fn count_occurrences<'a>(
    workloads: impl Iterator<Item = WorkloadAndFile<'a>>,
) -> HashMap<WorkloadAndFile<'a>, usize> {
    let mut counts = HashMap::new();
    for workload in workloads {
        *counts.entry(workload).or_default() += 1;
    }
    counts
}

/// Maps each workload of `old` to the same workload in `new`, whose workloads are named by `identify`. A workload that
/// `new` lacks has no entry.
pub(super) fn match_workloads_across_reports<'a>(
    old: &'a SavedReport,
    new: &'a SavedReport,
    identify: impl Fn(WorkloadAndFile<'a>) -> WorkloadAndFile<'a>,
) -> HashMap<WorkloadAndFile<'a>, WorkloadAndFile<'a>> {
    let mut later = list_files_by_workload(new, identify);
    let mut pairs = HashMap::new();
    for (object, before) in list_files_by_workload(old, |workload| workload) {
        let after = later.remove(object).unwrap_or_default();
        for (before, after) in pair_files_by_path_similarity(before, after) {
            pairs.insert((object, before), (object, after));
        }
    }
    pairs
}

fn list_files_by_workload<'a>(
    report: &'a SavedReport,
    identify: impl Fn(WorkloadAndFile<'a>) -> WorkloadAndFile<'a>,
) -> BTreeMap<&'a ObjectRef, BTreeSet<WorkloadFile<'a>>> {
    let findings = report.findings.iter().filter(|finding| !finding.is_of_exception());
    let mut files: BTreeMap<&ObjectRef, BTreeSet<WorkloadFile>> = BTreeMap::new();
    for (object, file) in list_workloads(report).chain(findings.map(workload_and_file_of)).map(identify) {
        files.entry(object).or_default().insert(file);
    }
    files
}

/// Pairs old files with new files: equal paths first, then paths with equal endings, and the rest in sorted order.
fn pair_files_by_path_similarity<'a>(
    mut old_files: BTreeSet<WorkloadFile<'a>>,
    mut new_files: BTreeSet<WorkloadFile<'a>>,
) -> Vec<(WorkloadFile<'a>, WorkloadFile<'a>)> {
    let ends = (2..=MAX_DEPTH).rev().map(ComparedPathPart::LastComponents);
    let folders = (1..=MAX_DEPTH).rev().map(ComparedPathPart::LastFolders);
    let mut pairs = Vec::new();
    for part in
        [ComparedPathPart::Whole].into_iter().chain(ends).chain(folders).chain([ComparedPathPart::LastComponents(1)])
    {
        if old_files.is_empty() || new_files.is_empty() || (old_files.len(), new_files.len()) == (1, 1) {
            break;
        }
        let mut candidates: HashMap<Vec<&str>, VecDeque<WorkloadFile>> = HashMap::new();
        for file in &new_files {
            candidates.entry(part.extract_components(*file)).or_default().push_back(*file);
        }
        old_files.retain(|file| {
            let Some(new_file) = candidates.get_mut(&part.extract_components(*file)).and_then(VecDeque::pop_front)
            else {
                return true;
            };
            new_files.remove(&new_file);
            pairs.push((*file, new_file));
            false
        });
    }
    pairs.extend(old_files.into_iter().zip(new_files));
    pairs
}

/// Returns the components of a path, which are equal for `./a/b` and `a\b`.
pub(super) fn split_path(file: WorkloadFile<'_>) -> Vec<&str> {
    ComparedPathPart::Whole.extract_components(file)
}

impl ComparedPathPart {
    fn extract_components(self, file: WorkloadFile<'_>) -> Vec<&str> {
        let names = file.unwrap_or_default().rsplit(['/', '\\']).filter(|name| *name != ".");
        match self {
            Self::Whole => names.collect(),
            Self::LastComponents(depth) => names.take(depth).collect(),
            Self::LastFolders(depth) => names.skip(1).take(depth).collect(),
        }
    }
}
