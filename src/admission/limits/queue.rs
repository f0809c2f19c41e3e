//! Limits the concurrent reviews of each namespace. A waiting review keeps its request body in memory and occupies a
//! review slot, and other namespaces need both.

use crate::cluster::{FairPermit, FairSemaphore};

/// The number of permits that all namespaces share. It equals the number of concurrent reviews that one API server may
/// request by default.
const TOTAL_PERMITS: usize = 192;
/// A review takes one permit for each chunk of this size in its request body.
const BODY_BYTES_PER_PERMIT: usize = 64 << 10;
/// The maximum number of permits for one review, so that the largest body still fits beside small bodies.
const MAX_PERMITS_PER_REVIEW: usize = 64;

/// The permits for concurrent reviews, shared fairly between namespaces.
#[derive(Debug)]
pub(crate) struct NamespaceQueues(FairSemaphore);

impl Default for NamespaceQueues {
    fn default() -> Self {
        Self(FairSemaphore::new(TOTAL_PERMITS, TOTAL_PERMITS))
    }
}

impl NamespaceQueues {
    /// Takes the permits for a review whose request body has `body_bytes`. Returns `None` if too few permits are free,
    /// or if the namespace already has at least as many permits as are still free. So a single namespace gets half of
    /// all permits, two get a third each, and some always remain for another namespace.
    pub(crate) fn try_acquire(&self, namespace: &str, body_bytes: usize) -> Option<FairPermit> {
        if self.0.has_namespace_taken_at_least_as_many_as_remain(namespace) {
            return None;
        }
        self.0.try_acquire(namespace, body_bytes.div_ceil(BODY_BYTES_PER_PERMIT).min(MAX_PERMITS_PER_REVIEW))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_busy_namespaces_leave_permits_for_another() {
        let queues = NamespaceQueues::default();
        let _permits: Vec<_> = (0..1000).map(|number| queues.try_acquire(&(number % 5).to_string(), 1)).collect();
        assert!(queues.try_acquire("0", 1).is_none() && queues.try_acquire("shop", 1).is_some());
    }
}
