//! The parsed form of a shell pattern.

use super::class::BracketExpression;
use crate::shell::text::TextShape;

/// A parsed shell pattern (a glob), as used by `case` and `${NAME#pattern}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pattern {
    pub(super) items: Vec<PatternItem>,
}

/// One element of a shell pattern: a literal character, a wildcard or a bracket expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PatternItem {
    /// A literal character.
    Char(char),
    /// `?` matches any one character.
    AnyChar,
    /// `*` matches any number of characters.
    AnyString,
    /// A bracket expression: `[…]`.
    Class(BracketExpression),
    /// Unknown characters, or a whole pattern that can't be parsed.
    Unknown(TextShape),
}
