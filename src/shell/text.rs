//! Strings that are only partly known, such as the value of a variable, a word or the content of a file.

use crate::needs::Needs;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A string that consists of known and unknown pieces. Known pieces are never adjacent and never empty.
/// Clones share the pieces until one clone changes, because the interpreter copies its state at every unknown branch.
#[derive(Debug, Clone, Default)]
pub(crate) struct PartialText {
    /// The pieces in order; `None` stands for the empty text.
    pieces: Option<Arc<Vec<TextPiece>>>,
}

impl PartialEq for PartialText {
    fn eq(&self, other: &Self) -> bool {
        let is_shared =
            matches!((&self.pieces, &other.pieces), (Some(first), Some(second)) if Arc::ptr_eq(first, second));
        is_shared || self.pieces() == other.pieces()
    }
}

impl Eq for PartialText {}

impl Hash for PartialText {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.pieces().hash(state);
    }
}

/// A known or an unknown substring of a text.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum TextPiece {
    /// A substring whose characters are known.
    Known(String),
    /// A substring whose characters are unknown.
    Unknown(UnknownPiece),
}

/// A substring whose characters are unknown.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct UnknownPiece {
    /// The characters that the substring can contain.
    pub(crate) shape: TextShape,
    /// The missing input that would make the substring known.
    pub(crate) needs: Needs,
}

/// The characters that an unknown substring can contain, from the narrowest set to the widest.
/// Except for [`TextShape::Any`], the characters are assumed not to be special to `echo`, `sed` and similar tools,
/// because a password or an address that those tools altered would be useless.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum TextShape {
    /// One or more of `A-Z a-z 0-9 . _ : / -`, not beginning with a dash: a name, a number or an address.
    Word,
    /// One or more characters other than blanks, line breaks and NUL, such as a password.
    Token,
    /// Zero or more characters other than blanks, line breaks and NUL.
    Field,
    /// Zero or more characters other than line breaks and NUL.
    Line,
    /// One line followed by any number of line breaks, such as the output of `head -1`.
    Ended,
    /// Zero or more characters other than NUL.
    Any,
}

impl TextShape {
    /// Returns true if a text of this shape may contain a line break.
    pub(crate) fn may_contain_line_break(self) -> bool {
        self > Self::Line
    }
}

impl UnknownPiece {
    /// Creates an unknown substring of `shape`. `needs` is the missing input that would make it known.
    pub(crate) fn new(shape: TextShape, needs: Needs) -> Self {
        Self { shape, needs }
    }
}

impl From<UnknownPiece> for PartialText {
    fn from(unknown: UnknownPiece) -> Self {
        Self::from_piece(TextPiece::Unknown(unknown))
    }
}

impl From<&str> for PartialText {
    fn from(known: &str) -> Self {
        Self::from(known.to_owned())
    }
}

impl From<String> for PartialText {
    fn from(known: String) -> Self {
        if known.is_empty() { Self::default() } else { Self::from_piece(TextPiece::Known(known)) }
    }
}

impl PartialText {
    fn from_piece(piece: TextPiece) -> Self {
        Self { pieces: Some(Arc::new(vec![piece])) }
    }

    /// Returns the pieces for modification, after copying them if a clone shares them.
    fn pieces_mut(&mut self) -> &mut Vec<TextPiece> {
        Arc::make_mut(self.pieces.get_or_insert_default())
    }

    /// Returns a text that is completely unknown and may contain any characters.
    pub(crate) fn fully_unknown(needs: Needs) -> Self {
        UnknownPiece::new(TextShape::Any, needs).into()
    }

    /// Returns the known and unknown pieces, in order.
    pub(crate) fn pieces(&self) -> &[TextPiece] {
        self.pieces.as_ref().map_or(&[], |pieces| pieces.as_slice())
    }

    /// Returns the text as a string; `None` if any piece is unknown.
    pub(crate) fn as_known_str(&self) -> Option<&str> {
        match self.pieces() {
            [] => Some(""),
            [TextPiece::Known(known)] => Some(known),
            _ => None,
        }
    }

    /// Returns the first unknown piece; `None` if the whole text is known.
    pub(crate) fn first_unknown_piece(&self) -> Option<&UnknownPiece> {
        self.pieces().iter().find_map(|piece| match piece {
            TextPiece::Unknown(unknown) => Some(unknown),
            TextPiece::Known(_) => None,
        })
    }

    /// Returns the missing input of the first unknown piece, or a generic description if the whole text is known.
    pub(crate) fn missing_input_of_first_unknown_piece(&self) -> Needs {
        self.first_unknown_piece().map_or_else(|| Needs::thing("its value"), |unknown| unknown.needs.clone())
    }

