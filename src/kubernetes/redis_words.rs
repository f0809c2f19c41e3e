//! Words that tell a Redis from the text of an object, before any tree is built.

use std::sync::LazyLock;

use memchr::memmem;

/// No object that concerns us is without all of these.
const WORDS: [&str; 9] =
    ["redis", "spotahome", "valkey", "keydb", "sentinel", "6379", "maxmemory", "appendonly", "plimsoll.dev"];

/// Whether a Service may have an address outside the cluster, given its JSON. Its selector need not say that it leads to Redis.
pub(crate) fn may_be_external(service: &str) -> bool {
    [r#""LoadBalancer""#, r#""NodePort""#, r#""externalIPs""#].iter().any(|word| service.contains(word))
}

/// Returns true if an object may be Redis or Dragonfly, given its text.
pub(crate) fn may_concern_server(text: &[u8]) -> bool {
    may_concern_redis(text) || memmem::find(text, b"dragonfly").is_some()
}

/// Whether an object may concern Redis, given its text.
pub(crate) fn may_concern_redis(text: &[u8]) -> bool {
    static FINDERS: LazyLock<[memmem::Finder; WORDS.len()]> = LazyLock::new(|| WORDS.map(memmem::Finder::new));
    FINDERS.iter().any(|finder| finder.find(text).is_some())
}
