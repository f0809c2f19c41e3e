//! A command whose words have been expanded.

use std::sync::Arc;

use super::field::ExpandedField;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape, UnknownPiece};

/// A command's name and arguments after expansion.
#[derive(Debug, Clone)]
pub(crate) struct ExpandedCommand {
    /// The name and arguments, up to the point from which the number of words is unknown.
    pub(super) words: Vec<PartialText>,
    /// Groups of words that are either all present or all absent, each with the index in `words` that it precedes.
    pub(super) optional: Vec<(usize, Arc<[PartialText]>)>,
    /// The shape and the missing input of an unknown number of words after `words`; `None` if no more words follow.
    pub(super) unknown_tail: Option<UnknownPiece>,
    /// True if the name is not looked up among shell functions, as after `command` or when another program runs it.
    pub(super) skips_functions: bool,
    /// True if the command replaces the shell, as after `exec`.
    pub(super) is_exec: bool,
}

impl ExpandedCommand {
    /// Creates the command from a manifest's `command` and `args`, which becomes the container's process.
    pub(crate) fn from_container_command_and_args(words: Vec<PartialText>) -> Self {
        Self { words, optional: Vec::new(), unknown_tail: None, skips_functions: true, is_exec: true }
    }

    pub(super) fn new(fields: Vec<ExpandedField>) -> Self {
        let mut call = Self {
            words: Vec::new(),
            optional: Vec::new(),
            unknown_tail: None,
            skips_functions: false,
            is_exec: false,
        };
        for field in fields {
            if let Some(rest) = &mut call.unknown_tail {
                // The unknown words before this field may be absent, so the field has no fixed position and joins them.
                rest.shape = rest.shape.max(field.widest_word_shape());
                continue;
            }
            match field {
                ExpandedField::Single(text) => call.words.push(text),
                ExpandedField::Optional(words) if call.words.is_empty() => {
                    call.unknown_tail = Some(unknown_piece_covering_all_words(words.iter()));
                }
                ExpandedField::Optional(words) => call.optional.push((call.words.len(), words)),
                ExpandedField::UnknownWords(unknown) => call.unknown_tail = Some(unknown),
            }
        }
        call
    }

    /// Returns the command that remains after the first `count` words are removed, as for `exec` or `command`. Its name
    /// is not looked up among shell functions.
    pub(super) fn without_first_words_bypassing_functions(&self, count: usize) -> Self {
        let mut remaining = self.clone();
        if remaining.optional.iter().any(|(index, _)| *index <= count) {
            remaining = remaining.with_unknown_tail_from_first_optional_word();
        }
        remaining.words.drain(..count.min(remaining.words.len()));
        for (index, _) in &mut remaining.optional {
            *index = index.saturating_sub(count);
        }
        Self { skips_functions: true, ..remaining }
    }

    /// Returns the command with all words from the first optional group onwards replaced by unknown words.
    pub(super) fn with_unknown_tail_from_first_optional_word(mut self) -> Self {
        let Some((index, _)) = self.optional.first() else { return self };
        let later_words = self.words.split_off((*index).min(self.words.len()));
        let mut rest = unknown_piece_covering_all_words(
            self.optional.iter().flat_map(|(_, group)| group.iter()).chain(&later_words),
        );
        rest.shape = self.unknown_tail.iter().fold(rest.shape, |shape, rest| shape.max(rest.shape));
        self.unknown_tail = Some(rest);
        self.optional.clear();
        self
    }

    /// Returns the bytes that a clone of the command allocates. Clones share the text of the words.
    pub(super) fn clone_size_in_bytes(&self) -> usize {
        size_of::<PartialText>() * self.words.len()
    }

    /// Returns the words after the command's name.
    pub(super) fn arguments(&self) -> &[PartialText] {
        self.words.get(1..).unwrap_or_default()
    }

    /// Returns the word at `index`; `None` if the word is missing or not fully known.
    pub(super) fn known_word_at(&self, index: usize) -> Option<&str> {
        self.words.get(index)?.as_known_str()
    }

    /// Returns the words after the command's name; `None` if any of them is unknown.
    pub(super) fn arguments_if_all_known(&self) -> Option<Vec<&str>> {
        if self.unknown_tail.is_some() {
            return None;
        }
        self.arguments().iter().map(PartialText::as_known_str).collect()
    }

    /// Returns the command's name for messages, or "a command" if the name is unknown.
    pub(super) fn display_name(&self) -> String {
        self.known_word_at(0).map_or_else(|| "a command".to_owned(), str::to_owned)
    }
}

/// Returns an `UnknownPiece` that stands for any number of words like `words`. Its shape allows the empty string,
/// because reading past the last word yields an empty value.
fn unknown_piece_covering_all_words<'t>(words: impl IntoIterator<Item = &'t PartialText>) -> UnknownPiece {
    let mut summary = UnknownPiece::new(TextShape::Field, Needs::thing("the elements of an array"));
    for (index, word) in words.into_iter().enumerate() {
        summary.shape = summary.shape.max(word.overall_shape());
        if index == 0
            && let Some(unknown) = word.first_unknown_piece()
        {
            summary.needs = unknown.needs.clone();
        }
    }
    summary
}
