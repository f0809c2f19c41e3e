//! Finds the new name in a `rename-command` directive. That name acts as a password, unless it is empty.

pub(super) const RENAME: &str = "rename-command";

/// A scanner that finds the new name of `rename-command` in a line or a list of arguments.
#[derive(Default)]
pub(super) struct RenameCommandScanner {
    /// The number of words that the scanner must still skip to reach the command's new name; `None` outside a
    /// `rename-command` directive.
    words_before_new_name: Option<u8>,
    is_after_sentinel: bool,
}

impl RenameCommandScanner {
    /// Scans `text`, the next line or argument, and returns the byte offset of the first new name that a
    /// `rename-command` gives to a command; `None` if `text` has no such name.
    pub(super) fn scan_for_offset_of_new_command_name(&mut self, text: &str) -> Option<usize> {
        if text.is_empty() {
            self.words_before_new_name = None;
        }
        let (mut start, mut first_offset) = (0, None);
        for word in text.to_ascii_lowercase().split([' ', '\t', '\n', '\r', ',']) {
            if !word.is_empty() && self.consume_word_and_check_if_new_command_name(word) {
                first_offset = first_offset.or(Some(start));
            }
            start += word.len() + 1;
        }
        first_offset
    }

    fn consume_word_and_check_if_new_command_name(&mut self, word: &str) -> bool {
        let is_after_sentinel = std::mem::replace(&mut self.is_after_sentinel, word.ends_with("sentinel"));
        let is_name = self.words_before_new_name == Some(0) && !is_quoted_empty_string(word);
        self.words_before_new_name = match word.split_once(RENAME) {
            Some((_, rest)) if rest.starts_with('=') => Some(0),
            // In `sentinel rename-command MASTER COMMAND NEW`, two words come before the new name.
            Some(("", _)) if is_after_sentinel => Some(2),
            Some(_) => Some(1),
            None => self.words_before_new_name.and_then(|remaining| remaining.checked_sub(1)),
        };
        is_name
    }
}

/// Returns true for `""` and `''`, also with backslashes and a closing `;`, `]` or `)`.
fn is_quoted_empty_string(word: &str) -> bool {
    word.matches(['"', '\'']).count() >= 2 && word.chars().all(|letter| "\"'\\;])".contains(letter))
}
