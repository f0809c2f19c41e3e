//! What two texts have in common, where one or the other holds.

use super::text::{Piece, Shape, Text, Unknown};
use crate::needs::Needs;

impl Shape {
    /// What is certain of these characters.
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

/// A line with unknown pieces, between the known words before and after them.
struct SplitLine<'a> {
    start: &'a str,
    value: Text,
    end: &'a str,
}

impl Text {
    /// What is certain of all its characters together.
    pub(crate) fn shape(&self) -> Shape {
        let mut shape = None;
        for piece in self.pieces() {
            if shape == Some(Shape::Ended) {
                match piece {
                    Piece::Known(known) if known.bytes().all(|byte| byte == b'\n') => continue,
                    Piece::Known(_) | Piece::Unknown(_) => return Shape::Any,
                }
            }
            let of_piece = match piece {
                Piece::Known(known) => Shape::of(known),
                Piece::Unknown(unknown) => unknown.shape,
            };
            shape = Some(shape.map_or(of_piece, |shape: Shape| shape.max(of_piece)));
        }
        shape.unwrap_or(Shape::Field)
    }

    /// The same, where this shape is known to be true of the whole.
    pub(crate) fn within(self, shape: Shape) -> Self {
        match self.unknown() {
            Some(unknown) if self.shape() > shape => Unknown::new(shape, unknown.needs.clone()).into(),
            _ => self,
        }
    }

    /// A text that is one of two which differ only in what is not known of them; nothing where they differ in more.
    pub(crate) fn join_unknown(&self, other: &Self) -> Option<Self> {
        let mut joined = Self::default();
        if self.pieces().len() != other.pieces().len() {
            return None;
        }
        for pair in self.pieces().iter().zip(other.pieces()) {
            match pair {
                (Piece::Known(one), Piece::Known(two)) if one == two => joined.push_str(one),
                (Piece::Unknown(one), Piece::Unknown(two)) => {
                    joined.push(&Unknown::new(one.shape.max(two.shape), one.needs.clone()).into());
                }
                _ => return None,
            }
        }
        Some(joined)
    }

    /// Joins two lines that differ only from their first unknown piece to their last, as in `monitor m $HOST.svc 6379` and
    /// `monitor m $MASTER 6379`. `None` if they differ elsewhere, or begin with no whole word.
    pub(crate) fn join_values(&self, other: &Self) -> Option<Self> {
        let (one, two) = (self.split_value()?, other.split_value()?);
        let shape = one.value.shape().max(two.value.shape());
        if one.start != two.start || one.end != two.end || shape.may_break() {
            return None;
        }
        let mut joined = Self::from(one.start);
        joined.push(&Unknown::new(shape, one.value.needs()).into());
        joined.push_str(one.end);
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

    /// A text that is one of two: what they begin and end with alike stays, what is between is unknown.
    pub(crate) fn join(&self, other: &Self, needs: &Needs) -> Self {
        if self == other {
            return self.clone();
        }
        let (Some(one), Some(two)) = (self.known(), other.known()) else {
            return self.join_ends(other, needs);
        };
        let (start, end) = common_ends(one, two);
        let middle = |text: &str| text.get(start..text.len() - end).unwrap_or_default().to_owned();
        let shape = Self::from(middle(one)).shape().max(Self::from(middle(two)).shape());
        let mut joined = Self::from(one.get(..start).unwrap_or_default());
        joined.push(&Unknown::new(shape, needs.clone()).into());
        joined.push_str(one.get(one.len() - end..).unwrap_or_default());
        joined
    }

    /// As [`Text::join`], of texts that hold unknown pieces: the words that both begin with stay, and a line break at both
    /// ends.
    fn join_ends(&self, other: &Self, needs: &Needs) -> Self {
        let (start, _) = common_ends(self.known_start(), other.known_start());
        let start = self.known_start().get(..start).unwrap_or_default().to_owned();
        let (one, two) =
            (self.clone().without_known_start(start.len()), other.clone().without_known_start(start.len()));
        let mut joined = Self::from(start);
        match (one.clone().without_one_newline(), two.clone().without_one_newline()) {
            (Some(one), Some(two)) => {
                joined.push(&Unknown::new(one.shape().max(two.shape()), needs.clone()).into());
                joined.push_str("\n");
            }
            _ => joined.push(&Unknown::new(one.shape().max(two.shape()), needs.clone()).into()),
        }
        joined
    }

    /// The text behind so many bytes that it certainly begins with.
    fn without_known_start(self, bytes: usize) -> Self {
        let mut rest = Self::from(self.known_start().get(bytes..).unwrap_or_default());
        for piece in self.pieces().iter().skip(usize::from(!self.known_start().is_empty())) {
            rest.push_piece(piece);
        }
        rest
    }

    /// The text before a line break that it certainly ends in.
    fn without_one_newline(mut self) -> Option<Self> {
        let last = self.pop_piece()?;
        let Piece::Known(known) = last else { return None };
        let rest = known.strip_suffix('\n')?;
        self.push_str(rest);
        Some(self)
    }
}

/// How many bytes two texts begin and end with alike, cut where no character is torn and words stay whole: an unknown
/// piece that is a part of a word could be nothing at all.
fn common_ends(one: &str, two: &str) -> (usize, usize) {
    let mut start = one.bytes().zip(two.bytes()).take_while(|(one, two)| one == two).count();
    while start > 0 && !(is_cut(one, start) && is_cut(two, start)) {
        start -= 1;
    }
    let most = one.len().min(two.len()) - start;
    let mut end = one.bytes().rev().zip(two.bytes().rev()).take(most).take_while(|(one, two)| one == two).count();
    while end > 0 && !(is_cut(one, one.len() - end) && is_cut(two, two.len() - end)) {
        end -= 1;
    }
    (start, end)
}

/// Whether a text may be cut here: beside a blank or a line break, or at an end.
fn is_cut(text: &str, at: usize) -> bool {
    if at == 0 || at == text.len() {
        return true;
    }
    let bytes = text.as_bytes();
    let is_blank = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_whitespace);
    text.is_char_boundary(at) && (is_blank(bytes.get(at)) || is_blank(bytes.get(at - 1)))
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
        for (output, left) in [
            (text(&[("a\n\n", None)]), text(&[("a", None)])),
            (text(&[("a\n", Some(Shape::Any))]), text(&[("a", Some(Shape::Any))])),
            (text(&[("a\n", Some(Shape::Field)), ("\n", None)]), text(&[("a", Some(Shape::Any))])),
            (text(&[("a\n", Some(Shape::Word)), ("\n", None)]), text(&[("a\n", Some(Shape::Word))])),
            (text(&[("", Some(Shape::Ended)), ("\n", None)]), text(&[("", Some(Shape::Line))])),
            (text(&[("ip ", Some(Shape::Ended))]), text(&[("ip ", Some(Shape::Line))])),
            (text(&[("\n\n", None)]), Text::default()),
        ] {
            assert_eq!(output.clone().without_final_newlines(), left, "{output:?}");
        }
    }

    #[test]
    fn keeps_what_is_alike_at_both_ends() {
        let joined = |one: &str, two: &str| Text::from(one).join(&Text::from(two), &Needs::Budget);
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
