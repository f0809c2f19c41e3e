//! Pairs the workloads of two reports. Stages of one application repeat names, so a workload is its name and its file; but files
//! move, and the two reports may have been made in different checkouts.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use super::saved::{SavedFinding, SavedReport};
use crate::kubernetes::ObjectRef;

/// The most parts of a path that are compared once the whole paths differ.
const MAX_DEPTH: usize = 8;

/// The file that holds a workload; `None` in a cluster.
type File<'a> = Option<&'a str>;

/// A workload and its file.
pub(super) type Home<'a> = (&'a ObjectRef, File<'a>);

/// The part of a path that is compared.
#[derive(Clone, Copy)]
enum Part {
    Whole,
    /// The last so many names, that of the file among them.
    End(usize),
    /// The last so many folders.
    Folders(usize),
}

/// Returns the workload of a finding and its file.
pub(super) fn home(finding: &SavedFinding) -> Home<'_> {
    (&finding.workload, finding.workload_file.as_deref())
}

/// Maps each workload of `old` to the same one in `new`. One that is gone has no entry.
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

/// Pairs equal paths first, then those that end alike, and the rest in order.
fn pair_files<'a>(mut before: BTreeSet<File<'a>>, mut after: BTreeSet<File<'a>>) -> Vec<(File<'a>, File<'a>)> {
    let ends = (2..=MAX_DEPTH).rev().map(Part::End);
    let folders = (1..=MAX_DEPTH).rev().map(Part::Folders);
    let mut pairs = Vec::new();
    for part in [Part::Whole].into_iter().chain(ends).chain(folders).chain([Part::End(1)]) {
        if before.is_empty() || after.is_empty() || (before.len(), after.len()) == (1, 1) {
            break;
        }
        let mut candidates: HashMap<Vec<&str>, VecDeque<File>> = HashMap::new();
        for file in &after {
            candidates.entry(part.of(*file)).or_default().push_back(*file);
        }
        before.retain(|file| {
            let Some(same) = candidates.get_mut(&part.of(*file)).and_then(VecDeque::pop_front) else { return true };
            after.remove(&same);
            pairs.push((*file, same));
            false
        });
    }
    pairs.extend(before.into_iter().zip(after));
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
