//! The command that gives a workload the memory that its data needs, and what a restart does to that data.

use super::decide::AdoptionStep;
use super::plan::{AdoptCommand, WorkloadAdoptionPlan};
use super::subject::configured_nonzero_maxmemory;
use crate::kubernetes::Quantity;

impl WorkloadAdoptionPlan {
    /// Returns true if the limit is only recorded so far, so that `adopt --memory` changes it without a restart.
    pub(super) fn can_resize_running_servers(&self) -> bool {
        let subject = &self.subject;
        subject.workload.servers().all(|container| {
            subject.first_limits.contains_key(&container.name) && configured_nonzero_maxmemory(container).is_none()
        }) && self.servers.iter().all(|server| subject.is_maxmemory_unset_or_set_by_adopt(server))
    }

    pub(super) fn format_resize_command(&self, adopt: &AdoptCommand) -> Option<String> {
        let limit = self.decision.needed_limit?;
        if self.can_resize_running_servers() {
            let command = adopt.for_workload(self.subject.workload_ref());
            return Some(format!("{command} --memory {} --apply --now", Quantity::of_bytes(limit)));
        }
        Some(self.subject.resize_command.as_ref()?.format(limit))
    }

    /// Describes the restart that the next step needs; `None` if it needs none.
    pub(super) fn describe_restart(&self) -> Option<String> {
        let restarts = match self.decision.step {
            AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit => !self.can_resize_running_servers(),
            AdoptionStep::AdoptAtRollout | AdoptionStep::AdoptedWithMaxmemoryPending => true,
            // An operator may apply a directive to its running servers.
            AdoptionStep::NeedsManualConfiguration => self.subject.resource.is_none(),
            _ => !self.list_maxmemory_edits_user_must_make_in_manifest().is_empty(),
        };
        Some(self.subject.restart.as_ref().filter(|_| restarts)?.describe_effect_of_applying())
    }
}
