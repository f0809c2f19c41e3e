//! A command whose words have been expanded.

use std::sync::Arc;

use super::field::Field;
use crate::needs::Needs;
use crate::shell::text::{Shape, Text, Unknown};

/// A command's name and arguments after expansion.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    /// The name and arguments, up to the point from which the number of words is unknown.
    pub(super) words: Vec<Text>,
    /// Groups of words that are either all present or all absent, each with the index in `words` that it precedes.
    pub(super) optional: Vec<(usize, Arc<[Text]>)>,
    /// The description of an unknown number of further words, if any may follow `words`.
    pub(super) rest: Option<Unknown>,
    /// True if the name is not looked up among shell functions, as after `command` or when another program runs it.
    pub(super) is_program: bool,
    /// True if the command replaces the shell, as after `exec`.
    pub(super) is_exec: bool,
}

impl Call {
    /// Creates the command from a manifest's `command` and `args`, which becomes the container's process.
    pub(crate) fn program(words: Vec<Text>) -> Self {
        Self { words, optional: Vec::new(), rest: None, is_program: true, is_exec: true }
    }

    pub(super) fn new(fields: Vec<Field>) -> Self {
        let mut call = Self { words: Vec::new(), optional: Vec::new(), rest: None, is_program: false, is_exec: false };
        for field in fields {
            if let Some(rest) = &mut call.rest {
                // The unknown words before this field may be absent, so the field has no fixed position and joins them.
                rest.shape = rest.shape.max(field.shape());
                continue;
            }
            match field {
                Field::One(text) => call.words.push(text),
                Field::Maybe(words) if call.words.is_empty() => call.rest = Some(any_of(words.iter())),
                Field::Maybe(words) => call.optional.push((call.words.len(), words)),
                Field::Any(unknown) => call.rest = Some(unknown),
            }
        }
        call
    }

    /// Returns the command that remains after the first `count` words are removed.
    pub(super) fn behind(&self, count: usize) -> Self {
        let mut remaining = self.clone();
        if remaining.optional.iter().any(|(index, _)| *index <= count) {
            remaining = remaining.without_optional();
        }
        remaining.words.drain(..count.min(remaining.words.len()));
        for (index, _) in &mut remaining.optional {
            *index = index.saturating_sub(count);
        }
        Self { is_program: true, ..remaining }
    }

    /// Returns the command with all words from the first optional group onwards replaced by unknown words.
    pub(super) fn without_optional(mut self) -> Self {
        let Some((index, _)) = self.optional.first() else { return self };
        let later_words = self.words.split_off((*index).min(self.words.len()));
        let mut rest = any_of(self.optional.iter().flat_map(|(_, group)| group.iter()).chain(&later_words));
        rest.shape = self.rest.iter().fold(rest.shape, |shape, rest| shape.max(rest.shape));
        self.rest = Some(rest);
        self.optional.clear();
        self
    }

    /// Returns the bytes that a clone of the command allocates. Clones share the text of the words.
    pub(super) fn weight(&self) -> usize {
        size_of::<Text>() * self.words.len()
    }

    /// Returns the words after the command's name.
    pub(super) fn arguments(&self) -> &[Text] {
        self.words.get(1..).unwrap_or_default()
    }

    /// Returns the word at `index`; `None` if the word is missing or not fully known.
    pub(super) fn known(&self, index: usize) -> Option<&str> {
        self.words.get(index)?.known()
    }

    /// Returns the words after the command's name; `None` if any of them is unknown.
    pub(super) fn known_arguments(&self) -> Option<Vec<&str>> {
        if self.rest.is_some() {
            return None;
        }
        self.arguments().iter().map(Text::known).collect()
    }

    /// Returns the command's name for messages, or "a command" if the name is unknown.
    pub(super) fn display_name(&self) -> String {
        self.known(0).map_or_else(|| "a command".to_owned(), str::to_owned)
    }
}

/// Returns an `Unknown` that stands for any number of words like `words`. Its shape allows the empty string, because
/// reading past the last word yields an empty value.
fn any_of<'t>(words: impl IntoIterator<Item = &'t Text>) -> Unknown {
    let mut summary = Unknown::new(Shape::Field, Needs::thing("the elements of an array"));
    for (index, word) in words.into_iter().enumerate() {
        summary.shape = summary.shape.max(word.shape());
        if index == 0
            && let Some(unknown) = word.unknown()
        {
            summary.needs = unknown.needs.clone();
        }
    }
    summary
}
