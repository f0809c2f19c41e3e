//! Runs `plimsoll fix` as a dry run, so that `check` reports only as many fixable findings as `fix` really repairs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::fix_preview::is_in_test_data_directory;
use crate::fix::{FixSelection, SuggestionOptions, fix_project};
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;
use crate::report::{FixDryRun, Gate, RunReport};

/// The most rendered charts and overlays for which `fix` is dry-run, because a dry run renders each several times.
const MAX_RENDERINGS: usize = 6;
const MAX_WORKLOADS: usize = 40;

/// Returns true if a dry run of `plimsoll fix` is cheap, and `fix` would read the same input as `check`.
pub(crate) fn can_dry_run_fix(project: &Project, report: &RunReport, paths: &[PathBuf]) -> bool {
    let is_small = project.renderings.len() <= MAX_RENDERINGS && report.workloads.len() <= MAX_WORKLOADS;
    let mut workloads = project.manifest_sets().flat_map(ManifestSet::redis_workloads);
    is_small
        && !project.plain.has_missing_path
        && report.workloads.iter().any(|workload| !workload.findings.is_empty())
        && paths.iter().all(|path| path.as_os_str() != "-")
        && !workloads.any(|workload| is_in_test_data_directory(Path::new(workload.source_file()), paths))
}

/// Counts the findings that `plimsoll fix` repairs or, if there are none, that `fix --suggested` repairs. This edits
/// `project` in memory, so don't use it afterwards.
pub(crate) fn count_fixes_by_dry_run(
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    policies: &Policies,
    gate: Gate,
) -> FixDryRun {
    let mut selection = FixSelection {
        edits_files: true,
        only_counts_fixes: true,
        holds_harmful_restarts: true,
        ..FixSelection::default()
    };
    let mut outcome = fix_project(project, editable_files, policies, &selection);
    let unwritten = outcome.list_fingerprints_of_manual_fixes();
    let needs_suggested_flag = outcome.applied.is_empty();
    if needs_suggested_flag {
        selection.suggestions = Some(SuggestionOptions { gate, is_new: false });
        outcome = fix_project(project, editable_files, policies, &selection);
    }
    FixDryRun { count: outcome.applied.len(), needs_suggested_flag, data_losses: outcome.list_data_losses(), unwritten }
}
