//! A command with its words.

use std::sync::Arc;

use super::field::Field;
use crate::needs::Needs;
use crate::shell::text::{Shape, Text, Unknown};

/// A command with its words.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    /// The words up to the first that is not certain to be one.
    pub(super) words: Vec<Text>,
    /// Optional word groups (all or none), by the index of the word in `words` that they precede.
    pub(super) optional: Vec<(usize, Arc<[Text]>)>,
    /// Any number of others that may come behind those, each like this.
    pub(super) rest: Option<Unknown>,
    /// Whether functions are passed over: behind `command` and in other programs.
    pub(super) is_program: bool,
    /// Whether the shell ends with it: behind `exec`.
    pub(super) is_exec: bool,
}

impl Call {
    /// A command of a manifest, which becomes the container's process.
    pub(crate) fn program(words: Vec<Text>) -> Self {
        Self { words, optional: Vec::new(), rest: None, is_program: true, is_exec: true }
    }

    pub(super) fn new(fields: Vec<Field>) -> Self {
        let mut call = Self { words: Vec::new(), optional: Vec::new(), rest: None, is_program: false, is_exec: false };
        for field in fields {
            if let Some(rest) = &mut call.rest {
                // There may be no word before this one.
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

    /// The command behind its first `count` words.
    pub(super) fn behind(&self, count: usize) -> Self {
        let mut behind = self.clone();
        if behind.optional.iter().any(|(at, _)| *at <= count) {
            behind = behind.without_optional();
        }
        behind.words.drain(..count.min(behind.words.len()));
        for (at, _) in &mut behind.optional {
            *at = at.saturating_sub(count);
        }
        Self { is_program: true, ..behind }
    }

    /// The same, with the words from the first on that may not be there taken for any.
    pub(super) fn without_optional(mut self) -> Self {
        let Some((at, _)) = self.optional.first() else { return self };
        let behind = self.words.split_off((*at).min(self.words.len()));
        let mut rest = any_of(self.optional.iter().flat_map(|(_, run)| run.iter()).chain(&behind));
        rest.shape = self.rest.iter().fold(rest.shape, |shape, rest| shape.max(rest.shape));
        self.rest = Some(rest);
        self.optional.clear();
        self
    }

    /// Bytes that a copy of it takes. Texts are shared.
    pub(super) fn weight(&self) -> usize {
        size_of::<Text>() * self.words.len()
    }

    /// The words behind the name.
    pub(super) fn arguments(&self) -> &[Text] {
        self.words.get(1..).unwrap_or_default()
    }

    /// The word at a place, where it is known.
    pub(super) fn known(&self, at: usize) -> Option<&str> {
        self.words.get(at)?.known()
    }

    /// All words behind the name, where all are known.
    pub(super) fn known_arguments(&self) -> Option<Vec<&str>> {
        if self.rest.is_some() {
            return None;
        }
        self.arguments().iter().map(Text::known).collect()
    }

    /// As much of it as can be shown.
    pub(super) fn name(&self) -> String {
        self.known(0).map_or_else(|| "a command".to_owned(), str::to_owned)
    }
}

/// Any number of words, each like one of these. There may be fewer than are asked for: then what is asked for is empty.
fn any_of<'t>(words: impl IntoIterator<Item = &'t Text>) -> Unknown {
    let mut any = Unknown::new(Shape::Field, Needs::thing("the elements of an array"));
    for (at, word) in words.into_iter().enumerate() {
        any.shape = any.shape.max(word.shape());
        if let Some(unknown) = word.unknown().filter(|_| at == 0) {
            any.needs = unknown.needs.clone();
        }
    }
    any
}
