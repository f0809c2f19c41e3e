//! The floors of a first memory limit, and of any limit for measured data.

use super::reserved::ReservedMemory;
use crate::workload::Container;

/// `check --before` fails for a first limit below this size, because files don't show the size of the data. The
/// resource presets of Helm charts begin in that range.
pub(crate) const SMALLEST_FIRST_LIMIT: u64 = 256 << 20;

/// The amounts that a first memory limit must reach, in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct FirstLimit {
    pub(crate) request: Option<u64>,
    pub(crate) default_memory: Option<u64>,
}

impl FirstLimit {
    pub(crate) fn for_server(server: &Container, default_memory: Option<u64>) -> Self {
        Self { request: server.memory.request.as_ref().map(|request| request.bytes), default_memory }
    }

    pub(crate) fn bytes(self) -> u64 {
        self.at_least(SMALLEST_FIRST_LIMIT.max(self.default_memory.unwrap_or(0)))
    }

    /// Returns a size that the user chose, raised to the request.
    pub(crate) fn at_least(self, chosen: u64) -> u64 {
        chosen.max(self.request.unwrap_or(0))
    }
}

/// Returns the lowest maxmemory of which the data takes at most 80% and the reserved memory half, and which holds the peak.
pub(crate) fn maxmemory_with_headroom(used: u64, peak: u64, reserved: ReservedMemory) -> u64 {
    used.saturating_add(used / 4).max(peak).max(reserved.lowest_maxmemory())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn floors(request: u64, default_memory: u64) -> FirstLimit {
        FirstLimit { request: Some(request << 20), default_memory: Some(default_memory << 20) }
    }

    #[test]
    fn the_largest_amount_decides() {
        let limits = [floors(100, 128), floors(100, 500), floors(600, 500)];
        assert_eq!(limits.map(|limit| limit.bytes() >> 20), [256, 500, 600]);
    }

    #[test]
    fn a_chosen_size_replaces_the_defaults_but_not_the_request() {
        assert_eq!([100, 64].map(|chosen| floors(70, 512).at_least(chosen << 20) >> 20), [100, 70]);
    }
}
