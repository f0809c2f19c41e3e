//! Merges the values that a string has on two execution paths into one partly unknown string that covers both.

use super::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::needs::Needs;

impl TextShape {
    /// Classifies a known string by its characters: a plain word, a field without white space, a line, or any text.
    pub(crate) fn from_known_text(known: &str) -> Self {
        if !known.is_empty() && !known.starts_with('-') && known.bytes().all(is_alphanumeric_or_path_punctuation) {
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

fn is_alphanumeric_or_path_punctuation(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"._:/-".contains(&byte)
}

/// A partly unknown line, split into its known first words, the partly unknown value, and its known last words.
struct LineAroundUnknown<'a> {
    start: &'a str,
    value: PartialText,
    end: &'a str,
}

impl PartialText {
    /// Returns the narrowest shape (such as a word or a single line) that the whole text certainly has.
    pub(crate) fn overall_shape(&self) -> TextShape {
        let mut shape = None;
        for piece in self.pieces() {
            if shape == Some(TextShape::Ended) {
                match piece {
                    TextPiece::Known(known) if known.bytes().all(|byte| byte == b'\n') => continue,
                    TextPiece::Known(_) | TextPiece::Unknown(_) => return TextShape::Any,
                }
            }
            let piece_shape = match piece {
                TextPiece::Known(known) => TextShape::from_known_text(known),
                TextPiece::Unknown(unknown) => unknown.shape,
            };
            shape = Some(shape.map_or(piece_shape, |shape: TextShape| shape.max(piece_shape)));
        }
        shape.unwrap_or(TextShape::Field)
    }

    /// Applies the knowledge that the whole text has `shape`: a partly unknown text with a wider shape is replaced by
    /// one unknown piece of `shape`.
    pub(crate) fn replace_with_unknown_if_wider_than_shape(self, shape: TextShape) -> Self {
        match self.first_unknown_piece() {
            Some(unknown) if self.overall_shape() > shape => UnknownPiece::new(shape, unknown.needs.clone()).into(),
            _ => self,
        }
    }

    /// Merges two texts that differ only in their unknown pieces; `None` if they differ in any other way.
    pub(crate) fn merge_if_known_pieces_match(&self, other: &Self) -> Option<Self> {
        let mut joined = Self::default();
        if self.pieces().len() != other.pieces().len() {
            return None;
        }
        for pair in self.pieces().iter().zip(other.pieces()) {
            match pair {
                (TextPiece::Known(first), TextPiece::Known(second)) if first == second => joined.push_str(first),
                (TextPiece::Unknown(first), TextPiece::Unknown(second)) => {
                    joined.push_text(&UnknownPiece::new(first.shape.max(second.shape), first.needs.clone()).into());
                }
                _ => return None,
            }
        }
        Some(joined)
    }

    /// Merges two lines that differ only from their first unknown piece to their last, such as `monitor m $HOST.svc
    /// 6379` and `monitor m $MASTER 6379`. Returns `None` if they differ elsewhere, or do not begin with a whole known
    /// word.
    pub(crate) fn merge_if_only_unknown_middle_differs(&self, other: &Self) -> Option<Self> {
        let (first, second) =
            (self.split_into_known_words_and_unknown_middle()?, other.split_into_known_words_and_unknown_middle()?);
        let shape = first.value.overall_shape().max(second.value.overall_shape());
        if first.start != second.start || first.end != second.end || shape.may_contain_line_break() {
            return None;
        }
        let mut joined = Self::from(first.start);
        joined.push_text(&UnknownPiece::new(shape, first.value.missing_input_of_first_unknown_piece()).into());
        joined.push_str(first.end);
        Some(joined)
    }

    fn split_into_known_words_and_unknown_middle(&self) -> Option<LineAroundUnknown<'_>> {
        let [TextPiece::Known(start), between @ .., TextPiece::Known(last)] = self.pieces() else { return None };
        if !start.ends_with(' ') || start.trim().is_empty() {
            return None;
        }
        let (rest, end) = last.split_at(last.find(' ').unwrap_or(last.len()));
        let mut value = Self::default();
        for piece in between {
            value.push_piece(piece);
        }
        value.push_str(rest);
        Some(LineAroundUnknown { start, value, end })
    }

    /// Merges two possible values of a text. Their common prefix and suffix stay known, and the middle becomes unknown.
    pub(crate) fn merge_keeping_common_prefix_and_suffix(&self, other: &Self, needs: &Needs) -> Self {
        if self == other {
            return self.clone();
        }
        let (Some(first), Some(second)) = (self.as_known_str(), other.as_known_str()) else {
            return self.merge_keeping_common_leading_words(other, needs);
        };
        let (start, end) = common_whole_word_prefix_and_suffix_lengths(first, second);
        let middle = |text: &str| text.get(start..text.len() - end).unwrap_or_default().to_owned();
        let shape = Self::from(middle(first)).overall_shape().max(Self::from(middle(second)).overall_shape());
        let mut joined = Self::from(first.get(..start).unwrap_or_default());
        joined.push_text(&UnknownPiece::new(shape, needs.clone()).into());
        joined.push_str(first.get(first.len() - end..).unwrap_or_default());
        joined
    }

    /// Merges two possible values of which at least one is partly unknown. Only their common first words and a common
    /// final line break stay known.
    fn merge_keeping_common_leading_words(&self, other: &Self, needs: &Needs) -> Self {
        let (start, _) = common_whole_word_prefix_and_suffix_lengths(self.known_prefix(), other.known_prefix());
        let start = self.known_prefix().get(..start).unwrap_or_default().to_owned();
        let (first, second) =
            (self.clone().strip_known_prefix(start.len()), other.clone().strip_known_prefix(start.len()));
        let mut joined = Self::from(start);
        match (first.clone().strip_final_newline(), second.clone().strip_final_newline()) {
            (Some(first), Some(second)) => {
                joined.push_text(
                    &UnknownPiece::new(first.overall_shape().max(second.overall_shape()), needs.clone()).into(),
                );
                joined.push_str("\n");
            }
            _ => joined
                .push_text(&UnknownPiece::new(first.overall_shape().max(second.overall_shape()), needs.clone()).into()),
        }
        joined
    }

    /// Returns the text without its first `byte_count` bytes, which must be known.
    fn strip_known_prefix(self, byte_count: usize) -> Self {
        let mut rest = Self::from(self.known_prefix().get(byte_count..).unwrap_or_default());
        for piece in self.pieces().iter().skip(usize::from(!self.known_prefix().is_empty())) {
            rest.push_piece(piece);
        }
        rest
    }

    /// Returns the text without its final line break; `None` unless the text certainly ends in a line break.
    fn strip_final_newline(mut self) -> Option<Self> {
        let last = self.pop_piece()?;
        let TextPiece::Known(known) = last else { return None };
        let rest = known.strip_suffix('\n')?;
        self.push_str(rest);
        Some(self)
    }
}

/// Returns the byte lengths of the common prefix and the common suffix of two texts. Both are shortened to whole words,
/// because an unknown piece that is only part of a word could be empty.
fn common_whole_word_prefix_and_suffix_lengths(first: &str, second: &str) -> (usize, usize) {
    let mut start = first.bytes().zip(second.bytes()).take_while(|(first, second)| first == second).count();
    while start > 0 && !(is_word_boundary(first, start) && is_word_boundary(second, start)) {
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
    while end > 0 && !(is_word_boundary(first, first.len() - end) && is_word_boundary(second, second.len() - end)) {
        end -= 1;
    }
    (start, end)
}

/// Returns true if `offset` is next to white space, or at the start or end of `text`.
fn is_word_boundary(text: &str, offset: usize) -> bool {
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
        let text = |pieces: &[(&str, Option<TextShape>)]| {
            let mut text = PartialText::default();
            for (known, shape) in pieces {
                text.push_str(known);
                if let Some(shape) = shape {
                    text.push_text(&UnknownPiece::new(*shape, Needs::Budget).into());
                }
            }
            text
        };
        for (output, expected) in [
            (text(&[("a\n\n", None)]), text(&[("a", None)])),
            (text(&[("a\n", Some(TextShape::Any))]), text(&[("a", Some(TextShape::Any))])),
            (text(&[("a\n", Some(TextShape::Field)), ("\n", None)]), text(&[("a", Some(TextShape::Any))])),
            (text(&[("a\n", Some(TextShape::Word)), ("\n", None)]), text(&[("a\n", Some(TextShape::Word))])),
            (text(&[("", Some(TextShape::Ended)), ("\n", None)]), text(&[("", Some(TextShape::Line))])),
            (text(&[("ip ", Some(TextShape::Ended))]), text(&[("ip ", Some(TextShape::Line))])),
            (text(&[("\n\n", None)]), PartialText::default()),
        ] {
            assert_eq!(output.clone().without_trailing_newlines(), expected, "{output:?}");
        }
    }

    #[test]
    fn merge_keeps_the_common_prefix_and_suffix() {
        let joined = |first: &str, second: &str| {
            PartialText::from(first).merge_keeping_common_prefix_and_suffix(&PartialText::from(second), &Needs::Budget)
        };
        assert_eq!(joined("a", "a").as_known_str(), Some("a"));
        let ports = joined("port 6379\n", "port 6380\n");
        assert_eq!(ports.pieces().len(), 3);
        assert_eq!(ports.known_prefix(), "port ");
        assert_eq!(ports.first_unknown_piece().unwrap().shape, TextShape::Word);
        assert_eq!(joined("", "a").first_unknown_piece().unwrap().shape, TextShape::Field);
        assert_eq!(joined("a b", "c").first_unknown_piece().unwrap().shape, TextShape::Line);
        assert_eq!(joined("a\nb", "a\nc\nd").first_unknown_piece().unwrap().shape, TextShape::Any);
        let mut open = PartialText::from("requirepass ");
        open.push_text(&UnknownPiece::new(TextShape::Token, Needs::Budget).into());
        open.push_str("\n");
        let line =
            open.merge_keeping_common_prefix_and_suffix(&PartialText::from("requirepass PASSWORD\n"), &Needs::Budget);
        assert_eq!((line.known_prefix(), line.pieces().len()), ("requirepass ", 3));
    }
}
