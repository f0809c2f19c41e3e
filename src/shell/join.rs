//! Merges the values that a string has on two execution paths into one partly unknown string that covers both.

use super::text::{Piece, Shape, Text, Unknown};
use crate::needs::Needs;

impl Shape {
    /// Classifies a known string by its characters: a plain word, a field without white space, a line, or any text.
    pub(crate) fn of(known: &str) -> Self {
        if !known.is_empty() && !known.starts_with('-') && known.bytes().all(is_word_byte) {
            Self::Word
        } else if known.contains(['\n', '\\']) {
            Self::Any
        } else if known.contains(|letter: char| letter.is_whitespace()) {
            Self::Line
        } else {
            Self::Field
        }
    }
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"._:/-".contains(&byte)
}

/// A partly unknown line, split into its known first words, the partly unknown value, and its known last words.
struct SplitLine<'a> {
    start: &'a str,
    value: Text,
    end: &'a str,
}

impl Text {
    /// Returns the narrowest shape (such as a word or a single line) that the whole text certainly has.
    pub(crate) fn shape(&self) -> Shape {
        let mut shape = None;
        for piece in self.pieces() {
            if shape == Some(Shape::Ended) {
                match piece {
                    Piece::Known(known) if known.bytes().all(|byte| byte == b'\n') => continue,
                    Piece::Known(_) | Piece::Unknown(_) => return Shape::Any,
                }
            }
            let piece_shape = match piece {
                Piece::Known(known) => Shape::of(known),
                Piece::Unknown(unknown) => unknown.shape,
            };
            shape = Some(shape.map_or(piece_shape, |shape: Shape| shape.max(piece_shape)));
        }
        shape.unwrap_or(Shape::Field)
    }

    /// Applies the knowledge that the whole text has `shape`: a partly unknown text with a wider shape is replaced by
    /// one unknown piece of `shape`.
    pub(crate) fn within(self, shape: Shape) -> Self {
        match self.unknown() {
            Some(unknown) if self.shape() > shape => Unknown::new(shape, unknown.needs.clone()).into(),
            _ => self,
        }
    }

    /// Merges two texts that differ only in their unknown pieces; `None` if they differ in any other way.
    pub(crate) fn join_unknown(&self, other: &Self) -> Option<Self> {
        let mut joined = Self::default();
        if self.pieces().len() != other.pieces().len() {
            return None;
        }
        for pair in self.pieces().iter().zip(other.pieces()) {
            match pair {
                (Piece::Known(first), Piece::Known(second)) if first == second => joined.push_str(first),
                (Piece::Unknown(first), Piece::Unknown(second)) => {
                    joined.push(&Unknown::new(first.shape.max(second.shape), first.needs.clone()).into());
                }
                _ => return None,
            }
        }
        Some(joined)
    }

    /// Merges two lines that differ only from their first unknown piece to their last, such as `monitor m $HOST.svc
    /// 6379` and `monitor m $MASTER 6379`. Returns `None` if they differ elsewhere, or do not begin with a whole known
    /// word.
    pub(crate) fn join_values(&self, other: &Self) -> Option<Self> {
        let (first, second) = (self.split_value()?, other.split_value()?);
        let shape = first.value.shape().max(second.value.shape());
        if first.start != second.start || first.end != second.end || shape.may_break() {
            return None;
        }
        let mut joined = Self::from(first.start);
        joined.push(&Unknown::new(shape, first.value.needs()).into());
        joined.push_str(first.end);
        Some(joined)
    }

    fn split_value(&self) -> Option<SplitLine<'_>> {
        let [Piece::Known(start), between @ .., Piece::Known(last)] = self.pieces() else { return None };
        if !start.ends_with(' ') || start.trim().is_empty() {
            return None;
        }
        let (rest, end) = last.split_at(last.find(' ').unwrap_or(last.len()));
        let mut value = Self::default();
        for piece in between {
            value.push_piece(piece);
        }
        value.push_str(rest);
        Some(SplitLine { start, value, end })
    }

    /// Merges two possible values of a text. Their common prefix and suffix stay known, and the middle becomes unknown.
    pub(crate) fn join(&self, other: &Self, needs: &Needs) -> Self {
        if self == other {
            return self.clone();
        }
        let (Some(first), Some(second)) = (self.known(), other.known()) else {
            return self.join_ends(other, needs);
        };
        let (start, end) = common_ends(first, second);
        let middle = |text: &str| text.get(start..text.len() - end).unwrap_or_default().to_owned();
        let shape = Self::from(middle(first)).shape().max(Self::from(middle(second)).shape());
        let mut joined = Self::from(first.get(..start).unwrap_or_default());
        joined.push(&Unknown::new(shape, needs.clone()).into());
        joined.push_str(first.get(first.len() - end..).unwrap_or_default());
        joined
    }

    /// Merges two possible values of which at least one is partly unknown. Only their common first words and a common
    /// final line break stay known.
    fn join_ends(&self, other: &Self, needs: &Needs) -> Self {
        let (start, _) = common_ends(self.known_start(), other.known_start());
        let start = self.known_start().get(..start).unwrap_or_default().to_owned();
        let (first, second) =
            (self.clone().without_known_start(start.len()), other.clone().without_known_start(start.len()));
        let mut joined = Self::from(start);
        match (first.clone().without_one_newline(), second.clone().without_one_newline()) {
            (Some(first), Some(second)) => {
                joined.push(&Unknown::new(first.shape().max(second.shape()), needs.clone()).into());
                joined.push_str("\n");
            }
            _ => joined.push(&Unknown::new(first.shape().max(second.shape()), needs.clone()).into()),
        }
        joined
    }

    /// Returns the text without its first `byte_count` bytes, which must be known.
    fn without_known_start(self, byte_count: usize) -> Self {
        let mut rest = Self::from(self.known_start().get(byte_count..).unwrap_or_default());
        for piece in self.pieces().iter().skip(usize::from(!self.known_start().is_empty())) {
            rest.push_piece(piece);
        }
        rest
    }

    /// Returns the text without its final line break; `None` unless the text certainly ends in a line break.
    fn without_one_newline(mut self) -> Option<Self> {
        let last = self.pop_piece()?;
        let Piece::Known(known) = last else { return None };
        let rest = known.strip_suffix('\n')?;
        self.push_str(rest);
        Some(self)
    }
}

