//! Permits of which no namespace gets all.
//!
//! All tenants reach the webhook through one API server. With one queue for all, whoever sends most decides how long the others
//! wait. So a namespace waits for its own share first, and only then with the others.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore of which each namespace holds at most a share. Within a namespace, who asks first is served first.
#[derive(Debug)]
pub(crate) struct FairSemaphore {
    all: Arc<Semaphore>,
    share: usize,
    /// The shares of the namespaces that hold permits or wait for some.
    shares: Mutex<HashMap<String, Weak<Semaphore>>>,
}

/// Permits, given back when dropped.
#[derive(Debug)]
pub(crate) struct FairPermit {
    _of_all: OwnedSemaphorePermit,
    _of_share: OwnedSemaphorePermit,
}

impl FairSemaphore {
    /// Has `permits` in all, and `share` of them for one namespace.
    pub(crate) fn new(permits: usize, share: usize) -> Self {
        let permits = permits.min(Semaphore::MAX_PERMITS);
        Self { all: Arc::new(Semaphore::new(permits)), share: share.min(permits), shares: Mutex::default() }
    }

    /// The most permits that one namespace holds.
    pub(crate) fn share(&self) -> usize {
        self.share
    }

    /// Waits for permits. Returns `None` at once if they are more than a share.
    pub(crate) async fn acquire(&self, namespace: &str, permits: usize) -> Option<FairPermit> {
        let permits = u32::try_from(permits).ok().filter(|_| permits <= self.share)?;
        let of_share = self.find_share(namespace).acquire_many_owned(permits).await.ok()?;
        let of_all = Arc::clone(&self.all).acquire_many_owned(permits).await.ok()?;
        Some(FairPermit { _of_all: of_all, _of_share: of_share })
    }

    /// Takes permits if they are free now.
    pub(crate) fn try_acquire(&self, namespace: &str, permits: usize) -> Option<FairPermit> {
        let permits = u32::try_from(permits).ok()?;
        let of_share = self.find_share(namespace).try_acquire_many_owned(permits).ok()?;
        let of_all = Arc::clone(&self.all).try_acquire_many_owned(permits).ok()?;
        Some(FairPermit { _of_all: of_all, _of_share: of_share })
    }

    /// Whether a namespace holds at least as many permits as are left for all.
    pub(crate) fn is_crowded_by(&self, namespace: &str) -> bool {
        self.share - self.find_share(namespace).available_permits() >= self.all.available_permits()
    }

    fn find_share(&self, namespace: &str) -> Arc<Semaphore> {
        let mut shares = self.shares.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(share) = shares.get(namespace).and_then(Weak::upgrade) {
            return share;
        }
        shares.retain(|_, share| share.strong_count() > 0);
        let share = Arc::new(Semaphore::new(self.share));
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
    fn a_namespace_that_waits_holds_up_no_other() {
        let semaphore = FairSemaphore::new(4, 3);
        let first = semaphore.try_acquire("greedy", 3).unwrap();
        let mut waiting = pin!(semaphore.acquire("greedy", 3));
        assert!(waiting.as_mut().now_or_never().is_none());
        let _other = semaphore.acquire("shop", 1).now_or_never().flatten().unwrap();
        assert!(semaphore.try_acquire("third", 1).is_none(), "all are taken");
        drop(first);
        assert!(waiting.now_or_never().flatten().is_some());
    }

    #[test]
    fn nobody_waits_for_more_than_a_share() {
        assert!(matches!(FairSemaphore::new(4, 3).acquire("shop", 4).now_or_never(), Some(None)));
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
