//! Finds the new name in a `rename-command` directive. That name acts as a password, unless it is empty.

pub(super) const RENAME: &str = "rename-command";

/// A scanner that finds the new name of `rename-command` in a line or a list of arguments.
#[derive(Default)]
pub(super) struct Renames {
    /// The number of words that remain before the new name; `None` outside a `rename-command` directive.
    left: Option<u8>,
    is_after_sentinel: bool,
}

impl Renames {
    /// Scans `text`, the next line or argument, and returns the byte offset of the first new command name in it.
    pub(super) fn find_new_name(&mut self, text: &str) -> Option<usize> {
        if text.is_empty() {
            self.left = None;
        }
        let (mut start, mut first_offset) = (0, None);
        for word in text.to_ascii_lowercase().split([' ', '\t', '\n', '\r', ',']) {
            if !word.is_empty() && self.is_new_name(word) {
                first_offset = first_offset.or(Some(start));
            }
            start += word.len() + 1;
        }
        first_offset
    }

    fn is_new_name(&mut self, word: &str) -> bool {
        let is_after_sentinel = std::mem::replace(&mut self.is_after_sentinel, word.ends_with("sentinel"));
        let is_name = self.left == Some(0) && !is_empty_name(word);
        self.left = match word.split_once(RENAME) {
            Some((_, rest)) if rest.starts_with('=') => Some(0),
            // In `sentinel rename-command`, the master's name comes before the command.
            Some(("", _)) if is_after_sentinel => Some(2),
            Some(_) => Some(1),
            None => self.left.and_then(|remaining| remaining.checked_sub(1)),
        };
        is_name
    }
}

/// Returns true for `""` and `''`, also with backslashes and a closing `;`, `]` or `)`.
fn is_empty_name(word: &str) -> bool {
    word.matches(['"', '\'']).count() >= 2 && word.chars().all(|letter| "\"'\\;])".contains(letter))
}