/// Returns the byte lengths of the common prefix and the common suffix of two texts. Both are shortened to whole words,
/// because an unknown piece that is only part of a word could be empty.
fn common_ends(first: &str, second: &str) -> (usize, usize) {
    let mut start = first.bytes().zip(second.bytes()).take_while(|(first, second)| first == second).count();
    while start > 0 && !(is_cut(first, start) && is_cut(second, start)) {
        start -= 1;
    }
    let max_suffix = first.len().min(second.len()) - start;
    let mut end = first
        .bytes()
        .rev()
        .zip(second.bytes().rev())
        .take(max_suffix)
        .take_while(|(first, second)| first == second)
        .count();
    while end > 0 && !(is_cut(first, first.len() - end) && is_cut(second, second.len() - end)) {
        end -= 1;
    }
    (start, end)
}

/// Returns true if `offset` is next to white space, or at the start or end of `text`.
fn is_cut(text: &str, offset: usize) -> bool {
    if offset == 0 || offset == text.len() {
        return true;
    }
    let bytes = text.as_bytes();
    let is_blank = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_whitespace);
    text.is_char_boundary(offset) && (is_blank(bytes.get(offset)) || is_blank(bytes.get(offset - 1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_substitution_drops_line_breaks_that_may_be_trailing() {
        let text = |pieces: &[(&str, Option<Shape>)]| {
            let mut text = Text::default();
            for (known, shape) in pieces {
                text.push_str(known);
                if let Some(shape) = shape {
                    text.push(&Unknown::new(*shape, Needs::Budget).into());
                }
            }
            text
        };
        for (output, expected) in [
            (text(&[("a\n\n", None)]), text(&[("a", None)])),
            (text(&[("a\n", Some(Shape::Any))]), text(&[("a", Some(Shape::Any))])),
            (text(&[("a\n", Some(Shape::Field)), ("\n", None)]), text(&[("a", Some(Shape::Any))])),
            (text(&[("a\n", Some(Shape::Word)), ("\n", None)]), text(&[("a\n", Some(Shape::Word))])),
            (text(&[("", Some(Shape::Ended)), ("\n", None)]), text(&[("", Some(Shape::Line))])),
            (text(&[("ip ", Some(Shape::Ended))]), text(&[("ip ", Some(Shape::Line))])),
            (text(&[("\n\n", None)]), Text::default()),
        ] {
            assert_eq!(output.clone().without_final_newlines(), expected, "{output:?}");
        }
    }

    #[test]
    fn merge_keeps_the_common_prefix_and_suffix() {
        let joined = |first: &str, second: &str| Text::from(first).join(&Text::from(second), &Needs::Budget);
        assert_eq!(joined("a", "a").known(), Some("a"));
        let ports = joined("port 6379\n", "port 6380\n");
        assert_eq!(ports.pieces().len(), 3);
        assert_eq!(ports.known_start(), "port ");
        assert_eq!(ports.unknown().unwrap().shape, Shape::Word);
        assert_eq!(joined("", "a").unknown().unwrap().shape, Shape::Field);
        assert_eq!(joined("a b", "c").unknown().unwrap().shape, Shape::Line);
        assert_eq!(joined("a\nb", "a\nc\nd").unknown().unwrap().shape, Shape::Any);
        let mut open = Text::from("requirepass ");
        open.push(&Unknown::new(Shape::Token, Needs::Budget).into());
        open.push_str("\n");
        let line = open.join(&Text::from("requirepass PASSWORD\n"), &Needs::Budget);
        assert_eq!((line.known_start(), line.pieces().len()), ("requirepass ", 3));
    }
}
