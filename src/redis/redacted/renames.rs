//! The new name in `rename-command`. It acts as a password, unless it is empty.

pub(super) const RENAME: &str = "rename-command";

/// Follows the words of a line, or of a list of arguments.
#[derive(Default)]
pub(super) struct Renames {
    /// The number of words before the new name; `None` outside the directive.
    left: Option<u8>,
    is_after_sentinel: bool,
}

impl Renames {
    /// Reads the next text, and returns where the first new name in it starts.
    pub(super) fn find_new_name(&mut self, text: &str) -> Option<usize> {
        if text.is_empty() {
            self.left = None;
        }
        let (mut start, mut found) = (0, None);
        for word in text.to_ascii_lowercase().split([' ', '\t', '\n', '\r', ',']) {
            if !word.is_empty() && self.is_new_name(word) {
                found = found.or(Some(start));
            }
            start += word.len() + 1;
        }
        found
    }

    fn is_new_name(&mut self, word: &str) -> bool {
        let is_after_sentinel = std::mem::replace(&mut self.is_after_sentinel, word.ends_with("sentinel"));
        let is_name = self.left == Some(0) && !is_empty_name(word);
        self.left = match word.split_once(RENAME) {
            Some((_, rest)) if rest.starts_with('=') => Some(0),
            // Sentinel's directive names the master first.
            Some(("", _)) if is_after_sentinel => Some(2),
            Some(_) => Some(1),
            None => self.left.and_then(|left| left.checked_sub(1)),
        };
        is_name
    }
}

/// Returns true for `""` and `''`, also with the escapes and the closing signs of a script or list.
fn is_empty_name(word: &str) -> bool {
    word.matches(['"', '\'']).count() >= 2 && word.chars().all(|letter| "\"'\\;])".contains(letter))
}
