//! The names by which the user of an operator's resource knows a workload, for the rules that word a fix with them.

use super::context::Context;
use super::violation::Violation;
use crate::workload::{Container, Workload};

/// A finding on a component. The type is public for [`Check`](crate::rules::Check), but has no public path.
pub struct ResourceFix<'a> {
    pub(crate) context: &'a Context<'a>,
    pub(crate) workload: &'a Workload,
    pub(crate) finding: &'a Violation,
    /// True if a new maxmemory would reach the old Pods before their higher limit does.
    pub(crate) is_early: bool,
}

impl ResourceFix<'_> {
    /// Returns the container that the finding is about.
    pub(super) fn container(&self) -> Option<&Container> {
        let name = self.finding.container.as_deref()?;
        self.workload.redis_containers().find(|container| container.name == name)
    }
}
