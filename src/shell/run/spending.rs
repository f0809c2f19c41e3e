//! Charges the budget for the costly operations of a script: growing text, regex searches, and forking and joining
//! states.

use super::interpreter::Interpreter;
use super::state::ShellState;
use crate::shell::text::{PartialText, TextPiece};
use crate::shell::tools::sed::SedProgram;
use crate::shell::tools::symbols::Symbol;

/// The fixed work charged to the budget for compiling one regular expression.
const WORK_OF_COMPILING_REGEX: usize = 20_000;
/// The number of times that a costly regular expression is assumed to visit each byte of its input.
const COSTLY_SEARCH_PASSES: usize = 64;
/// The work charged to the budget for one byte of the arguments of a tool such as `sed`, and also for matching one
/// regex against one line.
const WORK_OF_STEP: usize = 32;
/// The size from which it pays to find the lines of a file that `sed` changes, in bytes.
const LARGE_FILE_BYTES: usize = 8 << 10;
/// The memory of one split line, without its text.
const LINE_BYTES: usize = 128;

impl Interpreter<'_> {
    /// Returns true if the budget is used up, after which every result is unknown.
    pub(super) fn is_budget_exhausted(&self) -> bool {
        self.world.budget_meter().is_spent()
    }

    /// Appends `suffix` to `text`. Returns false, and leaves `text` unchanged, if the budget does not cover the copy.
    pub(super) fn append_within_budget(&self, text: &mut PartialText, suffix: &PartialText) -> bool {
        let copied = if text.is_empty() { 0 } else { text.bytes_to_copy_before_modifying() + suffix.size_in_bytes() };
        let is_within_budget = self.world.budget_meter().keep(copied);
        if is_within_budget {
            text.push_text(suffix);
        }
        is_within_budget
    }

    /// Charges the budget for reading `texts` character by character. Returns false if the budget is exhausted.
    pub(super) fn try_charge_budget_for_scanning_texts<'t>(
        &self,
        texts: impl IntoIterator<Item = &'t PartialText>,
    ) -> bool {
        let bytes: usize = texts.into_iter().map(PartialText::size_in_bytes).sum();
        self.world.budget_meter().lend(size_of::<Symbol>() * bytes)
    }

    /// Charges the budget for compiling the regexes in `arguments` and matching them against `input`. Returns false if
    /// the budget is exhausted.
    pub(super) fn try_charge_budget_for_regex_search(&self, arguments: &[PartialText], input: &PartialText) -> bool {
        self.try_charge_budget_for_compiling_regexes(arguments)
            && self.try_charge_budget_for_matching_lines(arguments, input)
    }

    /// Charges the budget for running `sed`. Returns false if the budget is exhausted.
    pub(super) fn try_charge_budget_for_sed(
        &self,
        program: &SedProgram,
        arguments: &[PartialText],
        input: &PartialText,
    ) -> bool {
        let (meter, bytes) = (self.world.budget_meter(), input.size_in_bytes());
        let has_repeat_count = arguments.iter().any(|word| count_known_bytes_in_set(word, b"{") > 0);
        if bytes < LARGE_FILE_BYTES || has_repeat_count {
            return self.try_charge_budget_for_regex_search(arguments, input);
        }
        // Nearly all lines of a stock redis.conf are comments, which no command matches.
        let lines = count_known_bytes_in_set(input, b"\n");
        meter.work(bytes + WORK_OF_STEP * lines * estimate_regex_count(arguments))
            && meter.lend(bytes + LINE_BYTES * lines)
            && self.try_charge_budget_for_regex_search(arguments, &program.select_costly_lines(input))
    }

    /// Charges the budget for running a filter such as `grep`; an `awk` without a regex has no compilation cost.
    /// Returns false if the budget is exhausted.
    pub(super) fn try_charge_budget_for_filter_program(
        &self,
        program: &str,
        arguments: &[PartialText],
        input: &PartialText,
    ) -> bool {
        if program != "awk" || arguments.iter().any(|word| count_known_bytes_in_set(word, b"/") > 0) {
            return self.try_charge_budget_for_regex_search(arguments, input);
        }
        let bytes: usize = arguments.iter().map(PartialText::size_in_bytes).sum();
        self.world.budget_meter().work(WORK_OF_STEP * bytes)
            && self.try_charge_budget_for_matching_lines(arguments, input)
    }

    fn try_charge_budget_for_matching_lines(&self, arguments: &[PartialText], input: &PartialText) -> bool {
        let passes = if arguments.iter().any(may_have_regex_alternation_group_or_repeat_count) {
            COSTLY_SEARCH_PASSES
        } else {
            1
        };
        let steps = (arguments.len() + estimate_regex_count(arguments)) * count_known_bytes_in_set(input, b"\n");
        self.world.budget_meter().work(WORK_OF_STEP * steps + passes * input.size_in_bytes())
            && self.try_charge_budget_for_scanning_texts([input])
    }

    /// Charges the budget for compiling the regexes in a program's arguments. Returns false if the budget is exhausted.
    pub(super) fn try_charge_budget_for_compiling_regexes(&self, arguments: &[PartialText]) -> bool {
        let bytes: usize = arguments.iter().map(PartialText::size_in_bytes).sum();
        self.world.budget_meter().work(WORK_OF_COMPILING_REGEX * estimate_regex_count(arguments) + WORK_OF_STEP * bytes)
    }

    /// Clones `state` for a second execution path, and charges the budget for the clone.
    pub(super) fn clone_state_and_charge_budget(&self, state: &ShellState) -> ShellState {
        self.world.budget_meter().keep_copy(state.clone_size_in_bytes());
        state.clone()
    }

    /// Joins the states of two execution paths into what is true of both. `None` stands for a path that has ended, and
    /// is returned if both have.
    pub(super) fn join_states(&self, first: Option<ShellState>, second: Option<ShellState>) -> Option<ShellState> {
        match (first, second) {
            (Some(first), Some(second)) if !self.is_budget_exhausted() => {
                Some(first.merge_with_other_execution_path(second, self.world))
            }
            (first, second) => first.or(second),
        }
    }

    /// Joins the states of any number of execution paths; `None` if there are no paths.
    pub(super) fn join_all_states(&self, states: Vec<ShellState>) -> Option<ShellState> {
        states.into_iter().rev().fold(None, |joined, state| self.join_states(Some(state), joined))
    }
}

/// Returns true if a regex has alternatives, groups or counted repetitions, for which matching tracks many states at
/// once.
fn may_have_regex_alternation_group_or_repeat_count(word: &PartialText) -> bool {
    word.known_prefix().contains(['|', '{', ')'])
}

/// Estimates the number of regexes in a program's arguments. A counted repetition costs as much as one more regex.
fn estimate_regex_count(arguments: &[PartialText]) -> usize {
    1 + arguments.len() / 4 + arguments.iter().map(|word| count_known_bytes_in_set(word, b";\n{")).sum::<usize>()
}

/// Counts the bytes in the known pieces of `text` that are in `byte_set`.
fn count_known_bytes_in_set(text: &PartialText, byte_set: &[u8]) -> usize {
    let counts = text.pieces().iter().map(|piece| match piece {
        TextPiece::Known(known) => known.bytes().filter(|byte| byte_set.contains(byte)).count(),
        TextPiece::Unknown(_) => 0,
    });
    counts.sum()
}
