//! A text of which some pieces are not known: the value of a variable, a word, the content of a file.

use crate::needs::Needs;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A text of which some pieces may be unknown. Known pieces are never adjacent, and none is empty.
/// Clones share them until one of them is changed: a script that is run both ways copies what it knows again and again.
#[derive(Debug, Clone, Default)]
pub(crate) struct Text {
    /// Nothing where there are none.
    pieces: Option<Arc<Vec<Piece>>>,
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        let is_shared = matches!((&self.pieces, &other.pieces), (Some(one), Some(two)) if Arc::ptr_eq(one, two));
        is_shared || self.pieces() == other.pieces()
    }
}

impl Eq for Text {}

impl Hash for Text {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.pieces().hash(state);
    }
}

/// A piece of a text.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Piece {
    /// These characters.
    Known(String),
    /// Characters that can't be seen.
    Unknown(Unknown),
}

/// Characters that can't be seen.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Unknown {
    /// What is certain of them.
    pub(crate) shape: Shape,
    /// What it would take to see them.
    pub(crate) needs: Needs,
}

/// What is certain of characters that can't be seen. But for [`Shape::Any`] they are taken to mean nothing to `echo`, `sed` and the
/// like: a password or an address of which those would make another one is of no use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Shape {
    /// At least one of `A-Z a-z 0-9 . _ : / -`, beginning with no dash: a name, a number, an address.
    Word,
    /// Any characters but blanks, line breaks and NUL, and at least one: a password.
    Token,
    /// Any characters but blanks, line breaks and NUL, or none.
    Field,
    /// Any characters but line breaks and NUL, or none.
    Line,
    /// The same, with any number of line breaks behind it: what `head -1` prints.
    Ended,
    /// Any characters but NUL, or none.
    Any,
}

impl Shape {
    /// Whether there may be line breaks among the characters.
    pub(crate) fn may_break(self) -> bool {
        self > Self::Line
    }
}

impl Unknown {
    /// Characters of which this is certain; `needs` is what it would take to see them.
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

    /// The pieces, to be changed.
    fn pieces_mut(&mut self) -> &mut Vec<Piece> {
        Arc::make_mut(self.pieces.get_or_insert_default())
    }

    /// A text of which nothing is known.
    pub(crate) fn any(needs: Needs) -> Self {
        Unknown::new(Shape::Any, needs).into()
    }

    /// The pieces, in order.
    pub(crate) fn pieces(&self) -> &[Piece] {
        self.pieces.as_ref().map_or(&[], |pieces| pieces.as_slice())
    }

    /// The whole text, where all of it is known.
    pub(crate) fn known(&self) -> Option<&str> {
        match self.pieces() {
            [] => Some(""),
            [Piece::Known(known)] => Some(known),
            _ => None,
        }
    }

    /// The first unknown piece.
    pub(crate) fn unknown(&self) -> Option<&Unknown> {
        self.pieces().iter().find_map(|piece| match piece {
            Piece::Unknown(unknown) => Some(unknown),
            Piece::Known(_) => None,
        })
    }

    /// What it would take to see all of it.
    pub(crate) fn needs(&self) -> Needs {
        self.unknown().map_or_else(|| Needs::thing("its value"), |unknown| unknown.needs.clone())
    }

    /// Whether it is certainly empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.pieces().is_empty()
    }

    /// Whether it is certain that it holds at least one character.
    pub(crate) fn is_filled(&self) -> bool {
        self.pieces().iter().any(|piece| match piece {
            Piece::Known(_) => true,
            Piece::Unknown(unknown) => unknown.shape <= Shape::Token,
        })
    }

    /// The characters that it certainly begins with.
    pub(crate) fn known_start(&self) -> &str {
        match self.pieces().first() {
            Some(Piece::Known(known)) => known,
            _ => "",
        }
    }

    /// Bytes that it takes, known characters and unknown pieces.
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

    /// What changing it costs beside the change: a copy, where others share it.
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

    /// Appends a piece.
    pub(crate) fn push_piece(&mut self, piece: &Piece) {
        match piece {
            Piece::Known(known) => self.push_str(known),
            Piece::Unknown(_) => self.pieces_mut().push(piece.clone()),
        }
    }

    /// Appends a text.
    pub(crate) fn push(&mut self, text: &Self) {
        if self.is_empty() {
            self.clone_from(text);
            return;
        }
        for piece in text.pieces() {
            self.push_piece(piece);
        }
    }

    /// Its lines, each behind the first with the line break before it. Nothing where an unknown piece may hold line breaks.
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
            for (at, part) in known.split('\n').enumerate() {
                if at > 0 {
                    lines.push(std::mem::take(&mut line));
                    line.push_str("\n");
                }
                line.push_str(part);
            }
        }
        lines.push(line);
        Some(lines)
    }

    /// The text behind a line break that it begins with; nothing where it begins with none.
    pub(crate) fn without_first_newline(&self) -> Option<Self> {
        let mut pieces = self.pieces().iter();
        let Some(Piece::Known(first)) = pieces.next() else { return None };
        let mut rest = Self::from(first.strip_prefix('\n')?);
        for piece in pieces {
            rest.push_piece(piece);
        }
        Some(rest)
    }

    /// Its first line and what follows the line break, if there is one; nothing where that line is not known.
    pub(crate) fn split_first_line(&self) -> Option<(String, Option<Self>)> {
        let Some((line, behind)) = self.known_start().split_once('\n') else {
            return self.known().map(|line| (line.to_owned(), None));
        };
        let mut rest = Self::from(behind);
        for piece in self.pieces().iter().skip(1) {
            rest.push_piece(piece);
        }
        Some((line.to_owned(), Some(rest)))
    }

    /// Takes the last piece off.
    pub(crate) fn pop_piece(&mut self) -> Option<Piece> {
        self.pieces.is_some().then(|| self.pieces_mut().pop()).flatten()
    }

    /// The same without the line breaks at its end, as a command substitution has it.
    pub(crate) fn without_final_newlines(mut self) -> Self {
        if matches!(self.pieces().last(), Some(Piece::Known(known)) if !known.ends_with('\n')) {
            return self;
        }
        self.trim_known_end();
        let unseen: Vec<Piece> = self.pieces().iter().rev().take_while(|piece| may_be_empty(piece)).cloned().collect();
        let Some(Piece::Unknown(last)) = unseen.first() else { return self };
        let seen = self.pieces().len() - unseen.len();
        self.pieces_mut().truncate(seen);
        let shape = if last.shape == Shape::Ended { Shape::Line } else { last.shape };
        if self.trim_known_end() {
            // What is behind may be nothing: then these line breaks go too.
            self.push(&Self::any(last.needs.clone()));
            return self;
        }
        for piece in unseen.iter().skip(1).rev() {
            self.push_piece(piece);
        }
        self.push(&Unknown::new(shape, last.needs.clone()).into());
        self
    }

    /// Takes the line breaks off that it certainly ends in; whether there were any.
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
