//! Verifies edits of Helm sources by rendering each release that reads an edited file, and keeps the verified edits.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;

use super::drafts::{EditedTexts, SourceFileCache};
use super::state::{RenderedFix, RenderedRelease};
use super::unwritable::UnwritableReason;
use super::values::LayeredValues;
use crate::change::RandomFieldDetector;
use crate::fix::danger::Danger;
use crate::fix::finding_id::FindingId;
use crate::fix::proof::{LenientCheckOptions, Rendering, VerificationFailure};
use crate::fix::selection::FixSelection;
use crate::fix::verdict::{
    EditVerdict, EditedWorkload, flag_sentinels_restarting_with_servers, judge_changed_workloads,
};
use crate::manifests::{HelmRelease, HelmReleases, ManifestSet, ReleaseEdits};
use crate::policy::Policies;

/// The reason why candidate edits of a release's files are rejected.
pub(super) enum EditRejection {
    /// The edits do no harm, but these findings remain.
    NoEffect(Vec<FindingId>),
    /// The edits harm the release that they are meant to fix.
    HarmsOwnRelease(UnwritableReason),
    /// The edits harm another release that reads the same files.
    HarmsOtherRelease(UnwritableReason),
}

/// The edits that are verified so far, and the releases as rendered with those edits.
#[derive(Clone, Default)]
pub(super) struct VerifiedEdits {
    pub(super) drafts: EditedTexts,
    /// The rendered releases with their planned fixes, by release index; `None` for a release that fails to render.
    pub(super) releases: BTreeMap<usize, Option<Rc<RenderedRelease>>>,
    /// The manifests of the releases that the edits have changed, by release index.
    pub(super) changed_renderings: BTreeMap<usize, Rc<ManifestSet>>,
    /// The bytes that the drafts add to the memory requests of the deployed releases.
    pub(super) added_memory: u64,
    /// The releases that were rendered a second time to find the fields that their charts fill with random values.
    rendered_twice: BTreeSet<usize>,
}

pub(super) struct EditVerifier<'a> {
    pub(super) releases: &'a HelmReleases,
    pub(super) files: &'a SourceFileCache<'a>,
    policies: &'a Policies,
    pub(super) selection: &'a FixSelection,
    values: Vec<OnceCell<LayeredValues>>,
    /// The releases rendered without any edit, each with its randomly generated fields; `None` if rendering fails.
    deployed: Vec<OnceCell<Option<(ManifestSet, RandomFieldDetector<'static>)>>>,
    readers: OnceCell<Readers>,
}

/// The indexes of the releases that read each canonical path.
#[derive(Default)]
struct Readers {
    values_files: BTreeMap<PathBuf, Vec<usize>>,
    chart_folders: BTreeMap<PathBuf, Vec<usize>>,
    inline_values: BTreeMap<PathBuf, Vec<usize>>,
}

/// A release that was rendered with the edited files, and verified to be unharmed.
struct CheckedRelease {
    index: usize,
    set: ManifestSet,
    state: RenderedRelease,
}

impl<'a> EditVerifier<'a> {
    pub(super) fn new(
        releases: &'a HelmReleases,
        files: &'a SourceFileCache<'a>,
        policies: &'a Policies,
        selection: &'a FixSelection,
    ) -> Self {
        let (values, deployed) = releases.list().iter().map(|_| (OnceCell::new(), OnceCell::new())).unzip();
        Self { releases, files, policies, selection, values, deployed, readers: OnceCell::new() }
    }

    /// Compares `set`, a rendering of a release with edits, to the rendering without any edit, as `check --before`
    /// does.
    pub(super) fn judge_against_unedited_release(
        &self,
        release_index: usize,
        set: &ManifestSet,
        list_dangers: impl Fn(&EditedWorkload) -> Vec<Danger> + Sync,
    ) -> Vec<EditVerdict> {
        let render = || self.render_releases_with_drafts(&EditedTexts::default(), &[release_index]).pop()?.ok();
        let open = || {
            let first = render()?;
            let second = first.ids_of_kind("Secret").next().and_then(|_| render());
            let random =
                second.map(|second| RandomFieldDetector::from_two_renderings(&first, &second)).unwrap_or_default();
            Some((first, random))
        };
        let Some(Some((deployed, random))) = self.deployed.get(release_index).map(|cell| cell.get_or_init(open)) else {
            return Vec::new();
        };
        judge_changed_workloads([deployed, set], random, self.policies, list_dangers)
    }

