//! Parses the definitions of shell functions.

use super::name::is_variable_name;
use super::{Parser, Result};
use crate::shell::syntax::{CommandKind, ShellCommand, ShellWord};
use std::sync::Arc;

/// The special builtins. Only bash allows a function to have one of these names.
const SPECIAL_BUILTINS: [&str; 15] = [
    ".", ":", "break", "continue", "eval", "exec", "exit", "export", "readonly", "return", "set", "shift", "times",
    "trap", "unset",
];

impl Parser<'_> {
    /// Parses the function definition `NAME() …`, starting at the `(`.
    pub(super) fn parse_function_definition(&mut self, name: &ShellWord, line: u32) -> Result<ShellCommand> {
        self.reader.consume_if_next("(");
        self.skip_blanks_and_comment();
        if !self.reader.consume_if_next(")") {
            return Err(self.unexpected_token_error());
        }
        let name = self.require_literal_function_name(name)?;
        self.parse_function_body(name, false, line)
    }

    /// Parses bash's `function NAME …` and `function NAME() …`.
    pub(super) fn parse_function_with_keyword(&mut self, line: u32) -> Result<ShellCommand> {
        self.consume_reserved_word_if_next("function");
        self.skip_blanks_and_comment();
        let name = self.parse_required_word()?;
        let name = self.require_literal_function_name(&name)?;
        self.skip_blanks_and_comment();
        if self.reader.peek_char() == Some('(') {
            let mut ahead = self.reader.lookahead().skip(1).skip_while(|next| matches!(next, ' ' | '\t'));
            if ahead.next() == Some(')') {
                self.reader.consume_if_next("(");
                self.skip_blanks_and_comment();
                self.reader.consume_if_next(")");
            }
        }
        self.parse_function_body(name, true, line)
    }

    fn require_literal_function_name(&mut self, name: &ShellWord) -> Result<String> {
        let Some(name) = name.as_unquoted_literal() else {
            return Err(self.unsupported_syntax_error("a function's name with quotes or expansions"));
        };
        if !is_variable_name(name) || SPECIAL_BUILTINS.contains(&name) {
            self.mark_current_line_bash_only();
        }
        Ok(name.to_owned())
    }

    /// Parses the body of a function, which must be a compound command. Dash and busybox also accept a simple command,
    /// which this parser does not support.
    fn parse_function_body(&mut self, name: String, has_function_keyword: bool, line: u32) -> Result<ShellCommand> {
        self.skip_blank_lines_and_read_here_documents()?;
        let is_compound = self.reader.peek_char() == Some('(')
            || matches!(
                self.peek_reserved_word(),
                Some("{" | "if" | "while" | "until" | "for" | "case" | "[[" | "select")
            );
        if !is_compound && self.reader.peek_char().is_some() {
            return Err(if self.is_bash_dialect() {
                self.unexpected_token_error()
            } else {
                self.unsupported_syntax_error("a function whose body is not a compound command")
            });
        }
        let body = Arc::new(self.parse_command()?);
        Ok(ShellCommand {
            kind: CommandKind::Function { name, body, is_keyword: has_function_keyword },
            redirects: Vec::new(),
            line,
        })
    }
}
