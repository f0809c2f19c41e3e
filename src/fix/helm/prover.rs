//! Holds the edits that are proved so far, and proves more by rendering each release that reads an edited file.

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

/// The reason that edits are not accepted.
pub(super) enum Rejection {
    /// They do no harm, but these findings stay.
    NoEffect(Vec<FindingId>),
    /// They harm the release that they are for.
    Own(Unwritable),
    /// They harm another release.
    Other(Unwritable),
}

/// The proved edits, and the releases as they render with them.
#[derive(Clone, Default)]
pub(super) struct Progress {
    pub(super) drafts: Drafts,
    /// By the number of the release; `None` for one that can't be rendered.
    pub(super) states: BTreeMap<usize, Option<State>>,
    /// The renderings that have changed.
    pub(super) sets: BTreeMap<usize, Rc<ManifestSet>>,
    /// The bytes that the drafts add to the memory requests of the deployed releases.
    pub(super) added_memory: u64,
    /// The releases whose random places are known.
    rendered_twice: BTreeSet<usize>,
}

pub(super) struct Prover<'a> {
    pub(super) releases: &'a HelmReleases,
    pub(super) files: &'a SourceFiles<'a>,
    policies: &'a Policies,
    pub(super) selection: &'a Selection,
    values: Vec<OnceCell<ReleaseValues>>,
    /// The releases without any edit, each with its random places; `None` for one that can't be rendered.
    deployed: Vec<OnceCell<Option<(ManifestSet, RandomPlaces<'static>)>>>,
}

