//! Recognises variable names, reserved words and the characters that end a word.

use super::Parser;

/// The words that are reserved at the start of a command. Only bash has `[[`, `function`, `time`, `coproc` and
/// `select`.
const RESERVED_WORDS: [&str; 22] = [
    "!", "{", "}", "[[", "]]", "case", "coproc", "do", "done", "elif", "else", "esac", "fi", "for", "function", "if",
    "in", "select", "then", "time", "until", "while",
];

/// Returns true if `character` ends an unquoted word.
pub(super) fn is_word_delimiter(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\n' | ';' | '&' | '|' | '<' | '>' | '(' | ')')
}

pub(super) fn can_start_variable_name(character: char) -> bool {
    character.is_ascii_alphabetic() || character == '_'
}

pub(super) fn is_variable_name_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

pub(super) fn is_variable_name(text: &str) -> bool {
    text.starts_with(can_start_variable_name) && text.chars().all(is_variable_name_char)
}

impl Parser<'_> {
    /// Consumes and returns the next variable name; an empty string if no name comes next.
    pub(super) fn parse_variable_name(&mut self) -> String {
        let mut name = String::new();
        if !self.reader.peek_char().is_some_and(can_start_variable_name) {
            return name;
        }
        while self.reader.peek_char().is_some_and(is_variable_name_char) {
            name.push_str(self.reader.take_ascii_while(is_variable_name_char));
        }
        name
    }

    /// Returns the reserved word that comes next, without consuming it. The caller must treat it as an ordinary word if
    /// no command can begin here.
    pub(super) fn peek_reserved_word(&self) -> Option<&'static str> {
        let first = self.reader.peek_nth_char(0)?;
        let mut candidates = RESERVED_WORDS.into_iter().filter(|word| word.starts_with([first]));
        candidates.find(|word| {
            self.reader.is_next(word) && self.reader.peek_nth_char(word.len()).is_none_or(is_word_delimiter)
        })
    }

    /// Consumes the reserved word `word` if it comes next, and returns true if it did.
    pub(super) fn consume_reserved_word_if_next(&mut self, word: &str) -> bool {
        self.peek_reserved_word() == Some(word) && self.reader.consume_if_next(word)
    }
}
