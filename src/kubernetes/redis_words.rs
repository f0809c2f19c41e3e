//! Cheap substring tests that filter objects by their JSON text, before the text is parsed.

use std::sync::LazyLock;

use memchr::memmem;

/// Every object that is relevant to Redis contains at least one of these substrings.
const WORDS: [&str; 9] =
    ["redis", "spotahome", "valkey", "keydb", "sentinel", "6379", "maxmemory", "appendonly", "plimsoll.dev"];

/// Returns true if a Service may have an address outside the cluster. Such a Service may lead to Redis even if its text
/// never mentions Redis.
pub(crate) fn may_be_external(service_json: &str) -> bool {
    [r#""LoadBalancer""#, r#""NodePort""#, r#""externalIPs""#].iter().any(|word| service_json.contains(word))
}

/// Returns true if an object's text contains a keyword of Redis or Dragonfly.
pub(crate) fn may_concern_server(object_text: &[u8]) -> bool {
    may_concern_redis(object_text) || memmem::find(object_text, b"dragonfly").is_some()
}

/// Returns true if an object's text contains a keyword of Redis, such as `redis` or `6379`.
pub(crate) fn may_concern_redis(object_text: &[u8]) -> bool {
    static FINDERS: LazyLock<[memmem::Finder; WORDS.len()]> = LazyLock::new(|| WORDS.map(memmem::Finder::new));
    FINDERS.iter().any(|finder| finder.find(object_text).is_some())
}
