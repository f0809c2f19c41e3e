//! The memory budget that all reviews share. Each review reserves memory before it parses its objects. So no client can
//! grow the process beyond the budget, either with many reviews or with many small JSON values.

use tokio::time::{Instant, timeout_at};

use crate::cluster::{FairPermit, FairSemaphore};

/// The number of bytes that one semaphore permit represents.
const UNIT: usize = 1024;

/// The memory for the parsed JSON objects of all running reviews. One namespace may use at most three quarters of it.
#[derive(Debug)]
pub(crate) struct MemoryBudget {
    room: FairSemaphore,
}

/// A reservation of memory from the `MemoryBudget`. Dropping the permit releases the memory.
pub(crate) type Claim = FairPermit;

/// The reason why memory could not be reserved for a review.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoRoom {
    /// Other reviews are using the memory, so a retry may succeed.
    Now,
    /// The review needs more memory than a whole namespace may use, so a retry can't succeed.
    Ever,
}

impl MemoryBudget {
    /// Creates a budget with a total size of `bytes`.
    pub(crate) fn new(bytes: usize) -> Self {
        let permits = bytes / UNIT;
        Self { room: FairSemaphore::new(permits, permits - permits / 4) }
    }

    /// Returns true if `bytes` is within the share of the budget that one namespace may use, regardless of current use.
    pub(crate) fn holds(&self, bytes: usize) -> bool {
        bytes.div_ceil(UNIT) <= self.room.share()
    }

    /// Reserves `bytes` for `namespace` without waiting. Fails if that much memory is not free.
    pub(crate) fn try_claim(&self, namespace: &str, bytes: usize) -> Result<Claim, NoRoom> {
        if !self.holds(bytes) {
            return Err(NoRoom::Ever);
        }
        self.room.try_acquire(namespace, bytes.div_ceil(UNIT)).ok_or(NoRoom::Now)
    }

    /// Reserves `bytes` for `namespace`. If other reviews are using the memory, waits until `deadline` at the latest.
    pub(crate) async fn claim(&self, namespace: &str, bytes: usize, deadline: Instant) -> Result<Claim, NoRoom> {
        let acquired = timeout_at(deadline, self.room.acquire(namespace, bytes.div_ceil(UNIT))).await;
        acquired.map_err(|_| NoRoom::Now)?.ok_or(NoRoom::Ever)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reservation_waits_for_free_memory_until_the_deadline() {
        let budget = MemoryBudget::new(100 * UNIT);
        let soon = Instant::now() + Duration::from_secs(1);
        let first = budget.claim("a", 70 * UNIT, soon).await.unwrap();
        assert_eq!(budget.claim("a", 6 * UNIT, soon).await.unwrap_err(), NoRoom::Now);
        assert!(budget.claim("b", 30 * UNIT, soon).await.is_ok(), "the rest is for other namespaces");
        drop(first);
        assert!(budget.claim("a", 75 * UNIT, soon).await.is_ok());
        assert_eq!(budget.claim("a", 75 * UNIT + 1, soon).await.unwrap_err(), NoRoom::Ever);
        assert_eq!(budget.claim("a", usize::MAX, soon).await.unwrap_err(), NoRoom::Ever);
    }
}
