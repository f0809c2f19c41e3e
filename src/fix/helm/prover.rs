//! Verifies edits of Helm sources by rendering each release that reads an edited file, and keeps the verified edits.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;

use super::drafts::{Drafts, SourceFiles};
use super::state::{RenderedFix, State};
use super::unwritable::Unwritable;
use super::values::ReleaseValues;
use crate::change::RandomPlaces;
use crate::fix::danger::{Danger, EditVerdict, EditedWorkload, add_joint_restarts, judge_sets};
use crate::fix::finding_id::FindingId;
use crate::fix::proof::{Disproof, Rendering, Tolerance};
use crate::fix::selection::Selection;
use crate::manifests::{HelmReleases, ManifestSet, ReleaseEdits};
use crate::policy::Policies;

/// The reason why candidate edits of a release's files are rejected.
pub(super) enum Rejection {
    /// The edits do no harm, but these findings remain.
    NoEffect(Vec<FindingId>),
    /// The edits harm the release that they are meant to fix.
    Own(Unwritable),
    /// The edits harm another release that reads the same files.
    Other(Unwritable),
}

/// The edits that are verified so far, and the releases as rendered with those edits.
#[derive(Clone, Default)]
pub(super) struct Progress {
    pub(super) drafts: Drafts,
    /// The rendered releases with their planned fixes, by release index; `None` for a release that fails to render.
    pub(super) states: BTreeMap<usize, Option<State>>,
    /// The manifests of the releases that the edits have changed, by release index.
    pub(super) sets: BTreeMap<usize, Rc<ManifestSet>>,
    /// The bytes that the drafts add to the memory requests of the deployed releases.
    pub(super) added_memory: u64,
    /// The releases that were rendered a second time to find the fields that their charts fill with random values.
    rendered_twice: BTreeSet<usize>,
}

pub(super) struct Prover<'a> {
    pub(super) releases: &'a HelmReleases,
    pub(super) files: &'a SourceFiles<'a>,
    policies: &'a Policies,
    pub(super) selection: &'a Selection,
    values: Vec<OnceCell<ReleaseValues>>,
    /// The releases rendered without any edit, each with its randomly generated fields; `None` if rendering fails.
    deployed: Vec<OnceCell<Option<(ManifestSet, RandomPlaces<'static>)>>>,
}

/// A release that was rendered with the edited files, and verified to be unharmed.
struct CheckedRelease {
    index: usize,
    set: ManifestSet,
    state: State,
}

impl<'a> Prover<'a> {
    pub(super) fn new(
        releases: &'a HelmReleases,
        files: &'a SourceFiles<'a>,
        policies: &'a Policies,
        selection: &'a Selection,
    ) -> Self {
        let (values, deployed) = releases.list().iter().map(|_| (OnceCell::new(), OnceCell::new())).unzip();
        Self { releases, files, policies, selection, values, deployed }
    }

    /// Compares `set`, a rendering of a release with edits, to the rendering without any edit, as `check --before`
    /// does.
    pub(super) fn judge(
        &self,
        release_index: usize,
        set: &ManifestSet,
        list_dangers: impl Fn(&EditedWorkload) -> Vec<Danger> + Sync,
    ) -> Vec<EditVerdict> {
        let render = || self.render(&Drafts::default(), &[release_index]).pop()?.ok();
        let open = || {
            let first = render()?;
            let second = first.ids_of_kind("Secret").next().and_then(|_| render());
            let random = second.map(|second| RandomPlaces::between(&first, &second)).unwrap_or_default();
            Some((first, random))
        };
        let Some(Some((deployed, random))) = self.deployed.get(release_index).map(|cell| cell.get_or_init(open)) else {
            return Vec::new();
        };
        judge_sets([deployed, set], random, self.policies, list_dangers)
    }

    /// Finds a danger that a new rendering poses to the deployed release. A new finding does not count if its fix is
    /// already planned.
    fn find_danger(&self, release_index: usize, set: &ManifestSet, state: &State) -> Option<Danger> {
        if !self.selection.protects() {
            return None;
        }
        let next: Vec<Danger> =
            state.list_planned().map(|applied| Danger::NewFinding(FindingId::of(&applied.fixable.finding))).collect();
        let selection = self.selection;
        let mut verdicts = self.judge(release_index, set, |edited| edited.list_dangers(selection));
        for verdict in &mut verdicts {
            verdict.dangers.retain(|danger| !next.contains(danger));
        }
        add_joint_restarts(&mut verdicts, selection);
        verdicts.into_iter().flat_map(|verdict| verdict.dangers).next()
    }

    pub(super) fn load_release_values(&self, release_index: usize) -> Option<&ReleaseValues> {
        let (release, values) = (self.releases.list().get(release_index)?, self.values.get(release_index)?);
        Some(values.get_or_init(|| ReleaseValues::open(self.files, release, &self.releases.list_values(release))))
    }

