//! Tries candidate edits for the fixes and suggestions of one Helm release. The fixes are tried together, so that one
//! rendering usually verifies them all. Each suggestion is tried alone, since it may change the next suggestion.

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

/// The maximum number of candidate edits that are tried for one fix.
const MAX_ATTEMPTS: usize = 6;

/// A fix that a verified edit implements, in the target release or in another release that reads the same file.
pub(super) struct Made {
    pub(super) release: usize,
    pub(super) step: Rc<RenderedFix>,
    pub(super) attempt: Attempt,
}

/// A candidate edit that was not written: the reason, and the values that the user could set by hand.
pub(super) struct Refusal {
    pub(super) reason: Unwritable,
    pub(super) values: Vec<Assignment>,
}

#[derive(Default)]
pub(super) struct Search {
    pub(super) made: Vec<Made>,
    pub(super) refusals: BTreeMap<FindingId, Refusal>,
    /// The suggestions in a known chart's values that were written.
    pub(super) followed: Vec<Applied>,
    /// The suggestions in a known chart's values that were not written, each with the reason.
    pub(super) not_followed: Vec<(FindingId, Unwritable)>,
    /// The finding and the description of each suggestion that was already tried.
    tried: Vec<(FindingId, String)>,
    /// True if an edit harmed another release. The edit may become harmless once that release is fixed.
    pub(super) waits_for_others: bool,
    /// The index of the next candidate edit to try for each finding.
    next: BTreeMap<FindingId, usize>,
    /// True once a batch of edits has done harm. From then on, each edit is tried alone.
    goes_singly: bool,
}

impl Search {
    /// Applies the fixes of a release, and then its suggestions. A suggestion may make further fixes necessary.
    pub(super) fn run(prover: &Prover, progress: &mut Progress, release_index: usize, sources: &Sources) -> Self {
        let mut search = Self::make_fixes(prover, progress, release_index, sources);
        while search.try_next(prover, progress, release_index, sources)
            || search.follow_next(prover, progress, release_index, sources)
        {}
        search
    }

    /// Tries to write the next untried suggestion. Returns false if there is none.
    fn follow_next(
        &mut self,
        prover: &Prover,
        progress: &mut Progress,
        release_index: usize,
        sources: &Sources,
    ) -> bool {
        let Some(Some(state)) = progress.states.get(&release_index) else { return false };
        let identify =
            |applied: &Applied| (FindingId::of(&applied.fixable.finding), applied.chosen.description.clone());
        let Some(mut applied) =
            state.suggested.iter().find(|applied| !self.tried.contains(&identify(applied))).cloned()
        else {
            return false;
        };
        self.tried.push(identify(&applied));
        let id = FindingId::of(&applied.fixable.finding);
        let tolerance =
            Tolerance { announced: &applied.fixable.possible_follow_up_rules, is_new: sources.selection.is_new() };
        let mut reason = Unwritable::NoEffect;
        for attempt in sources.list_for_values(&applied.chosen.values, &progress.drafts) {
            let (Some(file), None) = (attempt.file, &attempt.obstacle) else {
                reason = attempt.obstacle.unwrap_or(reason);
                continue;
            };
            match prover.prove(progress, &attempt.drafts, release_index, std::slice::from_ref(&id), Some(&tolerance)) {
                Ok(_) => {
                    (applied.changed_file, applied.chosen.description) =
                        (file, attempt.description.unwrap_or(applied.chosen.description));
                    self.followed.push(applied);
                    self.next.retain(|id, _| !self.made.iter().any(|made| made.step.id == *id));
                    self.reopen_postponed();
                    return true;
                }
                Err(Rejection::Own(rejection_reason) | Rejection::Other(rejection_reason)) => reason = rejection_reason,
                Err(Rejection::NoEffect(_)) => {}
            }
        }
        self.not_followed.push((id, reason));
        true
    }

    fn make_fixes(prover: &Prover, progress: &mut Progress, release_index: usize, sources: &Sources) -> Self {
        let (start, mut first_attempt_indices, mut refusals) =
            (progress.clone(), BTreeMap::<FindingId, usize>::new(), BTreeMap::new());
        loop {
            let mut search = Self { next: first_attempt_indices.clone(), refusals, ..Self::default() };
            while search.try_next(prover, progress, release_index, sources) {}
            let incomplete = search.find_halves(&start, progress, release_index);
            let endangering = search.find_too_wide(progress, release_index);
            if incomplete.is_empty() && endangering.is_empty() {
                return search;
            }
            for id in incomplete.iter().chain(&endangering) {
                search
                    .refusals
                    .entry(id.clone())
                    .or_insert(Refusal { reason: Unwritable::HalfOfLimit, values: Vec::new() });
                *first_attempt_indices.entry(id.clone()).or_insert(0) +=
                    if incomplete.contains(id) { MAX_ATTEMPTS } else { 1 };
            }
            (*progress, refusals) = (start.clone(), search.refusals);
        }
    }

    /// Lists the fixes that added memory limits to this release, if they also limit a server of another release that
    /// gets no maxmemory.
    fn find_too_wide(&self, progress: &Progress, release_index: usize) -> Vec<FindingId> {
        let limits = self.made.iter().filter(|made| made.step.stage() == Some(Stage::Limit));
        let (own, others): (Vec<&Made>, Vec<&Made>) = limits.partition(|made| made.release == release_index);
        for other in others {
            if list_open(progress, other.release).iter().any(|fix| is_maxmemory_of(fix, &other.step)) {
                return own.iter().map(|made| made.step.id.clone()).collect();
            }
        }
        Vec::new()
    }

