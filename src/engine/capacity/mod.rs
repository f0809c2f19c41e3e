//! Checks that a namespace and the nodes have room for the memory that a fix adds to a workload's Pods. A Pod that the API server
//! refuses, or that stays Pending, is a lost replica, so such a fix is withheld and the user sees the numbers.

pub(super) mod default_limit;
pub(super) mod lookups;
pub(super) mod namespace;
mod nodes;
mod running;
pub(super) mod scheduling;
pub(super) mod shortage;

use std::sync::Arc;

use serde_json::Value;

use self::namespace::Namespace;
use super::assess::assessment::Assessment;
use super::assess::assessor::{Assessor, Room};
use super::assess::hold::Hold;
use super::resource::{Part, Resource};
use crate::kubernetes::ObjectRef;
use crate::patch;
use crate::patch::ownership::{REQUEST, Rollout};
use crate::rules::Edit;
use crate::workload::Workload;

/// The paths of a container's memory fields.
const MEMORY: [&str; 2] = ["/resources/requests/memory", "/resources/limits/memory"];

impl Assessor<'_, '_> {
    /// Withholds the fixes of `object` that do not fit its namespace. Fixes that would not be applied are flagged too,
    /// if the capacity is known: applying them by hand would also lose a Pod.
    pub(crate) fn check_room(&self, found: &mut [Assessment], object: &Value, workload: &Workload) {
        if !found.iter().any(wants_more_memory) {
            return;
        }
        let Some(namespace) = self.read_namespace(object) else { return };
        let mut held = object.clone();
        for one in found.iter_mut().filter(|one| wants_more_memory(one)) {
            let is_applied = one.is_allowed(self.policies);
            let mut fixed = held.clone();
            let is_left = !is_applied && namespace.unseen.is_some();
            if is_left || patch::apply_fix(&mut fixed, Some(workload), &one.violation) != Ok(true) {
                continue;
            }
            if let Some(why) = namespace.refusal(&held, &fixed) {
                one.hold(Hold::NoRoom(why));
            } else if is_applied {
                held = fixed;
            }
        }
    }

    /// Restores the user's requests if the raised ones no longer fit the namespace or the nodes, or if an autoscaler
    /// sets them. If that is unknown, nothing changes.
    pub(crate) fn return_requests(&self, rollout: &mut Rollout, model: &Arc<Workload>) {
        let part = Part::plain(Arc::clone(model));
        let resource = Resource { object: &rollout.object, parts: &[] };
        let mut raised = rollout.mark.entries.keys().filter(|key| key.path == REQUEST);
        if raised.any(|key| self.is_unschedulable(resource, &part, &key.container))
            && let Some(returned) = rollout.with_requests_returned()
        {
            *rollout = returned;
        }
        let Some(namespace) = self.read_namespace(&rollout.object) else {
            return;
        };
        let Some(returned) = rollout.with_requests_returned().filter(|_| namespace.unseen.is_none()) else { return };
        if namespace.refusal(&returned.object, &rollout.object).is_some() {
            *rollout = returned;
        }
    }

    fn read_namespace(&self, object: &Value) -> Option<Namespace<'_>> {
        let stored = match self.room {
            Room::Unchecked => return None,
            Room::ForNewPods => None,
            Room::ForRollout => self.stored_value(),
        };
        Namespace::read(&ObjectRef::of(object), stored, self.surroundings.inventory)
    }
}

/// Whether the policy asks for a fix that changes the memory that a container asks for or may take.
fn wants_more_memory(one: &Assessment) -> bool {
    let mut edits = one.edits().iter();
    edits.any(|edit| matches!(edit, Edit::Set { at, .. } if MEMORY.iter().any(|memory| at.as_str().ends_with(memory))))
        && one.is_asked_for()
}
