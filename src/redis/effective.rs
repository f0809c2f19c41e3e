//! Computes the effective settings of a server from its directives and its defaults.

use std::collections::{BTreeMap, BTreeSet};

use super::loaded::{Loaded, Persistence};
use super::memory::Bytes;
use super::sentinel::{self, Monitor};
use super::settings;

impl Loaded {
    /// Returns the kinds of persistence that are enabled. By default snapshots are on and the append-only file is off.
    #[must_use]
    pub(crate) fn persistence(&self) -> Persistence {
        let aof = self.last("appendonly").and_then(|applied| applied.words.first());
        let aof = aof.is_some_and(|word| word.unredacted_bytes().eq_ignore_ascii_case(b"yes"));
        Persistence { aof, rdb: !settings::format_effective_save_points(self).is_empty() }
    }

    /// Returns the hard limit of a replica's output buffer, or the server's default. 0 means unlimited.
    #[must_use]
    pub(crate) fn replica_output_buffer(&self) -> Bytes {
        settings::replica_output_buffer_hard_limit(self)
    }

    /// Returns the masters that a Sentinel monitors.
    #[must_use]
    pub(crate) fn sentinel_monitors(&self) -> Vec<Monitor> {
        sentinel::list_monitored_masters(self)
    }

    /// Returns the hosts in the `sentinel known-sentinel` lines, by the name of the monitored master.
    #[must_use]
    pub(crate) fn known_sentinels(&self) -> BTreeMap<String, BTreeSet<String>> {
        sentinel::list_known_sentinel_hosts_by_master_name(self)
    }
}
