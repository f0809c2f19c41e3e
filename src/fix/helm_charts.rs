//! Fixes the charts in a kustomization's `helmCharts` by editing their values, together with the other Helm releases.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use super::helm::fix_releases;
use super::run::FixRunOutcome;
use super::selection::FixSelection;
use crate::manifests::{KustomizeOverlay, Project};
use crate::policy::Policies;

/// Runs [`fix_releases`] on all releases, including those in `helmCharts`, and rebuilds the overlays with the edited
/// values.
pub(super) fn fix_releases_including_overlay_charts(
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    policies: &Policies,
    selection: &FixSelection,
) -> FixRunOutcome {
    let mut editable_files = editable_files.clone();
    editable_files.retain(|file| {
        !project.overlays.find_outside_overlay_that_reads(file).is_some_and(KustomizeOverlay::uses_helm_charts)
    });
    let count = project.renderings.len();
    project.add_releases_for_overlay_charts();
    let outcome = fix_releases(project, &editable_files, None, policies, selection);
    let edits =
        outcome.files.iter().filter_map(|file| Some((fs::canonicalize(&*file.name).ok()?, file.new_text.clone())));
    project.remove_chart_releases_and_rebuild_overlays(count, edits.collect());
    outcome
}

/// Removes from `releases` each edited kustomization that the overlay fixes have edited again.
pub(super) fn drop_edits_superseded_by_overlay_fixes(
    releases: &mut FixRunOutcome,
    overlays: &FixRunOutcome,
    project: &Project,
) {
    let mut superseded: BTreeSet<PathBuf> =
        overlays.files.iter().flat_map(|file| fs::canonicalize(&*file.name)).collect();
    superseded.retain(|file| project.overlays.drafts.contains_key(file));
    releases.files.retain(|file| !fs::canonicalize(&*file.name).is_ok_and(|path| superseded.contains(&path)));
}
