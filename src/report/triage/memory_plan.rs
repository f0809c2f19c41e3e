//! What the next steps need to know about a workload's memory and its restart.

use std::collections::BTreeMap;

use crate::report::changes::RedisChange;
use crate::report::resize::ResizeCommand;

/// Amounts are in bytes.
#[derive(Debug, Default)]
pub(crate) struct MemoryPlan {
    /// True if the webhook patches the workload's rollouts; `None` if a dump does not show that.
    pub(crate) is_enforced: Option<bool>,
    /// True under a ruleset whose adoption needs no memory limit, and reaches replacement Pods.
    pub(crate) bounds_every_server: bool,
    /// The maxmemory that `adopt` set, for each container whose template has none.
    pub(crate) adopted_maxmemory: BTreeMap<String, u64>,
    /// The limit from which that maxmemory was derived.
    pub(crate) adopted_limit: Option<u64>,
    /// The effect of a rollout. It is predicted only where a step may need it.
    pub(crate) restart: Option<Box<RedisChange>>,
    pub(crate) resize_command: Option<ResizeCommand>,
    pub(crate) more_memory: Option<MoreMemory>,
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
    pub(super) fn describe_restart(&self) -> String {
        self.restart
            .as_ref()
            .map(|restart| format!("; a rollout {}", restart.describe_effect_of_applying()))
            .unwrap_or_default()
    }
}
