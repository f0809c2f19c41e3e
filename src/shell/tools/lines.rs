//! Splits a partly unknown text into lines.

use crate::shell::text::{PartialText, TextPiece, TextShape};

/// A line of a text. If one of its unknown pieces may contain line breaks, it stands for any number of lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TextLine {
    /// The text of the line, without its line break.
    pub(crate) text: PartialText,
    /// True if a known line break ends the line. Only the last line can lack one, and even that line may end in an
    /// unknown piece that contains a break.
    pub(crate) has_line_break: bool,
}

impl TextLine {
    /// Returns true if an unknown piece may contain line breaks, so that the line stands for any number of lines.
    pub(crate) fn may_contain_line_breaks(&self) -> bool {
        self.text
            .pieces()
            .iter()
            .any(|piece| matches!(piece, TextPiece::Unknown(unknown) if unknown.shape.may_contain_line_break()))
    }

    /// Returns true if this is certainly exactly one line: it can't contain a line break, and it ends in one or is not
    /// empty.
    pub(crate) fn is_exactly_one_line(&self) -> bool {
        !self.may_contain_line_breaks() && (self.has_line_break || self.text.is_certainly_non_empty())
    }

    /// Returns the text of the line with its line break, if it has one.
    pub(crate) fn text_with_line_break(&self) -> PartialText {
        let mut whole = self.text.clone();
        whole.push_str(if self.has_line_break { "\n" } else { "" });
        whole
    }
}

/// Returns true if `text` has at most one line, with or without a trailing line break.
pub(crate) fn has_at_most_one_line(text: &PartialText) -> bool {
    text.overall_shape() <= TextShape::Ended
        || text.clone().without_trailing_newlines().overall_shape() <= TextShape::Line
}

/// Splits `text` at its known line breaks. A trailing line break does not start another line.
pub(crate) fn split_into_lines(text: &PartialText) -> Vec<TextLine> {
    let mut lines = Vec::new();
    let mut current = PartialText::default();
    for piece in text.pieces() {
        let TextPiece::Known(known) = piece else {
            current.push_piece(piece);
            continue;
        };
        for part in known.split_inclusive('\n') {
            match part.strip_suffix('\n') {
                Some(end) => {
                    current.push_str(end);
                    lines.push(TextLine { text: std::mem::take(&mut current), has_line_break: true });
                }
                None => current.push_str(part),
            }
        }
    }
    if !current.is_empty() {
        lines.push(TextLine { text: current, has_line_break: false });
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;

    #[test]
    fn splits_at_known_line_breaks() {
        let mut text = PartialText::from("a\n\nb");
        text.push_text(&PartialText::fully_unknown(Needs::Budget));
        text.push_str("c\nd");
        let lines = split_into_lines(&text);
        assert_eq!(lines.len(), 4);
        assert_eq!(lines[1], TextLine { text: PartialText::default(), has_line_break: true });
        assert!(lines[2].may_contain_line_breaks());
        assert_eq!(lines[3], TextLine { text: "d".into(), has_line_break: false });
        let mut whole = PartialText::default();
        for line in &lines {
            whole.push_text(&line.text_with_line_break());
        }
        assert_eq!(whole, text);
        assert!(split_into_lines(&PartialText::default()).is_empty());
        assert_eq!(split_into_lines(&"\n".into()).len(), 1);
    }
}
