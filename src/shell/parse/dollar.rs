//! Parses the expansions that begin with `$`, and command substitutions in backquotes.

use super::name::can_start_variable_name;
use super::quotes::QuotingContext;
use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{CommandList, ParameterExpansion, ParameterOperation, WordPart};
use std::sync::Arc;

impl Parser<'_> {
    /// Parses an expansion that begins with `$`, or a literal `$`.
    pub(super) fn parse_dollar_expansion(&mut self, quoting: QuotingContext, parts: &mut Vec<WordPart>) -> Result<()> {
        match self.reader.peek_nth_char(1) {
            Some('(') => self.parse_command_or_arithmetic_substitution(parts),
            Some('{') => {
                let parameter = self.parse_with_depth_limit(|parser| parser.parse_braced_parameter(quoting))?;
                parts.push(WordPart::Parameter(Box::new(parameter)));
                Ok(())
            }
            Some('[') => self.parse_bracket_arithmetic(parts),
            Some('\'') if quoting.acts_as_unquoted() => self.parse_ansi_c_string(parts),
            Some('\'') if quoting == QuotingContext::DoubleWord => {
                self.mark_bash_only_and_fail_as_unsupported_in_bash("`$'` inside quotes")?;
                self.parse_literal_dollar(quoting, parts);
                Ok(())
            }
            Some('"') if quoting.acts_as_unquoted() => {
                self.mark_current_line_bash_only();
                self.reader.next_char();
                let quoted = self.parse_double_quoted_string(quoting)?;
                parts.push(WordPart::DoubleQuoted(quoted));
                Ok(())
            }
            Some(next) if can_start_variable_name(next) => {
                self.reader.next_char();
                let name = self.parse_variable_name();
                parts.push(make_parameter_expansion(name));
                Ok(())
            }
            Some(next) if next.is_ascii_digit() || is_special_parameter(next) => {
                self.reader.skip_chars(2);
                parts.push(make_parameter_expansion(next.to_string()));
                Ok(())
            }
            _ => {
                self.parse_literal_dollar(quoting, parts);
                Ok(())
            }
        }
    }

    fn parse_literal_dollar(&mut self, quoting: QuotingContext, parts: &mut Vec<WordPart>) {
        self.reader.next_char();
        super::quotes::push_literal_char(quoting, parts, '$');
    }

    /// Parses an arithmetic expansion `$((…))` or a command substitution `$(…)`.
    fn parse_command_or_arithmetic_substitution(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        if !self.reader.is_next("$((") {
            self.reader.next_char();
            let list = self.parse_substitution_body()?;
            parts.push(WordPart::Substitution(list));
            return Ok(());
        }
        if let Some(expression) = self.parse_with_depth_limit(|parser| parser.try_parse_arithmetic("$(("))? {
            parts.push(WordPart::Arithmetic(Box::new(expression)));
            return Ok(());
        }
        // Dash and busybox treat this `$((` as unterminated arithmetic. Bash matches the parentheses, and parses the
        // commands between them only when it runs them.
        self.mark_current_line_bash_only();
        let end = self.find_end_of_balanced_substitution()?;
        self.reader.next_char();
        let list = self.parse_substitution_body().map_err(|error| ShellSyntaxError { is_certain: false, ..error })?;
        if self.reader.offset() != end {
            return Err(
                self.unsupported_syntax_error("a substitution that begins with `$((` and holds unpaired parentheses")
            );
        }
        parts.push(WordPart::Substitution(list));
        Ok(())
    }

    /// Parses the commands of a substitution, starting at the `(`. Its here-documents are kept apart from those of the
    /// enclosing command.
    pub(super) fn parse_substitution_body(&mut self) -> Result<Arc<CommandList>> {
        let line = self.reader.line_number();
        self.reader.consume_if_next("(");
        let pending = std::mem::take(&mut self.pending_here_documents);
        let here_texts = std::mem::take(&mut self.here_texts);
        let is_inner = std::mem::replace(&mut self.is_in_substitution, true);
        let mut list = self.parse_with_depth_limit(Self::parse_command_list)?;
        self.is_in_substitution = is_inner;
        match self.reader.peek_char() {
            None => return Err(ShellSyntaxError::invalid_syntax(line, "`$(` without `)`")),
            Some(')') => {}
            Some(_) => return Err(self.unexpected_token_error()),
        }
        if !self.pending_here_documents.is_empty() {
            return Err(self.unsupported_syntax_error("a here-document without its text inside a substitution"));
        }
        self.reader.next_char();
        self.attach_here_document_bodies_to_list(&mut list);
        self.pending_here_documents = pending;
        self.here_texts = here_texts;
        Ok(Arc::new(list))
    }

    /// Parses a command substitution in backquotes as a separate script. A backslash before `$`, a backquote or a
    /// backslash is removed first, and so are line continuations, even inside single quotes. Line numbers after such a
    /// continuation are too low.
    pub(super) fn parse_backquote_substitution(
        &mut self,
        quoting: QuotingContext,
        parts: &mut Vec<WordPart>,
    ) -> Result<()> {
        let line = self.reader.line_number();
        self.reader.next_char();
        let start = self.reader.offset();
        let mut text = String::new();
        loop {
            match self.reader.next_char() {
                None => return Err(ShellSyntaxError::invalid_syntax(line, "a backquote without a second one")),
                Some('`') => break,
                Some('\\') => self.unescape_backslash_in_backquotes(quoting, &mut text)?,
                Some(next) => text.push(next),
            }
        }
        if quoting == QuotingContext::Double && has_brace_expansion_inside_double_quotes(self.reader.text_since(start))
        {
            self.mark_bash_only_and_fail_as_unsupported_in_bash(
                "a list in braces between quotes in quoted backquotes",
            )?;
        }
        let list = self.parse_text_with_nested_parser(&text, line, |parser| {
            let mut list = parser.parse_command_list()?;
            if parser.reader.peek_char().is_some() {
                return Err(parser.unexpected_token_error());
            }
            if !parser.pending_here_documents.is_empty() {
                return Err(parser.unsupported_syntax_error("a here-document without its text inside a substitution"));
            }
            parser.attach_here_document_bodies_to_list(&mut list);
            Ok(list)
        })?;
        parts.push(WordPart::Substitution(Arc::new(list)));
        Ok(())
    }

    fn unescape_backslash_in_backquotes(&mut self, quoting: QuotingContext, text: &mut String) -> Result<()> {
        let next = self.reader.remaining_text().chars().next();
        if next == Some('"') {
            match quoting {
                QuotingContext::Bare => text.push('\\'),
                QuotingContext::Double | QuotingContext::DoubleWord | QuotingContext::Inner => {}
                // Dash removes this backslash, and bash keeps it.
                QuotingContext::Here | QuotingContext::HereWord => {
                    self.mark_current_line_bash_only();
                    text.push('\\');
                }
                QuotingContext::Pattern | QuotingContext::HerePattern | QuotingContext::Arithmetic => {
                    self.mark_bash_only_and_fail_as_unsupported_in_bash("a backslash before a quote in backquotes")?;
                    text.push('\\');
                }
            }
        } else if !matches!(next, Some('$' | '`' | '\\')) {
            text.push('\\');
        }
        if let Some(next) = self.reader.next_char_keeping_line_continuations() {
            text.push(next);
        }
        Ok(())
    }
}

/// Returns true if text in backquotes has a quoted brace list such as `"{a,b}"`. If the backquotes are inside double
/// quotes, bash treats the list's first quote as their end, and expands the list.
fn has_brace_expansion_inside_double_quotes(source: &str) -> bool {
    let plain = source.replace("\\\\", "").replace("\\\"", "").replace("\\$", "").replace("${", "");
    for quoted in plain.split('"').skip(1).step_by(2) {
        let braced = quoted.split_once('{').and_then(|(_, rest)| rest.rsplit_once('}'));
        if braced.is_some_and(|(list, _)| list.contains(',') || list.contains("..")) {
            return true;
        }
    }
    false
}

/// Returns true if `character` names a special parameter, as in `$@` or `$?`.
pub(super) fn is_special_parameter(character: char) -> bool {
    matches!(character, '@' | '*' | '#' | '?' | '-' | '$' | '!')
}

fn make_parameter_expansion(parameter_name: String) -> WordPart {
    WordPart::Parameter(Box::new(ParameterExpansion {
        name: parameter_name,
        index: None,
        operation: ParameterOperation::Value,
    }))
}
