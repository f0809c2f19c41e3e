//! Parses arithmetic: `$((…))`, and bash's `((…))`, `$[…]` and `for ((…))`. The expression is kept as text with
//! expansions; its operators are not parsed here.

use super::compound::OpeningToken;
use super::parts::push_quoted_char;
use super::quotes::QuotingContext;
use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{ShellWord, WordPart};

impl Parser<'_> {
    /// Parses the expression between `((` or `$((` and `))`. Returns `None` and rewinds if the inner parenthesis is
    /// closed by a single `)`, because the text is then a subshell inside a subshell or substitution.
    pub(super) fn try_parse_arithmetic(&mut self, opening: &'static str) -> Result<Option<ShellWord>> {
        let start = self.reader.offset();
        let bash_only = self.bash_only;
        let opening = OpeningToken { word: opening, line: self.reader.line_number() };
        self.reader.consume_if_next(opening.word);
        let mut parts = Vec::new();
        self.parse_arithmetic_until(opening, &mut parts, |_| false)?;
        if self.reader.consume_if_next("))") {
            return Ok(Some(ShellWord { parts }));
        }
        self.charge_bytes_to_reparse_limit(self.reader.text_since(start).len())?;
        self.reader.rewind_to(start);
        self.bash_only = bash_only;
        Ok(None)
    }

    /// Returns the offset after the `)` that closes the next `$(`, assuming balanced parentheses. The cursor does not
    /// move.
    pub(super) fn find_end_of_balanced_substitution(&mut self) -> Result<usize> {
        let start = self.reader.offset();
        let opening = OpeningToken { word: "$(", line: self.reader.line_number() };
        self.reader.consume_if_next(opening.word);
        self.parse_with_depth_limit(|parser| parser.parse_arithmetic_until(opening, &mut Vec::new(), |_| false))?;
        self.reader.next_char();
        let end = self.reader.offset();
        self.charge_bytes_to_reparse_limit(end - start)?;
        self.reader.rewind_to(start);
        Ok(end)
    }

    /// Parses one clause of `for ((…; …; …))`, and consumes its `terminator`.
    pub(super) fn parse_clause_of_arithmetic_for_loop(
        &mut self,
        opening: OpeningToken,
        terminator: &str,
    ) -> Result<ShellWord> {
        let mut parts = Vec::new();
        self.parse_arithmetic_until(opening, &mut parts, |next| next == ';')?;
        if self.reader.consume_if_next(terminator) {
            return Ok(ShellWord { parts });
        }
        Err(self.unexpected_token_error())
    }

    /// Parses bash's old arithmetic syntax, `$[…]`.
    pub(super) fn parse_bracket_arithmetic(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        self.mark_current_line_bash_only();
        let start = self.reader.offset();
        let opening = OpeningToken { word: "$[", line: self.reader.line_number() };
        self.reader.consume_if_next(opening.word);
        let mut expression = Vec::new();
        let mut open = 0_usize;
        self.parse_with_depth_limit(|parser| {
            loop {
                match parser.peek_char_or_unclosed_error(opening)? {
                    ']' if open == 0 => return Ok(()),
                    '[' => open += 1,
                    ']' => open -= 1,
                    _ => {}
                }
                parser.parse_next_arithmetic_word_part(&mut expression)?;
            }
        })?;
        if self.reader.text_since(start).contains("${") {
            return Err(self.unsupported_syntax_error("`${` inside `$[`"));
        }
        self.reader.next_char();
        parts.push(WordPart::Arithmetic(Box::new(ShellWord { parts: expression })));
        Ok(())
    }

    /// Parses the offset or length of `${NAME:offset:length}`, up to a `}` or a `:` that is not part of a `?:`
    /// operator.
    pub(super) fn parse_substring_offset_or_length(&mut self, opening: OpeningToken) -> Result<ShellWord> {
        let mut parts = Vec::new();
        let mut conditions = 0_usize;
        self.parse_arithmetic_until(opening, &mut parts, |next| match next {
            '?' => {
                conditions += 1;
                false
            }
            ':' if conditions > 0 => {
                conditions -= 1;
                false
            }
            next => matches!(next, ':' | '}'),
        })?;
        Ok(ShellWord { parts })
    }

    /// Parses an arithmetic expression up to an unmatched `)`, or up to a character outside parentheses that `is_end`
    /// accepts.
    fn parse_arithmetic_until(
        &mut self,
        opening: OpeningToken,
        parts: &mut Vec<WordPart>,
        mut is_end: impl FnMut(char) -> bool,
    ) -> Result<()> {
        let mut open = 0_usize;
        loop {
            let next = self.peek_char_or_unclosed_error(opening)?;
            if open == 0 && (next == ')' || is_end(next)) {
                return Ok(());
            }
            match next {
                '(' => open += 1,
                ')' => open -= 1,
                _ => {}
            }
            self.parse_next_arithmetic_word_part(parts)?;
        }
    }

    fn peek_char_or_unclosed_error(&mut self, opening: OpeningToken) -> Result<char> {
        self.reader.peek_char().ok_or_else(|| {
            ShellSyntaxError::invalid_syntax(opening.line, format!("`{}` that does not end", opening.word))
        })
    }

    /// Parses the next piece of an arithmetic expression. Bash matches single quotes there, and keeps them in the text.
    fn parse_next_arithmetic_word_part(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        if self.reader.peek_char() != Some('\'') {
            return self.parse_arithmetic_part_outside_single_quotes(parts);
        }
        self.mark_current_line_bash_only();
        let start = self.reader.offset();
        let mut skipped = Vec::new();
        self.parse_next_word_part(QuotingContext::Bare, &mut skipped)?;
        for character in self.reader.text_since(start).chars() {
            push_quoted_char(parts, character);
        }
        Ok(())
    }

    /// Parses the next part of an arithmetic expression, which is not in single quotes. Bash at first only matches the
    /// parentheses, also inside `${…}`, and parses the part when it runs the command. So bash may accept a script with
    /// an error here.
    fn parse_arithmetic_part_outside_single_quotes(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        let start = self.reader.offset();
        let result = self.parse_next_word_part(QuotingContext::Arithmetic, parts);
        result.map_err(|error| ShellSyntaxError { is_certain: false, ..error })?;
        let source = self.reader.text_since(start);
        let is_escaped = source.starts_with('\\') && matches!(self.reader.peek_char(), Some('(' | ')'));
        if is_escaped || source.starts_with("${") && !has_balanced_parentheses(source) {
            self.mark_bash_only_and_fail_as_unsupported_in_bash("unbalanced parentheses in arithmetic")?;
        }
        Ok(())
    }
}

fn has_balanced_parentheses(text: &str) -> bool {
    let mut open = 0_usize;
    for character in text.chars() {
        match character {
            '(' => open += 1,
            ')' if open == 0 => return false,
            ')' => open -= 1,
            _ => {}
        }
    }
    open == 0
}
