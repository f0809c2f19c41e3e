//! Tries the edits for the chosen alternatives of one release. The fixes are tried together, so that one rendering usually
//! proves them. A suggestion is tried alone, since it may change what the next one is.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::attempt::{Attempt, Sources};
use super::prover::{Progress, Prover, Rejection};
use super::state::RenderedFix;
use super::tree::Assignment;
use super::unwritable::Unwritable;
use crate::fix::finding_id::FindingId;
use crate::fix::plan::Applied;
use crate::fix::proof::Tolerance;
use crate::rules::Stage;

/// The most edits that are tried for one fix.
const MAX_ATTEMPTS: usize = 6;

/// A fix that was made, in this release or in another that reads the same file.
pub(super) struct Made {
    pub(super) release: usize,
    pub(super) step: Rc<RenderedFix>,
    pub(super) attempt: Attempt,
}

/// A fix that has an edit which was not written.
pub(super) struct Refusal {
    pub(super) why: Unwritable,
    pub(super) values: Vec<Assignment>,
}

#[derive(Default)]
pub(super) struct Search {
    pub(super) made: Vec<Made>,
    pub(super) refusals: BTreeMap<FindingId, Refusal>,
    /// The suggestions in a known chart's values that were written.
    pub(super) followed: Vec<Applied>,
    /// Those that were not, each with the reason.
    pub(super) not_followed: Vec<(FindingId, Unwritable)>,
    /// The findings and words of both.
    tried: Vec<(FindingId, String)>,
    /// True if an edit harmed another release. It may do no harm once that is fixed.
    pub(super) waits_for_others: bool,
    /// The number of the next attempt of each fix.
    next: BTreeMap<FindingId, usize>,
    /// True once edits have done harm together: then each is tried alone.
    goes_singly: bool,
}

impl Search {
    /// Makes the fixes of a release, and then its suggestions. Each of those may call for further fixes.
    pub(super) fn run(prover: &Prover, progress: &mut Progress, release: usize, sources: &Sources) -> Self {
        let mut search = Self::make_fixes(prover, progress, release, sources);
        while search.try_next(prover, progress, release, sources)
            || search.follow_next(prover, progress, release, sources)
        {}
        search
    }

    /// Tries the next suggestion. Returns false if there is none.
    fn follow_next(&mut self, prover: &Prover, progress: &mut Progress, release: usize, sources: &Sources) -> bool {
        let Some(Some(state)) = progress.states.get(&release) else { return false };
        let mark = |one: &Applied| (FindingId::of(&one.fixable.finding), one.chosen.description.clone());
        let Some(mut applied) = state.suggested.iter().find(|one| !self.tried.contains(&mark(one))).cloned() else {
            return false;
        };
        self.tried.push(mark(&applied));
        let id = FindingId::of(&applied.fixable.finding);
        let tolerance =
            Tolerance { announced: &applied.fixable.possible_follow_up_rules, is_new: sources.selection.is_new() };
        let mut reason = Unwritable::NoEffect;
        for attempt in sources.list_for_values(&applied.chosen.values, &progress.drafts) {
            let (Some(file), None) = (attempt.file, &attempt.obstacle) else {
                reason = attempt.obstacle.unwrap_or(reason);
                continue;
            };
            match prover.prove(progress, &attempt.drafts, (release, std::slice::from_ref(&id)), Some(&tolerance)) {
                Ok(_) => {
                    (applied.changed_file, applied.chosen.description) =
                        (file, attempt.words.unwrap_or(applied.chosen.description));
                    self.followed.push(applied);
                    self.next.retain(|id, _| !self.made.iter().any(|made| made.step.id == *id));
                    self.reopen_postponed();
                    return true;
                }
                Err(Rejection::Own(why) | Rejection::Other(why)) => reason = why,
                Err(Rejection::NoEffect(_)) => {}
            }
        }
        self.not_followed.push((id, reason));
        true
    }

    fn make_fixes(prover: &Prover, progress: &mut Progress, release: usize, sources: &Sources) -> Self {
        let (start, mut first, mut refusals) = (progress.clone(), BTreeMap::<FindingId, usize>::new(), BTreeMap::new());
        loop {
            let mut search = Self { next: first.clone(), refusals, ..Self::default() };
            while search.try_next(prover, progress, release, sources) {}
            let halves = search.find_halves(&start, progress, release);
            let too_wide = search.find_too_wide(progress, release);
            if halves.is_empty() && too_wide.is_empty() {
                return search;
            }
            for id in halves.iter().chain(&too_wide) {
                search
                    .refusals
                    .entry(id.clone())
                    .or_insert(Refusal { why: Unwritable::HalfOfLimit, values: Vec::new() });
                *first.entry(id.clone()).or_insert(0) += if halves.contains(id) { MAX_ATTEMPTS } else { 1 };
            }
            (*progress, refusals) = (start.clone(), search.refusals);
        }
    }

    /// Lists the release's new limits, if they also reach a server of another release that gets no maxmemory.
    fn find_too_wide(&self, progress: &Progress, release: usize) -> Vec<FindingId> {
        let limits = self.made.iter().filter(|made| made.step.stage() == Some(Stage::Limit));
        let (own, others): (Vec<&Made>, Vec<&Made>) = limits.partition(|made| made.release == release);
        for other in others {
            if list_open(progress, other.release).iter().any(|step| is_maxmemory_of(step, &other.step)) {
                return own.iter().map(|made| made.step.id.clone()).collect();
            }
        }
        Vec::new()
    }

