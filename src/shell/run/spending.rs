//! What running scripts takes of the budget: texts that grow, searches, and paths that part and meet again.

use super::interpreter::Interpreter;
use super::state::State;
use crate::shell::text::{Piece, Text};
use crate::shell::tools::symbols::Symbol;

/// Work of a search whatever it goes through, and how often a hard one looks at each byte.
const WORK_OF_SEARCH: usize = 20_000;
const HARD_SEARCH: usize = 64;
/// Work of a byte of a tool's words, and of one of its expressions on one line.
const WORK_OF_STEP: usize = 32;

impl Interpreter<'_> {
    /// Whether its budget is used up: nothing is known then.
    pub(super) fn is_exhausted(&self) -> bool {
        self.world.meter().is_spent()
    }

    /// Appends a text to another; whether the budget has room for it.
    pub(super) fn extend(&self, text: &mut Text, more: &Text) -> bool {
        let copied = if text.is_empty() { 0 } else { text.copied_by_change() + more.size() };
        let has_room = self.world.meter().keep(copied);
        if has_room {
            text.push(more);
        }
        has_room
    }

    /// Takes what it costs to go through texts character by character; whether the budget has room for it.
    pub(super) fn read_through<'t>(&self, texts: impl IntoIterator<Item = &'t Text>) -> bool {
        let bytes: usize = texts.into_iter().map(Text::size).sum();
        self.world.meter().lend(size_of::<Symbol>() * bytes)
    }

    /// Takes the work of a tool that searches a text for what its words say; whether the budget has room for it.
    pub(super) fn search(&self, words: &[Text], text: &Text) -> bool {
        self.compile(words) && self.scan(words, text)
    }

    /// Takes the work of a filter. An `awk` without a regular expression compiles nothing.
    pub(super) fn filter(&self, name: &str, words: &[Text], text: &Text) -> bool {
        if name != "awk" || words.iter().any(|word| count_bytes(word, b"/") > 0) {
            return self.search(words, text);
        }
        let bytes: usize = words.iter().map(Text::size).sum();
        self.world.meter().work(WORK_OF_STEP * bytes) && self.scan(words, text)
    }

    fn scan(&self, words: &[Text], text: &Text) -> bool {
        let rounds = if words.iter().any(is_hard_pattern) { HARD_SEARCH } else { 1 };
        let steps = (words.len() + count_expressions(words)) * count_bytes(text, b"\n");
        self.world.meter().work(WORK_OF_STEP * steps + rounds * text.size()) && self.read_through([text])
    }

    /// Takes the work of reading the expressions in the words of a tool; whether the budget has room for it.
    pub(super) fn compile(&self, words: &[Text]) -> bool {
        self.world.meter().work(work_of_compiling(words))
    }

    /// Notes that the expressions in these words were not compiled.
    pub(super) fn skip_compiling(&self, words: &[Text]) {
        self.world.meter().skip(work_of_compiling(words));
    }

    /// A second path from here.
    pub(super) fn fork(&self, state: &State) -> State {
        self.world.meter().keep(state.weight());
        state.clone()
    }

    /// What is known where one of two paths was taken.
    pub(super) fn join(&self, one: Option<State>, two: Option<State>) -> Option<State> {
        match (one, two) {
            (Some(one), Some(two)) if !self.is_exhausted() => Some(one.join(two, self.world)),
            (one, two) => one.or(two),
        }
    }

    /// The same for any number of paths.
    pub(super) fn join_all(&self, paths: Vec<State>) -> Option<State> {
        paths.into_iter().rev().fold(None, |end, one| self.join(Some(one), end))
    }
}

fn work_of_compiling(words: &[Text]) -> usize {
    let bytes: usize = words.iter().map(Text::size).sum();
    WORK_OF_SEARCH * count_expressions(words) + WORK_OF_STEP * bytes
}

/// Alternatives and repeated groups are followed all at once.
fn is_hard_pattern(word: &Text) -> bool {
    word.known_start().contains(['|', '{', ')'])
}

/// About how many expressions the words of a tool hold. A counted repetition takes as long as one more.
fn count_expressions(words: &[Text]) -> usize {
    1 + words.len() / 4 + words.iter().map(|word| count_bytes(word, b";\n{")).sum::<usize>()
}

/// How often any of these bytes occurs in the known parts of a text.
fn count_bytes(text: &Text, wanted: &[u8]) -> usize {
    let counts = text.pieces().iter().map(|piece| match piece {
        Piece::Known(known) => known.bytes().filter(|byte| wanted.contains(byte)).count(),
        Piece::Unknown(_) => 0,
    });
    counts.sum()
}
