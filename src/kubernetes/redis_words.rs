//! Cheap substring tests that filter objects by their JSON text, before the text is parsed.

use std::sync::LazyLock;

use memchr::memmem;
use serde_json::Value;

use crate::kubernetes::{array_at, text_at};

/// Every object that is relevant to Redis contains at least one of these substrings.
const REDIS_KEYWORDS: [&str; 10] = [
    "redis",
    "spotahome",
    "valkey",
    "keydb",
    "sentinel",
    "6379",
    "maxmemory",
    "appendonly",
    "AOF_ENABLED",
    "plimsoll.dev",
];

/// Returns true if a Service may have an address outside the cluster. Such a Service may lead to Redis even if its text
/// never mentions Redis.
pub(crate) fn may_be_exposed_outside_cluster(service_json: &str) -> bool {
    [r#""LoadBalancer""#, r#""NodePort""#, r#""externalIPs""#].iter().any(|word| service_json.contains(word))
}

/// Returns true if an object's text contains a keyword of Redis or Dragonfly.
pub(crate) fn has_redis_or_dragonfly_keyword(object_text: &[u8]) -> bool {
    has_redis_keyword(object_text) || memmem::find(object_text, b"dragonfly").is_some()
}

/// Returns true if an object's text contains a keyword of Redis, such as `redis` or `6379`.
pub(crate) fn has_redis_keyword(object_text: &[u8]) -> bool {
    static FINDERS: LazyLock<[memmem::Finder; REDIS_KEYWORDS.len()]> =
        LazyLock::new(|| REDIS_KEYWORDS.map(memmem::Finder::new));
    FINDERS.iter().any(|finder| finder.find(object_text).is_some())
}

/// Returns true if the name or the image of one of a workload's containers has a word of Redis.
pub(crate) fn has_container_named_after_redis(workload: &Value) -> bool {
    let containers = array_at(workload, "/spec/template/spec/containers");
    containers
        .iter()
        .any(|container| ["/name", "/image"].iter().any(|at| has_redis_keyword(text_at(container, at).as_bytes())))
}

/// Returns true if a Service has port 16379, the Redis Cluster bus.
pub(crate) fn has_cluster_bus_port(service: &Value) -> bool {
    array_at(service, "/spec/ports").iter().any(|port| port["port"] == 16379)
}
