//! Source locations: positions, spans and files, in the form that editors and terminals can open.

use std::fmt;
use std::sync::Arc;

/// A position in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    /// The line number, from 1.
    pub(crate) line: usize,
    /// The column in characters, from 1.
    pub(crate) column: usize,
    /// The byte offset from the start of the file, from 0.
    pub(crate) byte: usize,
}

/// A range of text in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Span {
    /// The position of the first character.
    pub(crate) start: Position,
    /// The position after the last character.
    pub(crate) end: Position,
}

/// A span together with the name of its file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Location {
    /// The file name as the user gave it.
    pub(crate) file: Arc<str>,
    /// The range of text in the file.
    pub(crate) span: Span,
}

impl Position {
    /// The position of the first character of a file.
    pub(crate) const START: Self = Self { line: 1, column: 1, byte: 0 };

    /// Returns the position after `text`, given that `text` starts at this position.
    pub(crate) fn advanced_past(self, text: &str) -> Self {
        let byte = self.byte + text.len();
        match text.rsplit_once('\n') {
            Some((above, last)) => {
                let line = self.line + above.matches('\n').count() + 1;
                Self { line, column: last.chars().count() + 1, byte }
            }
            None => Self { line: self.line, column: self.column + text.chars().count(), byte },
        }
    }

    /// Converts a position within an excerpt to a position in the file, in which the excerpt begins at `excerpt_start`.
    pub(crate) fn excerpt_to_file_position(self, excerpt_start: Self) -> Self {
        let column = if self.line == 1 { excerpt_start.column + self.column - 1 } else { self.column };
        Self { line: excerpt_start.line + self.line - 1, column, byte: excerpt_start.byte + self.byte }
    }
}

impl Span {
    /// Returns an empty span at `position`.
    pub(crate) fn empty_at(position: Position) -> Self {
        Self { start: position, end: position }
    }

    /// Converts a span within an excerpt to a span in the file, in which the excerpt begins at `excerpt_start`.
    pub(crate) fn excerpt_to_file_span(self, excerpt_start: Position) -> Self {
        Self {
            start: self.start.excerpt_to_file_position(excerpt_start),
            end: self.end.excerpt_to_file_position(excerpt_start),
        }
    }

    /// Returns the span from `column` to the end of the line numbered `line`, without trailing white space.
    pub(crate) fn from_column_to_line_end(text: &str, line: usize, column: usize) -> Self {
        let mut byte = 0;
        for (index, line_text) in text.split_inclusive('\n').enumerate() {
            if index + 1 == line {
                let line_text = line_text.trim_end();
                let before =
                    line_text.char_indices().nth(column.saturating_sub(1)).map_or(line_text.len(), |(at, _)| at);
                let start = Position { line, column, byte: byte + before };
                return Self { start, end: start.advanced_past(line_text.get(before..).unwrap_or_default()) };
            }
            byte += line_text.len();
        }
        Self::empty_at(Position { line, column, byte })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Position { line, column, .. } = self.span.start;
        write!(formatter, "{}:{line}:{column}", self.file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_lines_characters_and_bytes() {
        let text = "a: é\nbc: d  \n";
        assert_eq!(Position::START.advanced_past("a: é"), Position { line: 1, column: 5, byte: 5 });
        assert_eq!(Position::START.advanced_past(text), Position { line: 3, column: 1, byte: text.len() });
        let span = Span::from_column_to_line_end(text, 2, 5);
        assert_eq!((span.start.byte, span.end.byte), (10, 11));
        let start = Position { line: 7, column: 1, byte: 100 };
        assert_eq!(span.excerpt_to_file_span(start).start, Position { line: 8, column: 5, byte: 110 });
    }
}
