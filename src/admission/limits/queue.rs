//! The reviews that one namespace may have under way. Those that wait keep their bodies and their places, and other namespaces
//! need both.

use crate::cluster::{FairPermit, FairSemaphore};

/// As many as one API server may ask for reviews at once.
const PLACES: usize = 192;
/// A review takes a place for so many bytes of its body.
const BYTES_OF_PLACE: usize = 64 << 10;
/// The most places of one review: the largest body has to fit beside small ones.
const MAX_OF_REVIEW: usize = 64;

/// The places of all namespaces.
#[derive(Debug)]
pub(crate) struct NamespaceQueues(FairSemaphore);

impl Default for NamespaceQueues {
    fn default() -> Self {
        Self(FairSemaphore::new(PLACES, PLACES))
    }
}

impl NamespaceQueues {
    /// Takes places for a review with a body of so many bytes. Returns `None` if the namespace has as many as are left:
    /// one alone gets half of all, two a third each, and some are always left for the next.
    pub(crate) fn enter(&self, namespace: &str, bytes: usize) -> Option<FairPermit> {
        if self.0.is_crowded_by(namespace) {
            return None;
        }
        self.0.try_acquire(namespace, bytes.div_ceil(BYTES_OF_PLACE).min(MAX_OF_REVIEW))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_namespaces_leave_places_too() {
        let queues = NamespaceQueues::default();
        let _taken: Vec<_> = (0..1000).map(|number| queues.enter(&(number % 5).to_string(), 1)).collect();
        assert!(queues.enter("0", 1).is_none() && queues.enter("shop", 1).is_some());
    }
}
