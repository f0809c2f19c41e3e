//! Splits a partly unknown text into lines.

use crate::shell::text::{Piece, Shape, Text};

/// A line of a text. If one of its unknown pieces may contain line breaks, it stands for any number of lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Line {
    /// The text of the line, without its line break.
    pub(crate) text: Text,
    /// True if a known line break ends the line. Only the last line can lack one, and even that line may end in an
    /// unknown piece that contains a break.
    pub(crate) has_break: bool,
}

impl Line {
    /// Returns true if an unknown piece may contain line breaks, so that the line stands for any number of lines.
    pub(crate) fn may_hold_breaks(&self) -> bool {
        self.text.pieces().iter().any(|piece| matches!(piece, Piece::Unknown(unknown) if unknown.shape.may_break()))
    }

    /// Returns true if this is certainly exactly one line: it can't contain a line break, and it ends in one or is not
    /// empty.
    pub(crate) fn is_certain(&self) -> bool {
        !self.may_hold_breaks() && (self.has_break || self.text.is_filled())
    }

    /// Returns the text of the line with its line break, if it has one.
    pub(crate) fn whole(&self) -> Text {
        let mut whole = self.text.clone();
        whole.push_str(if self.has_break { "\n" } else { "" });
        whole
    }
}

/// Returns true if `text` has at most one line, with or without a trailing line break.
pub(crate) fn is_one_line(text: &Text) -> bool {
    text.shape() <= Shape::Ended || text.clone().without_final_newlines().shape() <= Shape::Line
}

/// Splits `text` at its known line breaks. A trailing line break does not start another line.
pub(crate) fn lines_of(text: &Text) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut current = Text::default();
    for piece in text.pieces() {
        let Piece::Known(known) = piece else {
            current.push_piece(piece);
            continue;
        };
        for part in known.split_inclusive('\n') {
            match part.strip_suffix('\n') {
                Some(end) => {
                    current.push_str(end);
                    lines.push(Line { text: std::mem::take(&mut current), has_break: true });
                }
                None => current.push_str(part),
            }
        }
    }
    if !current.is_empty() {
        lines.push(Line { text: current, has_break: false });
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;

    #[test]
    fn splits_at_known_line_breaks() {
        let mut text = Text::from("a\n\nb");
        text.push(&Text::any(Needs::Budget));
        text.push_str("c\nd");
        let lines = lines_of(&text);
        assert_eq!(lines.len(), 4);
        assert_eq!(lines[1], Line { text: Text::default(), has_break: true });
        assert!(lines[2].may_hold_breaks());
        assert_eq!(lines[3], Line { text: "d".into(), has_break: false });
        let mut whole = Text::default();
        for line in &lines {
            whole.push(&line.whole());
        }
        assert_eq!(whole, text);
        assert!(lines_of(&Text::default()).is_empty());
        assert_eq!(lines_of(&"\n".into()).len(), 1);
    }
}
