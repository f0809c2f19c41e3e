//! The arguments of a directive. A word that may be a password is stored, because a server would read it, but is never
//! printed.

use std::fmt;

use serde::{Serialize, Serializer};

use super::redacted::HIDDEN;

/// One argument of a directive, which is printed as `(redacted)` if it may be a password.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Word {
    bytes: Vec<u8>,
    secret: bool,
}

impl Word {
    pub(crate) fn new(bytes: Vec<u8>, secret: bool) -> Self {
        Self { bytes, secret }
    }

    /// Returns the word as text; `None` if it is a secret or not valid UTF-8.
    #[must_use]
    pub(crate) fn text(&self) -> Option<&str> {
        if self.secret { None } else { std::str::from_utf8(&self.bytes).ok() }
    }

    /// Returns the bytes of the word, even if it is a secret. Use them only for comparisons inside the `redis` module.
    pub(crate) fn unredacted_bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Display for Word {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.secret {
            formatter.write_str(HIDDEN)
        } else {
            formatter.write_str(&String::from_utf8_lossy(&self.bytes))
        }
    }
}

impl fmt::Debug for Word {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}", self.to_string())
    }
}

impl Serialize for Word {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_never_shown() {
        let word = Word::new(b"hunter2".to_vec(), true);
        assert_eq!(word.text(), None);
        assert_eq!(
            format!("{word} {word:?} {}", serde_json::to_string(&word).unwrap()),
            "(redacted) \"(redacted)\" \"(redacted)\""
        );
    }
}
