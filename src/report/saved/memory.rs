//! The memory of a server as it is saved: its limit, its maxmemory, and what it takes beside that at its peak.

use serde::{Deserialize, Serialize};

use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::rules::{Demand, Writes};
use crate::workload::{Container, Fact, LiveServer, Needs, Workload};

/// A container that runs a Redis server. All amounts are in bytes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedServer {
    /// The container's name.
    pub container: String,
    /// The memory request; nothing where none is declared.
    pub request_bytes: Option<u64>,
    /// The memory limit that holds; nothing where there is none, and where it is unknown.
    pub limit_bytes: Option<u64>,
    /// The effective maxmemory; nothing for none, and where it is unknown.
    pub maxmemory_bytes: Option<u64>,
    /// Where maxmemory comes from; nothing where nobody sets one.
    pub maxmemory_origin: Option<SavedOrigin>,
    /// What it takes beside maxmemory at its peak; nothing without a maxmemory.
    pub peak: Option<SavedPeak>,
    /// What it would take to see the limit or maxmemory; nothing where both are known.
    pub needs: Option<String>,
}

/// Where a value comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedOrigin {
    /// The object.
    pub object: ObjectRef,
    /// Where in it.
    pub at: Pointer,
    /// The line within that text, from 1.
    pub line: Option<u32>,
}

/// What a full server takes beside its data set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedPeak {
    /// The server itself and what the allocator wastes, always.
    pub overhead_bytes: u64,
    /// What a fork copies at most while a snapshot runs, under the writes below.
    pub fork_bytes: u64,
    /// The output buffer of a replica that falls behind, or that of a subscriber as far as it exceeds fork and replica.
    pub replica_buffer_bytes: u64,
    /// The writes a second that are counted with.
    pub writes_per_second: u32,
    /// The seconds that a snapshot is taken to last.
    pub snapshot_seconds: u32,
}

/// What a memory limit leaves to a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Headroom {
    /// Without a maxmemory: its data may outgrow the limit, and then it is killed.
    Unbounded,
    /// It is killed before its data reaches maxmemory.
    Overfull,
    /// It holds all its data, but not a snapshot or a replica that falls behind too.
    Tight,
    /// Nothing limits its container: it takes what the node has.
    NoLimit,
    /// The limit or maxmemory could not be seen.
    Unknown,
    /// The limit holds even its peak.
    Enough,
}

impl SavedServer {
    /// A server as it is declared, or as it runs where it was asked.
    pub(super) fn new(workload: &Workload, server: &Container, writes: Writes) -> Self {
        let declared = Self::declared(workload, server, writes);
        let asked = workload.live.iter().filter(|live| live.container == server.name);
        let running = asked.filter_map(|live| declared.as_it_runs(workload, server, live, writes));
        let worst = running.min_by_key(|running| (running.headroom(), running.limit_bytes));
        // What was set on a running server saves it only until its next start.
        worst.filter(|running| running.headroom().is_deadly() || !declared.headroom().is_deadly()).unwrap_or(declared)
    }

    /// The same with the limit and the maxmemory that hold now; nothing where the running server did not say its maxmemory.
    fn as_it_runs(&self, workload: &Workload, server: &Container, live: &LiveServer, writes: Writes) -> Option<Self> {
        let runs = live.answers.info.number("maxmemory")?;
        let bytes = Some(runs).filter(|bytes| *bytes > 0);
        let limit_bytes = live.limit_bytes.or(self.limit_bytes);
        let pod = ObjectRef::new("v1", "Pod", &workload.object.namespace, &live.name);
        let origin = SavedOrigin { object: pod, at: Pointer::root(), line: None };
        Some(Self {
            limit_bytes,
            maxmemory_bytes: bytes,
            maxmemory_origin: if bytes == self.maxmemory_bytes { self.maxmemory_origin.clone() } else { Some(origin) },
            peak: bytes.map(|bytes| SavedPeak::new(workload, server, bytes, writes)),
            needs: self.needs.clone().filter(|_| limit_bytes.is_none()),
            ..self.clone()
        })
    }

    fn declared(workload: &Workload, server: &Container, writes: Writes) -> Self {
        let memory = &server.memory;
        let maxmemory = server.config.as_ref().map_or(&Fact::Unset, |config| &config.maxmemory);
        let bytes = maxmemory.value().map(|setting| setting.value).filter(|bytes| *bytes > 0);
        let limit = memory.limit_bytes();
        let shared = memory.most_bytes().filter(|_| limit.is_none());
        let unseen = memory.default_unseen.as_ref().filter(|_| limit.is_none());
        let shared = shared.map(|_| Needs::thing("the memory limits of the Pod's other containers"));
        let needs = maxmemory.needs().or(unseen).or(shared.as_ref());
        Self {
            container: server.name.clone(),
            request_bytes: memory.request.as_ref().map(|request| request.bytes),
            limit_bytes: limit,
            maxmemory_bytes: bytes,
            maxmemory_origin: maxmemory.value().map(|setting| SavedOrigin::new(&setting.origin)),
            peak: bytes.map(|bytes| SavedPeak::new(workload, server, bytes, writes)),
            needs: needs.map(ToString::to_string),
        }
    }

    /// How much more memory its limit would need to hold its peak; nothing where it does, and where that is not known.
    #[must_use]
    pub fn missing_bytes(&self) -> Option<u64> {
        let (limit, maxmemory, peak) = (self.limit_bytes?, self.maxmemory_bytes?, self.peak?);
        let beside = peak.overhead_bytes.saturating_add(peak.fork_bytes).saturating_add(peak.replica_buffer_bytes);
        maxmemory.saturating_add(beside).checked_sub(limit).filter(|missing| *missing > 0)
    }

    /// What the limit leaves to it.
    #[must_use]
    pub fn headroom(&self) -> Headroom {
        if self.needs.is_some() {
            return Headroom::Unknown;
        }
        let Some(limit) = self.limit_bytes else { return Headroom::NoLimit };
        let (Some(maxmemory), Some(peak)) = (self.maxmemory_bytes, self.peak) else { return Headroom::Unbounded };
        let full = maxmemory.saturating_add(peak.overhead_bytes);
        match self.missing_bytes() {
            _ if full > limit => Headroom::Overfull,
            Some(_) => Headroom::Tight,
            None => Headroom::Enough,
        }
    }
}

impl Headroom {
    /// Whether the server is killed as soon as its data grows enough.
    #[must_use]
    pub fn is_deadly(self) -> bool {
        matches!(self, Self::Unbounded | Self::Overfull)
    }
}

impl SavedPeak {
    fn new(workload: &Workload, server: &Container, maxmemory: u64, writes: Writes) -> Self {
        let demand = Demand::of(workload, server, writes);
        let peak = demand.parts(maxmemory);
        Self {
            overhead_bytes: peak.overhead,
            fork_bytes: peak.fork,
            replica_buffer_bytes: peak.replica_buffer,
            writes_per_second: writes.per_second,
            snapshot_seconds: u32::try_from(demand.snapshot_seconds(maxmemory)).unwrap_or(u32::MAX),
        }
    }
}

impl SavedOrigin {
    fn new(place: &Place) -> Self {
        Self { object: place.object.clone(), at: place.at.clone(), line: place.line }
    }
}
