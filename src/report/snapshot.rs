//! The highest write rate at which a server can save a snapshot within its memory limit, as `inspect` shows it.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

use crate::rules::maxmemory::headroom::SafeWriteRate;
use crate::rules::maxmemory::size;
use crate::rules::{Demand, Derivation, Ratio, Writes};
use crate::workload::{Container, Fact, Topology, Workload};

/// The writes that a full server bears while it forks.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields, rename = "snapshot")]
pub(super) struct SnapshotView<'a> {
    /// The server's container.
    container: &'a str,
    /// The writes a second above which a snapshot exceeds the memory limit, within a factor of two. 40000 is the most that is stated.
    writes_per_second: u64,
    /// The maxmemory that is counted with: the server's own, or else 0.75 of its limit.
    maxmemory_bytes: u64,
    #[serde(skip)]
    conditions: String,
}

impl<'a> SnapshotView<'a> {
    /// Computes the highest safe write rate during a snapshot; `None` unless the server is known to fork and has a
    /// memory limit.
    pub(super) fn for_server(workload: &Workload, server: &'a Container) -> Option<Self> {
        let (config, limit) = (server.config.as_ref()?, server.memory.limit_bytes()?);
        let (maxmemory, assumed) = match &config.maxmemory {
            Fact::Set(setting) if setting.value > 0 => (setting.value, String::new()),
            Fact::Set(_) | Fact::Unset => {
                let derived = Derivation::default().maxmemory(limit)?;
                (
                    derived,
                    format!(
                        ", with a maxmemory of {} ({} of the limit)",
                        size::format_redis_size(derived),
                        Ratio::GUIDE
                    ),
                )
            }
            Fact::Unknown(_) => return None,
        };
        let may_be_alone = matches!(workload.topology, Topology::Standalone | Topology::Unknown);
        if may_be_alone && !config.persistence.is_known() {
            return None;
        }
        let demand = Demand::of(workload, server, Writes::ASSUMED);
        Some(Self {
            container: &server.name,
            writes_per_second: demand.max_safe_write_rate(maxmemory, limit)?.capped_for_reporting(),
            maxmemory_bytes: maxmemory,
            conditions: demand.save_load_speed().describe_cpu_limit() + &assumed,
        })
    }
}

impl fmt::Display for SnapshotView<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", SafeWriteRate(self.writes_per_second), self.conditions)
    }
}
