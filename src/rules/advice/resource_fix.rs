//! The input for rules that describe a fix in terms of an operator's custom resource.

use crate::rules::define::context::Context;
use crate::rules::finding::Finding;
use crate::workload::{Container, Workload};

/// A finding on a component of an operator's custom resource, with the context needed to describe its fix.
pub(crate) struct ResourceFix<'a> {
    pub(crate) context: &'a Context<'a>,
    pub(crate) workload: &'a Workload,
    pub(crate) finding: &'a Finding,
    /// True if the operator would apply a new maxmemory to the running Pods before they get their higher memory limit.
    pub(crate) is_maxmemory_applied_before_limit: bool,
}

impl ResourceFix<'_> {
    /// Returns the container that the finding is about.
    pub(in crate::rules) fn find_container_of_finding(&self) -> Option<&Container> {
        let name = self.finding.container.as_deref()?;
        self.workload.redis_containers().find(|container| container.name == name)
    }
}
