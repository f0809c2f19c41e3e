//! Parses a command of any kind, and the compound commands `{ … }`, `( … )` and `if`.

use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{CommandKind, CommandList, ShellCommand};

/// The token that opens a construct, with its line, for the error message if the construct is not closed.
#[derive(Clone, Copy)]
pub(super) struct OpeningToken {
    pub(super) word: &'static str,
    pub(super) line: u32,
}

impl Parser<'_> {
    /// Parses one command with its redirections.
    pub(super) fn parse_command(&mut self) -> Result<ShellCommand> {
        self.skip_blanks_and_comment();
        let line = self.reader.line_number();
        if self.reader.peek_char() == Some('(') {
            return self.parse_with_depth_limit(|parser| parser.parse_subshell_or_arithmetic(line));
        }
        let Some(word) = self.peek_reserved_word() else {
            return self.parse_simple_command(line);
        };
        let opening = OpeningToken { word, line };
        if matches!(word, "[[" | "function" | "coproc" | "select") {
            self.mark_current_line_bash_only();
        }
        match word {
            "{" => self.parse_compound_command(opening, Self::parse_brace_group),
            "if" => self.parse_compound_command(opening, Self::parse_if_command),
            "while" | "until" => self.parse_compound_command(opening, Self::parse_while_or_until_loop),
            "for" => self.parse_compound_command(opening, Self::parse_for_loop),
            "case" => self.parse_compound_command(opening, Self::parse_case_command),
            "[[" => self.parse_compound_command(opening, Self::parse_double_bracket_test),
            "function" => self.parse_with_depth_limit(|parser| parser.parse_function_with_keyword(line)),
            "coproc" | "select" => Err(self.unsupported_syntax_error(format!("`{word}` of bash"))),
            _ => Err(self.unexpected_token_error()),
        }
    }

    /// Parses a command that begins with a reserved word, and the redirections after it.
    fn parse_compound_command(
        &mut self,
        opening: OpeningToken,
        parse_body: impl FnOnce(&mut Self, OpeningToken) -> Result<CommandKind>,
    ) -> Result<ShellCommand> {
        self.reader.consume_if_next(opening.word);
        let kind = self.parse_with_depth_limit(|parser| parse_body(parser, opening))?;
        self.parse_trailing_redirections(kind, opening.line)
    }

    /// Parses the redirections after a compound command. No word may follow them, not even a reserved word.
    fn parse_trailing_redirections(&mut self, kind: CommandKind, line: u32) -> Result<ShellCommand> {
        let mut redirects = Vec::new();
        loop {
            self.skip_blanks_and_comment();
            match self.try_parse_redirect()? {
                Some(redirect) => redirects.push(redirect),
                None => break,
            }
        }
        let is_ended = self.reader.peek_char().is_none_or(super::name::is_word_delimiter);
        if !redirects.is_empty() && !is_ended {
            return Err(self.unexpected_token_error());
        }
        Ok(ShellCommand { kind, redirects, line })
    }

    /// Parses a subshell `( … )`, or bash's arithmetic command `(( … ))`.
    fn parse_subshell_or_arithmetic(&mut self, line: u32) -> Result<ShellCommand> {
        if self.reader.is_next("((")
            && let Some(expression) = self.try_parse_arithmetic("((")?
        {
            self.mark_line_bash_only(line);
            return self.parse_trailing_redirections(CommandKind::Arithmetic(expression), line);
        }
        self.reader.consume_if_next("(");
        let list = self.parse_non_empty_command_list()?;
        if !self.reader.consume_if_next(")") {
            return Err(self.missing_closing_token_error(")", OpeningToken { word: "(", line }));
        }
        self.parse_trailing_redirections(CommandKind::Subshell(list), line)
    }

    fn parse_brace_group(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        Ok(CommandKind::Group(self.parse_commands_until("}", opening)?))
    }

    fn parse_if_command(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        let mut branches = Vec::new();
        loop {
            let condition = self.parse_commands_until("then", opening)?;
            let body = self.parse_non_empty_command_list()?;
            branches.push((condition, body));
            if !self.consume_reserved_word_if_next("elif") {
                break;
            }
        }
        let otherwise =
            if self.consume_reserved_word_if_next("else") { Some(self.parse_non_empty_command_list()?) } else { None };
        self.expect_reserved_word(opening, "fi")?;
        Ok(CommandKind::If { branches, otherwise })
    }

    /// Parses at least one command, and then consumes the reserved word `closing_word`.
    pub(super) fn parse_commands_until(&mut self, closing_word: &str, opening: OpeningToken) -> Result<CommandList> {
        let list = self.parse_non_empty_command_list()?;
        self.expect_reserved_word(opening, closing_word)?;
        Ok(list)
    }

    /// Consumes the reserved word `expected`, or returns an error if it does not come next.
    pub(super) fn expect_reserved_word(&mut self, opening: OpeningToken, expected: &str) -> Result<()> {
        if self.consume_reserved_word_if_next(expected) {
            return Ok(());
        }
        Err(self.missing_closing_token_error(expected, opening))
    }

    /// Returns the error for a construct whose closing token `expected` does not come next.
    pub(super) fn missing_closing_token_error(&mut self, expected: &str, opening: OpeningToken) -> ShellSyntaxError {
        if self.reader.peek_char().is_some() {
            return self.unexpected_token_error();
        }
        ShellSyntaxError::invalid_syntax(opening.line, format!("`{}` without `{expected}`", opening.word))
    }
}
