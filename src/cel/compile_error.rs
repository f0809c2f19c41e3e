//! The error for a CEL expression that can't be compiled.

use std::fmt;

/// The reason why a CEL expression can't be compiled, with the position in its text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct CompileError {
    pub(crate) at: Option<TextPosition>,
    pub(crate) what: String,
}

/// A position in the text of a CEL expression, counted in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TextPosition {
    /// The number of characters before this position.
    pub(crate) characters: usize,
    /// The line number, starting at 1.
    line: usize,
    /// The column number, starting at 1.
    column: usize,
}

impl CompileError {
    /// Creates an error that concerns the whole expression, and so has no position.
    pub(crate) fn without_position(message: impl Into<String>) -> Self {
        Self { at: None, what: message.into() }
    }
}

impl TextPosition {
    pub(crate) fn from_char_offset(text: &str, char_offset: usize) -> Self {
        let before: String = text.chars().take(char_offset).collect();
        let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
        Self { characters: char_offset, line: before.matches('\n').count() + 1, column }
    }

    /// Returns the position at a line and column, both counted from 1; `None` if the text has no such line.
    pub(crate) fn from_line_and_column(text: &str, line: usize, column: usize) -> Option<Self> {
        if line > text.lines().count().max(1) {
            return None;
        }
        let before = text.split_inclusive('\n').take(line.saturating_sub(1)).flat_map(str::chars).count();
        Some(Self { characters: before + column.saturating_sub(1), line, column })
    }
}

impl fmt::Display for CompileError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.at {
            Some(TextPosition { line: 1, column, .. }) => write!(formatter, "column {column}: {}", self.what),
            Some(TextPosition { line, column, .. }) => write!(formatter, "line {line}, column {column}: {}", self.what),
            None => formatter.write_str(&self.what),
        }
    }
}
