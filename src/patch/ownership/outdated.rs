//! Renews a revision that has `maxmemory-clients`, or lacks the default save points.
//!
//! The exceptions are an update in place, and a rollback out of an unfinished rollout. The revision's Pods still run
//! then, and any other Pod template would replace them.

use super::mark::{Key, Mark};
use super::resubmitted::revert_owned_values;
use super::rollout::{Rollout, roll_out};
use crate::patch::fixpoint::add_and_record_directive;
use crate::redis::MAXMEMORY_CLIENTS;
use crate::workload::Workload;

impl Rollout {
    /// Gives up each owned `maxmemory-clients`. `received` is the model of the request's object.
    pub(crate) fn drop_outdated_values(&mut self, received: &Workload) {
        self.remove_values(|key| key.path == MAXMEMORY_CLIENTS);
        // Only `kubectl rollout undo` leaves owned arguments here. They are written again, and the save points with them.
        let lacks_save_points = received.servers().any(|server| {
            server
                .config
                .as_ref()
                .is_some_and(|config| config.files.is_empty() && config.may_have_dropped_save_points())
        });
        if lacks_save_points && self.mark.entries.values().any(|entry| entry.via.is_some()) {
            let Self { object, mark, .. } = roll_out(&self.object, self.carried.clone());
            (self.object, self.mark) = (object, mark);
        }
    }

    /// Makes the object agree with [`Rollout::running_revision`] in those two values. `model` is the object's.
    pub(crate) fn match_running_revision(&mut self, model: &Workload) {
        let Some(revision) = self.running_revision.take() else { return };
        let mut added = self.mark.clone();
        added.entries.retain(|key, entry| entry.is_default_save_points() && !revision.entries.contains_key(key));
        self.remove_values(|key| added.entries.contains_key(key));
        for (key, entry) in revision.entries.iter().filter(|(key, _)| key.path == MAXMEMORY_CLIENTS) {
            let Some(value) = entry.set.as_str() else { continue };
            if add_and_record_directive((&mut self.object, &mut self.mark), model, key, value, None) == Ok(true) {
                self.mark.entries.insert(key.clone(), entry.clone());
            }
        }
    }

    fn remove_values(&mut self, is_removed: impl Fn(&Key) -> bool) {
        let removed = Mark { entries: self.mark.entries.extract_if(.., |key, _| is_removed(key)).collect() };
        if !removed.entries.is_empty() {
            let mut all = self.mark.clone();
            all.entries.extend(removed.entries.clone());
            revert_owned_values(&mut self.object, &all, &removed);
        }
        self.release_ownership(is_removed);
    }
}