    /// Returns true if the text is certainly empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.pieces().is_empty()
    }

    /// Returns true if the text certainly contains at least one character.
    pub(crate) fn is_certainly_non_empty(&self) -> bool {
        self.pieces().iter().any(|piece| match piece {
            TextPiece::Known(_) => true,
            TextPiece::Unknown(unknown) => unknown.shape <= TextShape::Token,
        })
    }

    /// Returns the known characters before the first unknown piece.
    pub(crate) fn known_prefix(&self) -> &str {
        match self.pieces().first() {
            Some(TextPiece::Known(known)) => known,
            _ => "",
        }
    }

    /// Returns the memory that the known and unknown pieces take, in bytes.
    pub(crate) fn size_in_bytes(&self) -> usize {
        let mut size = 0;
        for piece in self.pieces() {
            size += match piece {
                TextPiece::Known(known) => known.len(),
                TextPiece::Unknown(_) => size_of::<TextPiece>(),
            };
        }
        size
    }

    /// Returns the bytes that must be copied before the text can change: its size if a clone shares it, and otherwise
    /// 0.
    pub(crate) fn bytes_to_copy_before_modifying(&self) -> usize {
        let is_shared = self.pieces.as_ref().is_some_and(|pieces| Arc::strong_count(pieces) > 1);
        if is_shared { self.size_in_bytes() } else { 0 }
    }

    /// Appends known characters.
    pub(crate) fn push_str(&mut self, known: &str) {
        if known.is_empty() {
            return;
        }
        let pieces = self.pieces_mut();
        match pieces.last_mut() {
            Some(TextPiece::Known(last)) => last.push_str(known),
            _ => pieces.push(TextPiece::Known(known.to_owned())),
        }
    }

    /// Appends a known or unknown piece.
    pub(crate) fn push_piece(&mut self, piece: &TextPiece) {
        match piece {
            TextPiece::Known(known) => self.push_str(known),
            TextPiece::Unknown(_) => self.pieces_mut().push(piece.clone()),
        }
    }

    /// Appends all pieces of `text`.
    pub(crate) fn push_text(&mut self, text: &Self) {
        if self.is_empty() {
            self.clone_from(text);
            return;
        }
        for piece in text.pieces() {
            self.push_piece(piece);
        }
    }

    /// Splits the text into lines, of which each but the first begins with its preceding line break; `None` if an
    /// unknown piece may contain a line break.
    pub(crate) fn split_before_line_breaks(&self) -> Option<Vec<Self>> {
        let mut lines = Vec::new();
        let mut line = Self::default();
        for piece in self.pieces() {
            let TextPiece::Known(known) = piece else {
                if matches!(piece, TextPiece::Unknown(unknown) if unknown.shape.may_contain_line_break()) {
                    return None;
                }
                line.push_piece(piece);
                continue;
            };
            for (index, part) in known.split('\n').enumerate() {
                if index > 0 {
                    lines.push(std::mem::take(&mut line));
                    line.push_str("\n");
                }
                line.push_str(part);
            }
        }
        lines.push(line);
        Some(lines)
    }

    /// Returns the text without its leading line break; `None` if it does not begin with a known line break.
    pub(crate) fn strip_leading_newline(&self) -> Option<Self> {
        let mut pieces = self.pieces().iter();
        let Some(TextPiece::Known(first)) = pieces.next() else { return None };
        let mut rest = Self::from(first.strip_prefix('\n')?);
        for piece in pieces {
            rest.push_piece(piece);
        }
        Some(rest)
    }

    /// Returns the first line and, if a line break ends it, the text after the break; `None` if the first line is not
    /// fully known.
    pub(crate) fn split_first_line(&self) -> Option<(String, Option<Self>)> {
        let Some((line, after_break)) = self.known_prefix().split_once('\n') else {
            return self.as_known_str().map(|line| (line.to_owned(), None));
        };
        let mut rest = Self::from(after_break);
        for piece in self.pieces().iter().skip(1) {
            rest.push_piece(piece);
        }
        Some((line.to_owned(), Some(rest)))
    }

    /// Removes and returns the last piece; `None` if the text is empty.
    pub(crate) fn pop_piece(&mut self) -> Option<TextPiece> {
        self.pieces.is_some().then(|| self.pieces_mut().pop()).flatten()
    }

    /// Returns the text without its trailing line breaks, which a command substitution removes.
    pub(crate) fn without_trailing_newlines(mut self) -> Self {
        if matches!(self.pieces().last(), Some(TextPiece::Known(known)) if !known.ends_with('\n')) {
            return self;
        }
        self.try_trim_known_trailing_newlines();
        let optional_tail: Vec<TextPiece> =
            self.pieces().iter().rev().take_while(|piece| is_unknown_piece_that_may_be_empty(piece)).cloned().collect();
        let Some(TextPiece::Unknown(last)) = optional_tail.first() else { return self };
        let kept_count = self.pieces().len() - optional_tail.len();
        self.pieces_mut().truncate(kept_count);
        let shape = if last.shape == TextShape::Ended { TextShape::Line } else { last.shape };
        if self.try_trim_known_trailing_newlines() {
            // The unknown tail may be empty, in which case the line breaks before it are trailing and removed too.
            self.push_text(&Self::fully_unknown(last.needs.clone()));
            return self;
        }
        for piece in optional_tail.iter().skip(1).rev() {
            self.push_piece(piece);
        }
        self.push_text(&UnknownPiece::new(shape, last.needs.clone()).into());
        self
    }

    /// Removes the known line breaks at the end of the text. Returns true if there were any.
    fn try_trim_known_trailing_newlines(&mut self) -> bool {
        let Some(TextPiece::Known(last)) = self.pieces().last() else { return false };
        let kept = last.trim_end_matches('\n').to_owned();
        if kept.len() == last.len() {
            return false;
        }
        self.pop_piece();
        self.push_str(&kept);
        true
    }
}

fn is_unknown_piece_that_may_be_empty(piece: &TextPiece) -> bool {
    matches!(piece, TextPiece::Unknown(unknown) if unknown.shape > TextShape::Token)
}
