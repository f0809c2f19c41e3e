//! Tries candidate edits for the fixes and suggestions of one Helm release. The fixes are tried together, so that one
//! rendering usually verifies them all. Each suggestion is tried alone, since it may change the next suggestion.

use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::Value;

use super::attempt::{HelmEditAttempt, ReleaseSources};
use super::drafts::EditedTexts;
use super::prover::{EditRejection, EditVerifier, VerifiedEdits};
use super::state::{RenderedContainer, RenderedFix};
use super::tree::ValueAssignment;
use super::unwritable::UnwritableReason;
use crate::fix::finding_id::FindingId;
use crate::fix::plan::AppliedFileFix;
use crate::fix::proof::LenientCheckOptions;
use crate::patch::stages::is_missing_limit;
use crate::workload::HelmValueEdit;

/// The maximum number of candidate edits that are tried for one fix.
const MAX_ATTEMPTS: usize = 6;

/// A fix that a verified edit implements, in the target release or in another release that reads the same file.
pub(super) struct VerifiedFix {
    pub(super) release: usize,
    pub(super) fix: Rc<RenderedFix>,
    pub(super) attempt: HelmEditAttempt,
}

/// A candidate edit that was not written: the reason, and the values that the user could set by hand.
pub(super) struct RefusedEdit {
    pub(super) reason: UnwritableReason,
    pub(super) values: Vec<ValueAssignment>,
}

#[derive(Default)]
pub(super) struct EditSearch {
    pub(super) verified_fixes: Vec<VerifiedFix>,
    pub(super) refusals: BTreeMap<FindingId, RefusedEdit>,
    /// The suggestions in a known chart's values that were written.
    pub(super) written_suggestions: Vec<AppliedFileFix>,
    /// The suggestions in a known chart's values that were not written, each with the reason.
    pub(super) unwritten_suggestions: Vec<(FindingId, UnwritableReason)>,
    /// The finding and the description of each suggestion that was already tried.
    tried_suggestions: Vec<(FindingId, String)>,
    /// True if an edit harmed another release. The edit may become harmless once that release is fixed.
    pub(super) waits_for_others: bool,
    /// The index of the next candidate edit to try for each finding.
    next_attempt_indices: BTreeMap<FindingId, usize>,
    /// True once a batch of edits has done harm. From then on, each edit is tried alone.
    tries_edits_one_at_a_time: bool,
}

impl EditSearch {
    /// Applies the fixes of a release, and then its suggestions. A suggestion may make further fixes necessary.
    pub(super) fn apply_fixes_and_suggestions(
        prover: &EditVerifier,
        progress: &mut VerifiedEdits,
        release_index: usize,
        sources: &ReleaseSources,
    ) -> Self {
        let mut search = Self::search_edits_for_fixes(prover, progress, release_index, sources);
        while search.try_next_fix_edits(prover, progress, release_index, sources)
            || search.try_next_suggestion(prover, progress, release_index, sources)
        {}
        search
    }

