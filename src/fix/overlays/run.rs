//! Plans the fixes of all Kustomize overlays, and retries the file edits until every build matches its plan.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use super::account::{builds_on, list_applied_fixes_for_summary, list_edited_files};
use super::attempt::{OverlayFailure, OverlayFixAttempt};
use super::difference::FieldDifference;
use super::drafts::OverlayDrafts;
use super::first_request::ServerId;
use super::locks::OverlayFileLocks;
use super::new_patch::NewKustomizePatch;
use super::subject::{ObjectWithPlannedChanges, OverlayToFix};
use crate::fix::plan::{AppliedFileFix, PlannedFindingKey};
use crate::fix::run::FixRunOutcome;
use crate::fix::selection::FixSelection;
use crate::fix::unproved_patch::UnprovedPatch;
use crate::manifests::{DocumentId, Project};
use crate::policy::Policies;

/// The result of fixing all overlays. The `usize` in each key is an index into `Project::renderings`.
#[derive(Default)]
pub(in crate::fix) struct FixedOverlays {
    pub(in crate::fix) outcome: FixRunOutcome,
    written_fixes: BTreeSet<(usize, PlannedFindingKey)>,
    /// The reason why each abandoned workload is not fixed.
    abandon_reasons: BTreeMap<(usize, DocumentId), String>,
}

impl FixedOverlays {
    /// Returns `fix` if it was not written to any file; `None` if it was. The first unwritten fix of each workload gets
    /// a note with the reason.
    pub(in crate::fix) fn keep_fix_if_unwritten(
        &mut self,
        rendering_index: usize,
        mut fix: AppliedFileFix,
    ) -> Option<AppliedFileFix> {
        let finding = &fix.fixable.finding;
        if self
            .written_fixes
            .contains(&(rendering_index, (fix.owner, finding.rule.to_string(), finding.subject.clone())))
        {
            return None;
        }
        if let Some(reason) = self.abandon_reasons.remove(&(rendering_index, fix.owner)) {
            fix.note = Some(fix.note.map_or_else(|| reason.clone(), |note| format!("{reason}. Also, {note}")));
        }
        Some(fix)
    }
}

/// Computes the file edits that fix all overlays. `deployer_patched` has, for each rendering, the objects that Flux or
/// Argo CD may patch in ways that the rendering does not show; these objects are skipped.
pub(in crate::fix) fn fix_overlays(
    project: &mut Project,
    editable_files: &BTreeSet<PathBuf>,
    deployer_patched: &[BTreeSet<DocumentId>],
    (policies, selection): (&Policies, &FixSelection),
) -> FixedOverlays {
    let mut subjects = Vec::new();
    for (index, (set, deployer_patched)) in project.renderings.iter_mut().zip(deployer_patched).enumerate() {
        let Some(overlay) = project.overlays.find_overlay_that_built(set).map(Arc::clone) else { continue };
        let selection = FixSelection { skipped: deployer_patched.clone(), ..selection.clone() };
        subjects.push(OverlayToFix::new(index, overlay, set, (policies, &selection)));
    }
    subjects.sort_by_cached_key(|subject| subject.overlay.list_input_paths().count());
    let mut fixed = FixedOverlays::default();
    fixed.outcome.skipped_unsafe_count = count_skipped_unsafe_fixes(&subjects);
    let mut newly_limited = BTreeSet::new();
    while subjects.iter().any(|subject| !subject.fixes.applied.is_empty()) {
        let currently_limited: BTreeSet<ServerId> =
            subjects.iter().flat_map(OverlayToFix::list_servers_getting_first_memory_limit).cloned().collect();
        let changed_servers: BTreeSet<ServerId> =
            currently_limited.symmetric_difference(&newly_limited).cloned().collect();
        newly_limited = currently_limited;
        for subject in subjects
            .iter_mut()
            .filter(|subject| subject.servers.iter().any(|server| changed_servers.contains(&server.id)))
        {
            if let Some(set) = project.renderings.get_mut(subject.index) {
                subject.replan_fixes_and_return_previous(set, (policies, selection), &newly_limited);
            }
        }
        allow_random_fields_of_charts(&mut subjects, project, policies);
        let locks = OverlayFileLocks::new(editable_files, &project.overlays);
        let attempt = OverlayFixAttempt { project, policies, locks, subjects: &subjects };
        let failure = match attempt.edit_files_and_verify_builds() {
            Ok(edits) => {
                let Some(files) = list_edited_files(&edits) else { break };
                let locks = OverlayFileLocks::new(editable_files, &project.overlays);
                for subject in &subjects {
                    fixed.outcome.added_memory = fixed.outcome.added_memory.saturating_add(subject.fixes.added_memory);
                    fixed.written_fixes.extend(subject.fixes.applied.keys().map(|key| (subject.index, key.clone())));
                }
                (fixed.outcome.files, fixed.outcome.applied) =
                    (files, list_applied_fixes_for_summary(subjects, &edits, &locks));
                break;
            }
            Err(failure) => failure,
        };
        let culprits = abandon_fixes_causing_failure(&mut subjects, &failure);
        if culprits.is_empty() {
            break;
        }
        for subject in subjects.iter_mut().filter(|subject| culprits.contains(&subject.index)) {
            let Some(set) = project.renderings.get_mut(subject.index) else { continue };
            let previous_changes =
                subject.replan_fixes_and_return_previous(set, (policies, selection), &newly_limited).changed;
            record_abandoned_fixes(&mut fixed, subject, &previous_changes);
        }
    }
    fixed
}

