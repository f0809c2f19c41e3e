//! The memory that reviews may take together. Each draws its part before a tree is built: no sender, however many reviews
//! or small values he sends, makes the process grow beyond it.

use tokio::time::{Instant, timeout_at};

use crate::cluster::{FairPermit, FairSemaphore};

/// The budget is counted in units of so many bytes.
const UNIT: usize = 1024;

/// The memory for the trees of all reviews under way. Those of one namespace get three quarters of it.
#[derive(Debug)]
pub(crate) struct MemoryBudget {
    room: FairSemaphore,
}

/// A part of the budget, given back when dropped.
pub(crate) type Claim = FairPermit;

/// Why there is no room for a review.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoRoom {
    /// Other reviews have it: later there may be.
    Now,
    /// It takes more than all reviews of a namespace may.
    Ever,
}

impl MemoryBudget {
    /// A budget of so many bytes.
    pub(crate) fn new(bytes: usize) -> Self {
        let units = bytes / UNIT;
        Self { room: FairSemaphore::new(units, units - units / 4) }
    }

    /// Whether one review may ever take so many bytes.
    pub(crate) fn holds(&self, bytes: usize) -> bool {
        bytes.div_ceil(UNIT) <= self.room.share()
    }

    /// Draws so many bytes if they are free now.
    pub(crate) fn try_claim(&self, namespace: &str, bytes: usize) -> Result<Claim, NoRoom> {
        if !self.holds(bytes) {
            return Err(NoRoom::Ever);
        }
        self.room.try_acquire(namespace, bytes.div_ceil(UNIT)).ok_or(NoRoom::Now)
    }

    /// Draws so many bytes, and waits for them until the deadline where others have them.
    pub(crate) async fn claim(&self, namespace: &str, bytes: usize, deadline: Instant) -> Result<Claim, NoRoom> {
        let claim = timeout_at(deadline, self.room.acquire(namespace, bytes.div_ceil(UNIT))).await;
        claim.map_err(|_| NoRoom::Now)?.ok_or(NoRoom::Ever)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn who_finds_no_room_waits_for_it_until_the_deadline() {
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
