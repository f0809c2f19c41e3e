//! The predicted effect of enforcing the policies on a workload that is already running.

use crate::kubernetes::ObjectRef;

/// The message for a rollout that restores the user's memory request, which Plimsoll had raised.
pub(super) const REQUEST_LOWERED_MESSAGE: &str =
    "its memory request goes back to yours, because of an autoscaler or a lack of room";

/// The predicted result of a workload's next rollout, if the policies are enforced and the workload is not edited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NextRollout {
    /// The workload.
    pub(crate) workload: ObjectRef,
    /// The rules that deny the rollout.
    pub(crate) denied: Vec<String>,
    /// The rules whose fixes are applied.
    pub(crate) patched: Vec<String>,
    /// True if a server gets no maxmemory, because it may already store more data than a new maxmemory would allow.
    pub(crate) stays_without_maxmemory: bool,
    /// The memory request of each Pod after the rollout, in bytes; `None` unless the request fitted on a node before
    /// and now fits on none.
    pub(crate) exceeds_nodes: Option<u64>,
}

impl NextRollout {
    /// Returns the result of the rollout: `denied`, `patched` or `unchanged`.
    #[must_use]
    pub(crate) fn outcome(&self) -> &'static str {
        match (self.denied.is_empty(), self.patched.is_empty()) {
            (false, _) => "denied",
            (true, false) => "patched",
            (true, true) => "unchanged",
        }
    }
}
