//! Recognises variable names, reserved words and the characters that end a word.

use super::Parser;

/// The words that are reserved at the start of a command. Only bash has `[[`, `function`, `time`, `coproc` and
/// `select`.
const RESERVED: [&str; 22] = [
    "!", "{", "}", "[[", "]]", "case", "coproc", "do", "done", "elif", "else", "esac", "fi", "for", "function", "if",
    "in", "select", "then", "time", "until", "while",
];

/// Returns true if `character` ends an unquoted word.
pub(super) fn ends_word(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\n' | ';' | '&' | '|' | '<' | '>' | '(' | ')')
}

pub(super) fn begins_name(character: char) -> bool {
    character.is_ascii_alphabetic() || character == '_'
}

pub(super) fn is_of_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

pub(super) fn is_variable_name(text: &str) -> bool {
    text.starts_with(begins_name) && text.chars().all(is_of_name)
}

impl Parser<'_> {
    /// Consumes and returns the next variable name; an empty string if no name comes next.
    pub(super) fn name(&mut self) -> String {
        let mut name = String::new();
        if !self.reader.peek().is_some_and(begins_name) {
            return name;
        }
        while self.reader.peek().is_some_and(is_of_name) {
            name.push_str(self.reader.take_ascii(is_of_name));
        }
        name
    }

    /// Returns the reserved word that comes next, without consuming it. The caller must treat it as an ordinary word if
    /// no command can begin here.
    pub(super) fn reserved(&self) -> Option<&'static str> {
        let first = self.reader.look(0)?;
        let mut candidates = RESERVED.into_iter().filter(|word| word.starts_with([first]));
        candidates.find(|word| self.reader.is_at(word) && self.reader.look(word.len()).is_none_or(ends_word))
    }

    /// Consumes the reserved word `word` if it comes next, and returns true if it did.
    pub(super) fn eat_reserved(&mut self, word: &str) -> bool {
        self.reserved() == Some(word) && self.reader.eat(word)
    }
}
