//! The reviews under way, by the address that sent them. No address takes all places: a Pod that floods the webhook, and
//! its look-ups with it, leaves some to the API server.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Places for reviews, and who has them.
#[derive(Debug)]
pub(crate) struct Callers {
    places: usize,
    taken: Mutex<HashMap<IpAddr, usize>>,
}

/// A review under way; its place is given back when this is dropped.
#[derive(Debug)]
pub(crate) struct UnderWay<'a> {
    callers: &'a Callers,
    address: IpAddr,
}

impl Callers {
    pub(crate) fn new(places: usize) -> Self {
        Self { places, taken: Mutex::default() }
    }

    /// A place for a review; nothing where all are taken, or where this address has three of four.
    pub(crate) fn begin(&self, address: IpAddr) -> Option<UnderWay<'_>> {
        let mut taken = self.lock();
        let all: usize = taken.values().sum();
        let own = taken.get(&address).copied().unwrap_or_default();
        if all >= self.places || own >= self.places.div_ceil(4) * 3 {
            return None;
        }
        taken.insert(address, own + 1);
        Some(UnderWay { callers: self, address })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<IpAddr, usize>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        let mut taken = self.callers.lock();
        let Some(own) = taken.get_mut(&self.address) else { return };
        *own -= 1;
        if *own == 0 {
            taken.remove(&self.address);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_leaves_places_to_others() {
        let callers = Callers::new(8);
        let (pod, api_server) = (IpAddr::from([10, 0, 0, 7]), IpAddr::from([10, 0, 0, 1]));
        let mut of_pod: Vec<_> = (0..100).filter_map(|_| callers.begin(pod)).collect();
        let honest: Vec<_> = (0..100).filter_map(|_| callers.begin(api_server)).collect();
        assert_eq!((of_pod.len(), honest.len()), (6, 2));
        of_pod.pop();
        assert!(callers.begin(api_server).is_some());
        drop((of_pod, honest));
        assert!(callers.lock().is_empty());
    }
}
