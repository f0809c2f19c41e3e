//! Matches the workloads of two reports. Environments of one application repeat names, so a workload is identified by
//! its name and its file. Paths need not be equal, since files move and the reports may come from different checkouts.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use super::saved::{SavedFinding, SavedReport};
use crate::kubernetes::ObjectRef;

/// The maximum number of trailing path components that are compared when two paths are not equal.
const MAX_DEPTH: usize = 8;

/// The file that defines a workload; `None` for a workload in a cluster.
type File<'a> = Option<&'a str>;

/// A workload and its file.
pub(super) type Home<'a> = (&'a ObjectRef, File<'a>);

/// The part of a path that is compared.
#[derive(Clone, Copy)]
enum Part {
    Whole,
    /// The given number of components at the end of the path, including the file name.
    End(usize),
    /// The given number of folders at the end of the path, without the file name.
    Folders(usize),
}

/// Returns the workload of a finding and its file.
pub(super) fn home(finding: &SavedFinding) -> Home<'_> {
    (&finding.workload, finding.workload_file.as_deref())
}

/// Maps each workload of `old` to the same workload in `new`. A workload that `new` lacks has no entry.
pub(super) fn pair_workloads<'a>(old: &'a SavedReport, new: &'a SavedReport) -> HashMap<Home<'a>, Home<'a>> {
    let mut later = list_files(new);
    let mut pairs = HashMap::new();
    for (object, before) in list_files(old) {
        let after = later.remove(object).unwrap_or_default();
        for (before, after) in pair_files(before, after) {
            pairs.insert((object, before), (object, after));
        }
    }
    pairs
}

fn list_files(report: &SavedReport) -> BTreeMap<&ObjectRef, BTreeSet<File<'_>>> {
    let workloads = report.workloads.iter().map(|workload| (&workload.object, workload.file.as_deref()));
    let findings = report.findings.iter().filter(|finding| !finding.is_of_exception());
    let mut files: BTreeMap<&ObjectRef, BTreeSet<File>> = BTreeMap::new();
    for (object, file) in workloads.chain(findings.map(home)) {
        files.entry(object).or_default().insert(file);
    }
    files
}

/// Pairs old files with new files: equal paths first, then paths with equal endings, and the rest in sorted order.
fn pair_files<'a>(mut old_files: BTreeSet<File<'a>>, mut new_files: BTreeSet<File<'a>>) -> Vec<(File<'a>, File<'a>)> {
    let ends = (2..=MAX_DEPTH).rev().map(Part::End);
    let folders = (1..=MAX_DEPTH).rev().map(Part::Folders);
    let mut pairs = Vec::new();
    for part in [Part::Whole].into_iter().chain(ends).chain(folders).chain([Part::End(1)]) {
        if old_files.is_empty() || new_files.is_empty() || (old_files.len(), new_files.len()) == (1, 1) {
            break;
        }
        let mut candidates: HashMap<Vec<&str>, VecDeque<File>> = HashMap::new();
        for file in &new_files {
            candidates.entry(part.of(*file)).or_default().push_back(*file);
        }
        old_files.retain(|file| {
            let Some(new_file) = candidates.get_mut(&part.of(*file)).and_then(VecDeque::pop_front) else { return true };
            new_files.remove(&new_file);
            pairs.push((*file, new_file));
            false
        });
    }
    pairs.extend(old_files.into_iter().zip(new_files));
    pairs
}

impl Part {
    fn of(self, file: File<'_>) -> Vec<&str> {
        let names = file.unwrap_or_default().rsplit(['/', '\\']).filter(|name| *name != ".");
        match self {
            Self::Whole => names.collect(),
            Self::End(depth) => names.take(depth).collect(),
            Self::Folders(depth) => names.skip(1).take(depth).collect(),
        }
    }
}
