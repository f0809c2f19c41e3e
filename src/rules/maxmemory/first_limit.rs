//! The size of a server's first memory limit, for every command that advises one.

use super::derivation::Derivation;
use super::reserved::ReservedMemory;
use crate::workload::{Container, Workload};

/// `check --before` fails for a first limit below this size, because files don't show the size of the data. The
/// resource presets of Helm charts begin in that range.
pub(crate) const SMALLEST_FIRST_LIMIT: u64 = 256 << 20;
const SMALLEST_STEP: u64 = 32 << 20;
/// The end of the search for a limit, 1Pi. A server may report any size.
const HIGHEST_LIMIT: u64 = 1 << 50;

/// The amounts that a first memory limit must reach, in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct FirstLimit {
    /// The limit that the data, its peak or its master needs; 0 if nothing was measured.
    pub(crate) needed: u64,
    pub(crate) request: Option<u64>,
    pub(crate) default_memory: Option<u64>,
}

impl FirstLimit {
    pub(crate) fn for_server(server: &Container, needed: u64, default_memory: Option<u64>) -> Self {
        Self { needed, request: server.memory.request.as_ref().map(|request| request.bytes), default_memory }
    }

    pub(crate) fn bytes(self) -> u64 {
        self.at_least(SMALLEST_FIRST_LIMIT.max(self.default_memory.unwrap_or(0)))
    }

    /// Returns a size that the user chose, raised to the request and to what the data needs.
    pub(crate) fn at_least(self, chosen: u64) -> u64 {
        let chosen = chosen.max(self.request.unwrap_or(0));
        if self.needed <= chosen { chosen } else { round_up(self.needed) }
    }
}

/// Returns the lowest maxmemory of which the data takes at most 80% and the reserved memory half, and which holds the peak.
pub(crate) fn maxmemory_with_headroom(used: u64, peak: u64, reserved: ReservedMemory) -> u64 {
    used.saturating_add(used / 4).max(peak).max(reserved.lowest_maxmemory())
}

impl Derivation {
    /// Returns a multiple of 32Mi from which `server` gets at least this maxmemory.
    pub(crate) fn limit_that_derives(&self, workload: &Workload, server: &Container, maxmemory: u64) -> u64 {
        let mut limit = round_up_to(self.limit_for(maxmemory), SMALLEST_STEP);
        while limit < HIGHEST_LIMIT && self.maxmemory_for(workload, server, limit) < Some(maxmemory) {
            limit = round_up_to(limit + limit / 32, SMALLEST_STEP);
        }
        limit
    }
}

/// Rounds up by 32Mi or a sixteenth at most, so that the advice seldom changes while the data grows.
fn round_up(limit: u64) -> u64 {
    round_up_to(limit, (limit.min(HIGHEST_LIMIT).next_power_of_two() / 32).max(SMALLEST_STEP))
}

fn round_up_to(limit: u64, step: u64) -> u64 {
    limit.div_ceil(step).saturating_mul(step)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(needed: u64, request: u64, default_memory: u64) -> FirstLimit {
        FirstLimit { needed: needed << 20, request: Some(request << 20), default_memory: Some(default_memory << 20) }
    }

    #[test]
    fn the_largest_amount_decides() {
        let limits =
            [limit(70, 100, 128), limit(70, 100, 500), limit(70, 600, 500), limit(601, 600, 500), limit(9000, 0, 0)];
        assert_eq!(limits.map(|limit| limit.bytes() >> 20), [256, 500, 600, 608, 9216]);
        assert_eq!(FirstLimit { needed: u64::MAX, ..FirstLimit::default() }.bytes(), u64::MAX);
    }

    #[test]
    fn a_chosen_size_replaces_the_defaults_but_not_the_need() {
        assert_eq!(limit(70, 0, 512).at_least(100 << 20), 100 << 20);
        assert_eq!(limit(70, 0, 512).at_least(64 << 20), 96 << 20);
    }
}