    /// Lists the fixes of limits that were made without their maxmemory, and the reverse. Under a new limit, a server
    /// without maxmemory is killed when it is full.
    fn find_halves(&self, start: &Progress, progress: &Progress, release: usize) -> Vec<FindingId> {
        let (before, left) = (list_open(start, release), list_open(progress, release));
        let mut halves = Vec::new();
        for limit in before.iter().filter(|step| step.stage() == Some(Stage::Limit)) {
            let mut group: Vec<&FindingId> = vec![&limit.id];
            group.extend(before.iter().filter(|step| is_maxmemory_of(step, limit)).map(|step| &step.id));
            let is_made =
                |id: &&FindingId| self.made.iter().any(|made| made.release == release && made.step.id == **id);
            if group.iter().any(is_made) && left.iter().any(|step| group.contains(&&step.id)) {
                halves.extend(group.into_iter().cloned());
            }
        }
        halves
    }

    /// Tries the next edits. Returns false if there are none.
    fn try_next(&mut self, prover: &Prover, progress: &mut Progress, release: usize, sources: &Sources) -> bool {
        let (mut drafts, mut tried) = (progress.drafts.clone(), Vec::<(FindingId, Attempt)>::new());
        for step in list_open(progress, release) {
            if tried.iter().any(|(id, _)| *id == step.id) || (self.goes_singly && !tried.is_empty()) {
                continue;
            }
            while let Some(attempt) = self.number(&step.id).and_then(|number| sources.attempt(&step, &drafts, number)) {
                let Some(why) = attempt.obstacle.clone() else {
                    drafts = attempt.drafts.clone();
                    tried.push((step.id.clone(), attempt));
                    break;
                };
                self.refuse(&step.id, why, attempt.values);
            }
        }
        let Some((_, first)) = tried.first() else { return false };
        let findings: Vec<FindingId> = tried.iter().map(|(id, _)| id.clone()).collect();
        let result = if drafts == progress.drafts {
            Err(Rejection::NoEffect(findings.clone()))
        } else {
            prover.prove(progress, &drafts, (release, &findings), None)
        };
        self.waits_for_others |= matches!(result, Err(Rejection::Other(_)));
        match result {
            Ok(fixed) => {
                for (release, step) in fixed {
                    let alike = tried.iter().filter(|(id, _)| id.rule == step.id.rule);
                    let alike = alike.max_by_key(|(id, _)| (*id == step.id, id.subject == step.id.subject));
                    let attempt = alike.map_or(first, |(_, attempt)| attempt).clone();
                    self.made.push(Made { release, step, attempt });
                }
                for id in &findings {
                    self.advance(id);
                }
                self.reopen_postponed();
            }
            Err(Rejection::NoEffect(stay)) => stay.iter().for_each(|id| self.advance(id)),
            Err(_) if tried.len() > 1 => self.goes_singly = true,
            // Values that harm their own release are no advice.
            Err(Rejection::Own(why)) => findings.iter().for_each(|id| self.refuse(id, why.clone(), Vec::new())),
            Err(Rejection::Other(why)) => {
                for id in &findings {
                    self.refuse(id, why.clone(), first.values.clone());
                }
            }
        }
        true
    }

    /// Gives another try to the edits that waited for a change such as the one that was just made.
    fn reopen_postponed(&mut self) {
        for (id, _) in self.refusals.extract_if(.., |_, refusal| refusal.why.is_postponement()) {
            self.next.remove(&id);
        }
        for (id, _) in self.not_followed.extract_if(.., |(_, why)| why.is_postponement()) {
            self.tried.retain(|(tried, _)| *tried != id);
        }
    }

    fn number(&self, id: &FindingId) -> Option<usize> {
        Some(self.next.get(id).copied().unwrap_or(0)).filter(|number| *number < MAX_ATTEMPTS)
    }

    fn advance(&mut self, id: &FindingId) {
        *self.next.entry(id.clone()).or_insert(0) += 1;
    }

    fn refuse(&mut self, id: &FindingId, why: Unwritable, values: Vec<Assignment>) {
        self.advance(id);
        let is_better = |known: &Refusal| match (&known.why, &why) {
            (Unwritable::Harmful(_), _) => false,
            (_, Unwritable::Harmful(_)) => true,
            _ => known.values.is_empty() && !values.is_empty(),
        };
        if self.refusals.get(id).is_none_or(is_better) {
            self.refusals.insert(id.clone(), Refusal { why, values });
        }
    }
}

fn is_maxmemory_of(step: &RenderedFix, limit: &RenderedFix) -> bool {
    step.sets_maxmemory() && step.id.workload == limit.id.workload && step.id.subject == limit.id.subject
}

/// Lists the fixes of the findings that a release has now. Others arise only from these.
pub(super) fn list_open(progress: &Progress, release: usize) -> Vec<Rc<RenderedFix>> {
    let Some(Some(state)) = progress.states.get(&release) else { return Vec::new() };
    state.steps.iter().filter(|step| state.proof.before.has(&step.id)).cloned().collect()
}