    /// Finds a danger that a new rendering poses to the deployed release. A new finding does not count if its fix is
    /// already planned.
    fn find_danger_to_deployed_release(
        &self,
        release_index: usize,
        set: &ManifestSet,
        state: &RenderedRelease,
    ) -> Option<Danger> {
        if !self.selection.protects_running_servers() {
            return None;
        }
        let mut next: Vec<Danger> = state
            .list_planned_fixes_and_suggestions()
            .map(|applied| Danger::NewFinding(FindingId::from_finding(&applied.fixable.finding)))
            .collect();
        if state.fixes.iter().any(|fix| fix.sets_maxmemory()) {
            next.push(Danger::WaitsForMaxmemory);
        }
        let selection = self.selection;
        let mut verdicts =
            self.judge_against_unedited_release(release_index, set, |edited| edited.list_dangers(selection));
        for verdict in &mut verdicts {
            verdict.dangers.retain(|danger| !next.contains(danger));
        }
        flag_sentinels_restarting_with_servers(&mut verdicts);
        verdicts.into_iter().flat_map(|verdict| verdict.dangers).next()
    }

    pub(super) fn load_release_values(&self, release_index: usize) -> Option<&LayeredValues> {
        let (release, values) = (self.releases.list().get(release_index)?, self.values.get(release_index)?);
        Some(values.get_or_init(|| {
            LayeredValues::from_values_sources(self.files, release, &self.releases.list_values_sources(release))
        }))
    }

    /// Accepts `drafts` into `progress` if they resolve `findings` in the target release and harm no release. Returns
    /// the fixes that they implement, each with its release index.
    pub(super) fn verify_and_accept_drafts(
        &self,
        progress: &mut VerifiedEdits,
        drafts: &EditedTexts,
        target_release: usize,
        findings: &[FindingId],
        tolerance: Option<&LenientCheckOptions>,
    ) -> Result<Vec<(usize, Rc<RenderedFix>)>, EditRejection> {
        let mut rendered = self
            .render_and_verify_releases(progress, drafts, &[target_release], tolerance)
            .map_err(|(_, reason)| EditRejection::HarmsOwnRelease(reason))?;
        let mut remaining = findings.to_vec();
        // A suggestion ends its finding with other values than the planned fix has.
        let fixes = match (tolerance, progress.releases.get(&target_release)) {
            (None, Some(Some(planned))) => planned.fixes.as_slice(),
            _ => &[],
        };
        remaining.retain(|finding| {
            rendered.iter().any(|release| is_still_open(finding, fixes, &release.state.proof.before))
        });
        if !remaining.is_empty() {
            return Err(EditRejection::NoEffect(remaining));
        }
        let others = self.find_and_render_other_affected_releases(progress, drafts, target_release)?;
        for index in &others {
            if let Some(Some(other)) = progress.releases.get(index)
                && let Err(failure) = other.proof.before.verify_chart_is_real(None)
            {
                return Err(self.reject_for_other_release(*index, failure.into()));
            }
        }
        rendered.extend(
            self.render_and_verify_releases(progress, drafts, &others, tolerance)
                .map_err(|(index, reason)| self.reject_for_other_release(index, reason))?,
        );
        let mut fixed = Vec::new();
        for CheckedRelease { index, set, mut state } in rendered {
            if let Some(Some(old)) = progress.releases.remove(&index) {
                if self.releases.list().get(index).is_some_and(|release| !release.is_assumed) {
                    let added = state.requested_memory_bytes.saturating_sub(old.requested_memory_bytes);
                    progress.added_memory = progress.added_memory.saturating_add(added);
                }
                state.proof.copy_random_fields_from(&old.proof);
                fixed.extend(take_made_fixes(&old, &mut state).into_iter().map(|fix| (index, fix)));
            }
            progress.releases.insert(index, Some(Rc::new(state)));
            progress.changed_renderings.insert(index, Rc::new(set));
        }
        progress.drafts = drafts.clone();
        Ok(fixed)
    }

