//! Words that tell a Redis from the text of an object, before any tree is built.

use memchr::memmem;

/// No object that concerns us is without all of these.
const WORDS: [&str; 9] =
    ["redis", "spotahome", "valkey", "keydb", "sentinel", "6379", "maxmemory", "appendonly", "plimsoll.dev"];

/// Whether an object may concern us, given its text.
pub(crate) fn may_concern_redis(text: &[u8]) -> bool {
    WORDS.iter().any(|word| memmem::find(text, word.as_bytes()).is_some())
}
