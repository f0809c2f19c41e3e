//! Replaces owned values with the user's originals.

use super::mark::Key;
use super::resubmitted::revert_owned_values;
use super::rollout::{MEMORY_REQUEST_PATH, Rollout};
use crate::patch::{container_path, edit};

impl Rollout {
    /// Restores the user's original for each owned value that replaced one. `roll_out` has already removed the values
    /// that Plimsoll added.
    pub(crate) fn restore_users_replaced_values(&mut self) {
        let mark = std::mem::take(&mut self.mark);
        revert_owned_values(&mut self.object, &mark, &mark);
    }

    /// Stops owning the values for which `is_released` returns true, so that they are not written again.
    pub(crate) fn release_ownership(&mut self, is_released: impl Fn(&Key) -> bool) {
        self.carried.entries.retain(|key, _| !is_released(key));
        self.waiting.entries.retain(|key, _| !is_released(key));
    }

    /// Returns a copy of this rollout with the user's original memory requests instead of the owned requests; `None` if
    /// there is no such request to restore.
    #[must_use]
    pub(crate) fn with_users_original_requests(&self) -> Option<Self> {
        let (mut object, mut mark) = (self.object.clone(), self.mark.clone());
        mark.entries.retain(|key: &Key, entry| {
            // A request that counts as owned only because it equals its limit may be the user's new value, so it stays.
            let is_certain = self.carried.entries.get(key).is_some_and(|stored_entry| stored_entry.set == entry.set);
            let Some(was) = entry.was.as_ref().filter(|_| key.path == MEMORY_REQUEST_PATH && is_certain) else {
                return true;
            };
            let at = container_path::pointer_for_mark_key(&object, key);
            at.is_none_or(|at| edit::set(&mut object, &at, was.clone()).is_err())
        });
        let is_any_restored = mark.entries.len() < self.mark.entries.len();
        is_any_restored.then(|| Self {
            object,
            carried: self.carried.clone(),
            waiting: self.waiting.clone(),
            mark,
            running_revision: self.running_revision.clone(),
        })
    }
}
