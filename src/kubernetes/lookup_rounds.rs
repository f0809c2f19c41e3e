//! Limits the rounds of look-ups for one evaluation. Several are needed, because a fetched object may refer to others.

use super::lookup::Lookup;
use super::snapshot::Snapshot;

/// The maximum rounds of look-ups in one evaluation. Three rounds fetch a workload, then the objects that it refers to,
/// then the objects that those refer to.
const MAX_ROUNDS: usize = 3;

/// The number of look-up rounds that an evaluation may still make. Every door fetches the look-ups of a round together.
#[derive(Debug)]
pub(crate) struct LookupRounds {
    remaining: usize,
}

impl Default for LookupRounds {
    fn default() -> Self {
        Self { remaining: MAX_ROUNDS }
    }
}

impl LookupRounds {
    /// Starts a round, and returns the `wanted` look-ups that `snapshot` has no result for. If the result is empty,
    /// nothing is missing or no round remains, and the evaluation uses what it has.
    pub(crate) fn spend_round_and_return_unfetched_lookups(
        &mut self,
        mut wanted: Vec<Lookup>,
        snapshot: &Snapshot,
    ) -> Vec<Lookup> {
        wanted.retain(|lookup| !snapshot.holds(lookup));
        if wanted.is_empty() || self.remaining == 0 {
            return Vec::new();
        }
        self.remaining -= 1;
        wanted
    }
}
