//! The result of expanding and splitting a word of a script.

use std::sync::Arc;

use crate::shell::text::{PartialText, TextShape, UnknownPiece};

/// One or more arguments of a command, after expansion and field splitting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ExpandedField {
    Single(PartialText),
    /// Words that are either all present or all absent.
    Optional(Arc<[PartialText]>),
    /// Any number of unknown words. The `UnknownPiece` gives the characters that each word can contain.
    UnknownWords(UnknownPiece),
}

impl ExpandedField {
    /// Returns the narrowest class of characters that covers every word of the field.
    pub(super) fn widest_word_shape(&self) -> TextShape {
        match self {
            Self::Single(text) => text.overall_shape(),
            Self::Optional(words) => words.iter().map(PartialText::overall_shape).max().unwrap_or(TextShape::Word),
            Self::UnknownWords(unknown) => unknown.shape,
        }
    }
}