    /// Lists the fixes of each server that got a memory limit without its maxmemory, or the reverse. Under a new limit,
    /// a server without maxmemory is OOM-killed when it is full.
    fn find_halves(&self, initial_progress: &Progress, progress: &Progress, release_index: usize) -> Vec<FindingId> {
        let (before, remaining) = (list_open(initial_progress, release_index), list_open(progress, release_index));
        let mut incomplete = Vec::new();
        for limit in before.iter().filter(|fix| fix.stage() == Some(Stage::Limit)) {
            let mut group: Vec<&FindingId> = vec![&limit.id];
            group.extend(before.iter().filter(|fix| is_maxmemory_of(fix, limit)).map(|fix| &fix.id));
            let is_made =
                |id: &&FindingId| self.made.iter().any(|made| made.release == release_index && made.step.id == **id);
            if group.iter().any(is_made) && remaining.iter().any(|fix| group.contains(&&fix.id)) {
                incomplete.extend(group.into_iter().cloned());
            }
        }
        incomplete
    }

    /// Tries the next candidate edits for the remaining fixes. Returns false if there are none.
    fn try_next(&mut self, prover: &Prover, progress: &mut Progress, release_index: usize, sources: &Sources) -> bool {
        let (mut drafts, mut tried) = (progress.drafts.clone(), Vec::<(FindingId, Attempt)>::new());
        for fix in list_open(progress, release_index) {
            if tried.iter().any(|(id, _)| *id == fix.id) || (self.goes_singly && !tried.is_empty()) {
                continue;
            }
            while let Some(attempt) = self.number(&fix.id).and_then(|number| sources.attempt(&fix, &drafts, number)) {
                let Some(reason) = attempt.obstacle.clone() else {
                    drafts = attempt.drafts.clone();
                    tried.push((fix.id.clone(), attempt));
                    break;
                };
                self.refuse(&fix.id, reason, attempt.values);
            }
        }
        let Some((_, first)) = tried.first() else { return false };
        let findings: Vec<FindingId> = tried.iter().map(|(id, _)| id.clone()).collect();
        let result = if drafts == progress.drafts {
            Err(Rejection::NoEffect(findings.clone()))
        } else {
            prover.prove(progress, &drafts, release_index, &findings, None)
        };
        self.waits_for_others |= matches!(result, Err(Rejection::Other(_)));
        match result {
            Ok(fixed) => {
                for (release, fix) in fixed {
                    let matching = tried.iter().filter(|(id, _)| id.rule == fix.id.rule);
                    let matching = matching.max_by_key(|(id, _)| (*id == fix.id, id.subject == fix.id.subject));
                    let attempt = matching.map_or(first, |(_, attempt)| attempt).clone();
                    self.made.push(Made { release, fix, attempt });
                }
                for id in &findings {
                    self.advance(id);
                }
                self.reopen_postponed();
            }
            Err(Rejection::NoEffect(remaining)) => remaining.iter().for_each(|id| self.advance(id)),
            Err(_) if tried.len() > 1 => self.goes_singly = true,
            // Values that harm their own release are not recorded, so that they are not suggested to the user.
            Err(Rejection::Own(reason)) => findings.iter().for_each(|id| self.refuse(id, reason.clone(), Vec::new())),
            Err(Rejection::Other(reason)) => {
                for id in &findings {
                    self.refuse(id, reason.clone(), first.values.clone());
                }
            }
        }
        true
    }

    /// Allows another attempt for the edits that were postponed until another change was made.
    fn reopen_postponed(&mut self) {
        for (id, _) in self.refusals.extract_if(.., |_, refusal| refusal.reason.is_postponement()) {
            self.next.remove(&id);
        }
        for (id, _) in self.not_followed.extract_if(.., |(_, reason)| reason.is_postponement()) {
            self.tried.retain(|(tried, _)| *tried != id);
        }
    }

    fn number(&self, id: &FindingId) -> Option<usize> {
        Some(self.next.get(id).copied().unwrap_or(0)).filter(|number| *number < MAX_ATTEMPTS)
    }

    fn advance(&mut self, id: &FindingId) {
        *self.next.entry(id.clone()).or_insert(0) += 1;
    }

    fn refuse(&mut self, id: &FindingId, reason: Unwritable, values: Vec<Assignment>) {
        self.advance(id);
        let is_better = |known: &Refusal| match (&known.reason, &reason) {
            (Unwritable::Harmful(_), _) => false,
            (_, Unwritable::Harmful(_)) => true,
            _ => known.values.is_empty() && !values.is_empty(),
        };
        if self.refusals.get(id).is_none_or(is_better) {
            self.refusals.insert(id.clone(), Refusal { reason, values });
        }
    }
}

fn is_maxmemory_of(fix: &RenderedFix, limit_fix: &RenderedFix) -> bool {
    fix.sets_maxmemory() && fix.id.workload == limit_fix.id.workload && fix.id.subject == limit_fix.id.subject
}

/// Lists the planned fixes whose findings the release has now. The other planned fixes only become necessary after
/// these.
pub(super) fn list_open(progress: &Progress, release_index: usize) -> Vec<Rc<RenderedFix>> {
    let Some(Some(state)) = progress.states.get(&release_index) else { return Vec::new() };
    state.steps.iter().filter(|fix| state.proof.before.has(&fix.id)).cloned().collect()
}
