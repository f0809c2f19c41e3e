//! Parses the loops `while`, `until` and `for`.

use super::compound::OpeningToken;
use super::name::is_variable_name;
use super::{Parser, Result};
use crate::shell::syntax::{CommandKind, CommandList, ShellWord};

impl Parser<'_> {
    pub(super) fn parse_while_or_until_loop(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        let condition = self.parse_commands_until("do", opening)?;
        let body = self.parse_commands_until("done", opening)?;
        Ok(CommandKind::Loop { is_until: opening.word == "until", condition, body })
    }

    pub(super) fn parse_for_loop(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        self.skip_blanks_and_comment();
        if self.reader.is_next("((") {
            return self.parse_arithmetic_for_loop(opening);
        }
        let name = self.parse_for_loop_variable()?;
        self.skip_blanks_and_comment();
        let mut is_separated = self.reader.peek_char() == Some('\n');
        self.skip_blank_lines_and_read_here_documents()?;
        let words = if self.consume_reserved_word_if_next("in") {
            let words = self.parse_for_loop_words()?;
            is_separated = true;
            Some(words)
        } else {
            if !is_separated && self.reader.consume_if_next(";") {
                is_separated = true;
            }
            None
        };
        self.skip_blank_lines_and_read_here_documents()?;
        let body = self.parse_for_loop_body(opening, is_separated)?;
        Ok(CommandKind::For { name, words, body })
    }

    /// Parses the variable name of a `for` loop. Bash parses any word here, and rejects an invalid name only at run
    /// time.
    fn parse_for_loop_variable(&mut self) -> Result<String> {
        if self.reader.peek_char().is_none_or(super::name::is_word_delimiter) {
            return Err(self.unexpected_token_error());
        }
        let word = self.parse_word()?;
        match word.as_unquoted_literal() {
            Some(name) if is_variable_name(name) => Ok(name.to_owned()),
            _ => Err(self.unsupported_syntax_error("`for` without the name of a variable")),
        }
    }

    /// Parses the words after `for NAME in`, up to the `;` or line break that ends them.
    fn parse_for_loop_words(&mut self) -> Result<Vec<ShellWord>> {
        let mut words = Vec::new();
        loop {
            self.skip_blanks_and_comment();
            match self.reader.peek_char() {
                Some('\n') => return Ok(words),
                Some(';') if !matches!(self.reader.peek_nth_char(1), Some(';' | '&')) => {
                    self.reader.consume_if_next(";");
                    return Ok(words);
                }
                _ if self.is_at_word() => words.push(self.parse_word_subject_to_splitting()?),
                _ => return Err(self.unexpected_token_error()),
            }
        }
    }

    /// Parses bash's `for (( …; …; … ))`.
    fn parse_arithmetic_for_loop(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        self.mark_current_line_bash_only();
        self.reader.consume_if_next("((");
        let init = self.parse_clause_of_arithmetic_for_loop(opening, ";")?;
        let condition = self.parse_clause_of_arithmetic_for_loop(opening, ";")?;
        let step = self.parse_clause_of_arithmetic_for_loop(opening, "))")?;
        self.skip_blanks_and_comment();
        let _ = self.reader.peek_char() == Some(';')
            && self.reader.peek_nth_char(1) != Some(';')
            && self.reader.consume_if_next(";");
        self.skip_blank_lines_and_read_here_documents()?;
        let body = self.parse_for_loop_body(opening, true)?;
        Ok(CommandKind::ArithmeticFor { init, condition, step, body })
    }

    /// Parses `do … done`, or bash's `{ … }`, which is allowed only after a `;` or a line break.
    fn parse_for_loop_body(&mut self, opening: OpeningToken, follows_separator: bool) -> Result<CommandList> {
        if follows_separator && self.consume_reserved_word_if_next("{") {
            self.mark_current_line_bash_only();
            return self.parse_commands_until("}", OpeningToken { word: "{", ..opening });
        }
        self.expect_reserved_word(opening, "do")?;
        self.parse_commands_until("done", opening)
    }
}
