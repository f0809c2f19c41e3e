//! Parses bash's conditional command, `[[ … ]]`.

use super::compound::OpeningToken;
use super::name::is_word_delimiter;
use super::word::WordSyntax;
use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{CommandKind, ShellWord, WordPart};

/// The letters of the unary operators of `[[ … ]]`, such as the `f` of `-f`.
const UNARY_OPERATOR_LETTERS: &str = "abcdefghknoprstuvwxzGLNORS";
/// The binary operators of `[[ … ]]`, except `<` and `>`, which are not parsed as words.
const BINARY_OPERATORS: [&str; 13] =
    ["=", "==", "!=", "=~", "-eq", "-ne", "-lt", "-le", "-gt", "-ge", "-nt", "-ot", "-ef"];

impl Parser<'_> {
    pub(super) fn parse_double_bracket_test(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        let mut words = Vec::new();
        self.parse_test_expression(&mut words, opening)?;
        self.skip_blank_lines_and_read_here_documents()?;
        if self.peek_reserved_word() != Some("]]") {
            return Err(self.malformed_test_error(opening));
        }
        self.reader.consume_if_next("]]");
        Ok(CommandKind::Condition(words))
    }

    /// Parses the terms of `[[ … ]]` that are joined by `&&` and `||`, and appends their words to `words`.
    fn parse_test_expression(&mut self, words: &mut Vec<ShellWord>, opening: OpeningToken) -> Result<()> {
        loop {
            self.parse_test_term(words, opening)?;
            self.skip_blank_lines_and_read_here_documents()?;
            let Some(connector) = ["&&", "||"].into_iter().find(|connector| self.reader.consume_if_next(connector))
            else {
                return Ok(());
            };
            words.push(make_unquoted_word(connector));
        }
    }

    fn parse_test_term(&mut self, words: &mut Vec<ShellWord>, opening: OpeningToken) -> Result<()> {
        self.skip_blank_lines_and_read_here_documents()?;
        while self.consume_negation_if_next() {
            words.push(make_unquoted_word("!"));
            self.skip_blank_lines_and_read_here_documents()?;
        }
        if self.reader.consume_if_next("(") {
            words.push(make_unquoted_word("("));
            self.parse_with_depth_limit(|parser| parser.parse_test_expression(words, opening))?;
            if !self.reader.consume_if_next(")") {
                return Err(self.malformed_test_error(opening));
            }
            words.push(make_unquoted_word(")"));
            return Ok(());
        }
        let first = self.parse_test_operand(WordSyntax::Plain, opening)?;
        let is_unary =
            first.as_unquoted_literal().and_then(|text| text.strip_prefix('-')).is_some_and(is_unary_operator_letter);
        words.push(first);
        self.skip_blanks_and_comment();
        if is_unary {
            words.push(self.parse_test_operand(WordSyntax::Plain, opening)?);
            return Ok(());
        }
        self.parse_binary_operator_and_operand(words, opening)
    }

    /// Parses a binary operator and its right operand, if they follow the first word of a term in `[[ … ]]`.
    fn parse_binary_operator_and_operand(&mut self, words: &mut Vec<ShellWord>, opening: OpeningToken) -> Result<()> {
        if let Some(operator @ ('<' | '>')) = self.reader.peek_char() {
            self.reader.next_char();
            words.push(make_unquoted_word(operator.encode_utf8(&mut [0; 4])));
            self.skip_blanks_and_comment();
            words.push(self.parse_test_operand(WordSyntax::Plain, opening)?);
            return Ok(());
        }
        if !self.is_at_word() || self.peek_reserved_word() == Some("]]") {
            return Ok(());
        }
        let operator = self.parse_word()?;
        let style = match operator.as_unquoted_literal() {
            Some("=~") => WordSyntax::Regex,
            Some("=" | "==" | "!=") => WordSyntax::ExtendedGlob,
            Some(text) if BINARY_OPERATORS.contains(&text) => WordSyntax::Plain,
            _ => return Err(self.unsupported_syntax_error("`[[` with two words and no operator between them")),
        };
        words.push(operator);
        self.skip_blanks_and_comment();
        words.push(self.parse_test_operand(style, opening)?);
        Ok(())
    }

    fn parse_test_operand(&mut self, syntax: WordSyntax, opening: OpeningToken) -> Result<ShellWord> {
        let is_parenthesis = syntax == WordSyntax::Regex && matches!(self.reader.peek_char(), Some('(' | '|'));
        if !self.is_at_word() && !is_parenthesis || self.peek_reserved_word() == Some("]]") {
            return Err(self.malformed_test_error(opening));
        }
        self.parse_word_with_syntax(syntax)
    }

    /// Consumes a `!` that is a whole word, and returns true if it did.
    fn consume_negation_if_next(&mut self) -> bool {
        self.reader.peek_nth_char(1).is_none_or(is_word_delimiter) && self.reader.consume_if_next("!")
    }

    /// Returns the error for a malformed `[[ … ]]`. The error counts as invalid syntax only at the end of the script.
    /// Elsewhere it counts as unsupported, because bash exits with status 0, or discards only this command.
    fn malformed_test_error(&mut self, opening: OpeningToken) -> ShellSyntaxError {
        match self.reader.peek_char() {
            None => ShellSyntaxError::invalid_syntax(opening.line, "`[[` without `]]`"),
            Some(_) => self.unsupported_syntax_error("`[[` that is not put together as bash wants it"),
        }
    }
}

/// Returns true if `-` followed by `letter` is a unary operator of `[[ … ]]`.
fn is_unary_operator_letter(letter: &str) -> bool {
    letter.len() == 1 && UNARY_OPERATOR_LETTERS.contains(letter)
}

fn make_unquoted_word(text: &str) -> ShellWord {
    ShellWord { parts: vec![WordPart::Bare(text.to_owned())] }
}
