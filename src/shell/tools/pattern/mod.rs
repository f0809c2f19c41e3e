//! Glob patterns of the shell: `*`, `?` and `[…]`.
//!
//! If shells disagree about the meaning of a pattern, the result of every match is unknown. This applies to a backslash
//! that comes from an expansion, `[^…]` in dash, `?(…)` in bash, and an unclosed bracket.

mod class;
mod items;
mod matching;
mod removal;

pub(crate) use class::named_ranges;
pub(crate) use removal::{End, Length};

use crate::shell::dialect::Dialect;
use crate::shell::text::{Piece, Shape, Text};
use class::Letter;
use items::Item;
pub(crate) use items::Pattern;

/// A part of a shell word after expansion, but before field splitting and quote removal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fragment {
    pub(crate) text: Text,
    /// True if the fragment was quoted or escaped with a backslash.
    pub(crate) is_quoted: bool,
    /// True if the fragment is the result of a parameter expansion, a command substitution or an arithmetic expansion.
    pub(crate) is_expanded: bool,
}

impl Fragment {
    /// Creates a fragment for unquoted literal text of the script.
    pub(crate) fn bare(text: impl Into<Text>) -> Self {
        Self { text: text.into(), is_quoted: false, is_expanded: false }
    }

    /// Creates a fragment for quoted text, which may be a literal or the result of an expansion.
    pub(crate) fn quoted(text: impl Into<Text>) -> Self {
        Self { text: text.into(), is_quoted: true, is_expanded: false }
    }

    /// Creates a fragment for the result of an unquoted expansion.
    pub(crate) fn expanded(text: impl Into<Text>) -> Self {
        Self { text: text.into(), is_quoted: false, is_expanded: true }
    }
}

/// Concatenates the fragments of a shell word into one text.
pub(crate) fn join_fragments(fragments: &[Fragment]) -> Text {
    let mut text = Text::default();
    for fragment in fragments {
        text.push(&fragment.text);
    }
    text
}

impl Pattern {
    /// Parses the fragments of a shell word as a glob pattern. A pattern that can't be parsed becomes an unknown
    /// pattern.
    pub(crate) fn new(fragments: &[Fragment], dialect: Dialect) -> Self {
        let items = letters_of(fragments).and_then(|letters| read_items(&letters, dialect));
        Self { items: items.unwrap_or_else(|| vec![Item::Unseen(Shape::Any)]) }
    }

    /// Returns the pattern as a plain string; `None` if the pattern has a wildcard or an unknown part.
    pub(crate) fn literal(&self) -> Option<String> {
        let mut literal = String::new();
        for item in &self.items {
            let Item::Char(character) = item else { return None };
            literal.push(*character);
        }
        Some(literal)
    }

    /// Returns true if the pattern was parsed and has no unknown part.
    pub(crate) fn is_known(&self) -> bool {
        !self.items.iter().any(|item| matches!(item, Item::Unseen(_)))
    }
}

/// Lists the characters of a pattern; `None` if unknown, unquoted text could change the meaning of adjacent characters.
fn letters_of(fragments: &[Fragment]) -> Option<Vec<Letter>> {
    let mut letters = Vec::new();
    for fragment in fragments {
        for piece in fragment.text.pieces() {
            match piece {
                Piece::Known(known) if fragment.is_quoted => letters.extend(known.chars().map(Letter::Quoted)),
                Piece::Known(known) => letters.extend(known.chars().map(Letter::Bare)),
                Piece::Unknown(unknown) if fragment.is_quoted || unknown.shape == Shape::Word => {
                    letters.push(Letter::Unseen(unknown.shape));
                }
                Piece::Unknown(_) => return None,
            }
        }
    }
    Some(letters)
}

fn read_items(mut letters: &[Letter], dialect: Dialect) -> Option<Vec<Item>> {
    let mut items: Vec<Item> = Vec::new();
    while let Some((letter, rest)) = letters.split_first() {
        letters = rest;
        let item = match letter {
            Letter::Unseen(shape) => Item::Unseen(*shape),
            Letter::Bare('\\') => return None,
            Letter::Bare('?' | '*' | '+' | '@' | '!') if matches!(rest.first(), Some(Letter::Bare('('))) => {
                return None;
            }
            Letter::Bare('?') => Item::One,
            Letter::Bare('*') => Item::Many,
            Letter::Bare('[') => {
                let (class, after_class) = class::read(rest, dialect)?;
                letters = after_class;
                Item::Class(class)
            }
            Letter::Bare(letter) | Letter::Quoted(letter) => Item::Char(*letter),
        };
        if !(item == Item::Many && items.last() == Some(&Item::Many)) {
            items.push(item);
        }
    }
    Some(items)
}
