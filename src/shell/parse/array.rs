//! Parses bash's array literal, the `( … )` of `NAME=( … )`.

use super::{Parser, Result};
use crate::shell::syntax::ShellWord;

impl Parser<'_> {
    /// Parses an array literal, starting at the `(`. Returns each element as an optional index and a value.
    pub(super) fn parse_array_literal(&mut self) -> Result<Vec<(Option<ShellWord>, ShellWord)>> {
        let line = self.reader.line_number();
        self.reader.consume_if_next("(");
        let mut elements = Vec::new();
        loop {
            self.skip_array_white_space()?;
            if self.reader.consume_if_next(")") {
                break;
            }
            if self.reader.peek_char().is_none() {
                return Err(super::ShellSyntaxError::invalid_syntax(line, "`(` of an array without `)`"));
            }
            if !self.is_at_word() {
                // Bash discards the command and continues, so this error is not certain to end the script.
                return Err(self.unsupported_syntax_error("an operator inside an array"));
            }
            elements.push(self.parse_array_element_with_optional_index()?);
        }
        if self.is_at_word() {
            return Err(self.unsupported_syntax_error("a word right after an array"));
        }
        Ok(elements)
    }

    fn skip_array_white_space(&mut self) -> Result<()> {
        loop {
            self.skip_blanks_and_comment();
            if self.reader.peek_char() != Some('\n') {
                return Ok(());
            }
            if !self.pending_here_documents.is_empty() {
                return Err(self.unsupported_syntax_error("a here-document before an array of several lines"));
            }
            self.reader.next_char();
        }
    }

    /// Parses an array element: `value` or `[index]=value`.
    fn parse_array_element_with_optional_index(&mut self) -> Result<(Option<ShellWord>, ShellWord)> {
        if self.reader.peek_char() != Some('[') {
            return Ok((None, self.parse_word()?));
        }
        let start = self.reader.offset();
        self.reader.consume_if_next("[");
        let index = self.parse_array_index()?;
        if self.reader.consume_if_next("=") {
            return Ok((Some(index), self.parse_word()?));
        }
        if self.reader.is_next("+=") || self.reader.text_since(start).contains(super::name::is_word_delimiter) {
            return Err(self.unsupported_syntax_error("an element of an array that begins with `[`"));
        }
        Ok((None, self.parse_rest_of_word_after_subscript("[", index)?))
    }
}
