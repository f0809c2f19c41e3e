//! Limits the number of concurrent reviews, in total and for each client IP address. No address may use all slots, so a
//! Pod that floods the webhook with reviews and their look-ups still leaves slots for the API server.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A fixed number of slots for concurrent reviews, with a count of the slots that each client IP address uses.
#[derive(Debug)]
pub(crate) struct ReviewLimiter {
    max_reviews: usize,
    reviews_by_address: Mutex<HashMap<IpAddr, usize>>,
}

/// The slot of one running review. Dropping the permit releases the slot.
#[derive(Debug)]
pub(crate) struct ReviewPermit<'a> {
    limiter: &'a ReviewLimiter,
    address: IpAddr,
}

impl ReviewLimiter {
    pub(crate) fn new(max_reviews: usize) -> Self {
        Self { max_reviews, reviews_by_address: Mutex::default() }
    }

    /// Takes a slot for a review. Returns `None` if all slots are in use, or if `address` already uses three quarters
    /// of them.
    pub(crate) fn try_acquire(&self, address: IpAddr) -> Option<ReviewPermit<'_>> {
        let mut reviews_by_address = self.lock();
        let total_reviews: usize = reviews_by_address.values().sum();
        let address_reviews = reviews_by_address.get(&address).copied().unwrap_or_default();
        if total_reviews >= self.max_reviews || address_reviews >= self.max_reviews.div_ceil(4) * 3 {
            return None;
        }
        reviews_by_address.insert(address, address_reviews + 1);
        Some(ReviewPermit { limiter: self, address })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<IpAddr, usize>> {
        self.reviews_by_address.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ReviewPermit<'_> {
    fn drop(&mut self) {
        let mut reviews_by_address = self.limiter.lock();
        let Some(address_reviews) = reviews_by_address.get_mut(&self.address) else { return };
        *address_reviews -= 1;
        if *address_reviews == 0 {
            reviews_by_address.remove(&self.address);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_cannot_use_all_review_slots() {
        let limiter = ReviewLimiter::new(8);
        let (pod, api_server) = (IpAddr::from([10, 0, 0, 7]), IpAddr::from([10, 0, 0, 1]));
        let mut pod_permits: Vec<_> = (0..100).filter_map(|_| limiter.try_acquire(pod)).collect();
        let api_server_permits: Vec<_> = (0..100).filter_map(|_| limiter.try_acquire(api_server)).collect();
        assert_eq!((pod_permits.len(), api_server_permits.len()), (6, 2));
        pod_permits.pop();
        assert!(limiter.try_acquire(api_server).is_some());
        drop((pod_permits, api_server_permits));
        assert!(limiter.lock().is_empty());
    }
}
