//! Runs `plimsoll fix` as a dry run, so that `check` reports only as many fixable findings as `fix` really repairs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::fix_preview::is_in_test_data;
use crate::fix::{Selection, Suggestions, fix_project};
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;
use crate::report::{Gate, Rehearsal, RunReport};

/// The most rendered charts and overlays for which `fix` is dry-run, because a dry run renders each several times.
const MAX_RENDERINGS: usize = 6;
const MAX_WORKLOADS: usize = 40;

/// Returns true if a dry run of `plimsoll fix` is cheap, and `fix` would read the same input as `check`.
pub(crate) fn can_rehearse(project: &Project, report: &RunReport, paths: &[PathBuf]) -> bool {
    let is_small = project.renderings.len() <= MAX_RENDERINGS && report.workloads.len() <= MAX_WORKLOADS;
    let mut workloads = project.sets().flat_map(ManifestSet::workloads);
    is_small
        && !project.plain.absent
        && report.workloads.iter().any(|workload| !workload.findings.is_empty())
        && paths.iter().all(|path| path.as_os_str() != "-")
        && !workloads.any(|workload| is_in_test_data(Path::new(workload.anchor_file()), paths))
}

/// Counts the findings that `plimsoll fix` repairs or, if there are none, that `fix --suggested` repairs. This edits
/// `project` in memory, so don't use it afterwards.
pub(crate) fn rehearse_fix(
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    policies: &Policies,
    gate: Gate,
) -> Rehearsal {
    let mut selection = Selection { edits_files: true, is_counted: true, ..Selection::default() };
    let count = fix_project(project, editable_files, policies, &selection).applied.len();
    if count > 0 {
        return Rehearsal { count, are_suggested: false };
    }
    selection.suggestions = Some(Suggestions { gate, is_new: false });
    Rehearsal { count: fix_project(project, editable_files, policies, &selection).applied.len(), are_suggested: true }
}
