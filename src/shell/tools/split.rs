//! The shell's field splitting, which splits the result of an unquoted expansion at the characters of `IFS`.

use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools::pattern::ExpandedWordPart;

/// One field that results from splitting a shell word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SplitField {
    pub(crate) text: PartialText,
    /// True if the field may be a glob pattern: an unquoted part may contain `*`, `?`, `[`, or a backslash that comes
    /// from an expansion.
    pub(crate) may_be_glob: bool,
}

/// Splits a shell word into fields; `None` if the number of fields depends on unknown text or on the shell.
pub(crate) fn split_into_fields(word_parts: &[ExpandedWordPart], ifs: &str) -> Option<Vec<SplitField>> {
    let has_delimiter = ifs.contains(|character: char| !character.is_ascii_whitespace());
    let expanded = word_parts.iter().filter(|word_part| word_part.is_expanded && !word_part.is_quoted).count();
    // Shells disagree about a non-whitespace delimiter if the word has several unquoted expansions.
    if !ifs.is_ascii() || (has_delimiter && expanded > 1) {
        return None;
    }
    let mut splitter = IfsSplitter { ifs, fields: Vec::new(), current: None, is_after_whitespace: false };
    for word_part in word_parts {
        if word_part.is_quoted || !word_part.is_expanded {
            splitter.append_without_splitting(word_part);
        } else {
            splitter.split_unquoted_expansion_into_fields(&word_part.text)?;
        }
    }
    splitter.finish_field_unless_it_may_be_dropped()?;
    Some(splitter.fields)
}

struct IfsSplitter<'i> {
    ifs: &'i str,
    fields: Vec<SplitField>,
    current: Option<PartialField>,
    /// True if `IFS` whitespace has just ended a field. A non-whitespace delimiter that follows then does not create an
    /// empty field.
    is_after_whitespace: bool,
}

/// The field that the splitter is still building.
#[derive(Default)]
struct PartialField {
    text: PartialText,
    may_be_glob: bool,
    /// True if a part of the field was quoted, so that the field exists even if it is empty.
    is_quoted: bool,
}

