//! Glob patterns of the shell: `*`, `?` and `[…]`.
//!
//! If shells disagree about the meaning of a pattern, the result of every match is unknown. This applies to a backslash
//! that comes from an expansion, `[^…]` in dash, `?(…)` in bash, and an unclosed bracket.

mod class;
mod items;
mod matching;
mod removal;

pub(crate) use class::posix_class_ranges;
pub(crate) use removal::{RemovalSide, ShortestOrLongest};

use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use class::PatternChar;
pub(crate) use items::Pattern;
use items::PatternItem;

/// A part of a shell word after expansion, but before field splitting and quote removal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ExpandedWordPart {
    pub(crate) text: PartialText,
    /// True if this part of the shell word was quoted or escaped with a backslash.
    pub(crate) is_quoted: bool,
    /// True if this part of the shell word comes from an unquoted `$variable`, `$(command)` or `$((arithmetic))`.
    pub(crate) is_expanded: bool,
}

impl ExpandedWordPart {
    /// Creates a part of a shell word for unquoted literal text of the script.
    pub(crate) fn from_unquoted_literal(text: impl Into<PartialText>) -> Self {
        Self { text: text.into(), is_quoted: false, is_expanded: false }
    }

    /// Creates a part of a shell word for quoted text, which may be a literal or the result of an expansion.
    pub(crate) fn from_quoted_text(text: impl Into<PartialText>) -> Self {
        Self { text: text.into(), is_quoted: true, is_expanded: false }
    }

    /// Creates a part of a shell word for the result of an unquoted expansion.
    pub(crate) fn from_unquoted_expansion(text: impl Into<PartialText>) -> Self {
        Self { text: text.into(), is_quoted: false, is_expanded: true }
    }
}

/// Concatenates the parts of a shell word into one text.
pub(crate) fn concatenate_word_parts(word_parts: &[ExpandedWordPart]) -> PartialText {
    let mut text = PartialText::default();
    for word_part in word_parts {
        text.push_text(&word_part.text);
    }
    text
}

impl Pattern {
    /// Parses the parts of a shell word as a glob pattern. A pattern that can't be parsed matches like unknown text.
    pub(crate) fn new(word_parts: &[ExpandedWordPart], dialect: Dialect) -> Self {
        let items = list_pattern_chars_with_quoting(word_parts)
            .and_then(|pattern_chars| parse_pattern_items(&pattern_chars, dialect));
        Self { items: items.unwrap_or_else(|| vec![PatternItem::Unknown(TextShape::Any)]) }
    }

    /// Returns the pattern as a plain string; `None` if the pattern has a wildcard or an unknown part.
    pub(crate) fn to_literal_string(&self) -> Option<String> {
        let mut literal = String::new();
        for item in &self.items {
            let PatternItem::Char(character) = item else { return None };
            literal.push(*character);
        }
        Some(literal)
    }

    /// Returns true if the pattern was parsed and has no unknown part.
    pub(crate) fn is_fully_known(&self) -> bool {
        !self.items.iter().any(|item| matches!(item, PatternItem::Unknown(_)))
    }
}

/// Lists the characters of a pattern; `None` if unknown, unquoted text could change the meaning of adjacent characters.
fn list_pattern_chars_with_quoting(word_parts: &[ExpandedWordPart]) -> Option<Vec<PatternChar>> {
    let mut pattern_chars = Vec::new();
    for word_part in word_parts {
        for piece in word_part.text.pieces() {
            match piece {
                TextPiece::Known(known) if word_part.is_quoted => {
                    pattern_chars.extend(known.chars().map(PatternChar::Quoted));
                }
                TextPiece::Known(known) => pattern_chars.extend(known.chars().map(PatternChar::Bare)),
                TextPiece::Unknown(unknown) if word_part.is_quoted || unknown.shape == TextShape::Word => {
                    pattern_chars.push(PatternChar::Unknown(unknown.shape));
                }
                TextPiece::Unknown(_) => return None,
            }
        }
    }
    Some(pattern_chars)
}

fn parse_pattern_items(mut pattern_chars: &[PatternChar], dialect: Dialect) -> Option<Vec<PatternItem>> {
    let mut items: Vec<PatternItem> = Vec::new();
    while let Some((letter, rest)) = pattern_chars.split_first() {
        pattern_chars = rest;
        let item = match letter {
            PatternChar::Unknown(shape) => PatternItem::Unknown(*shape),
            PatternChar::Bare('\\') => return None,
            PatternChar::Bare('?' | '*' | '+' | '@' | '!') if matches!(rest.first(), Some(PatternChar::Bare('('))) => {
                return None;
            }
            PatternChar::Bare('?') => PatternItem::AnyChar,
            PatternChar::Bare('*') => PatternItem::AnyString,
            PatternChar::Bare('[') => {
                let (class, after_class) = class::parse_bracket_expression(rest, dialect)?;
                pattern_chars = after_class;
                PatternItem::Class(class)
            }
            PatternChar::Bare(letter) | PatternChar::Quoted(letter) => PatternItem::Char(*letter),
        };
        if !(item == PatternItem::AnyString && items.last() == Some(&PatternItem::AnyString)) {
            items.push(item);
        }
    }
    Some(items)
}
