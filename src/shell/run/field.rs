//! What a word of a script comes to.

use std::sync::Arc;

use crate::shell::text::{Shape, Text, Unknown};

/// Words that a command gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Field {
    One(Text),
    /// All of these words or none.
    Maybe(Arc<[Text]>),
    /// Any number of words, each like this.
    Any(Unknown),
}

impl Field {
    /// What is certain of each of its words.
    pub(super) fn shape(&self) -> Shape {
        match self {
            Self::One(text) => text.shape(),
            Self::Maybe(words) => words.iter().map(Text::shape).max().unwrap_or(Shape::Word),
            Self::Any(unknown) => unknown.shape,
        }
    }
}