impl IfsSplitter<'_> {
    fn append_without_splitting(&mut self, word_part: &ExpandedWordPart) {
        if word_part.text.is_empty() && !word_part.is_quoted {
            return;
        }
        self.is_after_whitespace = false;
        let current = self.current.get_or_insert_default();
        current.is_quoted |= word_part.is_quoted;
        current.may_be_glob |=
            !word_part.is_quoted && "*?[".chars().any(|character| word_part.text.may_contain(character));
        current.text.push_text(&word_part.text);
    }

    fn split_unquoted_expansion_into_fields(&mut self, text: &PartialText) -> Option<()> {
        self.is_after_whitespace = false;
        for piece in text.pieces() {
            match piece {
                TextPiece::Known(known) => self.split_known_text_into_fields(known)?,
                TextPiece::Unknown(unknown) => self.append_unknown_text_unless_it_may_split(unknown)?,
            }
        }
        Some(())
    }

    fn split_known_text_into_fields(&mut self, known: &str) -> Option<()> {
        let mut rest = known;
        while let Some(character) = rest.chars().next() {
            let end = rest.find(|character| self.ifs.contains(character)).unwrap_or(rest.len());
            let (part, after) = rest.split_at(end);
            if part.is_empty() {
                self.end_field_at_delimiter(character)?;
                rest = after.strip_prefix(character)?;
                continue;
            }
            self.is_after_whitespace = false;
            let current = self.current.get_or_insert_default();
            current.text.push_str(part);
            current.may_be_glob |= part.contains(['*', '?', '[', '\\']);
            rest = after;
        }
        Some(())
    }

    fn end_field_at_delimiter(&mut self, character: char) -> Option<()> {
        let is_blank = character.is_ascii_whitespace();
        if self.current.is_some() {
            self.finish_field_unless_it_may_be_dropped()?;
            self.is_after_whitespace = is_blank;
        } else if !is_blank {
            if !self.is_after_whitespace {
                self.fields.push(SplitField { text: PartialText::default(), may_be_glob: false });
            }
            self.is_after_whitespace = false;
        }
        Some(())
    }

    fn append_unknown_text_unless_it_may_split(&mut self, unknown: &UnknownPiece) -> Option<()> {
        if self.ifs.chars().any(|character| unknown.shape.may_contain(character)) {
            return None;
        }
        self.is_after_whitespace = false;
        let current = self.current.get_or_insert_default();
        current.may_be_glob |= unknown.shape > TextShape::Token;
        current.text.push_piece(&TextPiece::Unknown(unknown.clone()));
        Some(())
    }

    /// Finishes the current field; `None` if the field is unquoted and may be empty, in which case the shell would drop
    /// it.
    fn finish_field_unless_it_may_be_dropped(&mut self) -> Option<()> {
        let Some(PartialField { text, may_be_glob: may_be_pattern, is_quoted }) = self.current.take() else {
            return Some(());
        };
        if !is_quoted && !text.is_certainly_non_empty() {
            return None;
        }
        self.fields.push(SplitField { text, may_be_glob: may_be_pattern });
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;

    const BLANKS: &str = " \t\n";

    #[track_caller]
    fn assert_splits(fragments: &[ExpandedWordPart], ifs: &str, expected: &[&str]) {
        let fields: Vec<PartialText> =
            split_into_fields(fragments, ifs).unwrap().into_iter().map(|field| field.text).collect();
        assert_eq!(fields, expected.iter().map(|field| PartialText::from(*field)).collect::<Vec<_>>());
    }

    #[test]
    fn splits_at_blanks() {
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion(" a  b\n")], BLANKS, &["a", "b"]);
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion("")], BLANKS, &[]);
        assert_splits(
            &[ExpandedWordPart::from_unquoted_expansion(""), ExpandedWordPart::from_quoted_text("")],
            BLANKS,
            &[""],
        );
        assert_splits(
            &[
                ExpandedWordPart::from_unquoted_literal("x"),
                ExpandedWordPart::from_unquoted_expansion(" a "),
                ExpandedWordPart::from_unquoted_literal("y"),
            ],
            BLANKS,
            &["x", "a", "y"],
        );
        assert_splits(
            &[ExpandedWordPart::from_quoted_text("a b"), ExpandedWordPart::from_unquoted_expansion("c d")],
            BLANKS,
            &["a bc", "d"],
        );
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion("a b")], "", &["a b"]);
    }

    #[test]
    fn splits_at_delimiters() {
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion("a,,b,")], ",", &["a", "", "b"]);
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion(",a")], ",", &["", "a"]);
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion(" a , b ")], ", ", &["a", "b"]);
        assert_splits(&[ExpandedWordPart::from_unquoted_expansion("a, ,b")], ", ", &["a", "", "b"]);
    }

    #[test]
    fn keeps_unknown_words_whole() {
        let unknown = |shape| PartialText::from(UnknownPiece::new(shape, Needs::Budget));
        let fields =
            split_into_fields(&[ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Word))], BLANKS).unwrap();
        assert_eq!(fields, [SplitField { text: unknown(TextShape::Word), may_be_glob: false }]);
        assert_eq!(
            split_into_fields(&[ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Word))], ":"),
            None
        );
        assert_eq!(
            split_into_fields(&[ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Line))], BLANKS),
            None
        );
        assert_eq!(
            split_into_fields(&[ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Field))], BLANKS),
            None
        );
        let option = [
            ExpandedWordPart::from_unquoted_literal("-p"),
            ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Field)),
        ];
        assert!(split_into_fields(&option, BLANKS).unwrap()[0].may_be_glob);
        assert_eq!(
            split_into_fields(&[ExpandedWordPart::from_quoted_text(unknown(TextShape::Any))], BLANKS).unwrap().len(),
            1
        );
    }
}
