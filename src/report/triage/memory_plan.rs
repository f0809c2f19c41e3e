//! What an audit knows about a workload's memory and its restart.

use std::collections::BTreeMap;

use crate::engine::LateStart;
use crate::next::{Bound, MemoryShortage, ServerCount, Situation};

/// Amounts are in bytes.
#[derive(Debug, Default)]
pub(crate) struct MemoryPlan {
    /// True if the webhook patches the workload's rollouts; `None` if a dump does not show that.
    pub(crate) is_enforced: Option<bool>,
    /// True unless the servers are known to have neither a password nor TLS.
    pub(crate) may_need_secrets: bool,
    /// The maxmemory that `adopt` set, for each container whose template has none.
    pub(crate) adopted_maxmemory: BTreeMap<String, u64>,
    /// The reason why the data may have outgrown its recorded limit, if no rollout has written that yet.
    pub(crate) doubt: Option<String>,
    /// It is read only where a step may need it.
    pub(crate) situation: Option<Box<Situation>>,
    /// True if Terraform's `kubernetes_manifest` deploys the workload.
    pub(crate) is_terraform_manifest: bool,
    /// Plimsoll's maxmemory, if it overrides a configuration that can't be read.
    pub(crate) overriding_maxmemory: Option<u64>,
    /// `None` unless the workload is an operator's, and its Pods have no maxmemory of their own.
    pub(crate) late_start: Option<LateStart>,
    /// The servers that are bounded for good, as far as their template and their answers show.
    pub(crate) servers: ServerCount,
    pub(crate) more_memory: Option<MoreMemory>,
    pub(crate) shortage: Option<MemoryShortage>,
}

/// A running Pod with a lower memory limit than its template.
#[derive(Debug)]
pub(crate) struct LoweredLimit {
    pub(crate) pod: String,
    pub(crate) limit: u64,
    pub(crate) template_limit: u64,
    pub(crate) resizer: &'static str,
    /// True if the limit is too low for the maxmemory that `adopt` set.
    pub(crate) is_below_adopted_maxmemory: bool,
}

impl LoweredLimit {
    pub(crate) fn describe(&self) -> String {
        let [limit, template] = [self.limit, self.template_limit].map(crate::kubernetes::Quantity::of_bytes);
        format!("{} lowered the limit of Pod {} from {template} to {limit}", self.resizer, self.pod)
    }
}

/// The change that gives a full server more room.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MoreMemory {
    pub(crate) bound: Bound,
    /// True if its limit is only recorded, so that `adopt --memory` needs no restart.
    pub(crate) is_recorded: bool,
}
