//! Parses the pieces of a shell word: quoted strings, backslash escapes and unquoted text.

use super::name::is_of_name;
use super::parts::push_quoted;
use super::{Parser, Result, SyntaxError};
use crate::shell::syntax::Part;

/// The syntactic context that decides how quotes and backslashes are parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Quoting {
    /// Outside of quotes.
    Bare,
    /// In the pattern of `"${NAME#pattern}"`, where quoting starts afresh despite the outer double quotes.
    Pattern,
    /// In the pattern of `${NAME#pattern}` inside a here-document.
    HerePattern,
    /// Inside `"…"`.
    Double,
    /// In the `word` of `"${NAME-word}"`, inside double quotes.
    DoubleWord,
    /// Inside nested double quotes in the `word` of `"${NAME-word}"`.
    Inner,
    /// In the body of a here-document.
    Here,
    /// In the `word` of `${NAME-word}` in the body of a here-document.
    HereWord,
    /// Inside `$((…))`.
    Arithmetic,
}

impl Quoting {
    /// Returns true if glob patterns and single quotes have their special meaning, as they do outside quotes.
    pub(super) fn is_bare(self) -> bool {
        matches!(self, Self::Bare | Self::Pattern | Self::HerePattern)
    }

    /// Returns the quoting context for the `word` of a `${NAME-word}` that appears in this context.
    pub(super) fn of_word(self) -> Self {
        match self {
            Self::Bare | Self::Pattern | Self::HerePattern => self,
            Self::Double | Self::DoubleWord | Self::Inner | Self::Arithmetic => Self::DoubleWord,
            Self::Here | Self::HereWord => Self::HereWord,
        }
    }

    /// Returns the quoting context for the pattern of a `${NAME#pattern}` that appears in this context.
    pub(super) fn of_pattern(self) -> Self {
        match self {
            Self::Bare => Self::Bare,
            Self::Here | Self::HereWord | Self::HerePattern => Self::HerePattern,
            _ => Self::Pattern,
        }
    }

    /// Returns the quoting context inside double quotes that open in this context.
    fn of_double_quotes(self) -> Self {
        match self {
            Self::DoubleWord | Self::HereWord => Self::Inner,
            _ => Self::Double,
        }
    }

    /// Returns true if a backslash before `character` makes it literal, and is itself removed.
    fn escapes(self, character: char) -> bool {
        match character {
            '$' | '`' | '\\' => true,
            _ if self.is_bare() => true,
            '"' => self != Self::Here,
            '}' => matches!(self, Self::DoubleWord | Self::HereWord | Self::Inner),
            _ => false,
        }
    }
}

impl Parser<'_> {
    /// Parses the next piece of a word: a quoted string, an expansion, a run of letters and digits, or one other
    /// character. The caller must have checked that the next character does not end the enclosing construct.
    pub(super) fn piece(&mut self, quoting: Quoting, parts: &mut Vec<Part>) -> Result<()> {
        let Some(next) = self.reader.peek() else {
            return Ok(());
        };
        match next {
            '\\' => self.backslash(quoting, parts),
            '\'' if quoting.is_bare() => self.single_quotes(parts),
            '"' if quoting != Quoting::Here => {
                if quoting == Quoting::Arithmetic {
                    self.bash_only();
                }
                let quoted = self.double_quotes(quoting)?;
                parts.push(Part::DoubleQuoted(quoted));
                Ok(())
            }
            '$' => self.dollar(quoting, parts),
            '`' => self.backquotes(quoting, parts),
            _ if is_of_name(next) => {
                push_text(quoting, parts, self.reader.take_ascii(is_of_name));
                Ok(())
            }
            _ => {
                self.reader.next();
                push(quoting, parts, next);
                Ok(())
            }
        }
    }

    fn backslash(&mut self, quoting: Quoting, parts: &mut Vec<Part>) -> Result<()> {
        self.reader.next();
        let Some(next) = self.reader.rest().chars().next() else {
            self.differs("a backslash at the end of the script")?;
            push_quoted(parts, '\\');
            return Ok(());
        };
        if quoting.escapes(next) {
            if self.loses_backslashes && quoting == Quoting::Bare && !next.is_alphanumeric() {
                return Err(self.unread("a backslash outside of quotes in an array inside `$(…)`"));
            }
            self.reader.next_raw();
            push_quoted(parts, next);
            return Ok(());
        }
        if quoting == Quoting::Inner {
            self.differs("a backslash before a plain character in quotes inside quotes")?;
        }
        push_quoted(parts, '\\');
        Ok(())
    }

    fn single_quotes(&mut self, parts: &mut Vec<Part>) -> Result<()> {
        let line = self.reader.line();
        self.reader.next();
        let rest = self.reader.rest();
        let Some(length) = rest.find('\'') else {
            return Err(SyntaxError::wrong(line, "`'` without a second one"));
        };
        self.reader.skip_raw(length + 1);
        let text = rest.get(..length).unwrap_or_default();
        super::parts::push(parts, Part::Quoted(text.to_owned()));
        Ok(())
    }

    /// Parses `"…"`, starting at the opening quote.
    pub(super) fn double_quotes(&mut self, quoting: Quoting) -> Result<Vec<Part>> {
        let line = self.reader.line();
        self.reader.next();
        self.nested(|parser| {
            let mut parts = Vec::new();
            loop {
                match parser.reader.peek() {
                    None => return Err(SyntaxError::wrong(line, "`\"` without a second one")),
                    Some('"') => break,
                    Some(_) => parser.piece(quoting.of_double_quotes(), &mut parts)?,
                }
            }
            parser.reader.next();
            Ok(parts)
        })
    }
}

/// Appends a literal character to `parts`, as unquoted or quoted text according to `quoting`.
pub(super) fn push(quoting: Quoting, parts: &mut Vec<Part>, character: char) {
    push_text(quoting, parts, character.encode_utf8(&mut [0; 4]));
}

fn push_text(quoting: Quoting, parts: &mut Vec<Part>, literal: &str) {
    match (parts.last_mut(), quoting.is_bare()) {
        (Some(Part::Bare(text)), true) | (Some(Part::Quoted(text)), false) => text.push_str(literal),
        (_, true) => parts.push(Part::Bare(literal.to_owned())),
        (_, false) => parts.push(Part::Quoted(literal.to_owned())),
    }
}
