//! Parses shell redirections, such as `>file` and `2>&1`.

use super::name::{begins_name, is_of_name};
use super::{Parser, Result};
use crate::shell::syntax::{Part, Redirect, RedirectKind, Word};

/// The text of a redirection operator, the constructor of its kind, and true if it redirects input.
type Operator = (&'static str, fn(Word) -> RedirectKind, bool);

/// The redirection operators. An operator comes before any shorter one that it starts with.
const OPERATORS: [Operator; 7] = [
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
enum Before {
    Nothing,
    /// A number with this many digits.
    Digits(usize),
    /// Bash's `{NAME}`, with its length in characters.
    Variable(usize),
}

impl Parser<'_> {
    /// Parses the next redirection; `None` if no redirection comes next.
    pub(super) fn redirect(&mut self) -> Result<Option<Redirect>> {
        if self.reader.is_at("<path:") {
            return Err(self.unread("`<path:…>`, which argocd-vault-plugin fills in"));
        }
        if self.reader.is_at("&>") {
            return self.redirect_both().map(Some);
        }
        let Some(prefix) = self.before_operator() else {
            return Ok(None);
        };
        let descriptor = match prefix {
            Before::Nothing => None,
            Before::Digits(count) => {
                let digits: String = self.reader.ahead().take(count).collect();
                // Bash treats a number that is too large for a file descriptor as an ordinary word.
                let Some(number) = digits.parse::<u32>().ok().filter(|number| i32::try_from(*number).is_ok()) else {
                    self.bash_only();
                    return Ok(None);
                };
                if count > 1 {
                    self.bash_only();
                }
                self.reader.skip(count);
                Some(number)
            }
            Before::Variable(count) => {
                self.differs("a redirection that sets a variable")?;
                self.reader.skip(count);
                None
            }
        };
        let (kind, is_input) = self.redirect_kind(prefix)?;
        let descriptor = match (&kind, descriptor) {
            (RedirectKind::Duplicate(_), None) => Some(u32::from(!is_input)),
            (_, descriptor) => descriptor,
        };
        Ok(Some(Redirect { descriptor, kind }))
    }

    /// Returns the descriptor prefix of the next redirection without consuming it; `None` if no redirection comes next.
    /// Bash's `<(` and `>(` are words, not redirections.
    fn before_operator(&self) -> Option<Before> {
        let mut ahead = self.reader.ahead();
        let mut count = 0;
        let mut next = ahead.next();
        let mut prefix = Before::Nothing;
        if next == Some('{') {
            count = 1;
            next = ahead.next();
            let is_name = next.is_some_and(begins_name);
            while next.is_some_and(is_of_name) {
                count += 1;
                next = ahead.next();
            }
            if !is_name || next != Some('}') {
                return None;
            }
            prefix = Before::Variable(count + 1);
            next = ahead.next();
        } else {
            while next.is_some_and(|next| next.is_ascii_digit()) {
                count += 1;
                prefix = Before::Digits(count);
                next = ahead.next();
            }
        }
        let is_operator = matches!(next, Some('<' | '>')) && ahead.next() != Some('(');
        is_operator.then_some(prefix)
    }

    /// Parses a redirection operator and its target. The flag is true if the operator redirects input.
    fn redirect_kind(&mut self, prefix: Before) -> Result<(RedirectKind, bool)> {
        if self.reader.is_at("<<<") {
            self.bash_only();
            self.reader.skip(3);
            return Ok((RedirectKind::HereString(self.target()?), true));
        }
        if self.reader.eat("<<-") {
            return Ok((self.here(true)?, true));
        }
        if self.reader.eat("<<") {
            return Ok((self.here(false)?, true));
        }
        for (operator, kind, is_input) in OPERATORS {
            if !self.reader.eat(operator) {
                continue;
            }
            let word = if operator.ends_with('&') { self.copied()? } else { self.target()? };
            if operator == ">&" && prefix == Before::Nothing && names_file(&word) {
                self.bash_only();
                return Ok((RedirectKind::WriteBoth(word), false));
            }
            if operator.ends_with('&') && !is_plain_descriptor(&word) {
                self.bash_only();
            }
            return Ok((kind(word), is_input));
        }
        Err(self.unexpected())
    }

    /// Parses the word after `<&` or `>&`. In `2>&1>file`, every shell but bash treats the `1` as part of the next
    /// redirection.
    fn copied(&mut self) -> Result<Word> {
        self.blanks();
        if matches!(self.before_operator(), Some(Before::Digits(_) | Before::Variable(_))) {
            self.bash_only();
        }
        self.needed_word()
    }

    /// Parses bash's `&>` and `&>>`, which redirect both standard output and standard error.
    fn redirect_both(&mut self) -> Result<Redirect> {
        self.bash_only();
        self.reader.eat("&>");
        let kind = if self.reader.eat(">") {
            RedirectKind::AppendBoth(self.target()?)
        } else {
            RedirectKind::WriteBoth(self.target()?)
        };
        Ok(Redirect { descriptor: None, kind })
    }

    /// Parses the word after a redirection operator, such as a file name.
    fn target(&mut self) -> Result<Word> {
        self.blanks();
        if matches!(self.before_operator(), Some(Before::Digits(_) | Before::Variable(_))) {
            return Err(self.unexpected());
        }
        let start = self.reader.at();
        let word = self.needed_word()?;
        self.check_fields(&word, start)?;
        Ok(word)
    }
}

/// Returns true if the word after `>&` is certainly a file name, and not a file descriptor.
fn names_file(word: &Word) -> bool {
    let has_expansions = word.parts.iter().any(|part| !matches!(part, Part::Bare(_) | Part::Quoted(_)));
    let is_descriptor = word.bare().is_some_and(|text| {
        let number = text.strip_suffix('-').unwrap_or(text);
        text == "-" || !number.is_empty() && number.chars().all(|digit| digit.is_ascii_digit())
    });
    !has_expansions && !is_descriptor
}

/// Returns true if all shells parse `word` as the same file descriptor, or if the descriptor comes from an expansion.
fn is_plain_descriptor(word: &Word) -> bool {
    match word.bare() {
        Some(text) => text == "-" || text.len() == 1 && text.starts_with(|digit: char| digit.is_ascii_digit()),
        None => matches!(word.parts.as_slice(), [Part::Parameter(_) | Part::DoubleQuoted(_)]),
    }
}
