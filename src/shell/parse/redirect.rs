//! Parses shell redirections, such as `>file` and `2>&1`.

use super::name::{can_start_variable_name, is_variable_name_char};
use super::{Parser, Result};
use crate::shell::syntax::{Redirect, RedirectKind, ShellWord, WordPart};

/// The text of a redirection operator, the constructor of its kind, and true if it redirects input.
type RedirectOperator = (&'static str, fn(ShellWord) -> RedirectKind, bool);

/// The redirection operators. An operator comes before any shorter one that it starts with.
const OPERATORS: [RedirectOperator; 7] = [
    ("<>", RedirectKind::ReadWrite, true),
    ("<&", RedirectKind::Duplicate, true),
    ("<", RedirectKind::Read, true),
    (">>", RedirectKind::Append, false),
    (">|", RedirectKind::Write, false),
    (">&", RedirectKind::Duplicate, false),
    (">", RedirectKind::Write, false),
];

/// The file descriptor that is written before a redirection operator, such as the `2` of `2>`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DescriptorPrefix {
    Nothing,
    /// A file descriptor number before a redirection operator, such as the `2` of `2>`, with its count of digits.
    Digits(usize),
    /// Bash's `{NAME}` before a redirection operator, as in `{fd}>file`, with its length in characters.
    Variable(usize),
}

