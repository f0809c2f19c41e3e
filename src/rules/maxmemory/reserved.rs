//! The memory that counts toward maxmemory without holding any key. `drills::memory` checks it on real servers.

use std::fmt;

use super::size;
use crate::redis::{Product, parse_image_version_if_publisher_is_known};
use crate::workload::{Answers, Container, Topology, Workload};

const MIB: u64 = 1 << 20;

/// Amounts are in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct ReservedMemory {
    /// The size to which the replication backlog grows once a replica has connected.
    pub(crate) backlog: u64,
    /// What an empty server uses. Only thousands of `databases` make that more than a few megabytes.
    at_start: u64,
}

impl ReservedMemory {
    /// Returns a low estimate from a server's configuration.
    pub(crate) fn for_server(workload: &Workload, server: &Container) -> Self {
        let configured = |name: &str| size::parse_redis_size(&server.config.as_ref()?.directive(name).value()?.value);
        let release = parse_image_version_if_publisher_is_known(&server.image);
        let (default_backlog, database_bytes) =
            match release.map(|(product, version)| (product, version.major, version.minor)) {
                Some((Product::Valkey, 8.., _)) if workload.topology != Topology::Standalone => (10 * MIB, 0),
                Some((Product::Redis, 8, Some(8..) | None)) => (MIB, 5000),
                Some((Product::Redis, ..)) => (MIB, 400),
                _ => (MIB, 0),
            };
        Self {
            backlog: configured("repl-backlog-size").unwrap_or(default_backlog),
            at_start: configured("databases").unwrap_or(0).saturating_mul(database_bytes).max(MIB),
        }
    }

    pub(crate) fn for_running_server(answers: &Answers) -> Self {
        let info = &answers.info;
        Self {
            backlog: info
                .number("repl_backlog_size")
                .filter(|_| info.number("repl_backlog_active") == Some(1))
                .unwrap_or(0),
            at_start: info.number("used_memory_startup").unwrap_or(0),
        }
    }

    /// Returns the lowest maxmemory that leaves half of itself for data.
    pub(crate) fn lowest_maxmemory(self) -> u64 {
        self.backlog.saturating_add(self.at_start).saturating_mul(2)
    }

    /// Returns the largest backlog that leaves half of `maxmemory` for data, and fits beside the present data.
    pub(crate) fn largest_backlog(self, maxmemory: u64, data: u64) -> u64 {
        let for_data = data.saturating_add(data / 4).max(maxmemory / 2);
        maxmemory.saturating_sub(for_data).saturating_sub(self.at_start) / MIB * MIB
    }

    pub(crate) fn without_backlog(self) -> Self {
        Self { backlog: 0, ..self }
    }

    /// Returns true if this is enough to mention.
    pub(crate) fn is_large(self) -> bool {
        self.backlog.max(self.at_start) > 4 * MIB
    }
}

impl fmt::Display for ReservedMemory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [backlog, at_start] = [self.backlog, self.at_start].map(size::format_mb_rounded_up);
        if self.backlog >= self.at_start {
            write!(formatter, "its replication backlog (repl-backlog-size) takes up to {backlog}")
        } else {
            write!(formatter, "its empty databases take {at_start}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advised_backlog_leaves_room_for_the_data() {
        let reserved = ReservedMemory { backlog: MIB, at_start: MIB };
        let advised = [4, 80, 116].map(|data| reserved.largest_backlog(116 * MIB, data * MIB) / MIB);
        assert_eq!(advised, [57, 15, 0]);
        assert_eq!(ReservedMemory { backlog: 57 * MIB, ..reserved }.lowest_maxmemory(), 116 * MIB);
    }
}
