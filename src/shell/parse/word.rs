//! Parses shell words.

use super::name::{is_variable_name_char, is_word_delimiter};
use super::parts::push_unquoted_char;
use super::quotes::QuotingContext;
use super::{Parser, Result};
use crate::shell::syntax::{ShellWord, WordPart};

/// The extra syntax that a word may contain, depending on where the word appears.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WordSyntax {
    Plain,
    /// The word may contain extended glob patterns, such as `@(a|b)`.
    ExtendedGlob,
    /// The word is the regular expression after `=~`, and may contain unquoted parentheses and `|`.
    Regex,
}

impl Parser<'_> {
    /// Returns true if a word comes next in the input.
    pub(super) fn is_at_word(&mut self) -> bool {
        self.reader.peek_char().is_some_and(|next| !is_word_delimiter(next)) || self.is_at_process_substitution()
    }

    /// Returns true if bash's process substitution, `<(` or `>(`, comes next in the input.
    fn is_at_process_substitution(&self) -> bool {
        self.reader.is_next("<(") || self.reader.is_next(">(")
    }

    /// Parses the next word; the result is empty if no word comes next.
    pub(super) fn parse_word(&mut self) -> Result<ShellWord> {
        self.parse_word_with_syntax(WordSyntax::Plain)
    }

    /// Parses the next word; returns a syntax error if no word comes next.
    pub(super) fn parse_required_word(&mut self) -> Result<ShellWord> {
        if self.is_at_word() { self.parse_word() } else { Err(self.unexpected_token_error()) }
    }

    /// Parses a word that undergoes field splitting, such as a command's argument.
    pub(super) fn parse_word_subject_to_splitting(&mut self) -> Result<ShellWord> {
        let start = self.reader.offset();
        let word = self.parse_word()?;
        self.mark_or_reject_word_that_bash_splits_differently(&word, start)?;
        Ok(word)
    }

    /// Marks the line as bash-only if bash splits `word` into other fields than other shells do: bash expands braces,
    /// and does not split a word that contains a literal `$`. Fails if the script runs in bash and that behaviour is
    /// not implemented.
    pub(super) fn mark_or_reject_word_that_bash_splits_differently(
        &mut self,
        word: &ShellWord,
        start_offset: usize,
    ) -> Result<()> {
        if may_have_brace_expansion(word) {
            self.mark_current_line_bash_only();
            if braces_may_extend_variable_name(self.reader.text_since(start_offset)) {
                self.mark_bash_only_and_fail_as_unsupported_in_bash(
                    "`$NAME` in a word with braces, to which bash may add letters",
                )?;
            }
        }
        let has_expansion =
            word.parts.iter().any(|part| matches!(part, WordPart::Parameter(_) | WordPart::Substitution(_)));
        if has_expansion && word.parts.iter().any(|part| matches!(part, WordPart::Bare(text) if text.contains('$'))) {
            self.mark_bash_only_and_fail_as_unsupported_in_bash(
                "a plain dollar in a word with expansions, which bash does not split then",
            )?;
        }
        Ok(())
    }

    pub(super) fn parse_word_with_syntax(&mut self, syntax: WordSyntax) -> Result<ShellWord> {
        self.charge_bytes_to_syntax_tree_limit(super::WORD_NODE_BYTES)?;
        // Most words are a single part.
        let mut parts = Vec::with_capacity(1);
        self.parse_rest_of_word(syntax, &mut parts)?;
        Ok(ShellWord { parts })
    }

    /// Parses the rest of a word whose beginning, `prefix` (such as `NAME[`), `index` and `]`, has already been read.
    pub(super) fn parse_rest_of_word_after_subscript(&mut self, prefix: &str, index: ShellWord) -> Result<ShellWord> {
        let mut parts = vec![WordPart::Bare(prefix.to_owned())];
        for part in index.parts {
            super::parts::push_merging_literals(&mut parts, part);
        }
        push_unquoted_char(&mut parts, ']');
        self.parse_rest_of_word(WordSyntax::Plain, &mut parts)?;
        Ok(ShellWord { parts })
    }

    fn parse_rest_of_word(&mut self, syntax: WordSyntax, parts: &mut Vec<WordPart>) -> Result<()> {
        let has_patterns = syntax == WordSyntax::ExtendedGlob || self.has_extended_patterns;
        while let Some(next) = self.reader.peek_char() {
            match next {
                '(' if syntax == WordSyntax::Regex => self.parse_parenthesized_pattern(parts)?,
                '|' if syntax == WordSyntax::Regex => {
                    push_unquoted_char(parts, next);
                    self.reader.next_char();
                }
                '?' | '*' | '+' | '@' | '!' if has_patterns && self.reader.peek_nth_char(1) == Some('(') => {
                    self.mark_current_line_bash_only();
                    push_unquoted_char(parts, next);
                    self.reader.next_char();
                    self.parse_parenthesized_pattern(parts)?;
                }
                '<' | '>' if self.is_at_process_substitution() => self.parse_process_substitution(parts)?,
                next if is_word_delimiter(next) => break,
                _ => self.parse_next_word_part(QuotingContext::Bare, parts)?,
            }
        }
        Ok(())
    }

    /// Parses a parenthesized group of a glob pattern or regular expression, inside which no character ends the word.
    fn parse_parenthesized_pattern(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        let line = self.reader.line_number();
        self.parse_with_depth_limit(|parser| {
            push_unquoted_char(parts, '(');
            parser.reader.consume_if_next("(");
            loop {
                match parser.reader.peek_char() {
                    None => return Err(super::ShellSyntaxError::invalid_syntax(line, "`(` of a pattern without `)`")),
                    Some(')') => break,
                    Some('(') => parser.parse_parenthesized_pattern(parts)?,
                    Some(_) => parser.parse_next_word_part(QuotingContext::Bare, parts)?,
                }
            }
            push_unquoted_char(parts, ')');
            parser.reader.next_char();
            Ok(())
        })
    }

    /// Parses bash's process substitution, `<(…)` or `>(…)`.
    pub(super) fn parse_process_substitution(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        self.mark_current_line_bash_only();
        self.reader.next_char();
        let list = self.parse_substitution_body()?;
        parts.push(WordPart::Process(list));
        Ok(())
    }
}

/// Returns true if bash may expand braces in `word` to several words. False positives are possible.
pub(super) fn may_have_brace_expansion(word: &ShellWord) -> bool {
    let mut is_open = false;
    let mut is_list = false;
    for part in &word.parts {
        let WordPart::Bare(text) = part else {
            continue;
        };
        let mut before = None;
        for character in text.chars() {
            match character {
                '{' => is_open = true,
                ',' => is_list |= is_open,
                '.' => is_list |= is_open && before == Some('.'),
                '}' if is_list => return true,
                _ => {}
            }
            before = Some(character);
        }
    }
    false
}

/// Returns true if brace expansion may append characters to a `$NAME`. Bash expands braces first, so `$x{a,b}` becomes
/// `$xa $xb`.
fn braces_may_extend_variable_name(word_source: &str) -> bool {
    let has_name_after_brace = word_source.split('}').skip(1).any(|rest| rest.starts_with(is_variable_name_char));
    word_source.split('$').skip(1).any(|rest| {
        let after_name = rest.trim_start_matches(is_variable_name_char);
        let has_name = after_name.len() < rest.len();
        has_name && (after_name.starts_with('{') || has_name_after_brace && after_name.starts_with([',', '}']))
    })
}
