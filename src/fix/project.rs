//! Fixes a repository that has Kustomize overlays and Helm charts beside its plain manifests.
//!
//! An object is not edited if Flux or Argo CD may patch it in ways that Plimsoll did not apply. A maxmemory that fits
//! the limit in the file would be wrong under a patched limit.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::helm_charts::{drop_edits_superseded_by_overlay_fixes, fix_releases_including_overlay_charts};
use super::overlays::fix_overlays;
use super::plan::PlannedFixes;
use super::run::{FixRunOutcome, fix_manifests};
use super::selection::FixSelection;
use super::waiting::find_servers_awaiting_memory_limit;
use crate::manifests::Project;
use crate::policy::Policies;

/// Computes the fixed files of a project without writing them. An overlay's file changes only if it is in
/// `editable_files`.
pub(crate) fn fix_project(
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    policies: &Policies,
    selection: &FixSelection,
) -> FixRunOutcome {
    let waiting = find_servers_awaiting_memory_limit(project.manifest_sets(), policies, selection);
    // Helm releases are fixed first, because their edits replace renderings, whose remaining fixes are listed
    // afterwards.
    let mut releases = fix_releases_including_overlay_charts(project, editable_files, policies, selection);
    let others = fix_manifests_and_overlays(project, editable_files, policies, selection);
    drop_edits_superseded_by_overlay_fixes(&mut releases, &others, project);
    let mut outcome = others.merge_helm_outcome(releases);
    outcome.waiting = waiting;
    outcome
}

fn fix_manifests_and_overlays(
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    policies: &Policies,
    selection: &FixSelection,
) -> FixRunOutcome {
    let mut outcome = fix_plain_manifests(project, policies, selection);
    outcome.is_partial |= project.unjudged.has_input_to_report();
    let patched: Vec<_> = project
        .renderings
        .iter()
        .map(|set| project.patches.find_possibly_patched_workloads_and_services(set, policies))
        .collect();
    let mut overlays = fix_overlays(project, editable_files, &patched, (policies, selection));
    outcome.append(std::mem::take(&mut overlays.outcome));
    let mut withheld: BTreeSet<_> = outcome.withheld.iter().cloned().collect();
    for (index, (rendering, patched)) in project.renderings.iter_mut().zip(patched).enumerate() {
        outcome.is_partial |= rendering.unread_redis_count > 0 || !rendering.list_unjudged_objects().is_empty();
        let mut plan = PlannedFixes::default();
        plan.apply_harmless_fixes(rendering, policies, selection);
        // A rendering is no file, so there is no text to check.
        outcome.next_runs.merge(plan.plan_follow_up_runs(rendering, policies, selection, &|_, _| Vec::new()));
        for sentence in std::mem::take(&mut plan.over_quota) {
            if !outcome.over_quota.contains(&sentence) {
                outcome.over_quota.push(sentence);
            }
        }
        outcome.withheld.extend(plan.withheld.drain(..).filter(|fix| withheld.insert(fix.clone())));
        outcome.unfixed.append(&mut plan.unfixed);
        for needed in plan.revert_and_list_manual_fixes(rendering) {
            if patched.contains(&needed.owner) {
                outcome.fixes_under_deployer_patches.push(needed);
            } else {
                outcome.manual_fixes.extend(overlays.keep_fix_if_unwritten(index, needed));
            }
        }
    }
    outcome
}

/// Fixes the plain manifests. For objects that Flux or Argo CD may patch, the fixes are only listed.
fn fix_plain_manifests(project: &mut Project, policies: &Policies, selection: &FixSelection) -> FixRunOutcome {
    let mut unpatched = FixSelection {
        skipped: project.patches.find_possibly_patched_workloads_and_services(&project.plain, policies),
        ..selection.clone()
    };
    for overlay in &project.overlays.outside_given_paths {
        unpatched
            .files_of_other_overlays
            .extend(overlay.list_input_paths().map(|file| (file.to_owned(), overlay.display_file_name().to_owned())));
    }
    let mut outcome = fix_manifests(&mut project.plain, policies, &unpatched, &[]);
    if !unpatched.skipped.is_empty() {
        let mut plan = PlannedFixes::default();
        plan.apply_harmless_fixes(&mut project.plain, policies, selection);
        outcome.fixes_under_deployer_patches = plan.revert_and_list_manual_fixes(&mut project.plain);
        outcome.fixes_under_deployer_patches.retain(|needed| unpatched.skipped.contains(&needed.owner));
    }
    outcome
}
