//! The parsed form of a shell pattern.

use super::class::Class;
use crate::shell::text::Shape;

/// A parsed shell pattern (a glob), as used by `case` and `${NAME#pattern}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pattern {
    pub(super) items: Vec<Item>,
}

/// One element of a shell pattern: a literal character, a wildcard or a bracket expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Item {
    /// A literal character.
    Char(char),
    /// `?` matches any one character.
    One,
    /// `*` matches any number of characters.
    Many,
    /// A bracket expression: `[…]`.
    Class(Class),
    /// Unknown characters, or a whole pattern that can't be parsed.
    Unseen(Shape),
}
