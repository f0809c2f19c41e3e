//! Charges the budget for the costly operations of a script: growing text, regex searches, and forking and joining
//! states.

use super::interpreter::Interpreter;
use super::state::State;
use crate::shell::text::{Piece, Text};
use crate::shell::tools::symbols::Symbol;

/// The fixed work charged to the budget for compiling one regular expression.
const WORK_OF_SEARCH: usize = 20_000;
/// The number of times that a costly regular expression is assumed to visit each byte of its input.
const HARD_SEARCH: usize = 64;
/// The work charged for one byte of a program's arguments, and for matching one expression against one line.
const WORK_OF_STEP: usize = 32;

impl Interpreter<'_> {
    /// Returns true if the budget is used up, after which every result is unknown.
    pub(super) fn is_exhausted(&self) -> bool {
        self.world.meter().is_spent()
    }

    /// Appends `suffix` to `text`. Returns false, and leaves `text` unchanged, if the budget does not cover the copy.
    pub(super) fn extend(&self, text: &mut Text, suffix: &Text) -> bool {
        let copied = if text.is_empty() { 0 } else { text.copied_by_change() + suffix.size() };
        let is_within_budget = self.world.meter().keep(copied);
        if is_within_budget {
            text.push(suffix);
        }
        is_within_budget
    }

    /// Charges the budget for reading `texts` character by character. Returns false if the budget is exhausted.
    pub(super) fn read_through<'t>(&self, texts: impl IntoIterator<Item = &'t Text>) -> bool {
        let bytes: usize = texts.into_iter().map(Text::size).sum();
        self.world.meter().lend(size_of::<Symbol>() * bytes)
    }

    /// Charges the budget for compiling the regexes in `arguments` and matching them against `input`. Returns false if
    /// the budget is exhausted.
    pub(super) fn search(&self, arguments: &[Text], input: &Text) -> bool {
        self.compile(arguments) && self.scan(arguments, input)
    }

    /// Charges the budget for running a filter such as `grep`; an `awk` without a regex has no compilation cost.
    /// Returns false if the budget is exhausted.
    pub(super) fn filter(&self, program: &str, arguments: &[Text], input: &Text) -> bool {
        if program != "awk" || arguments.iter().any(|word| count_bytes(word, b"/") > 0) {
            return self.search(arguments, input);
        }
        let bytes: usize = arguments.iter().map(Text::size).sum();
        self.world.meter().work(WORK_OF_STEP * bytes) && self.scan(arguments, input)
    }

    fn scan(&self, arguments: &[Text], input: &Text) -> bool {
        let passes = if arguments.iter().any(is_hard_pattern) { HARD_SEARCH } else { 1 };
        let steps = (arguments.len() + count_expressions(arguments)) * count_bytes(input, b"\n");
        self.world.meter().work(WORK_OF_STEP * steps + passes * input.size()) && self.read_through([input])
    }

    /// Charges the budget for compiling the regexes in a program's arguments. Returns false if the budget is exhausted.
    pub(super) fn compile(&self, arguments: &[Text]) -> bool {
        self.world.meter().work(work_of_compiling(arguments))
    }

    /// Records the work that was saved by not compiling the regexes in `arguments`.
    pub(super) fn skip_compiling(&self, arguments: &[Text]) {
        self.world.meter().skip(work_of_compiling(arguments));
    }

    /// Clones `state` for a second execution path, and charges the budget for the clone.
    pub(super) fn fork(&self, state: &State) -> State {
        self.world.meter().keep(state.weight());
        state.clone()
    }

    /// Joins the states of two execution paths into what is true of both. A path that has ended is `None`.
    pub(super) fn join(&self, first: Option<State>, second: Option<State>) -> Option<State> {
        match (first, second) {
            (Some(first), Some(second)) if !self.is_exhausted() => Some(first.join(second, self.world)),
            (first, second) => first.or(second),
        }
    }

    /// Joins the states of any number of execution paths; `None` if there are no paths.
    pub(super) fn join_all(&self, states: Vec<State>) -> Option<State> {
        states.into_iter().rev().fold(None, |joined, state| self.join(Some(state), joined))
    }
}

fn work_of_compiling(arguments: &[Text]) -> usize {
    let bytes: usize = arguments.iter().map(Text::size).sum();
    WORK_OF_SEARCH * count_expressions(arguments) + WORK_OF_STEP * bytes
}

/// Returns true if a regex has alternatives, groups or counted repetitions, for which matching tracks many states at
/// once.
fn is_hard_pattern(word: &Text) -> bool {
    word.known_start().contains(['|', '{', ')'])
}

/// Estimates the number of regexes in a program's arguments. A counted repetition costs as much as one more regex.
fn count_expressions(arguments: &[Text]) -> usize {
    1 + arguments.len() / 4 + arguments.iter().map(|word| count_bytes(word, b";\n{")).sum::<usize>()
}

/// Counts the bytes in the known pieces of `text` that are among `wanted`.
fn count_bytes(text: &Text, wanted: &[u8]) -> usize {
    let counts = text.pieces().iter().map(|piece| match piece {
        Piece::Known(known) => known.bytes().filter(|byte| wanted.contains(byte)).count(),
        Piece::Unknown(_) => 0,
    });
    counts.sum()
}
