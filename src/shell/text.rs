//! Strings that are only partly known, such as the value of a variable, a word or the content of a file.

use crate::needs::Needs;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A string that consists of known and unknown pieces. Known pieces are never adjacent and never empty.
/// Clones share the pieces until one clone changes, because the interpreter copies its state at every unknown branch.
#[derive(Debug, Clone, Default)]
pub(crate) struct Text {
    /// The pieces in order; `None` stands for the empty text.
    pieces: Option<Arc<Vec<Piece>>>,
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        let is_shared =
            matches!((&self.pieces, &other.pieces), (Some(first), Some(second)) if Arc::ptr_eq(first, second));
        is_shared || self.pieces() == other.pieces()
    }
}

impl Eq for Text {}

impl Hash for Text {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.pieces().hash(state);
    }
}

/// A known or an unknown substring of a text.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Piece {
    /// A substring whose characters are known.
    Known(String),
    /// A substring whose characters are unknown.
    Unknown(Unknown),
}

/// A substring whose characters are unknown.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Unknown {
    /// The characters that the substring can contain.
    pub(crate) shape: Shape,
    /// The missing input that would make the substring known.
    pub(crate) needs: Needs,
}

/// The characters that an unknown substring can contain, from the narrowest set to the widest.
/// Except for [`TextShape::Any`], the characters are assumed not to be special to `echo`, `sed` and similar tools,
/// because a password or an address that those tools altered would be useless.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Shape {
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

impl Shape {
    /// Returns true if a text of this shape may contain a line break.
    pub(crate) fn may_break(self) -> bool {
        self > Self::Line
    }
}

impl Unknown {
    /// Creates an unknown substring of `shape`. `needs` is the missing input that would make it known.
    pub(crate) fn new(shape: Shape, needs: Needs) -> Self {
        Self { shape, needs }
    }
}

impl From<Unknown> for Text {
    fn from(unknown: Unknown) -> Self {
        Self::of_piece(Piece::Unknown(unknown))
    }
}

impl From<&str> for Text {
    fn from(known: &str) -> Self {
        Self::from(known.to_owned())
    }
}

impl From<String> for Text {
    fn from(known: String) -> Self {
        if known.is_empty() { Self::default() } else { Self::of_piece(Piece::Known(known)) }
    }
}

impl Text {
    fn of_piece(piece: Piece) -> Self {
        Self { pieces: Some(Arc::new(vec![piece])) }
    }

    /// Returns the pieces for modification, after copying them if a clone shares them.
    fn pieces_mut(&mut self) -> &mut Vec<Piece> {
        Arc::make_mut(self.pieces.get_or_insert_default())
    }

    /// Returns a text that is completely unknown and may contain any characters.
    pub(crate) fn any(needs: Needs) -> Self {
        Unknown::new(Shape::Any, needs).into()
    }

    /// Returns the known and unknown pieces, in order.
    pub(crate) fn pieces(&self) -> &[Piece] {
        self.pieces.as_ref().map_or(&[], |pieces| pieces.as_slice())
    }

    /// Returns the text as a string; `None` if any piece is unknown.
    pub(crate) fn known(&self) -> Option<&str> {
        match self.pieces() {
            [] => Some(""),
            [Piece::Known(known)] => Some(known),
            _ => None,
        }
    }

    /// Returns the first unknown piece; `None` if the whole text is known.
    pub(crate) fn unknown(&self) -> Option<&Unknown> {
        self.pieces().iter().find_map(|piece| match piece {
            Piece::Unknown(unknown) => Some(unknown),
            Piece::Known(_) => None,
        })
    }

    /// Returns the missing input of the first unknown piece.
    pub(crate) fn needs(&self) -> Needs {
        self.unknown().map_or_else(|| Needs::thing("its value"), |unknown| unknown.needs.clone())
    }

