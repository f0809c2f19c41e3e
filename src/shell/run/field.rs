//! The result of expanding and splitting a word of a script.

use std::sync::Arc;

use crate::shell::text::{Shape, Text, Unknown};

/// One or more arguments of a command, after expansion and field splitting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Field {
    One(Text),
    /// Words that are either all present or all absent.
    Maybe(Arc<[Text]>),
    /// Any number of words, each of which the `Unknown` describes.
    Any(Unknown),
}

impl Field {
    /// Returns the `Shape`, that is, the class of possible characters, that covers every word of the field.
    pub(super) fn shape(&self) -> Shape {
        match self {
            Self::One(text) => text.shape(),
            Self::Maybe(words) => words.iter().map(Text::shape).max().unwrap_or(Shape::Word),
            Self::Any(unknown) => unknown.shape,
        }
    }
}
