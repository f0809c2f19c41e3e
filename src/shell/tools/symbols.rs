//! Represents a partly unknown text as a sequence of symbols, for code that reads it character by character.

use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};

/// One element of a text: a known character or an unknown piece.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Symbol {
    /// A known character.
    Char(char),
    /// A piece of text whose characters and length are unknown.
    UnknownText(UnknownPiece),
}

impl Symbol {
    /// Returns the character; `None` for an unknown piece of text.
    pub(crate) fn known_char(&self) -> Option<char> {
        match self {
            Self::Char(character) => Some(*character),
            Self::UnknownText(_) => None,
        }
    }
}

/// Splits a text into one symbol for each known character and one for each unknown piece.
pub(crate) fn split_into_symbols(text: &PartialText) -> Vec<Symbol> {
    let mut symbols = Vec::with_capacity(text.as_known_str().map_or(text.pieces().len(), str::len));
    for piece in text.pieces() {
        match piece {
            TextPiece::Known(known) => symbols.extend(known.chars().map(Symbol::Char)),
            TextPiece::Unknown(unknown) => symbols.push(Symbol::UnknownText(unknown.clone())),
        }
    }
    symbols
}

/// Joins symbols into a text.
pub(crate) fn join_symbols<'s>(symbols: impl IntoIterator<Item = &'s Symbol>) -> PartialText {
    let mut text = PartialText::default();
    let mut known = String::new();
    for symbol in symbols {
        match symbol {
            Symbol::Char(character) => known.push(*character),
            Symbol::UnknownText(unknown) => {
                text.push_str(&known);
                known.clear();
                let unknown = UnknownPiece::new(unknown.shape, unknown.needs.clone());
                text.push_piece(&TextPiece::Unknown(unknown));
            }
        }
    }
    text.push_str(&known);
    text
}

impl TextShape {
    /// Returns true if unknown text of this shape may contain `character`.
    pub(crate) fn may_contain(self, character: char) -> bool {
        match self {
            Self::Word => character.is_ascii_alphanumeric() || "._:/-".contains(character),
            Self::Token | Self::Field => !matches!(character, ' ' | '\t' | '\n'),
            Self::Line => character != '\n',
            Self::Ended | Self::Any => true,
        }
    }

    /// Returns true if unknown text of this shape may begin with `character`.
    pub(crate) fn may_begin_with(self, character: char) -> bool {
        self.may_contain(character) && !(self == Self::Word && character == '-')
    }
}

impl PartialText {
    /// Returns the known characters at the end of the text; empty if the text ends in an unknown piece.
    pub(crate) fn known_suffix(&self) -> &str {
        match self.pieces().last() {
            Some(TextPiece::Known(known)) => known,
            _ => "",
        }
    }

    /// Returns true if the text may begin with `character`.
    pub(crate) fn may_begin_with(&self, character: char) -> bool {
        for piece in self.pieces() {
            match piece {
                TextPiece::Known(known) => return known.starts_with(character),
                TextPiece::Unknown(unknown) => {
                    if unknown.shape.may_begin_with(character) {
                        return true;
                    }
                    if unknown.shape == TextShape::Word {
                        return false;
                    }
                }
            }
        }
        false
    }

    /// Returns true if the text may contain `character`.
    pub(crate) fn may_contain(&self, character: char) -> bool {
        self.pieces().iter().any(|piece| match piece {
            TextPiece::Known(known) => known.contains(character),
            TextPiece::Unknown(unknown) => unknown.shape.may_contain(character),
        })
    }

    /// Returns true if the text may equal `candidate` for some value of its unknown pieces.
    pub(crate) fn may_equal(&self, candidate: &str) -> bool {
        if let Some(known) = self.as_known_str() {
            return known == candidate;
        }
        let count = candidate.chars().count();
        if self.size_in_bytes().saturating_mul(count) > 1 << 24 {
            return true;
        }
        let characters: Vec<char> = candidate.chars().collect();
        let mut ends = vec![false; count + 1];
        if let Some(first) = ends.first_mut() {
            *first = true;
        }
        for symbol in split_into_symbols(self) {
            ends = match symbol {
                Symbol::Char(character) => advance_match_over_char(&ends, &characters, character),
                Symbol::UnknownText(unknown) => advance_match_over_unknown_text(&ends, &characters, unknown.shape),
            };
        }
        ends.last().copied().unwrap_or_default()
    }