    /// Tries to write the next untried suggestion. Returns false if there is none.
    fn try_next_suggestion(
        &mut self,
        prover: &EditVerifier,
        progress: &mut VerifiedEdits,
        release_index: usize,
        sources: &ReleaseSources,
    ) -> bool {
        let Some(Some(state)) = progress.releases.get(&release_index) else { return false };
        let identify = |applied: &AppliedFileFix| {
            (FindingId::from_finding(&applied.fixable.finding), applied.chosen.description.clone())
        };
        let Some(mut applied) =
            state.suggestions.iter().find(|applied| !self.tried_suggestions.contains(&identify(applied))).cloned()
        else {
            return false;
        };
        self.tried_suggestions.push(identify(&applied));
        let id = FindingId::from_finding(&applied.fixable.finding);
        let container =
            state.containers.get(&(applied.owner, applied.fixable.finding.container.clone().unwrap_or_default()));
        let merged = sources.values.merge_with_chart_defaults(&progress.drafts);
        let stand_in = state.proof.before.verify_chart_is_real(Some(&id.workload)).err().map(UnwritableReason::from);
        if let Some(reason) = stand_in.or_else(|| find_ignored_directive(&applied.chosen.values, container?, &merged)) {
            self.unwritten_suggestions.push((id, reason));
            return true;
        }
        let tolerance = LenientCheckOptions {
            announced_rules: &applied.fixable.possible_follow_up_rules,
            is_new: sources.selection.is_new,
        };
        let mut reason = UnwritableReason::NoEffect;
        for attempt in sources.list_attempts_for_value_edits(&applied.chosen.values, container, &progress.drafts) {
            let (Some(file), None) = (attempt.file, &attempt.blocker) else {
                reason = attempt.blocker.unwrap_or(reason);
                continue;
            };
            match prover.verify_and_accept_drafts(
                progress,
                &attempt.drafts,
                release_index,
                std::slice::from_ref(&id),
                Some(&tolerance),
            ) {
                Ok(_) => {
                    (applied.changed_file, applied.chosen.description) =
                        (file, attempt.description.unwrap_or(applied.chosen.description));
                    self.written_suggestions.push(applied);
                    self.next_attempt_indices
                        .retain(|id, _| !self.verified_fixes.iter().any(|made| made.fix.id == *id));
                    self.allow_retry_of_postponed_edits();
                    return true;
                }
                Err(
                    EditRejection::HarmsOwnRelease(rejection_reason)
                    | EditRejection::HarmsOtherRelease(rejection_reason),
                ) => reason = rejection_reason,
                Err(EditRejection::NoEffect(_)) => {}
            }
        }
        self.unwritten_suggestions.push((id, reason));
        true
    }

    fn search_edits_for_fixes(
        prover: &EditVerifier,
        progress: &mut VerifiedEdits,
        release_index: usize,
        sources: &ReleaseSources,
    ) -> Self {
        let (start, mut first_attempt_indices, mut refusals) =
            (progress.clone(), BTreeMap::<FindingId, usize>::new(), BTreeMap::new());
        loop {
            let mut search = Self { next_attempt_indices: first_attempt_indices.clone(), refusals, ..Self::default() };
            while search.try_next_fix_edits(prover, progress, release_index, sources) {}
            let incomplete = search.list_incomplete_limit_and_maxmemory_fixes(&start, progress, release_index);
            let endangering = search.list_limit_fixes_endangering_other_releases(progress, release_index);
            if incomplete.is_empty() && endangering.is_empty() {
                return search;
            }
            for id in incomplete.iter().chain(&endangering) {
                search
                    .refusals
                    .entry(id.clone())
                    .or_insert(RefusedEdit { reason: UnwritableReason::LimitWithoutMaxmemory, values: Vec::new() });
                *first_attempt_indices.entry(id.clone()).or_insert(0) +=
                    if incomplete.contains(id) { MAX_ATTEMPTS } else { 1 };
            }
            (*progress, refusals) = (start.clone(), search.refusals);
        }
    }

    /// Lists the fixes that added memory limits to this release, if they also limit a server of another release that
    /// gets no maxmemory.
    fn list_limit_fixes_endangering_other_releases(
        &self,
        progress: &VerifiedEdits,
        release_index: usize,
    ) -> Vec<FindingId> {
        let limits = self.verified_fixes.iter().filter(|made| is_missing_limit(&made.fix.applied.fixable.finding));
        let (own, others): (Vec<&VerifiedFix>, Vec<&VerifiedFix>) =
            limits.partition(|made| made.release == release_index);
        for other in others {
            if list_fixes_for_current_findings(progress, other.release)
                .iter()
                .any(|fix| sets_maxmemory_for_same_server(fix, &other.fix))
            {
                return own.iter().map(|made| made.fix.id.clone()).collect();
            }
        }
        Vec::new()
    }

