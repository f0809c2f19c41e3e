//! The annotation with the directives that the webhook has given an operator's Pod for its start.

use serde_json::Value;

use crate::kubernetes::string_in_map;
use crate::redis::Bytes;

/// Its value is in the syntax of redis.conf, and begins with the maxmemory.
pub(crate) const START_ANNOTATION: &str = "plimsoll.dev/start-conf";

/// Returns the maxmemory, in bytes, that the webhook has given a Pod for its start.
pub(crate) fn read_start_maxmemory(pod: &Value) -> Option<u64> {
    let first_line = string_in_map(pod, "/metadata/annotations", START_ANNOTATION)?.lines().next()?;
    Some(Bytes::parse(first_line.strip_prefix("maxmemory ")?.as_bytes()).ok()?.0)
}