    /// Returns true if the text is certainly empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.pieces().is_empty()
    }

    /// Returns true if the text certainly contains at least one character.
    pub(crate) fn is_filled(&self) -> bool {
        self.pieces().iter().any(|piece| match piece {
            Piece::Known(_) => true,
            Piece::Unknown(unknown) => unknown.shape <= Shape::Token,
        })
    }

    /// Returns the known characters before the first unknown piece.
    pub(crate) fn known_start(&self) -> &str {
        match self.pieces().first() {
            Some(Piece::Known(known)) => known,
            _ => "",
        }
    }

    /// Returns the memory that the known and unknown pieces take, in bytes.
    pub(crate) fn size(&self) -> usize {
        let mut size = 0;
        for piece in self.pieces() {
            size += match piece {
                Piece::Known(known) => known.len(),
                Piece::Unknown(_) => size_of::<Piece>(),
            };
        }
        size
    }

    /// Returns the bytes that must be copied before the text can change: its size if a clone shares it, and otherwise
    /// 0.
    pub(crate) fn copied_by_change(&self) -> usize {
        let is_shared = self.pieces.as_ref().is_some_and(|pieces| Arc::strong_count(pieces) > 1);
        if is_shared { self.size() } else { 0 }
    }

    /// Appends known characters.
    pub(crate) fn push_str(&mut self, known: &str) {
        if known.is_empty() {
            return;
        }
        let pieces = self.pieces_mut();
        match pieces.last_mut() {
            Some(Piece::Known(last)) => last.push_str(known),
            _ => pieces.push(Piece::Known(known.to_owned())),
        }
    }

    /// Appends a known or unknown piece.
    pub(crate) fn push_piece(&mut self, piece: &Piece) {
        match piece {
            Piece::Known(known) => self.push_str(known),
            Piece::Unknown(_) => self.pieces_mut().push(piece.clone()),
        }
    }

    /// Appends all pieces of `text`.
    pub(crate) fn push(&mut self, text: &Self) {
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
    pub(crate) fn lines(&self) -> Option<Vec<Self>> {
        let mut lines = Vec::new();
        let mut line = Self::default();
        for piece in self.pieces() {
            let Piece::Known(known) = piece else {
                if matches!(piece, Piece::Unknown(unknown) if unknown.shape.may_break()) {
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
    pub(crate) fn without_first_newline(&self) -> Option<Self> {
        let mut pieces = self.pieces().iter();
        let Some(Piece::Known(first)) = pieces.next() else { return None };
        let mut rest = Self::from(first.strip_prefix('\n')?);
        for piece in pieces {
            rest.push_piece(piece);
        }
        Some(rest)
    }

    /// Returns the first line and, if a line break ends it, the text after the break; `None` if the first line is not
    /// fully known.
    pub(crate) fn split_first_line(&self) -> Option<(String, Option<Self>)> {
        let Some((line, after_break)) = self.known_start().split_once('\n') else {
            return self.known().map(|line| (line.to_owned(), None));
        };
        let mut rest = Self::from(after_break);
        for piece in self.pieces().iter().skip(1) {
            rest.push_piece(piece);
        }
        Some((line.to_owned(), Some(rest)))
    }

    /// Removes and returns the last piece.
    pub(crate) fn pop_piece(&mut self) -> Option<Piece> {
        self.pieces.is_some().then(|| self.pieces_mut().pop()).flatten()
    }

    /// Returns the text without its trailing line breaks, which a command substitution removes.
    pub(crate) fn without_final_newlines(mut self) -> Self {
        if matches!(self.pieces().last(), Some(Piece::Known(known)) if !known.ends_with('\n')) {
            return self;
        }
        self.trim_known_end();
        let optional_tail: Vec<Piece> =
            self.pieces().iter().rev().take_while(|piece| may_be_empty(piece)).cloned().collect();
        let Some(Piece::Unknown(last)) = optional_tail.first() else { return self };
        let kept_count = self.pieces().len() - optional_tail.len();
        self.pieces_mut().truncate(kept_count);
        let shape = if last.shape == Shape::Ended { Shape::Line } else { last.shape };
        if self.trim_known_end() {
            // The unknown tail may be empty, in which case the line breaks before it are trailing and removed too.
            self.push(&Self::any(last.needs.clone()));
            return self;
        }
        for piece in optional_tail.iter().skip(1).rev() {
            self.push_piece(piece);
        }
        self.push(&Unknown::new(shape, last.needs.clone()).into());
        self
    }

    /// Removes the known line breaks at the end of the text. Returns true if there were any.
    fn trim_known_end(&mut self) -> bool {
        let Some(Piece::Known(last)) = self.pieces().last() else { return false };
        let kept = last.trim_end_matches('\n').to_owned();
        if kept.len() == last.len() {
            return false;
        }
        self.pop_piece();
        self.push_str(&kept);
        true
    }
}

fn may_be_empty(piece: &Piece) -> bool {
    matches!(piece, Piece::Unknown(unknown) if unknown.shape > Shape::Token)
}