    /// Lists the fixes of each server that got a memory limit without its maxmemory, or the reverse. Under a new limit,
    /// a server without maxmemory is OOM-killed when it is full. A raised limit only gives it more room, so it may stand alone.
    fn list_incomplete_limit_and_maxmemory_fixes(
        &self,
        initial_progress: &VerifiedEdits,
        progress: &VerifiedEdits,
        release_index: usize,
    ) -> Vec<FindingId> {
        let (before, remaining) = (
            list_fixes_for_current_findings(initial_progress, release_index),
            list_fixes_for_current_findings(progress, release_index),
        );
        let mut incomplete = Vec::new();
        for limit in before.iter().filter(|fix| is_missing_limit(&fix.applied.fixable.finding)) {
            let mut group: Vec<&FindingId> = vec![&limit.id];
            group.extend(before.iter().filter(|fix| sets_maxmemory_for_same_server(fix, limit)).map(|fix| &fix.id));
            let is_made = |id: &&FindingId| {
                self.verified_fixes.iter().any(|made| made.release == release_index && made.fix.id == **id)
            };
            if limit.applied.fixable.finding.is_resize && is_made(&&limit.id) {
                continue;
            }
            if group.iter().any(is_made) && remaining.iter().any(|fix| group.contains(&&fix.id)) {
                incomplete.extend(group.into_iter().cloned());
            }
        }
        incomplete
    }

    /// Builds the next candidate edit of each remaining fix, and returns the texts with all of them.
    fn build_next_fix_edits(
        &mut self,
        progress: &VerifiedEdits,
        release_index: usize,
        sources: &ReleaseSources,
    ) -> (EditedTexts, Vec<(FindingId, HelmEditAttempt)>) {
        let (mut drafts, mut tried) = (progress.drafts.clone(), Vec::<(FindingId, HelmEditAttempt)>::new());
        for fix in list_fixes_for_current_findings(progress, release_index) {
            if tried.iter().any(|(id, _)| *id == fix.id) || (self.tries_edits_one_at_a_time && !tried.is_empty()) {
                continue;
            }
            if let Some(Some(state)) = progress.releases.get(&release_index)
                && let Err(failure) = state.proof.before.verify_chart_is_real(Some(&fix.id.workload))
            {
                self.record_refusal_and_advance(&fix.id, failure.into(), Vec::new());
                continue;
            }
            while let Some(attempt) = self
                .next_attempt_index(&fix.id)
                .and_then(|number| sources.build_nth_attempt_for_fix(&fix, &drafts, number))
            {
                let Some(reason) = attempt.blocker.clone() else {
                    drafts = attempt.drafts.clone();
                    tried.push((fix.id.clone(), attempt));
                    break;
                };
                let values = if attempt.is_from_known_chart { attempt.values_to_paste() } else { Vec::new() };
                self.record_refusal_and_advance(&fix.id, reason, values);
            }
        }
        (drafts, tried)
    }