    fn reject_for_other_release(&self, release_index: usize, reason: UnwritableReason) -> EditRejection {
        let title = self.releases.list().get(release_index).map(|release| {
            if release.is_assumed {
                release.title.clone()
            } else {
                format!("{} of {}", release.title, release.location.file)
            }
        });
        EditRejection::HarmsOtherRelease(UnwritableReason::InOtherRelease {
            release: title.unwrap_or_default(),
            cause: reason.into(),
        })
    }

    /// Lists the other releases that `drafts` may change. Any of them that has no rendering yet is rendered without
    /// `drafts`, as a baseline.
    fn find_and_render_other_affected_releases(
        &self,
        progress: &mut VerifiedEdits,
        drafts: &EditedTexts,
        target_release: usize,
    ) -> Result<Vec<usize>, EditRejection> {
        let mut readers = self.list_releases_changed_between(&progress.drafts, drafts);
        readers.remove(&target_release);
        let new: Vec<usize> = readers.iter().copied().filter(|index| !progress.releases.contains_key(index)).collect();
        for (index, set) in new.iter().zip(self.render_releases_with_drafts(&progress.drafts, &new)) {
            progress.releases.insert(
                *index,
                set.ok().map(|mut set| {
                    Rc::new(RenderedRelease::plan_fixes_for_rendering(&mut set, self.policies, self.selection, None))
                }),
            );
        }
        let (readers, failed): (Vec<_>, Vec<_>) =
            readers.into_iter().partition(|index| progress.releases.get(index).is_some_and(Option::is_some));
        // A release that is only assumed to be deployed may have incomplete values, so its failure to render is no
        // error.
        match failed
            .into_iter()
            .find(|index| self.releases.list().get(*index).is_some_and(|release| !release.is_assumed))
        {
            Some(index) => Err(self.reject_for_other_release(index, UnwritableReason::NotRendered)),
            None => Ok(readers),
        }
    }

    fn list_releases_changed_between(&self, old: &EditedTexts, new: &EditedTexts) -> BTreeSet<usize> {
        let readers = self.readers.get_or_init(|| self.index_readers());
        let (mut changed, mut with_inline) = (BTreeSet::new(), BTreeSet::new());
        for (file, _) in new.0.iter().filter(|(file, text)| old.0.get(*file) != Some(*text)) {
            let folders = HelmRelease::list_possible_chart_folders_of(file);
            changed.extend(folders.filter_map(|folder| readers.chart_folders.get(folder)).flatten());
            changed.extend(readers.values_files.get(file).into_iter().flatten());
            with_inline.extend(readers.inline_values.get(file).into_iter().flatten().copied());
        }
        changed.extend(with_inline.into_iter().filter(|index| {
            self.load_release_values(*index)
                .is_some_and(|values| values.list_edited_inline_values(new) != values.list_edited_inline_values(old))
        }));
        changed
    }

    fn index_readers(&self) -> Readers {
        let mut readers = Readers::default();
        for (index, release) in self.releases.list().iter().enumerate() {
            let [files, folders] = release.list_values_files_and_chart_folders();
            for file in files {
                readers.values_files.entry(file).or_default().push(index);
            }
            for folder in folders {
                readers.chart_folders.entry(folder).or_default().push(index);
            }
            for file in
                self.load_release_values(index).into_iter().flat_map(LayeredValues::list_files_with_inline_values)
            {
                readers.inline_values.entry(file.to_owned()).or_default().push(index);
            }
        }
        readers
    }

