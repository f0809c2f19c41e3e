//! Runs `plimsoll fix` as a dry run, so that `check` promises only what `fix` really writes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::fix_preview::is_in_test_data_directory;
use crate::fix::{FixSelection, fix_project, list_withheld_fixes};
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;
use crate::report::{FirstStep, FixDryRun, Gate, RunReport};

/// The most rendered charts and overlays for which `fix` is dry-run, because a dry run renders each several times.
const MAX_RENDERINGS: usize = 6;
const MAX_WORKLOADS: usize = 40;
/// The most workloads whose fixes are planned in memory, which judges each of them many times.
const MAX_PLANNED_WORKLOADS: usize = 200;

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

fn select_as_plain_fix(gate: Gate) -> FixSelection {
    FixSelection { edits_files: true, only_counts_fixes: true, gate, ..FixSelection::default() }
}

/// Notes in `report` what `plimsoll fix` holds back, and counts the findings that it repairs or, if there are none,
/// that `fix --suggested` repairs. This edits `project` in memory, so don't use it afterwards.
pub(crate) fn dry_run_fix(
    report: &mut RunReport,
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    policies: &Policies,
    gate: Gate,
) {
    let mut selection = select_as_plain_fix(gate);
    let mut outcome = fix_project(project, editable_files, policies, &selection);
    report.add_first_steps(&outcome.list_first_steps());
    let unwritten = outcome.list_fingerprints_of_manual_fixes();
    let needs_suggested_flag = outcome.applied.is_empty();
    if needs_suggested_flag {
        selection.follows_advice = true;
        outcome = fix_project(project, editable_files, policies, &selection);
    }
    let (count, data_losses) = (outcome.applied.len(), outcome.list_data_losses());
    report.rehearsal = Some(FixDryRun { count, needs_suggested_flag, data_losses, unwritten });
}

/// Notes in `report` what `plimsoll fix` holds back, without rendering. In a large project, no fix is called safe.
pub(crate) fn plan_fix_in_memory(report: &mut RunReport, project: &Project, policies: &Policies, gate: Gate) {
    if report.workloads.len() > MAX_PLANNED_WORKLOADS {
        return report.add_first_step_to_each_safe_fix("let `plimsoll fix --diff` judge the restart");
    }
    let sources = report.list_sources_with_safe_fixes();
    let mut steps: Vec<FirstStep> = Vec::new();
    for set in project.manifest_sets() {
        if set.rendering_source_file().map_or(!sources.is_empty(), |source| sources.contains(source)) {
            steps.extend(list_withheld_fixes(set, policies, &select_as_plain_fix(gate)));
        }
    }
    report.add_first_steps(&steps);
}
