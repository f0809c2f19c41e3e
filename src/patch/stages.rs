//! The loop that applies fixes, both at admission and in files. Each round evaluates the rules, and applies the first
//! stage of fixes that changes anything. The rules then run again, because later fixes depend on earlier fixes.

use crate::rules::{self, Finding, Stage};

/// The most rounds of the fix loop: a round for each stage, and spare rounds for fixes that depend on a later stage or
/// have no effect.
const MAX_ROUNDS: usize = 16;

/// Calls `round` until it returns false, which means that it changed nothing. Returns false if [`MAX_ROUNDS`] are not
/// enough. The argument of `round` is true in the last allowed round.
pub(crate) fn repeat_until_unchanged(round: impl FnMut(bool) -> bool) -> bool {
    repeat_until_unchanged_with_extra_rounds(0, round)
}

/// Works like [`repeat_until_unchanged`], but allows `extra_rounds` more, for changes that each need their own round.
pub(crate) fn repeat_until_unchanged_with_extra_rounds(
    extra_rounds: usize,
    mut round: impl FnMut(bool) -> bool,
) -> bool {
    let rounds = MAX_ROUNDS + extra_rounds;
    (1..=rounds).any(|number| !round(number == rounds))
}

/// Groups the applicable fixes by stage, in the order of the stages. A round applies the first group that changes
/// anything. A fix without a stage is dropped.
pub(crate) fn group_by_stage<T>(
    mut applicable: Vec<T>,
    stage_of: impl Fn(&T) -> Option<Stage>,
) -> impl Iterator<Item = Vec<T>> {
    let stages =
        Stage::ALL.map(|stage| applicable.extract_if(.., |fix| stage_of(fix) == Some(stage)).collect::<Vec<T>>());
    stages.into_iter().filter(|fixes| !fixes.is_empty())
}

/// Returns true if the finding's fix sets a first memory limit. Its stage also has fixes that set none.
pub(crate) fn is_missing_limit(finding: &Finding) -> bool {
    rules::entry(&finding.rule).is_some_and(|entry| entry.info.with_first_limit.is_some())
}

pub(crate) fn stage_of_finding(finding: &Finding) -> Option<Stage> {
    rules::entry(&finding.rule)?.info.stage
}