    /// Returns true if the two texts differ for every value of their unknown pieces.
    pub(crate) fn certainly_differs_from(&self, other: &Self) -> bool {
        match (self.as_known_str(), other.as_known_str()) {
            (_, Some(known)) => !self.may_equal(known),
            (Some(known), _) => !other.may_equal(known),
            _ => {
                let starts = self.known_prefix().chars().zip(other.known_prefix().chars());
                let ends = self.known_suffix().chars().rev().zip(other.known_suffix().chars().rev());
                starts.chain(ends).any(|(left, right)| left != right)
            }
        }
    }
}

/// Advances a match against `candidate` by one known character. Both `ends` and the result flag the positions in
/// `candidate` at which the match so far may end.
fn advance_match_over_char(match_end_flags: &[bool], candidate: &[char], expected: char) -> Vec<bool> {
    let mut after = vec![false];
    after.extend(match_end_flags.iter().zip(candidate).map(|(end, character)| *end && *character == expected));
    after
}

/// Advances a match against `candidate` by one unknown piece. Both `ends` and the result flag the positions in
/// `candidate` at which the match so far may end.
fn advance_match_over_unknown_text(match_end_flags: &[bool], candidate: &[char], shape: TextShape) -> Vec<bool> {
    let may_be_empty = shape > TextShape::Token;
    let mut after = vec![may_be_empty && match_end_flags.first().copied().unwrap_or_default()];
    let mut inside = false;
    for ((before, character), here) in match_end_flags.iter().zip(candidate).zip(match_end_flags.iter().skip(1)) {
        inside = (inside && shape.may_contain(*character)) || (*before && shape.may_begin_with(*character));
        after.push(inside || (may_be_empty && *here));
    }
    after
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;

    fn text(start: &str, shape: TextShape, end: &str) -> PartialText {
        let mut text = PartialText::from(start);
        text.push_text(&UnknownPiece::new(shape, Needs::Budget).into());
        text.push_str(end);
        text
    }

    #[test]
    fn finds_the_strings_that_a_partly_unknown_text_may_equal() {
        assert!(text("a", TextShape::Word, "c").may_equal("abc"));
        assert!(!text("a", TextShape::Word, "c").may_equal("ac"));
        assert!(text("a", TextShape::Line, "c").may_equal("ac"));
        assert!(!text("a", TextShape::Word, "").may_equal("a-b"));
        assert!(text("a", TextShape::Word, "").may_equal("ab-"));
        assert!(!text("a", TextShape::Field, "").may_equal("a b"));
        assert!(!text("a", TextShape::Line, "c").may_equal("a\nc"));
        assert!(text("a", TextShape::Any, "c").may_equal("a\ncc"));
        assert!(!text("", TextShape::Word, "").may_equal(""));
        assert!(text("", TextShape::Field, "").may_equal(""));
    }

    #[test]
    fn distinguishes_texts_by_their_ends() {
        assert!(text("a", TextShape::Any, "").certainly_differs_from(&text("b", TextShape::Any, "")));
        assert!(!text("a", TextShape::Any, "").certainly_differs_from(&text("ab", TextShape::Any, "")));
        assert!(text("", TextShape::Any, "x").certainly_differs_from(&text("", TextShape::Any, "y")));
        assert!(text("", TextShape::Word, "").certainly_differs_from(&"".into()));
        assert!(!PartialText::fully_unknown(Needs::Budget).certainly_differs_from(&"".into()));
    }

    #[test]
    fn round_trips_text_through_symbols() {
        for text in [text("a", TextShape::Word, ""), text("", TextShape::Any, "b"), "é".into(), PartialText::default()]
        {
            assert_eq!(join_symbols(&split_into_symbols(&text)), text);
        }
    }
}
