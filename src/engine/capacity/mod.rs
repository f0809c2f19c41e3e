//! Checks that the namespace and the nodes have capacity for the memory that a fix adds to a workload's Pods. A Pod
//! that the API server rejects, or that stays Pending, is a lost replica, so such a fix is withheld and the message
//! gives the amounts.

pub(super) mod default_limit;
pub(super) mod lookups;
pub(super) mod namespace;
mod nodes;
mod running;
pub(super) mod scheduling;
mod scoped_quota;
pub(super) mod shortage;

use std::sync::Arc;

use serde_json::Value;

use self::namespace::NamespaceCapacity;
use super::assess::assessment::Assessment;
use super::assess::assessor::{Assessor, CapacityCheck};
use super::assess::withhold_reason::WithholdReason;
use super::resource::{ComponentModel, Resource};
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::ComponentChanges;
use crate::patch;
use crate::patch::ownership::{MEMORY_REQUEST_PATH, Rollout};
use crate::rules::SettingGroup;
use crate::rules::{Door, Edit, setting_group_of_rule};
use crate::workload::Workload;

/// The paths of a container's memory fields.
const MEMORY_FIELD_PATHS: [&str; 2] = ["/resources/requests/memory", "/resources/limits/memory"];

impl Assessor<'_, '_> {
    /// Withholds the memory fixes of `object` that exceed a quota or LimitRange of its namespace. Fixes that would not
    /// be applied are flagged too if the capacity is known, because applying them by hand would also lose a Pod.
    pub(crate) fn withhold_fixes_over_namespace_capacity(
        &self,
        assessments: &mut [Assessment],
        object: &Value,
        workload: &Workload,
        changes: &ComponentChanges,
    ) {
        if !assessments.iter().any(is_memory_fix_with_mutate_action) {
            return;
        }
        let Some(namespace) = self.read_namespace_capacity(object, changes) else { return };
        let mut patched = object.clone();
        // A create may carry the status of an exported object, which the API server drops after the mutation.
        if self.door == Door::Admission
            && self.prior_object().is_none()
            && let Some(fields) = patched.as_object_mut()
        {
            fields.shift_remove("status");
        }
        for assessment in assessments.iter_mut().filter(|assessment| is_memory_fix_with_mutate_action(assessment)) {
            let is_applied = assessment.is_fix_allowed_by_policy(self.policies);
            let mut fixed = patched.clone();
            let should_skip = !is_applied && namespace.unseen.is_some();
            if should_skip || patch::apply_fix(&mut fixed, Some(workload), &assessment.finding) != Ok(true) {
                continue;
            }
            let mut objection = namespace.find_quota_or_limit_range_objection(&patched, &fixed);
            if objection.is_none() && setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Request) {
                objection = namespace.find_blocked_rollout(&patched, &fixed);
            }
            if let Some(reason) = objection {
                assessment.add_withhold_reason(WithholdReason::NoCapacity(reason));
            } else if is_applied {
                patched = fixed;
            }
        }
        if namespace.may_enter_quota(object) {
            withhold_fixes_that_enter_quota(assessments, &namespace, patched, workload);
        }
    }

    /// Restores the user's memory requests if the raised requests no longer fit the namespace or the nodes, or if an
    /// autoscaler sets them. If the capacity is unknown, nothing changes.
    pub(crate) fn restore_users_requests_if_over_capacity(&self, rollout: &mut Rollout, model: &Arc<Workload>) {
        let component = ComponentModel::from_plain_workload(Arc::clone(model));
        let resource = Resource { object: &rollout.object, components: &[] };
        let mut raised = rollout.mark.entries.keys().filter(|key| key.path == MEMORY_REQUEST_PATH);
        if raised.any(|key| self.is_unschedulable_or_autoscaled(resource, &component, &key.container))
            && let Some(restored) = rollout.with_users_original_requests()
        {
            *rollout = restored;
        }
        let Some(namespace) = self.read_namespace_capacity(&rollout.object, &ComponentChanges::default()) else {
            return;
        };
        let Some(restored) = rollout.with_users_original_requests().filter(|_| namespace.unseen.is_none()) else {
            return;
        };
        if namespace.find_quota_or_limit_range_objection(&restored.object, &rollout.object).is_some() {
            *rollout = restored;
        }
    }

    fn read_namespace_capacity(&self, object: &Value, changes: &ComponentChanges) -> Option<NamespaceCapacity<'_>> {
        let stored = match self.capacity_check {
            CapacityCheck::Unchecked => return None,
            CapacityCheck::ForNewPods => None,
            CapacityCheck::ForRollout => self.prior_object(),
        };
        NamespaceCapacity::read_with_changes(&ObjectRef::of(object), stored, changes, self.surroundings.inventory)
    }
}

/// Withholds all memory fixes if they move Pods into a quota that refuses them. They are judged together, since such a
/// quota may require an amount of each container. `patched` has the fixes that would be applied.
fn withhold_fixes_that_enter_quota(
    assessments: &mut [Assessment],
    namespace: &NamespaceCapacity,
    mut patched: Value,
    workload: &Workload,
) {
    let is_only_advice = namespace.may_enter_quota(&patched);
    let mut fixes = Vec::new();
    for assessment in assessments {
        if is_memory_fix_with_mutate_action(assessment) && assessment.capacity_shortage_reason().is_none() {
            if is_only_advice {
                // A fix that fails adds no memory.
                let _ = patch::apply_fix(&mut patched, Some(workload), &assessment.finding);
            }
            fixes.push(assessment);
        }
    }
    let Some(reason) = namespace.find_objection_of_entered_quota(&patched) else { return };
    for assessment in fixes {
        assessment.add_withhold_reason(WithholdReason::NoCapacity(reason.clone()));
    }
}

/// Returns true if the policy asks for a fix that sets a container's memory request or limit.
fn is_memory_fix_with_mutate_action(assessment: &Assessment) -> bool {
    let mut edits = assessment.fix_edits().iter();
    edits.any(|edit| matches!(edit, Edit::Set { at, .. } if MEMORY_FIELD_PATHS.iter().any(|memory| at.as_str().ends_with(memory))))
        && assessment.is_policy_action_mutate()
}
