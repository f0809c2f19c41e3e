//! What the next steps need to know about a workload's memory and its restart.

use std::collections::BTreeMap;

use crate::next::{MemoryShortage, PodHold, RedisChange, ResizeCommand, StartStep, TemplateOwner};

/// Amounts are in bytes.
#[derive(Debug, Default)]
pub(crate) struct MemoryPlan {
    /// True if the webhook patches the workload's rollouts; `None` if a dump does not show that.
    pub(crate) is_enforced: Option<bool>,
    /// True unless the servers are known to have neither a password nor TLS.
    pub(crate) may_need_secrets: bool,
    /// The maxmemory that `adopt` set, for each container whose template has none.
    pub(crate) adopted_maxmemory: BTreeMap<String, u64>,
    /// The limit from which that maxmemory was derived.
    pub(crate) adopted_limit: Option<u64>,
    /// The reason why the data may have outgrown that limit, if no rollout has written it yet.
    pub(crate) doubt: Option<String>,
    /// The effect of a rollout. It is predicted only where a step may need it.
    pub(crate) restart: Option<Box<RedisChange>>,
    pub(crate) resize_command: Option<ResizeCommand>,
    pub(crate) template_owner: Option<TemplateOwner>,
    /// True if Terraform's `kubernetes_manifest` deploys the workload.
    pub(crate) is_terraform_manifest: bool,
    /// Plimsoll's maxmemory, if it overrides a configuration that can't be read.
    pub(crate) overriding_maxmemory: Option<u64>,
    /// `None` unless the workload is an operator's, and its Pods have no maxmemory of their own.
    pub(crate) start_step: Option<StartStep>,
    pub(crate) hold: Option<PodHold>,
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
pub(crate) enum MoreMemory {
    /// Its limit is only recorded, so `adopt --memory` needs no restart.
    Adopt {
        limit: u64,
    },
    Fix {
        limit: u64,
        maxmemory: u64,
    },
    /// `limit` is `None` if the present one is enough.
    ByHand {
        limit: Option<u64>,
        maxmemory: u64,
    },
}

impl MemoryPlan {
    /// Returns a clause such as `; a rollout restarts it; its data comes back from …`, or nothing.
    pub(crate) fn describe_restart(&self) -> String {
        self.restart
            .as_ref()
            .map(|restart| format!("; a rollout {}", restart.describe_effect_of_applying()))
            .unwrap_or_default()
    }
}
