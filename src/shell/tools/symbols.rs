//! Represents a partly unknown text as a sequence of symbols, for code that reads it character by character.

use crate::shell::text::{Piece, Shape, Text, Unknown};

/// One element of a text: a known character or an unknown piece.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Symbol {
    /// A known character.
    Char(char),
    /// A piece of text whose characters and length are unknown.
    Run(Unknown),
}

impl Symbol {
    /// Returns the character; `None` for an unknown piece of text.
    pub(crate) fn letter(&self) -> Option<char> {
        match self {
            Self::Char(character) => Some(*character),
            Self::Run(_) => None,
        }
    }
}

/// Splits a text into one symbol for each known character and one for each unknown piece.
pub(crate) fn symbols_of(text: &Text) -> Vec<Symbol> {
    let mut symbols = Vec::with_capacity(text.known().map_or(text.pieces().len(), str::len));
    for piece in text.pieces() {
        match piece {
            Piece::Known(known) => symbols.extend(known.chars().map(Symbol::Char)),
            Piece::Unknown(unknown) => symbols.push(Symbol::Run(unknown.clone())),
        }
    }
    symbols
}

/// Joins symbols into a text.
pub(crate) fn text_of<'s>(symbols: impl IntoIterator<Item = &'s Symbol>) -> Text {
    let mut text = Text::default();
    let mut known = String::new();
    for symbol in symbols {
        match symbol {
            Symbol::Char(character) => known.push(*character),
            Symbol::Run(unknown) => {
                text.push_str(&known);
                known.clear();
                let unknown = Unknown::new(unknown.shape, unknown.needs.clone());
                text.push_piece(&Piece::Unknown(unknown));
            }
        }
    }
    text.push_str(&known);
    text
}

impl Shape {
    /// Returns true if unknown text of this shape may contain `character`.
    pub(crate) fn may_hold(self, character: char) -> bool {
        match self {
            Self::Word => character.is_ascii_alphanumeric() || "._:/-".contains(character),
            Self::Token | Self::Field => !matches!(character, ' ' | '\t' | '\n'),
            Self::Line => character != '\n',
            Self::Ended | Self::Any => true,
        }
    }

    /// Returns true if unknown text of this shape may begin with `character`.
    pub(crate) fn may_begin_with(self, character: char) -> bool {
        self.may_hold(character) && !(self == Self::Word && character == '-')
    }
}

impl Text {
    /// Returns the known characters at the end of the text; empty if the text ends in an unknown piece.
    pub(crate) fn known_end(&self) -> &str {
        match self.pieces().last() {
            Some(Piece::Known(known)) => known,
            _ => "",
        }
    }

    /// Returns true if the text may begin with `character`.
    pub(crate) fn may_begin_with(&self, character: char) -> bool {
        for piece in self.pieces() {
            match piece {
                Piece::Known(known) => return known.starts_with(character),
                Piece::Unknown(unknown) => {
                    if unknown.shape.may_begin_with(character) {
                        return true;
                    }
                    if unknown.shape == Shape::Word {
                        return false;
                    }
                }
            }
        }
        false
    }

    /// Returns true if the text may contain `character`.
    pub(crate) fn may_hold(&self, character: char) -> bool {
        self.pieces().iter().any(|piece| match piece {
            Piece::Known(known) => known.contains(character),
            Piece::Unknown(unknown) => unknown.shape.may_hold(character),
        })
    }

    /// Returns true if the text may equal `candidate` for some value of its unknown pieces.
    pub(crate) fn may_be(&self, candidate: &str) -> bool {
        if let Some(known) = self.known() {
            return known == candidate;
        }
        let count = candidate.chars().count();
        if self.size().saturating_mul(count) > 1 << 24 {
            return true;
        }
        let characters: Vec<char> = candidate.chars().collect();
        let mut ends = vec![false; count + 1];
        if let Some(first) = ends.first_mut() {
            *first = true;
        }
        for symbol in symbols_of(self) {
            ends = match symbol {
                Symbol::Char(character) => after_char(&ends, &characters, character),
                Symbol::Run(unknown) => after_run(&ends, &characters, unknown.shape),
            };
        }
        ends.last().copied().unwrap_or_default()
    }

    /// Returns true if the two texts differ for every value of their unknown pieces.
    pub(crate) fn certainly_differs_from(&self, other: &Self) -> bool {
        match (self.known(), other.known()) {
            (_, Some(known)) => !self.may_be(known),
            (Some(known), _) => !other.may_be(known),
            _ => {
                let starts = self.known_start().chars().zip(other.known_start().chars());
                let ends = self.known_end().chars().rev().zip(other.known_end().chars().rev());
                starts.chain(ends).any(|(left, right)| left != right)
            }
        }
    }
}

/// Advances a match against `candidate` by one known character. Both `ends` and the result flag the positions in
/// `candidate` at which the match so far may end.
fn after_char(ends: &[bool], candidate: &[char], expected: char) -> Vec<bool> {
    let mut after = vec![false];
    after.extend(ends.iter().zip(candidate).map(|(end, character)| *end && *character == expected));
    after
}

/// Advances a match against `candidate` by one unknown piece. Both `ends` and the result flag the positions in
/// `candidate` at which the match so far may end.
fn after_run(ends: &[bool], candidate: &[char], shape: Shape) -> Vec<bool> {
    let may_be_empty = shape > Shape::Token;
    let mut after = vec![may_be_empty && ends.first().copied().unwrap_or_default()];
    let mut inside = false;
    for ((before, character), here) in ends.iter().zip(candidate).zip(ends.iter().skip(1)) {
        inside = (inside && shape.may_hold(*character)) || (*before && shape.may_begin_with(*character));
        after.push(inside || (may_be_empty && *here));
    }
    after
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;

    fn text(start: &str, shape: Shape, end: &str) -> Text {
        let mut text = Text::from(start);
        text.push(&Unknown::new(shape, Needs::Budget).into());
        text.push_str(end);
        text
    }

    #[test]
    fn finds_the_strings_that_a_partly_unknown_text_may_equal() {
        assert!(text("a", Shape::Word, "c").may_be("abc"));
        assert!(!text("a", Shape::Word, "c").may_be("ac"));
        assert!(text("a", Shape::Line, "c").may_be("ac"));
        assert!(!text("a", Shape::Word, "").may_be("a-b"));
        assert!(text("a", Shape::Word, "").may_be("ab-"));
        assert!(!text("a", Shape::Field, "").may_be("a b"));
        assert!(!text("a", Shape::Line, "c").may_be("a\nc"));
        assert!(text("a", Shape::Any, "c").may_be("a\ncc"));
        assert!(!text("", Shape::Word, "").may_be(""));
        assert!(text("", Shape::Field, "").may_be(""));
    }

    #[test]
    fn distinguishes_texts_by_their_ends() {
        assert!(text("a", Shape::Any, "").certainly_differs_from(&text("b", Shape::Any, "")));
        assert!(!text("a", Shape::Any, "").certainly_differs_from(&text("ab", Shape::Any, "")));
        assert!(text("", Shape::Any, "x").certainly_differs_from(&text("", Shape::Any, "y")));
        assert!(text("", Shape::Word, "").certainly_differs_from(&"".into()));
        assert!(!Text::any(Needs::Budget).certainly_differs_from(&"".into()));
    }

    #[test]
    fn round_trips_text_through_symbols() {
        for text in [text("a", Shape::Word, ""), text("", Shape::Any, "b"), "é".into(), Text::default()] {
            assert_eq!(text_of(&symbols_of(&text)), text);
        }
    }
}