    fn render_releases_with_drafts(
        &self,
        drafts: &EditedTexts,
        release_indices: &[usize],
    ) -> Vec<Result<ManifestSet, String>> {
        let mut jobs = Vec::new();
        for index in release_indices {
            let inline = self
                .load_release_values(*index)
                .map(|values| values.list_edited_inline_values(drafts))
                .unwrap_or_default();
            jobs.push(ReleaseEdits { release: *index, files: &drafts.0, inline });
        }
        self.releases.render_with_edits(&jobs)
    }

    /// Renders releases with `drafts`, and verifies each. The error is the index of the first harmed release, with the
    /// reason.
    fn render_and_verify_releases(
        &self,
        progress: &mut VerifiedEdits,
        drafts: &EditedTexts,
        release_indices: &[usize],
        tolerance: Option<&LenientCheckOptions>,
    ) -> Result<Vec<CheckedRelease>, (usize, UnwritableReason)> {
        let mut rendered = Vec::new();
        for (index, set) in
            release_indices.iter().copied().zip(self.render_releases_with_drafts(drafts, release_indices))
        {
            let mut set = set.map_err(|reason| (index, UnwritableReason::ChartFails(reason)))?;
            let earlier = progress.releases.get(&index).and_then(Option::as_deref);
            let state = RenderedRelease::plan_fixes_for_rendering(&mut set, self.policies, self.selection, earlier);
            if let Some(Some(before)) = progress.releases.get_mut(&index) {
                Rc::make_mut(before).tolerate_requests_below_new_limits(&state);
            }
            let result = match (tolerance, progress.releases.get(&index)) {
                (Some(tolerance), Some(Some(before))) => {
                    before.proof.verify_nothing_gets_worse(&state.proof.before, tolerance)
                }
                _ => self.verify_rendering_matches_plan(progress, index, &state.proof.before),
            };
            result.map_err(|reason| (index, reason.into()))?;
            if let Some(danger) = self.find_danger_to_deployed_release(index, &set, &state) {
                return Err((index, UnwritableReason::Harmful(Box::new(danger))));
            }
            rendered.push(CheckedRelease { index, set, state });
        }
        Ok(rendered)
    }

    fn verify_rendering_matches_plan(
        &self,
        progress: &mut VerifiedEdits,
        release_index: usize,
        after: &Rendering,
    ) -> Result<(), VerificationFailure> {
        let Some(Some(state)) = progress.releases.get_mut(&release_index) else { return Ok(()) };
        let result = state.proof.verify_only_intended_changes(after, &[]);
        // The chart may generate random values, which can only be detected by rendering the same sources twice.
        if matches!(result, Err(VerificationFailure::Place(..) | VerificationFailure::Object(_)))
            && progress.rendered_twice.insert(release_index)
            && let Some(Ok(again)) = self.render_releases_with_drafts(&progress.drafts, &[release_index]).pop()
        {
            Rc::make_mut(state)
                .proof
                .allow_randomly_generated_fields(&Rendering::from_manifests(&again, self.policies));
            return state.proof.verify_only_intended_changes(after, &[]);
        }
        result
    }
}

/// Returns true if `after` still has the finding, or lacks the values of its planned fix.
fn is_still_open(finding: &FindingId, fixes: &[Rc<RenderedFix>], after: &Rendering) -> bool {
    after.has_finding(finding) || fixes.iter().any(|fix| fix.id == *finding && !after.shows_fix(&fix.applied))
}

/// Returns the fixes of `old` that `new` renders. The findings of `--memory` all end with the raised limit, so those
/// that are not rendered yet are added to `new` again.
fn take_made_fixes(old: &RenderedRelease, new: &mut RenderedRelease) -> Vec<Rc<RenderedFix>> {
    let mut ended = old.fixes.clone();
    ended.retain(|fix| old.proof.before.has_finding(&fix.id) && !new.proof.before.has_finding(&fix.id));
    let (made, missing): (Vec<_>, Vec<_>) = ended.into_iter().partition(|fix| new.proof.before.shows_fix(&fix.applied));
    for fix in missing.into_iter().filter(|fix| fix.applied.fixable.finding.is_resize) {
        new.proof.keep_fix_open(&fix.applied, &old.proof);
        new.fixes.push(fix);
    }
    made
}
