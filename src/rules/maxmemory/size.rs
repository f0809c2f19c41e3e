//! Formats and parses amounts of memory in the notations of Kubernetes (`768Mi`) and Redis (`768mb`).

use crate::redis::Bytes;
use crate::workload::Container;

const MIB: u64 = 1 << 20;

/// The name of the `maxmemory` directive.
pub(crate) const MAXMEMORY: &str = "maxmemory";

/// Formats `bytes` as an exact Kubernetes quantity: in `Mi` if that is a whole number, or else in bytes.
pub(crate) fn format_quantity(bytes: u64) -> String {
    if bytes > 0 && bytes.is_multiple_of(MIB) { format!("{}Mi", bytes / MIB) } else { bytes.to_string() }
}

/// Formats `bytes` as a Kubernetes quantity in `Mi`, rounded up.
pub(crate) fn format_mi_rounded_up(bytes: u64) -> String {
    format!("{}Mi", bytes.div_ceil(MIB))
}

/// Formats `bytes` in Redis's unit `mb`, rounded up.
pub(crate) fn format_mb_rounded_up(bytes: u64) -> String {
    format!("{}mb", bytes.div_ceil(MIB))
}

/// Formats `bytes` as an exact size for redis.conf: in `mb` or else `kb` if that is a whole number, or else in bytes.
pub(crate) fn format_redis_size(bytes: u64) -> String {
    Bytes(bytes).to_string()
}

/// Formats a server's maxmemory as its configuration spells it, for messages.
pub(crate) fn format_maxmemory_as_configured(server: &Container, bytes: u64) -> String {
    let written = server.config.as_ref().and_then(|config| config.find_user_spelling_of_maxmemory(bytes));
    written.map_or_else(|| format_redis_size(bytes), str::to_owned)
}

/// Parses a size in redis.conf notation, such as `768mb`, into bytes; `None` if redis-server would refuse it.
pub(crate) fn parse_redis_size(text: &str) -> Option<u64> {
    Bytes::parse(text.as_bytes()).ok().map(|bytes| bytes.0)
}

#[cfg(test)]
mod tests {
    #[test]
    fn writes_whole_mebibytes_or_bytes() {
        assert_eq!(super::format_quantity(1 << 30), "1024Mi");
        assert_eq!(super::format_quantity(1000), "1000");
        assert_eq!(super::format_mi_rounded_up(1_500_000_000), "1431Mi");
        assert_eq!(super::format_redis_size(0), "0");
        assert_eq!(super::format_redis_size(3 << 20), "3mb");
        assert_eq!(super::parse_redis_size("3mb"), Some(3 << 20));
        assert_eq!(super::parse_redis_size("3Mi"), None);
    }
}
