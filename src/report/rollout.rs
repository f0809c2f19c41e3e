//! What enforcing policies would do to a workload that runs already.

use crate::kubernetes::ObjectRef;

/// The description of a rollout that gives back a raised memory request.
pub(super) const LOWERED: &str =
    "its memory request goes back to yours, as the raised one no longer fits the namespace";

/// What becomes of the next rollout of a workload, if the policies are enforced and nobody fixes anything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextRollout {
    /// The workload.
    pub workload: ObjectRef,
    /// The rules that deny it.
    pub denied: Vec<String>,
    /// The rules whose fixes are applied.
    pub patched: Vec<String>,
    /// Whether a server stays without maxmemory: it may hold more data than one that is given now.
    pub stays_without_maxmemory: bool,
    /// What each of its Pods asks for then, in bytes, where no node has as much and one had enough before.
    pub exceeds_nodes: Option<u64>,
}

impl NextRollout {
    /// `denied`, `patched` or `unchanged`.
    #[must_use]
    pub fn outcome(&self) -> &'static str {
        match (self.denied.is_empty(), self.patched.is_empty()) {
            (false, _) => "denied",
            (true, false) => "patched",
            (true, true) => "unchanged",
        }
    }
}
