//! The annotation in which `plimsoll adopt` records the data of a workload's servers, and its own changes.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubernetes::field;

/// The name of the annotation. It is on the workload and not on its Pod template, so it restarts nothing.
pub(crate) const MEASURED: &str = "plimsoll.dev/measured";

const VERSION: u8 = 1;
const DAY: i64 = 24 * 60 * 60;
/// After so many days a measurement is old.
const MAX_DAYS: i64 = 7;

/// The content of the annotation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Measurement {
    v: u8,
    pub(crate) time: Timestamp,
    /// For each container, the bytes of data in its fullest Pod.
    pub(crate) data: BTreeMap<String, u64>,
    /// True if the command added `plimsoll.dev/adopt`, and false if the user did.
    #[serde(default)]
    pub(crate) annotated: bool,
    /// The running servers that were given a maxmemory. They had none before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) set: Vec<SetMaxmemory>,
    /// For each container, the maxmemory that earlier runs have set. `set` forgets a server that has restarted.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) earlier: BTreeMap<String, u64>,
    /// The eviction policies that the user has allowed to act.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) evicts: BTreeSet<String>,
}

/// A maxmemory that was set on a running server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetMaxmemory {
    pub(crate) pod: String,
    pub(crate) container: String,
    /// The server's `run_id`, which changes at each start.
    pub(crate) run: String,
    pub(crate) bytes: u64,
    /// If an undo has left the value in the server's file: how often the server had rewritten that file by then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rewrites: Option<u64>,
}

impl Measurement {
    /// Returns a measurement of no server.
    pub(crate) fn new(time: Timestamp) -> Self {
        let time = Timestamp::from_second(time.as_second()).unwrap_or(time);
        Self {
            v: VERSION,
            time,
            data: BTreeMap::new(),
            annotated: false,
            set: Vec::new(),
            earlier: BTreeMap::new(),
            evicts: BTreeSet::new(),
        }
    }

    /// Reads the annotation of an object; `None` if it is absent or malformed.
    pub(crate) fn of(object: &Value) -> Option<Self> {
        let text = field(object, "/metadata/annotations", MEASURED)?;
        serde_json::from_str::<Self>(text).ok().filter(|measurement| measurement.v == VERSION)
    }

    pub(crate) fn to_annotation(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Returns the highest maxmemory that a container's servers were given.
    pub(crate) fn bound_of(&self, container: &str) -> Option<u64> {
        let running = self.set.iter().filter(|set| set.container == container).map(|set| set.bytes);
        running.max().or(self.earlier.get(container).copied())
    }

    /// Returns its age in days if it is too old to rely on.
    pub(crate) fn days_if_old(&self, now: Timestamp) -> Option<i64> {
        Some((now.as_second() - self.time.as_second()) / DAY).filter(|days| *days >= MAX_DAYS)
    }
}