    /// Tries the next candidate edits for the remaining fixes. Returns false if there are none.
    fn try_next_fix_edits(
        &mut self,
        prover: &EditVerifier,
        progress: &mut VerifiedEdits,
        release_index: usize,
        sources: &ReleaseSources,
    ) -> bool {
        let (drafts, tried) = self.build_next_fix_edits(progress, release_index, sources);
        let Some((_, first)) = tried.first() else { return false };
        let findings: Vec<FindingId> = tried.iter().map(|(id, _)| id.clone()).collect();
        let result = if drafts == progress.drafts {
            Err(EditRejection::NoEffect(findings.clone()))
        } else {
            prover.verify_and_accept_drafts(progress, &drafts, release_index, &findings, None)
        };
        self.waits_for_others |= matches!(result, Err(EditRejection::HarmsOtherRelease(_)));
        match result {
            Ok(fixed) => {
                for (release, fix) in fixed {
                    let matching = tried.iter().filter(|(id, _)| id.rule == fix.id.rule);
                    let matching = matching.max_by_key(|(id, _)| (*id == fix.id, id.subject == fix.id.subject));
                    let attempt = matching.map_or(first, |(_, attempt)| attempt).clone();
                    // Each fix would otherwise keep its own version of all files.
                    let attempt = HelmEditAttempt { drafts: EditedTexts::default(), ..attempt };
                    self.verified_fixes.push(VerifiedFix { release, fix, attempt });
                }
                for id in &findings {
                    self.advance_to_next_attempt(id);
                }
                self.allow_retry_of_postponed_edits();
            }
            Err(EditRejection::NoEffect(remaining)) => remaining.iter().for_each(|id| self.advance_to_next_attempt(id)),
            Err(_) if tried.len() > 1 => self.tries_edits_one_at_a_time = true,
            // Values that harm their own release are not recorded, so that they are not suggested to the user.
            Err(EditRejection::HarmsOwnRelease(reason)) => {
                for id in &findings {
                    self.record_refusal_and_advance(id, reason.clone(), Vec::new());
                }
            }
            Err(EditRejection::HarmsOtherRelease(reason)) => {
                for id in &findings {
                    self.record_refusal_and_advance(id, reason.clone(), first.values_to_paste());
                }
            }
        }
        true
    }

    /// Allows another attempt for the edits that were postponed until another change was made.
    fn allow_retry_of_postponed_edits(&mut self) {
        for (id, _) in self.refusals.extract_if(.., |_, refusal| refusal.reason.only_waits_for_another_change()) {
            self.next_attempt_indices.remove(&id);
        }
        for (id, _) in self.unwritten_suggestions.extract_if(.., |(_, reason)| reason.only_waits_for_another_change()) {
            self.tried_suggestions.retain(|(tried, _)| *tried != id);
        }
    }

    fn next_attempt_index(&self, id: &FindingId) -> Option<usize> {
        Some(self.next_attempt_indices.get(id).copied().unwrap_or(0)).filter(|number| *number < MAX_ATTEMPTS)
    }

    fn advance_to_next_attempt(&mut self, id: &FindingId) {
        *self.next_attempt_indices.entry(id.clone()).or_insert(0) += 1;
    }

    fn record_refusal_and_advance(&mut self, id: &FindingId, reason: UnwritableReason, values: Vec<ValueAssignment>) {
        self.advance_to_next_attempt(id);
        let is_better = |known: &RefusedEdit| match (&known.reason, &reason) {
            (UnwritableReason::Harmful(_), _) => false,
            (_, UnwritableReason::Harmful(_)) => true,
            _ => known.values.is_empty() && !values.is_empty(),
        };
        if self.refusals.get(id).is_none_or(is_better) {
            self.refusals.insert(id.clone(), RefusedEdit { reason, values });
        }
    }
}

fn find_ignored_directive(
    edits: &[HelmValueEdit],
    container: &RenderedContainer,
    merged_values: &Value,
) -> Option<UnwritableReason> {
    edits.iter().find_map(|edit| match edit {
        HelmValueEdit::Directive(edit) => container.find_ignored_directive(merged_values, &edit.name),
        _ => None,
    })
}

fn sets_maxmemory_for_same_server(fix: &RenderedFix, limit_fix: &RenderedFix) -> bool {
    fix.sets_maxmemory() && fix.id.workload == limit_fix.id.workload && fix.id.subject == limit_fix.id.subject
}

/// Lists the planned fixes whose findings the release has now. The other planned fixes only become necessary after
/// these.
pub(super) fn list_fixes_for_current_findings(progress: &VerifiedEdits, release_index: usize) -> Vec<Rc<RenderedFix>> {
    let Some(Some(state)) = progress.releases.get(&release_index) else { return Vec::new() };
    state.fixes.iter().filter(|fix| state.proof.before.has_finding(&fix.id)).cloned().collect()
}
