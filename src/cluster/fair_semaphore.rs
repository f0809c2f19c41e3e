//! A semaphore that keeps one namespace from taking all permits.
//!
//! All tenants reach the webhook through one API server. With a single queue, the busiest tenant would decide how long
//! the others wait. So a request waits for its namespace's share first, and only then in the common queue.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore of which each namespace may take only a share. Within a namespace, waiters are served in order.
#[derive(Debug)]
pub(crate) struct FairSemaphore {
    all: Arc<Semaphore>,
    permits_per_namespace: usize,
    /// A semaphore for each namespace that has permits or waits for them.
    shares: Mutex<HashMap<String, Weak<Semaphore>>>,
}

/// Permits of a `FairSemaphore`, which are released on drop.
#[derive(Debug)]
pub(crate) struct FairPermit {
    _global: OwnedSemaphorePermit,
    _namespace: OwnedSemaphorePermit,
}

impl FairSemaphore {
    /// Creates a semaphore with `total_permits`, of which one namespace may take `permits_per_namespace`.
    pub(crate) fn new(total_permits: usize, permits_per_namespace: usize) -> Self {
        let permits = total_permits.min(Semaphore::MAX_PERMITS);
        let permits_per_namespace = permits_per_namespace.min(permits);
        Self { all: Arc::new(Semaphore::new(permits)), permits_per_namespace, shares: Mutex::default() }
    }

    /// Returns the maximum number of permits that one namespace may take.
    pub(crate) fn max_permits_per_namespace(&self) -> usize {
        self.permits_per_namespace
    }

    /// Waits for permits. Returns `None` at once if `permits` exceeds the limit of one namespace.
    pub(crate) async fn acquire_unless_above_namespace_limit(
        &self,
        namespace: &str,
        permits: usize,
    ) -> Option<FairPermit> {
        if permits > self.permits_per_namespace {
            return None;
        }
        let permits = u32::try_from(permits).ok()?;
        let namespace_permit =
            self.get_or_create_namespace_semaphore(namespace).acquire_many_owned(permits).await.ok()?;
        let global_permit = Arc::clone(&self.all).acquire_many_owned(permits).await.ok()?;
        Some(FairPermit { _global: global_permit, _namespace: namespace_permit })
    }

    /// Takes `permits` permits for `namespace` without waiting; `None` if too few are free, in the namespace's share or
    /// overall.
    pub(crate) fn try_acquire(&self, namespace: &str, permits: usize) -> Option<FairPermit> {
        let permits = u32::try_from(permits).ok()?;
        let namespace_permit =
            self.get_or_create_namespace_semaphore(namespace).try_acquire_many_owned(permits).ok()?;
        let global_permit = Arc::clone(&self.all).try_acquire_many_owned(permits).ok()?;
        Some(FairPermit { _global: global_permit, _namespace: namespace_permit })
    }

    /// Returns true if `namespace` has taken at least as many permits as remain free in the whole semaphore.
    pub(crate) fn has_namespace_taken_at_least_as_many_as_remain(&self, namespace: &str) -> bool {
        self.permits_per_namespace - self.get_or_create_namespace_semaphore(namespace).available_permits()
            >= self.all.available_permits()
    }

    fn get_or_create_namespace_semaphore(&self, namespace: &str) -> Arc<Semaphore> {
        let mut shares = self.shares.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(share) = shares.get(namespace).and_then(Weak::upgrade) {
            return share;
        }
        shares.retain(|_, share| share.strong_count() > 0);
        let share = Arc::new(Semaphore::new(self.permits_per_namespace));
        shares.insert(namespace.to_owned(), Arc::downgrade(&share));
        share
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn waiting_namespace_does_not_block_another() {
        let semaphore = FairSemaphore::new(4, 3);
        let first = semaphore.try_acquire("greedy", 3).unwrap();
        let mut waiting = pin!(semaphore.acquire_unless_above_namespace_limit("greedy", 3));
        assert!(waiting.as_mut().now_or_never().is_none());
        let _other = semaphore.acquire_unless_above_namespace_limit("shop", 1).now_or_never().flatten().unwrap();
        assert!(semaphore.try_acquire("third", 1).is_none(), "all are taken");
        drop(first);
        assert!(waiting.now_or_never().flatten().is_some());
    }

    #[test]
    fn request_above_the_namespace_limit_fails_at_once() {
        assert!(matches!(
            FairSemaphore::new(4, 3).acquire_unless_above_namespace_limit("shop", 4).now_or_never(),
            Some(None)
        ));
    }

    #[test]
    fn idle_namespaces_are_forgotten() {
        let semaphore = FairSemaphore::new(4, 3);
        for number in 0..100 {
            semaphore.try_acquire(&number.to_string(), 1).unwrap();
        }
        assert_eq!(semaphore.shares.lock().unwrap().len(), 1);
    }
}