/// A release that the drafts do not harm, rendered with them.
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

    /// Judges a rendering of a release against the one without any edit.
    pub(super) fn judge(
        &self,
        index: usize,
        set: &ManifestSet,
        list_dangers: impl Fn(&EditedWorkload) -> Vec<Danger> + Sync,
    ) -> Vec<EditVerdict> {
        let render = || self.render(&Drafts::default(), &[index]).pop()?.ok();
        let open = || {
            let first = render()?;
            let second = first.ids_of_kind("Secret").next().and_then(|_| render());
            let random = second.map(|second| RandomPlaces::between(&first, &second)).unwrap_or_default();
            Some((first, random))
        };
        let Some(Some((deployed, random))) = self.deployed.get(index).map(|cell| cell.get_or_init(open)) else {
            return Vec::new();
        };
        judge_sets([deployed, set], random, self.policies, list_dangers)
    }

    /// Finds the harm that a rendering does to a deployed release. A new finding that is next to be fixed is none.
    fn find_danger(&self, index: usize, set: &ManifestSet, state: &State) -> Option<Danger> {
        if !self.selection.protects() {
            return None;
        }
        let next: Vec<Danger> =
            state.list_planned().map(|one| Danger::NewFinding(FindingId::of(&one.fixable.finding))).collect();
        let selection = self.selection;
        let mut verdicts = self.judge(index, set, |edited| edited.list_dangers(selection));
        for verdict in &mut verdicts {
            verdict.dangers.retain(|danger| !next.contains(danger));
        }
        add_joint_restarts(&mut verdicts, selection);
        verdicts.into_iter().flat_map(|verdict| verdict.dangers).next()
    }

    pub(super) fn values(&self, index: usize) -> Option<&ReleaseValues> {
        let (release, values) = (self.releases.list().get(index)?, self.values.get(index)?);
        Some(values.get_or_init(|| ReleaseValues::open(self.files, release, &self.releases.list_values(release))))
    }

    /// Accepts drafts if they end the findings of one release, and harm no release. Returns the fixes that they make.
    pub(super) fn prove(
        &self,
        progress: &mut Progress,
        drafts: &Drafts,
        (own, findings): (usize, &[FindingId]),
        tolerance: Option<&Tolerance>,
    ) -> Result<Vec<(usize, Rc<RenderedFix>)>, Rejection> {
        let mut rendered =
            self.render_and_check(progress, drafts, &[own], tolerance).map_err(|(_, why)| Rejection::Own(why))?;
        let mut stay = findings.to_vec();
        stay.retain(|finding| rendered.iter().any(|release| release.state.proof.before.has(finding)));
        if !stay.is_empty() {
            return Err(Rejection::NoEffect(stay));
        }
        let others = self.find_readers(progress, drafts, own)?;
        rendered.extend(
            self.render_and_check(progress, drafts, &others, tolerance)
                .map_err(|(index, why)| self.blame(index, why))?,
        );
        let mut fixed = Vec::new();
        for CheckedRelease { index, set, mut state } in rendered {
            if let Some(Some(old)) = progress.states.remove(&index) {
                if self.releases.list().get(index).is_some_and(|release| !release.is_assumed) {
                    let added = state.requested.saturating_sub(old.requested);
                    progress.added_memory = progress.added_memory.saturating_add(added);
                }
                state.proof.inherit_random(&old.proof);
                let gone = old.steps.into_iter().filter(|step| old.proof.before.has(&step.id));
                fixed.extend(gone.filter(|step| !state.proof.before.has(&step.id)).map(|step| (index, step)));
            }
            progress.states.insert(index, Some(state));
            progress.sets.insert(index, Rc::new(set));
        }
        progress.drafts = drafts.clone();
        Ok(fixed)
    }

    fn blame(&self, index: usize, why: Unwritable) -> Rejection {
        let title = self.releases.list().get(index).map(|release| {
            if release.is_assumed {
                release.title.clone()
            } else {
                format!("{} of {}", release.title, release.anchor.file)
            }
        });
        Rejection::Other(Unwritable::InOtherRelease { release: title.unwrap_or_default(), cause: why.into() })
    }

    /// Lists the other releases that new drafts may change, and renders those as they are that were not rendered yet.
    fn find_readers(&self, progress: &mut Progress, drafts: &Drafts, own: usize) -> Result<Vec<usize>, Rejection> {
        let changed = drafts.0.iter().filter(|(file, text)| progress.drafts.0.get(*file) != Some(*text));
        let changed: Vec<&Path> = changed.map(|(file, _)| file.as_path()).collect();
        let mut readers = Vec::new();
        for (index, release) in self.releases.list().iter().enumerate().filter(|(index, _)| *index != own) {
            let Some(values) = self.values(index) else { continue };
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
        // Values that only may be deployed need not be whole.
        match failed.into_iter().find(|index| self.releases.list().get(*index).is_some_and(|it| !it.is_assumed)) {
            Some(index) => Err(self.blame(index, Unwritable::NotRendered)),
            None => Ok(readers),
        }
    }

    fn render(&self, drafts: &Drafts, indices: &[usize]) -> Vec<Result<ManifestSet, String>> {
        let mut jobs = Vec::new();
        for index in indices {
            let inline = self.values(*index).map(|values| values.list_edited(drafts)).unwrap_or_default();
            jobs.push(ReleaseEdits { release: *index, files: &drafts.0, inline });
        }
        self.releases.render(&jobs)
    }

    /// Renders releases with drafts. The error is the first release that they harm, with the reason.
    fn render_and_check(
        &self,
        progress: &mut Progress,
        drafts: &Drafts,
        indices: &[usize],
        tolerance: Option<&Tolerance>,
    ) -> Result<Vec<CheckedRelease>, (usize, Unwritable)> {
        let mut rendered = Vec::new();
        for (index, set) in indices.iter().copied().zip(self.render(drafts, indices)) {
            let mut set = set.map_err(|why| (index, Unwritable::ChartFails(why)))?;
            let state = State::of(&mut set, self.policies, self.selection);
            if let Some(Some(before)) = progress.states.get_mut(&index) {
                before.allow_low_requests(&state);
            }
            let result = match (tolerance, progress.states.get(&index)) {
                (Some(tolerance), Some(Some(before))) => before.proof.check_outcome(&state.proof.before, tolerance),
                _ => self.check(progress, index, &state.proof.before),
            };
            result.map_err(|why| (index, why.into()))?;
            if let Some(danger) = self.find_danger(index, &set, &state) {
                return Err((index, Unwritable::Harmful(Box::new(danger))));
            }
            rendered.push(CheckedRelease { index, set, state });
        }
        Ok(rendered)
    }

    fn check(&self, progress: &mut Progress, index: usize, after: &Rendering) -> Result<(), Disproof> {
        let Some(Some(state)) = progress.states.get_mut(&index) else { return Ok(()) };
        let result = state.proof.check(after, &[]);
        // The chart may print random values, which only a second rendering of the same sources shows.
        if matches!(result, Err(Disproof::Place(..) | Disproof::Object(_)))
            && progress.rendered_twice.insert(index)
            && let Some(Ok(again)) = self.render(&progress.drafts, &[index]).pop()
        {
            state.proof.allow_random(&Rendering::of(&again, self.policies));
            return state.proof.check(after, &[]);
        }
        result
    }
}