impl Parser<'_> {
    /// Parses the next redirection; `None` if no redirection comes next.
    pub(super) fn try_parse_redirect(&mut self) -> Result<Option<Redirect>> {
        if self.reader.is_next("<path:") {
            return Err(self.unsupported_syntax_error("`<path:…>`, which argocd-vault-plugin fills in"));
        }
        if self.reader.is_next("&>") {
            return self.parse_stdout_and_stderr_redirect().map(Some);
        }
        let Some(prefix) = self.peek_descriptor_if_redirect_is_next() else {
            return Ok(None);
        };
        let descriptor = match prefix {
            DescriptorPrefix::Nothing => None,
            DescriptorPrefix::Digits(count) => {
                let digits: String = self.reader.lookahead().take(count).collect();
                // Bash treats a number that is too large for a file descriptor as an ordinary word.
                let Some(number) = digits.parse::<u32>().ok().filter(|number| i32::try_from(*number).is_ok()) else {
                    self.mark_current_line_bash_only();
                    return Ok(None);
                };
                if count > 1 {
                    self.mark_current_line_bash_only();
                }
                self.reader.skip_chars(count);
                Some(number)
            }
            DescriptorPrefix::Variable(count) => {
                self.mark_bash_only_and_fail_as_unsupported_in_bash("a redirection that sets a variable")?;
                self.reader.skip_chars(count);
                None
            }
        };
        let (kind, is_input) = self.parse_redirect_kind_and_is_input(prefix)?;
        let descriptor = match (&kind, descriptor) {
            (RedirectKind::Duplicate(_), None) => Some(u32::from(!is_input)),
            (_, descriptor) => descriptor,
        };
        Ok(Some(Redirect { descriptor, kind }))
    }

    /// Returns the descriptor prefix of the next redirection without consuming it; `None` if no redirection comes next.
    /// Bash's `<(` and `>(` are words, not redirections.
    fn peek_descriptor_if_redirect_is_next(&self) -> Option<DescriptorPrefix> {
        let mut ahead = self.reader.lookahead();
        let mut count = 0;
        let mut next = ahead.next();
        let mut prefix = DescriptorPrefix::Nothing;
        if next == Some('{') {
            count = 1;
            next = ahead.next();
            let is_name = next.is_some_and(can_start_variable_name);
            while next.is_some_and(is_variable_name_char) {
                count += 1;
                next = ahead.next();
            }
            if !is_name || next != Some('}') {
                return None;
            }
            prefix = DescriptorPrefix::Variable(count + 1);
            next = ahead.next();
        } else {
            while next.is_some_and(|next| next.is_ascii_digit()) {
                count += 1;
                prefix = DescriptorPrefix::Digits(count);
                next = ahead.next();
            }
        }
        let is_operator = matches!(next, Some('<' | '>')) && ahead.next() != Some('(');
        is_operator.then_some(prefix)
    }

    /// Parses a redirection operator and its target. The flag is true if the operator redirects input.
    fn parse_redirect_kind_and_is_input(&mut self, prefix: DescriptorPrefix) -> Result<(RedirectKind, bool)> {
        if self.reader.is_next("<<<") {
            self.mark_current_line_bash_only();
            self.reader.skip_chars(3);
            return Ok((RedirectKind::HereString(self.parse_redirect_target()?), true));
        }
        if self.reader.consume_if_next("<<-") {
            return Ok((self.parse_delimiter_and_queue_here_document(true)?, true));
        }
        if self.reader.consume_if_next("<<") {
            return Ok((self.parse_delimiter_and_queue_here_document(false)?, true));
        }
        for (operator, kind, is_input) in OPERATORS {
            if !self.reader.consume_if_next(operator) {
                continue;
            }
            let word = if operator.ends_with('&') {
                self.parse_duplicated_descriptor()?
            } else {
                self.parse_redirect_target()?
            };
            if operator == ">&" && prefix == DescriptorPrefix::Nothing && is_certainly_file_name(&word) {
                self.mark_current_line_bash_only();
                return Ok((RedirectKind::WriteBoth(word), false));
            }
            if operator.ends_with('&') && !is_single_digit_dash_or_expansion(&word) {
                self.mark_current_line_bash_only();
            }
            return Ok((kind(word), is_input));
        }
        Err(self.unexpected_token_error())
    }

    /// Parses the word after `<&` or `>&`. In `2>&1>file`, every shell but bash treats the `1` as part of the next
    /// redirection.
    fn parse_duplicated_descriptor(&mut self) -> Result<ShellWord> {
        self.skip_blanks_and_comment();
        if matches!(
            self.peek_descriptor_if_redirect_is_next(),
            Some(DescriptorPrefix::Digits(_) | DescriptorPrefix::Variable(_))
        ) {
            self.mark_current_line_bash_only();
        }
        self.parse_required_word()
    }

    /// Parses bash's `&>` and `&>>`, which redirect both standard output and standard error.
    fn parse_stdout_and_stderr_redirect(&mut self) -> Result<Redirect> {
        self.mark_current_line_bash_only();
        self.reader.consume_if_next("&>");
        let kind = if self.reader.consume_if_next(">") {
            RedirectKind::AppendBoth(self.parse_redirect_target()?)
        } else {
            RedirectKind::WriteBoth(self.parse_redirect_target()?)
        };
        Ok(Redirect { descriptor: None, kind })
    }

    /// Parses the word after a redirection operator, such as a file name.
    fn parse_redirect_target(&mut self) -> Result<ShellWord> {
        self.skip_blanks_and_comment();
        if matches!(
            self.peek_descriptor_if_redirect_is_next(),
            Some(DescriptorPrefix::Digits(_) | DescriptorPrefix::Variable(_))
        ) {
            return Err(self.unexpected_token_error());
        }
        let start = self.reader.offset();
        let word = self.parse_required_word()?;
        self.mark_or_reject_word_that_bash_splits_differently(&word, start)?;
        Ok(word)
    }
}

/// Returns true if the word after `>&` is certainly a file name, and not a file descriptor.
fn is_certainly_file_name(word: &ShellWord) -> bool {
    let has_expansions = word.parts.iter().any(|part| !matches!(part, WordPart::Bare(_) | WordPart::Quoted(_)));
    let is_descriptor = word.as_unquoted_literal().is_some_and(|text| {
        let number = text.strip_suffix('-').unwrap_or(text);
        text == "-" || !number.is_empty() && number.chars().all(|digit| digit.is_ascii_digit())
    });
    !has_expansions && !is_descriptor
}

/// Returns true if all shells parse `word` as the same file descriptor, or if the descriptor comes from an expansion.
fn is_single_digit_dash_or_expansion(word: &ShellWord) -> bool {
    match word.as_unquoted_literal() {
        Some(text) => text == "-" || text.len() == 1 && text.starts_with(|digit: char| digit.is_ascii_digit()),
        None => matches!(word.parts.as_slice(), [WordPart::Parameter(_) | WordPart::DoubleQuoted(_)]),
    }
}
