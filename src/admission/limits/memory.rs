//! The memory budget that all reviews share. Each review reserves memory before it parses its objects. So no client can
//! grow the process beyond the budget, either with many reviews or with many small JSON values.

use tokio::time::{Instant, timeout_at};

use crate::cluster::{FairPermit, FairSemaphore};

/// The number of bytes that one semaphore permit represents.
const BYTES_PER_PERMIT: usize = 1024;

/// The memory for the parsed JSON objects of all running reviews. One namespace may use at most three quarters of it.
#[derive(Debug)]
pub(crate) struct MemoryBudget {
    permits: FairSemaphore,
}

/// A reservation of memory from the `MemoryBudget`. Dropping the permit releases the memory.
pub(crate) type MemoryPermit = FairPermit;

/// The reason why memory could not be reserved for a review.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReserveError {
    /// Other reviews are using the memory, so a retry may succeed.
    Busy,
    /// The review needs more memory than a whole namespace may use, so a retry can't succeed.
    TooLarge,
}

impl MemoryBudget {
    /// Creates a budget with a total size of `bytes`.
    pub(crate) fn new(bytes: usize) -> Self {
        let permits = bytes / BYTES_PER_PERMIT;
        Self { permits: FairSemaphore::new(permits, permits - permits / 4) }
    }

    /// Returns true if `bytes` is within the share of the budget that one namespace may use, regardless of current use.
    pub(crate) fn fits_namespace_limit(&self, bytes: usize) -> bool {
        bytes.div_ceil(BYTES_PER_PERMIT) <= self.permits.max_permits_per_namespace()
    }

    /// Reserves `bytes` for `namespace` without waiting. Fails if that much memory is not free.
    pub(crate) fn try_reserve(&self, namespace: &str, bytes: usize) -> Result<MemoryPermit, ReserveError> {
        if !self.fits_namespace_limit(bytes) {
            return Err(ReserveError::TooLarge);
        }
        self.permits.try_acquire(namespace, bytes.div_ceil(BYTES_PER_PERMIT)).ok_or(ReserveError::Busy)
    }

    /// Reserves `bytes` for `namespace`. If other reviews are using the memory, waits until `deadline` at the latest.
    pub(crate) async fn reserve(
        &self,
        namespace: &str,
        bytes: usize,
        deadline: Instant,
    ) -> Result<MemoryPermit, ReserveError> {
        let acquired = timeout_at(
            deadline,
            self.permits.acquire_unless_above_namespace_limit(namespace, bytes.div_ceil(BYTES_PER_PERMIT)),
        )
        .await;
        acquired.map_err(|_| ReserveError::Busy)?.ok_or(ReserveError::TooLarge)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reservation_waits_for_free_memory_until_the_deadline() {
        let budget = MemoryBudget::new(100 * BYTES_PER_PERMIT);
        let soon = Instant::now() + Duration::from_secs(1);
        let first = budget.reserve("a", 70 * BYTES_PER_PERMIT, soon).await.unwrap();
        assert_eq!(budget.reserve("a", 6 * BYTES_PER_PERMIT, soon).await.unwrap_err(), ReserveError::Busy);
        assert!(budget.reserve("b", 30 * BYTES_PER_PERMIT, soon).await.is_ok(), "the rest is for other namespaces");
        drop(first);
        assert!(budget.reserve("a", 75 * BYTES_PER_PERMIT, soon).await.is_ok());
        assert_eq!(budget.reserve("a", 75 * BYTES_PER_PERMIT + 1, soon).await.unwrap_err(), ReserveError::TooLarge);
        assert_eq!(budget.reserve("a", usize::MAX, soon).await.unwrap_err(), ReserveError::TooLarge);
    }
}
