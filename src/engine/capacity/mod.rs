//! Checks that a namespace has room for the memory that a fix adds to a workload's Pods. A Pod that the API server
//! refuses is a lost replica, so such a fix is withheld and the user sees the numbers.

pub(super) mod lookups;
pub(super) mod namespace;
pub(super) mod running;
pub(super) mod shortage;

use serde_json::Value;

use self::namespace::Namespace;
use super::findings::fixes::may_apply_fix;
use crate::kubernetes::{Inventory, ObjectRef};
use crate::patch;
use crate::patch::ownership::Rollout;
use crate::policy::{Action, Policies, Policy};
use crate::rules::{Edit, Finding, Fix};
use crate::workload::Workload;

/// The paths of a container's memory fields.
const MEMORY: [&str; 2] = ["/resources/requests/memory", "/resources/limits/memory"];

/// Asks a namespace whether it holds the fixes of a policy.
pub(crate) struct Capacity<'a> {
    pub(crate) policies: &'a Policies,
    pub(crate) policy: &'a Policy,
    pub(crate) inventory: &'a dyn Inventory,
    /// The object that a cluster has stored, whose Pods may run.
    pub(crate) stored: Option<&'a Value>,
}

impl Capacity<'_> {
    /// Withholds the fixes of `object` that do not fit its namespace. Fixes that would not be applied are flagged too,
    /// if the capacity is known: applying them by hand would also lose a Pod.
    pub(crate) fn withhold(&self, findings: &mut [Finding], object: &Value, workload: &Workload) {
        if !findings.iter().any(|finding| self.wants_more_memory(finding)) {
            return;
        }
        let Some(namespace) = Namespace::read(&ObjectRef::of(object), self.stored, self.inventory) else { return };
        let mut held = object.clone();
        for finding in findings.iter_mut().filter(|finding| self.wants_more_memory(finding)) {
            let is_applied = may_apply_fix(self.policies, self.policy, finding);
            let mut fixed = held.clone();
            let is_left = !is_applied && namespace.unseen.is_some();
            if is_left || patch::apply_fix(&mut fixed, Some(workload), finding) != Ok(true) {
                continue;
            }
            if let Some(why) = namespace.refusal(&held, &fixed) {
                finding.fix = finding.fix.take().map(|fix| Fix { no_room: Some(why), ..fix });
            } else if is_applied {
                held = fixed;
            }
        }
    }

    /// Whether the policy asks for the fix of this finding, and the fix raises memory.
    fn wants_more_memory(&self, finding: &Finding) -> bool {
        raises_memory(finding) && self.policy.action(&finding.rule, finding.severity).0 == Action::Mutate
    }

    /// Restores the user's requests if the raised ones no longer fit the namespace. If that is unknown, nothing
    /// changes.
    pub(crate) fn return_requests(&self, rollout: &mut Rollout) {
        let Some(namespace) = Namespace::read(&ObjectRef::of(&rollout.object), self.stored, self.inventory) else {
            return;
        };
        let Some(returned) = rollout.with_requests_returned().filter(|_| namespace.unseen.is_none()) else { return };
        if namespace.refusal(&returned.object, &rollout.object).is_some() {
            *rollout = returned;
        }
    }
}

/// Whether a fix changes the memory that a container asks for or may take.
fn raises_memory(finding: &Finding) -> bool {
    let mut edits = finding.fix.iter().flat_map(|fix| &fix.edits);
    edits.any(|edit| matches!(edit, Edit::Set { at, .. } if MEMORY.iter().any(|memory| at.as_str().ends_with(memory))))
}
