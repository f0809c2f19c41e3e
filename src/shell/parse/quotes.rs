//! Parses the pieces of a shell word: quoted strings, backslash escapes and unquoted text.

use super::name::is_variable_name_char;
use super::parts::push_quoted_char;
use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::WordPart;

/// The syntactic context that decides how quotes and backslashes are parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuotingContext {
    /// The text is outside any quotes or here-document.
    Bare,
    /// In the pattern of `"${NAME#pattern}"`, where quoting starts afresh despite the outer double quotes.
    Pattern,
    /// In the pattern of `${NAME#pattern}` inside a here-document.
    HerePattern,
    /// The text is inside double quotes, `"…"`.
    Double,
    /// In the `word` of `"${NAME-word}"`, inside double quotes.
    DoubleWord,
    /// Inside nested double quotes in the `word` of `"${NAME-word}"`.
    Inner,
    /// In the body of a here-document.
    Here,
    /// In the `word` of `${NAME-word}` in the body of a here-document.
    HereWord,
    /// The text is inside an arithmetic expansion, `$((…))`.
    Arithmetic,
}

impl QuotingContext {
    /// Returns true if glob patterns and single quotes have their special meaning, as they do outside quotes.
    pub(super) fn acts_as_unquoted(self) -> bool {
        matches!(self, Self::Bare | Self::Pattern | Self::HerePattern)
    }

    /// Returns the quoting context for the `word` of a `${NAME-word}` that appears in this context.
    pub(super) fn context_for_default_value_word(self) -> Self {
        match self {
            Self::Bare | Self::Pattern | Self::HerePattern => self,
            Self::Double | Self::DoubleWord | Self::Inner | Self::Arithmetic => Self::DoubleWord,
            Self::Here | Self::HereWord => Self::HereWord,
        }
    }

    /// Returns the quoting context for the pattern of a `${NAME#pattern}` that appears in this context.
    pub(super) fn context_for_parameter_pattern(self) -> Self {
        match self {
            Self::Bare => Self::Bare,
            Self::Here | Self::HereWord | Self::HerePattern => Self::HerePattern,
            _ => Self::Pattern,
        }
    }

    /// Returns the quoting context inside double quotes that open in this context.
    fn inside_double_quotes(self) -> Self {
        match self {
            Self::DoubleWord | Self::HereWord => Self::Inner,
            _ => Self::Double,
        }
    }

    /// Returns true if a backslash before `character` makes it literal, and is itself removed.
    fn can_backslash_escape(self, character: char) -> bool {
        match character {
            '$' | '`' | '\\' => true,
            _ if self.acts_as_unquoted() => true,
            '"' => self != Self::Here,
            '}' => matches!(self, Self::DoubleWord | Self::HereWord | Self::Inner),
            _ => false,
        }
    }
}

impl Parser<'_> {
    /// Parses the next piece of a word: a quoted string, an expansion, a run of letters and digits, or one other
    /// character. The caller must have checked that the next character does not end the enclosing construct.
    pub(super) fn parse_next_word_part(&mut self, quoting: QuotingContext, parts: &mut Vec<WordPart>) -> Result<()> {
        let Some(next) = self.reader.peek_char() else {
            return Ok(());
        };
        match next {
            '\\' => self.parse_backslash_escape(quoting, parts),
            '\'' if quoting.acts_as_unquoted() => self.parse_single_quoted_string(parts),
            '"' if quoting != QuotingContext::Here => {
                if quoting == QuotingContext::Arithmetic {
                    self.mark_current_line_bash_only();
                }
                let quoted = self.parse_double_quoted_string(quoting)?;
                parts.push(WordPart::DoubleQuoted(quoted));
                Ok(())
            }
            '$' => self.parse_dollar_expansion(quoting, parts),
            '`' => self.parse_backquote_substitution(quoting, parts),
            _ if is_variable_name_char(next) => {
                push_literal_text(quoting, parts, self.reader.take_ascii_while(is_variable_name_char));
                Ok(())
            }
            _ => {
                self.reader.next_char();
                push_literal_char(quoting, parts, next);
                Ok(())
            }
        }
    }

    fn parse_backslash_escape(&mut self, quoting: QuotingContext, parts: &mut Vec<WordPart>) -> Result<()> {
        self.reader.next_char();
        let Some(next) = self.reader.remaining_text().chars().next() else {
            self.mark_bash_only_and_fail_as_unsupported_in_bash("a backslash at the end of the script")?;
            push_quoted_char(parts, '\\');
            return Ok(());
        };
        if quoting.can_backslash_escape(next) {
            if self.loses_backslashes && quoting == QuotingContext::Bare && !next.is_alphanumeric() {
                return Err(self.unsupported_syntax_error("a backslash outside of quotes in an array inside `$(…)`"));
            }
            self.reader.next_char_keeping_line_continuations();
            push_quoted_char(parts, next);
            return Ok(());
        }
        if quoting == QuotingContext::Inner {
            self.mark_bash_only_and_fail_as_unsupported_in_bash(
                "a backslash before a plain character in quotes inside quotes",
            )?;
        }
        push_quoted_char(parts, '\\');
        Ok(())
    }

    fn parse_single_quoted_string(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        let line = self.reader.line_number();
        self.reader.next_char();
        let rest = self.reader.remaining_text();
        let Some(length) = rest.find('\'') else {
            return Err(ShellSyntaxError::invalid_syntax(line, "`'` without a second one"));
        };
        self.reader.skip_bytes(length + 1);
        let text = rest.get(..length).unwrap_or_default();
        super::parts::push_merging_literals(parts, WordPart::Quoted(text.to_owned()));
        Ok(())
    }

    /// Parses `"…"`, starting at the opening quote.
    pub(super) fn parse_double_quoted_string(&mut self, quoting: QuotingContext) -> Result<Vec<WordPart>> {
        let line = self.reader.line_number();
        self.reader.next_char();
        self.parse_with_depth_limit(|parser| {
            let mut parts = Vec::new();
            loop {
                match parser.reader.peek_char() {
                    None => return Err(ShellSyntaxError::invalid_syntax(line, "`\"` without a second one")),
                    Some('"') => break,
                    Some(_) => parser.parse_next_word_part(quoting.inside_double_quotes(), &mut parts)?,
                }
            }
            parser.reader.next_char();
            Ok(parts)
        })
    }
}

/// Appends a literal character to `parts`, as unquoted or quoted text according to `quoting`.
pub(super) fn push_literal_char(quoting: QuotingContext, parts: &mut Vec<WordPart>, character: char) {
    push_literal_text(quoting, parts, character.encode_utf8(&mut [0; 4]));
}

fn push_literal_text(quoting: QuotingContext, parts: &mut Vec<WordPart>, literal: &str) {
    match (parts.last_mut(), quoting.acts_as_unquoted()) {
        (Some(WordPart::Bare(text)), true) | (Some(WordPart::Quoted(text)), false) => text.push_str(literal),
        (_, true) => parts.push(WordPart::Bare(literal.to_owned())),
        (_, false) => parts.push(WordPart::Quoted(literal.to_owned())),
    }
}
