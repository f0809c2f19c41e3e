//! Replaces owned values with the user's originals.

use super::mark::Key;
use super::resubmitted::take_out;
use super::rollout::{REQUEST, Rollout};
use crate::patch::{container_path, edit};

impl Rollout {
    /// Takes out the owned values that replaced the user's. Those that were added are out already.
    pub(crate) fn return_replaced(&mut self) {
        let mark = std::mem::take(&mut self.mark);
        take_out(&mut self.object, &mark, &mark);
    }

    /// Gives up the claim to some values, so that they are not written again.
    pub(crate) fn release(&mut self, is_released: impl Fn(&Key) -> bool) {
        self.carried.entries.retain(|key, _| !is_released(key));
        self.waiting.entries.retain(|key, _| !is_released(key));
    }

    /// The same rollout with the user's memory requests instead of the owned ones; `None` if none was owned.
    #[must_use]
    pub(crate) fn with_requests_returned(&self) -> Option<Self> {
        let (mut object, mut mark) = (self.object.clone(), self.mark.clone());
        mark.entries.retain(|key: &Key, entry| {
            // A request that only looks owned because it equals its limit may be what the user writes now.
            let is_certain = self.carried.entries.get(key).is_some_and(|carried| carried.set == entry.set);
            let Some(was) = entry.was.as_ref().filter(|_| key.path == REQUEST && is_certain) else { return true };
            let at = container_path::of_key(&object, key);
            at.is_none_or(|at| edit::set(&mut object, &at, was.clone()).is_err())
        });
        let is_returned = mark.entries.len() < self.mark.entries.len();
        is_returned.then(|| Self { object, carried: self.carried.clone(), waiting: self.waiting.clone(), mark })
    }
}
