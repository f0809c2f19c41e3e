//! Parses parameter expansions in braces, `${…}`.

use super::compound::OpeningToken;
use super::dollar::is_special_parameter;
use super::name::can_start_variable_name;
use super::quotes::QuotingContext;
use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{ArrayIndex, ParameterExpansion, ParameterOperation, ReplaceScope, ShellWord, WordPart};

impl Parser<'_> {
    /// Parses `${…}`, starting at the `$`.
    pub(super) fn parse_braced_parameter(&mut self, quoting: QuotingContext) -> Result<ParameterExpansion> {
        let opening = OpeningToken { word: "${", line: self.reader.line_number() };
        self.reader.consume_if_next("${");
        let parameter = self.parse_parameter_inside_braces(opening, quoting)?;
        self.reader.next_char();
        Ok(parameter)
    }

    fn parse_parameter_inside_braces(
        &mut self,
        opening: OpeningToken,
        quoting: QuotingContext,
    ) -> Result<ParameterExpansion> {
        let is_length = self.reader.peek_char() == Some('#') && self.is_at_length_operator();
        if is_length {
            self.reader.next_char();
        }
        let is_indirect = self.reader.peek_char() == Some('!') && self.is_at_indirection_operator();
        if is_indirect {
            self.mark_current_line_bash_only();
            self.reader.next_char();
        }
        let name = self.parse_parameter_name();
        let index = if self.reader.peek_char() == Some('[') && name.starts_with(can_start_variable_name) {
            self.mark_current_line_bash_only();
            self.reader.next_char();
            Some(self.parse_parameter_subscript()?)
        } else {
            None
        };
        if name.is_empty() {
            return Err(self.bad_substitution_error(opening));
        }
        let operation = if is_length {
            if matches!(name.as_str(), "@" | "*") {
                self.mark_current_line_bash_only();
            }
            ParameterOperation::Length
        } else if is_indirect {
            self.parse_keys_names_or_indirect_operation(index.as_ref())
        } else {
            let is_all_arguments = matches!(name.as_str(), "@" | "*");
            self.parse_parameter_operation(opening, quoting, is_all_arguments)?
        };
        let operation = if self.reader.peek_char() == Some('}') { operation } else { ParameterOperation::Other };
        if operation == ParameterOperation::Other {
            self.mark_current_line_bash_only();
            self.parse_parameter_operand(opening, quoting.context_for_default_value_word(), None)?;
        }
        Ok(ParameterExpansion { name, index, operation })
    }

    /// Returns true if the `#` after `${` is the length operator, as in `${#NAME}`, and not the parameter `#`.
    fn is_at_length_operator(&self) -> bool {
        match self.reader.peek_nth_char(1) {
            Some(next) if can_start_variable_name(next) || next.is_ascii_digit() => true,
            Some(next) => is_special_parameter(next) && self.reader.peek_nth_char(2) == Some('}'),
            None => false,
        }
    }

    /// Returns true if the `!` after `${` precedes a name, as in `${!NAME}`, and is not the parameter `!`.
    fn is_at_indirection_operator(&self) -> bool {
        match self.reader.peek_nth_char(1) {
            Some(next) if can_start_variable_name(next) || next.is_ascii_digit() => true,
            Some(next) => matches!(next, '@' | '*' | '#' | '?') && self.reader.peek_nth_char(2) == Some('}'),
            None => false,
        }
    }

    /// Parses a variable name, a number or a special parameter; an empty string if none of them comes next.
    fn parse_parameter_name(&mut self) -> String {
        let mut name = self.parse_variable_name();
        if !name.is_empty() {
            return name;
        }
        while let Some(digit) = self.reader.peek_char().filter(char::is_ascii_digit) {
            name.push(digit);
            self.reader.next_char();
        }
        if name.is_empty()
            && let Some(special) = self.reader.peek_char().filter(|next| is_special_parameter(*next))
        {
            name.push(special);
            self.reader.next_char();
        }
        name
    }

    fn parse_parameter_subscript(&mut self) -> Result<ArrayIndex> {
        for (text, index) in [("@]", ArrayIndex::Each), ("*]", ArrayIndex::Joined)] {
            if self.reader.consume_if_next(text) {
                return Ok(index);
            }
        }
        // Bash at first looks only for the closing brace, and parses the index at run time. So bash may accept a script
        // with an error in the index.
        let index = self.parse_array_index().map_err(|error| ShellSyntaxError { is_certain: false, ..error })?;
        if index.parts.iter().any(|part| matches!(part, WordPart::Bare(text) if text.contains('}'))) {
            return Err(self.unsupported_syntax_error("`}` in the index of an array"));
        }
        Ok(ArrayIndex::At(index))
    }

    /// Parses an array index, starting after the `[`, and consumes the closing `]`.
    pub(super) fn parse_array_index(&mut self) -> Result<ShellWord> {
        let line = self.reader.line_number();
        self.parse_with_depth_limit(|parser| {
            let mut parts = Vec::new();
            let mut open = 0_usize;
            loop {
                match parser.reader.peek_char() {
                    None => return Err(ShellSyntaxError::unsupported_syntax(line, "`[` of an index without `]`")),
                    Some('[') => open += 1,
                    Some(']') if open == 0 => break,
                    Some(']') => open -= 1,
                    Some(_) => {}
                }
                parser.parse_next_word_part(QuotingContext::Bare, &mut parts)?;
            }
            parser.reader.next_char();
            Ok(ShellWord { parts })
        })
    }

    /// Parses the operation after `${!NAME`: the keys of an array, the names with a prefix, or an indirect expansion.
    fn parse_keys_names_or_indirect_operation(&mut self, index: Option<&ArrayIndex>) -> ParameterOperation {
        match index {
            Some(ArrayIndex::Each | ArrayIndex::Joined) => ParameterOperation::Keys,
            None if self.reader.is_next("*}") || self.reader.is_next("@}") => {
                self.reader.next_char();
                ParameterOperation::Names
            }
            Some(ArrayIndex::At(_)) | None => ParameterOperation::Indirect,
        }
    }

    /// Parses the operator and the operands after the name in `${NAME…}`, such as `:-default`.
    fn parse_parameter_operation(
        &mut self,
        opening: OpeningToken,
        quoting: QuotingContext,
        is_at_or_star_parameter: bool,
    ) -> Result<ParameterOperation> {
        let with_colon = self.reader.peek_char() == Some(':');
        let operator = self.reader.peek_nth_char(usize::from(with_colon));
        if matches!(operator, Some('-' | '=' | '?' | '+')) {
            self.reader.skip_chars(1 + usize::from(with_colon));
            let word = self.parse_parameter_operand(opening, quoting.context_for_default_value_word(), None)?;
            return Ok(match operator {
                Some('-') => ParameterOperation::Default { with_colon, word },
                Some('=') => ParameterOperation::Assign { with_colon, word },
                Some('?') => ParameterOperation::Require { with_colon, word },
                _ => ParameterOperation::Alternative { with_colon, word },
            });
        }
        match self.reader.peek_char() {
            Some('}') => Ok(ParameterOperation::Value),
            Some(':') => self.parse_substring_operation(opening),
            Some(operator @ ('#' | '%')) => {
                if is_at_or_star_parameter {
                    self.mark_current_line_bash_only();
                }
                self.reader.next_char();
                let is_longest = self.reader.peek_char() == Some(operator);
                self.reader.skip_chars(usize::from(is_longest));
                let pattern = self.parse_parameter_operand(opening, quoting.context_for_parameter_pattern(), None)?;
                Ok(if operator == '#' {
                    ParameterOperation::RemovePrefix { is_longest, pattern }
                } else {
                    ParameterOperation::RemoveSuffix { is_longest, pattern }
                })
            }
            Some('/') => self.parse_replace_operation(opening, quoting),
            Some(operator @ ('^' | ',')) => {
                self.mark_current_line_bash_only();
                self.reader.next_char();
                let is_all = self.reader.peek_char() == Some(operator);
                self.reader.skip_chars(usize::from(is_all));
                Ok(ParameterOperation::Case { is_upper: operator == '^', is_all })
            }
            Some('@') => Ok(ParameterOperation::Other),
            _ => Err(self.bad_substitution_error(opening)),
        }
    }

    /// Returns the error for a `${` without a valid name or operator. If a `}` follows, the error counts as unsupported
    /// rather than invalid syntax, because bash detects it only at run time.
    fn bad_substitution_error(&self, opening: OpeningToken) -> ShellSyntaxError {
        if self.reader.remaining_text().contains('}') {
            return self.unsupported_syntax_error("`${` without a name, or without an operator after the name");
        }
        ShellSyntaxError::invalid_syntax(opening.line, "`${` without `}`")
    }

    /// Parses bash's `${NAME:offset:length}`, starting at the first `:`.
    fn parse_substring_operation(&mut self, opening: OpeningToken) -> Result<ParameterOperation> {
        self.mark_current_line_bash_only();
        self.reader.next_char();
        let offset = self.parse_substring_offset_or_length(opening)?;
        let length =
            if self.reader.consume_if_next(":") { Some(self.parse_substring_offset_or_length(opening)?) } else { None };
        Ok(ParameterOperation::Substring { offset, length })
    }

    /// Parses bash's `${NAME/pattern/with}`, starting at the first `/`.
    fn parse_replace_operation(
        &mut self,
        opening: OpeningToken,
        quoting: QuotingContext,
    ) -> Result<ParameterOperation> {
        self.mark_current_line_bash_only();
        self.reader.next_char();
        let place = match self.reader.peek_char() {
            Some('/') => ReplaceScope::All,
            Some('#') => ReplaceScope::Start,
            Some('%') => ReplaceScope::End,
            _ => ReplaceScope::First,
        };
        self.reader.skip_chars(usize::from(place != ReplaceScope::First));
        let pattern = self.parse_parameter_operand(opening, quoting.context_for_parameter_pattern(), Some('/'))?;
        let with = if self.reader.consume_if_next("/") {
            self.parse_parameter_operand(opening, quoting.context_for_parameter_pattern(), None)?
        } else {
            ShellWord::default()
        };
        Ok(ParameterOperation::Replace { place, pattern, with })
    }

    /// Parses a word inside `${…}`, up to the closing `}` or the `terminator`, neither of which is consumed.
    fn parse_parameter_operand(
        &mut self,
        opening: OpeningToken,
        quoting: QuotingContext,
        terminator: Option<char>,
    ) -> Result<ShellWord> {
        let start = self.reader.offset();
        let word = self.parse_operand_and_flag_unportable_single_quotes(opening, quoting, terminator)?;
        if quoting == QuotingContext::HerePattern && self.reader.text_since(start).contains(['(', '`']) {
            self.mark_bash_only_and_fail_as_unsupported_in_bash(
                "a substitution in a pattern in a here-document, at which bash fails",
            )?;
        }
        Ok(word)
    }

    fn parse_operand_and_flag_unportable_single_quotes(
        &mut self,
        opening: OpeningToken,
        quoting: QuotingContext,
        terminator: Option<char>,
    ) -> Result<ShellWord> {
        let mut parts = Vec::new();
        let mut is_paired = true;
        loop {
            let next = self.reader.peek_char();
            if !is_paired && matches!(next, Some('}' | '"')) {
                self.mark_bash_only_and_fail_as_unsupported_in_bash(
                    "a single quote inside double quotes that bash pairs and other shells don't",
                )?;
            }
            match next {
                None => return Err(ShellSyntaxError::invalid_syntax(opening.line, "`${` without `}`")),
                Some('}') => return Ok(ShellWord { parts }),
                Some(next) if Some(next) == terminator => return Ok(ShellWord { parts }),
                Some('<' | '>') if quoting.acts_as_unquoted() && self.is_at_word() => {
                    self.parse_process_substitution(&mut parts)?;
                }
                Some(next) => {
                    let start = self.reader.offset();
                    // After an unmatched single quote, bash may treat this text as quoted, and so may accept it despite
                    // an error here.
                    let result = self.parse_next_word_part(quoting, &mut parts);
                    result.map_err(|error| ShellSyntaxError { is_certain: error.is_certain && is_paired, ..error })?;
                    if next == '\'' && !quoting.acts_as_unquoted() {
                        is_paired = !is_paired;
                    } else if !is_paired && self.reader.text_since(start).contains('\'') {
                        self.mark_bash_only_and_fail_as_unsupported_in_bash(
                            "single quotes inside double quotes that bash pairs in another way",
                        )?;
                    }
                }
            }
        }
    }
}
