//! The work budget of one admission review, which is shared by all objects that the review reads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// The most work for reading one object, in the units of [`Meter::work`](super::Meter::work). A start script that
/// polls Sentinels and peers for its master needs half of this.
pub(super) const MAX_WORK: usize = 9_000_000;
/// A review's budget, as a multiple of `MAX_WORK`. The review of a workload reads it again after each round of
/// look-ups. The review of a ConfigMap reads every workload that uses it, before and after the change.
const MAX_FULL_READS_PER_REVIEW: usize = 32;

/// The total work that one admission review may spend on reading objects. Clones share the same budget.
#[derive(Debug, Clone)]
pub struct Budget(Arc<RemainingWork>);

#[derive(Debug)]
struct RemainingWork {
    /// The work that the review may still spend. One unit is the time to examine one byte.
    work: AtomicUsize,
    is_spent: AtomicBool,
}

impl Default for Budget {
    fn default() -> Self {
        Self(Arc::new(RemainingWork {
            work: AtomicUsize::new(MAX_FULL_READS_PER_REVIEW * MAX_WORK),
            is_spent: AtomicBool::new(false),
        }))
    }
}

impl Budget {
    /// Cancels the budget, because the review's answer is no longer awaited. Objects that are being read are soon
    /// abandoned.
    pub(crate) fn end(&self) {
        self.0.is_spent.store(true, Ordering::Relaxed);
    }

    /// Returns true if the budget was cancelled, or if a charge exceeded the remaining work.
    #[must_use]
    pub(crate) fn is_spent(&self) -> bool {
        self.0.is_spent.load(Ordering::Relaxed)
    }

    /// Charges `work` to the budget, and returns false if the budget has run out.
    pub(super) fn try_charge_work(&self, work: usize) -> bool {
        let taken =
            self.0.work.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |remaining| remaining.checked_sub(work));
        if taken.is_err() {
            self.end();
        }
        !self.is_spent()
    }
}
