//! Parses shell words.

use super::name::{ends_word, is_of_name};
use super::parts::push_bare;
use super::quotes::Quoting;
use super::{Parser, Result};
use crate::shell::syntax::{Part, Word};

/// The extra syntax that a word may contain, depending on where the word appears.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    Plain,
    /// Extended glob patterns, such as `@(a|b)`.
    Pattern,
    /// The parentheses and `|` of a regular expression.
    Expression,
}

impl Parser<'_> {
    /// Returns true if a word comes next in the input.
    pub(super) fn is_at_word(&mut self) -> bool {
        self.reader.peek().is_some_and(|next| !ends_word(next)) || self.is_at_process()
    }

    /// Returns true if bash's process substitution, `<(` or `>(`, comes next in the input.
    fn is_at_process(&self) -> bool {
        self.reader.is_at("<(") || self.reader.is_at(">(")
    }

    /// Parses the next word; the result is empty if no word comes next.
    pub(super) fn word(&mut self) -> Result<Word> {
        self.styled_word(Style::Plain)
    }

    /// Parses the next word; returns a syntax error if no word comes next.
    pub(super) fn needed_word(&mut self) -> Result<Word> {
        if self.is_at_word() { self.word() } else { Err(self.unexpected()) }
    }

    /// Parses a word that undergoes field splitting, such as a command's argument.
    pub(super) fn split_word(&mut self) -> Result<Word> {
        let start = self.reader.at();
        let word = self.word()?;
        self.check_fields(&word, start)?;
        Ok(word)
    }

    /// Flags a word that bash splits into other fields than other shells do: bash expands braces, and does not split a
    /// word that contains a literal `$`.
    pub(super) fn check_fields(&mut self, word: &Word, start_offset: usize) -> Result<()> {
        if has_braces(word) {
            self.bash_only();
            if adds_letters(self.reader.since(start_offset)) {
                self.differs("`$NAME` in a word with braces, to which bash may add letters")?;
            }
        }
        let has_expansion = word.parts.iter().any(|part| matches!(part, Part::Parameter(_) | Part::Substitution(_)));
        if has_expansion && word.parts.iter().any(|part| matches!(part, Part::Bare(text) if text.contains('$'))) {
            self.differs("a plain dollar in a word with expansions, which bash does not split then")?;
        }
        Ok(())
    }

    pub(super) fn styled_word(&mut self, syntax: Style) -> Result<Word> {
        self.grow(super::WORD)?;
        // Most words are a single part.
        let mut parts = Vec::with_capacity(1);
        self.rest_of_word(syntax, &mut parts)?;
        Ok(Word { parts })
    }

    /// Parses the rest of a word whose beginning, `prefix` (such as `NAME[`), `index` and `]`, has already been read.
    pub(super) fn word_behind_brackets(&mut self, prefix: &str, index: Word) -> Result<Word> {
        let mut parts = vec![Part::Bare(prefix.to_owned())];
        for part in index.parts {
            super::parts::push(&mut parts, part);
        }
        push_bare(&mut parts, ']');
        self.rest_of_word(Style::Plain, &mut parts)?;
        Ok(Word { parts })
    }

    fn rest_of_word(&mut self, syntax: Style, parts: &mut Vec<Part>) -> Result<()> {
        let has_patterns = syntax == Style::Pattern || self.has_extended_patterns;
        while let Some(next) = self.reader.peek() {
            match next {
                '(' if syntax == Style::Expression => self.in_parentheses(parts)?,
                '|' if syntax == Style::Expression => {
                    push_bare(parts, next);
                    self.reader.next();
                }
                '?' | '*' | '+' | '@' | '!' if has_patterns && self.reader.look(1) == Some('(') => {
                    self.bash_only();
                    push_bare(parts, next);
                    self.reader.next();
                    self.in_parentheses(parts)?;
                }
                '<' | '>' if self.is_at_process() => self.process(parts)?,
                next if ends_word(next) => break,
                _ => self.piece(Quoting::Bare, parts)?,
            }
        }
        Ok(())
    }

    /// Parses a parenthesized group of a glob pattern or regular expression, inside which no character ends the word.
    fn in_parentheses(&mut self, parts: &mut Vec<Part>) -> Result<()> {
        let line = self.reader.line();
        self.nested(|parser| {
            push_bare(parts, '(');
            parser.reader.eat("(");
            loop {
                match parser.reader.peek() {
                    None => return Err(super::SyntaxError::wrong(line, "`(` of a pattern without `)`")),
                    Some(')') => break,
                    Some('(') => parser.in_parentheses(parts)?,
                    Some(_) => parser.piece(Quoting::Bare, parts)?,
                }
            }
            push_bare(parts, ')');
            parser.reader.next();
            Ok(())
        })
    }

    /// Parses bash's process substitution, `<(…)` or `>(…)`.
    pub(super) fn process(&mut self, parts: &mut Vec<Part>) -> Result<()> {
        self.bash_only();
        self.reader.next();
        let list = self.substituted_list()?;
        parts.push(Part::Process(list));
        Ok(())
    }
}

/// Returns true if bash may expand braces in `word` to several words. False positives are possible.
pub(super) fn has_braces(word: &Word) -> bool {
    let mut is_open = false;
    let mut is_list = false;
    for part in &word.parts {
        let Part::Bare(text) = part else {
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
fn adds_letters(word_source: &str) -> bool {
    let has_name_after_brace = word_source.split('}').skip(1).any(|rest| rest.starts_with(is_of_name));
    word_source.split('$').skip(1).any(|rest| {
        let after_name = rest.trim_start_matches(is_of_name);
        let has_name = after_name.len() < rest.len();
        has_name && (after_name.starts_with('{') || has_name_after_brace && after_name.starts_with([',', '}']))
    })
}