    /// Accepts `drafts` into `progress` if they resolve `findings` in the target release and harm no release. Returns
    /// the fixes that they implement, each with its release index.
    pub(super) fn prove(
        &self,
        progress: &mut Progress,
        drafts: &Drafts,
        target_release: usize,
        findings: &[FindingId],
        tolerance: Option<&Tolerance>,
    ) -> Result<Vec<(usize, Rc<RenderedFix>)>, Rejection> {
        let mut rendered = self
            .render_and_check(progress, drafts, &[target_release], tolerance)
            .map_err(|(_, reason)| Rejection::Own(reason))?;
        let mut remaining = findings.to_vec();
        remaining.retain(|finding| rendered.iter().any(|release| release.state.proof.before.has(finding)));
        if !remaining.is_empty() {
            return Err(Rejection::NoEffect(remaining));
        }
        let others = self.find_readers(progress, drafts, target_release)?;
        rendered.extend(
            self.render_and_check(progress, drafts, &others, tolerance)
                .map_err(|(index, reason)| self.blame(index, reason))?,
        );
        let mut fixed = Vec::new();
        for CheckedRelease { index, set, mut state } in rendered {
            if let Some(Some(old)) = progress.states.remove(&index) {
                if self.releases.list().get(index).is_some_and(|release| !release.is_assumed) {
                    let added = state.requested.saturating_sub(old.requested);
                    progress.added_memory = progress.added_memory.saturating_add(added);
                }
                state.proof.inherit_random(&old.proof);
                let old_fixes = old.steps.into_iter().filter(|fix| old.proof.before.has(&fix.id));
                fixed.extend(old_fixes.filter(|fix| !state.proof.before.has(&fix.id)).map(|fix| (index, fix)));
            }
            progress.states.insert(index, Some(state));
            progress.sets.insert(index, Rc::new(set));
        }
        progress.drafts = drafts.clone();
        Ok(fixed)
    }

    fn blame(&self, release_index: usize, reason: Unwritable) -> Rejection {
        let title = self.releases.list().get(release_index).map(|release| {
            if release.is_assumed {
                release.title.clone()
            } else {
                format!("{} of {}", release.title, release.anchor.file)
            }
        });
        Rejection::Other(Unwritable::InOtherRelease { release: title.unwrap_or_default(), cause: reason.into() })
    }

    /// Lists the other releases that `drafts` may change. Any of them that has no rendering yet is rendered without
    /// `drafts`, as a baseline.
    fn find_readers(
        &self,
        progress: &mut Progress,
        drafts: &Drafts,
        target_release: usize,
    ) -> Result<Vec<usize>, Rejection> {
        let changed = drafts.0.iter().filter(|(file, text)| progress.drafts.0.get(*file) != Some(*text));
        let changed: Vec<&Path> = changed.map(|(file, _)| file.as_path()).collect();
        let mut readers = Vec::new();
        for (index, release) in self.releases.list().iter().enumerate().filter(|(index, _)| *index != target_release) {
            let Some(values) = self.load_release_values(index) else { continue };
            let reads_file = changed.iter().any(|file| release.reads(file));
            let reads_object = changed.iter().any(|file| values.reads(file))
                && values.list_edited(drafts) != values.list_edited(&progress.drafts);
            if reads_file || reads_object {
                readers.push(index);
            }
        }
        let new: Vec<usize> = readers.iter().copied().filter(|index| !progress.states.contains_key(index)).collect();
        for (index, set) in new.iter().zip(self.render(&progress.drafts, &new)) {
            progress.states.insert(*index, set.ok().map(|mut set| State::of(&mut set, self.policies, self.selection)));
        }
        let (readers, failed): (Vec<_>, Vec<_>) =
            readers.into_iter().partition(|index| progress.states.get(index).is_some_and(Option::is_some));
        // A release that is only assumed to be deployed may have incomplete values, so its failure to render is no
        // error.
        match failed
            .into_iter()
            .find(|index| self.releases.list().get(*index).is_some_and(|release| !release.is_assumed))
        {
            Some(index) => Err(self.blame(index, Unwritable::NotRendered)),
            None => Ok(readers),
        }
    }

    fn render(&self, drafts: &Drafts, release_indices: &[usize]) -> Vec<Result<ManifestSet, String>> {
        let mut jobs = Vec::new();
        for index in release_indices {
            let inline = self.load_release_values(*index).map(|values| values.list_edited(drafts)).unwrap_or_default();
            jobs.push(ReleaseEdits { release: *index, files: &drafts.0, inline });
        }
        self.releases.render(&jobs)
    }

    /// Renders releases with `drafts`, and verifies each. The error is the index of the first harmed release, with the
    /// reason.
    fn render_and_check(
        &self,
        progress: &mut Progress,
        drafts: &Drafts,
        release_indices: &[usize],
        tolerance: Option<&Tolerance>,
    ) -> Result<Vec<CheckedRelease>, (usize, Unwritable)> {
        let mut rendered = Vec::new();
        for (index, set) in release_indices.iter().copied().zip(self.render(drafts, release_indices)) {
            let mut set = set.map_err(|reason| (index, Unwritable::ChartFails(reason)))?;
            let state = State::of(&mut set, self.policies, self.selection);
            if let Some(Some(before)) = progress.states.get_mut(&index) {
                before.allow_low_requests(&state);
            }
            let result = match (tolerance, progress.states.get(&index)) {
                (Some(tolerance), Some(Some(before))) => before.proof.check_outcome(&state.proof.before, tolerance),
                _ => self.check(progress, index, &state.proof.before),
            };
            result.map_err(|reason| (index, reason.into()))?;
            if let Some(danger) = self.find_danger(index, &set, &state) {
                return Err((index, Unwritable::Harmful(Box::new(danger))));
            }
            rendered.push(CheckedRelease { index, set, state });
        }
        Ok(rendered)
    }

    fn check(&self, progress: &mut Progress, release_index: usize, after: &Rendering) -> Result<(), Disproof> {
        let Some(Some(state)) = progress.states.get_mut(&release_index) else { return Ok(()) };
        let result = state.proof.check(after, &[]);
        // The chart may generate random values, which can only be detected by rendering the same sources twice.
        if matches!(result, Err(Disproof::Place(..) | Disproof::Object(_)))
            && progress.rendered_twice.insert(release_index)
            && let Some(Ok(again)) = self.render(&progress.drafts, &[release_index]).pop()
        {
            state.proof.allow_random(&Rendering::of(&again, self.policies));
            return state.proof.check(after, &[]);
        }
        result
    }
}
