//! Checks that the namespace and the nodes have capacity for the memory that a fix adds to a workload's Pods. A Pod
//! that the API server rejects, or that stays Pending, is a lost replica, so such a fix is withheld and the message
//! gives the amounts.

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
    /// Withholds the memory fixes of `object` that exceed a quota or LimitRange of its namespace. Fixes that would not
    /// be applied are flagged too if the capacity is known, because applying them by hand would also lose a Pod.
    pub(crate) fn check_room(&self, assessments: &mut [Assessment], object: &Value, workload: &Workload) {
        if !assessments.iter().any(wants_more_memory) {
            return;
        }
        let Some(namespace) = self.read_namespace(object) else { return };
        let mut patched = object.clone();
        for assessment in assessments.iter_mut().filter(|assessment| wants_more_memory(assessment)) {
            let is_applied = assessment.is_allowed(self.policies);
            let mut fixed = patched.clone();
            let should_skip = !is_applied && namespace.unseen.is_some();
            if should_skip || patch::apply_fix(&mut fixed, Some(workload), &assessment.violation) != Ok(true) {
                continue;
            }
            if let Some(reason) = namespace.refusal(&patched, &fixed) {
                assessment.hold(Hold::NoRoom(reason));
            } else if is_applied {
                patched = fixed;
            }
        }
    }

    /// Restores the user's memory requests if the raised requests no longer fit the namespace or the nodes, or if an
    /// autoscaler sets them. If the capacity is unknown, nothing changes.
    pub(crate) fn return_requests(&self, rollout: &mut Rollout, model: &Arc<Workload>) {
        let component = Part::plain(Arc::clone(model));
        let resource = Resource { object: &rollout.object, parts: &[] };
        let mut raised = rollout.mark.entries.keys().filter(|key| key.path == REQUEST);
        if raised.any(|key| self.is_unschedulable(resource, &component, &key.container))
            && let Some(restored) = rollout.with_requests_returned()
        {
            *rollout = restored;
        }
        let Some(namespace) = self.read_namespace(&rollout.object) else {
            return;
        };
        let Some(restored) = rollout.with_requests_returned().filter(|_| namespace.unseen.is_none()) else { return };
        if namespace.refusal(&restored.object, &rollout.object).is_some() {
            *rollout = restored;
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

/// Returns true if the policy asks for a fix that sets a container's memory request or limit.
fn wants_more_memory(assessment: &Assessment) -> bool {
    let mut edits = assessment.edits().iter();
    edits.any(|edit| matches!(edit, Edit::Set { at, .. } if MEMORY.iter().any(|memory| at.as_str().ends_with(memory))))
        && assessment.is_asked_for()
}