fn allow_random_fields_of_charts(subjects: &mut [OverlayToFix], project: &Project, policies: &Policies) {
    // A chart may generate random passwords, so a second build shows which fields differ without any edit.
    for subject in subjects.iter_mut().filter(|subject| subject.overlay.uses_helm_charts()) {
        if let Ok(second_build) = subject.build_with_edited_files(project, policies, &OverlayDrafts::default()) {
            subject.fixes.proof.allow_randomly_generated_fields(&second_build);
        }
    }
}

/// Records a patch to paste for each change that `subject` no longer plans, and why its workloads were abandoned.
fn record_abandoned_fixes(
    fixed: &mut FixedOverlays,
    subject: &OverlayToFix,
    previous_changes: &[ObjectWithPlannedChanges],
) {
    let dropped = previous_changes.iter().filter(|old| subject.fixes.find_changed(old.id).is_none());
    fixed.outcome.unproved_patches.extend(dropped.filter_map(|changed| build_patch_to_paste(subject, changed)));
    fixed
        .abandon_reasons
        .extend(subject.abandoned_workloads.iter().map(|(id, reason)| ((subject.index, *id), reason.clone())));
}

/// Counts the skipped Unsafe fixes. Overlays that build the same servers count only once.
fn count_skipped_unsafe_fixes(subjects: &[OverlayToFix]) -> usize {
    let mut highest_counts: BTreeMap<(Vec<&ServerId>, Option<usize>), usize> = BTreeMap::new();
    for OverlayToFix { index, servers, fixes, .. } in subjects {
        let key = (servers.iter().map(|server| &server.id).collect(), servers.is_empty().then_some(*index));
        let count = highest_counts.entry(key).or_default();
        *count = fixes.skipped_unsafe_count.max(*count);
    }
    highest_counts.into_values().sum()
}

fn build_patch_to_paste(subject: &OverlayToFix, changed: &ObjectWithPlannedChanges) -> Option<UnprovedPatch> {
    // Pasted, the patch would change the other overlays too.
    if subject.reaches_other_overlays {
        return None;
    }
    if subject.is_object_from_helm_chart(changed)
        && (changed.differences.iter().any(FieldDifference::needs_patch_repeating_whole_value)
            || subject.fixes.proof.before.verify_chart_is_real(Some(&changed.name)).is_err())
    {
        return None;
    }
    if subject.would_patch_contain_substituted_variable(&changed.differences) {
        return None;
    }
    let list = subject.overlay.find_insertion_point_for_new_patches()?;
    let NewKustomizePatch { target, content, .. } = NewKustomizePatch::new(
        &subject.to_patch_target_name(&changed.name, &list.name_prefix_and_suffix),
        &changed.differences,
    );
    Some(UnprovedPatch { file: list.address.name.to_string(), target, content })
}

/// Abandons the fixes of the overlay that failed. If that overlay has no fixes, abandons those of the overlays that
/// share a file with it. Returns the rendering indexes of the affected overlays.
fn abandon_fixes_causing_failure(subjects: &mut [OverlayToFix], failure: &OverlayFailure) -> Vec<usize> {
    let Some(failed) = subjects.get_mut(failure.subject) else { return Vec::new() };
    if failed.abandon_workload_fixes(failure.object.as_deref(), &failure.reason) {
        return vec![failed.index];
    }
    let inputs = failed.inputs.clone();
    // A new patch can only have changed the failed overlay through one of its bases, so the bases are tried first.
    let is_base = |subject: &OverlayToFix| builds_on(&inputs, &subject.overlay);
    let is_related = |subject: &OverlayToFix| !inputs.is_disjoint(&subject.inputs);
    let relations: [&dyn Fn(&OverlayToFix) -> bool; 2] = [&is_base, &is_related];
    for is_culprit in relations {
        let mut culprits = Vec::new();
        for subject in subjects.iter_mut().filter(|subject| is_culprit(subject)) {
            if subject.abandon_workload_fixes(None, &failure.reason) {
                subject.reaches_other_overlays = true;
                culprits.push(subject.index);
            }
        }
        if !culprits.is_empty() {
            return culprits;
        }
    }
    Vec::new()
}
