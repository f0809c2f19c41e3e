//! The memory of a server in a saved report: its limit, its maxmemory, and its additional memory at peak load.

use serde::{Deserialize, Serialize};

use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::rules::{Demand, MEASURED_ANNOTATION, Writes};
use crate::workload::{Container, Fact, LiveServer, Needs, Workload};

/// A container that runs a Redis server. All amounts are in bytes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedServer {
    /// The container's name.
    pub(crate) container: String,
    /// The memory request; `None` if none is declared.
    pub(crate) request_bytes: Option<u64>,
    /// The effective memory limit; `None` if there is no limit or the limit is unknown.
    pub(crate) limit_bytes: Option<u64>,
    /// The effective maxmemory; `None` if there is no maxmemory or it is unknown.
    pub(crate) maxmemory_bytes: Option<u64>,
    /// The place that sets maxmemory; `None` if maxmemory is not set.
    pub(crate) maxmemory_origin: Option<SavedOrigin>,
    /// The memory that the server needs in addition to maxmemory at its peak; `None` without a maxmemory.
    pub(crate) peak: Option<SavedPeak>,
    /// The missing input that is needed to determine the limit or maxmemory; `None` if both are known.
    pub(crate) needs: Option<String>,
    /// True if only the maxmemory is unknown, and the server has no limit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unlimited: bool,
}

/// The place in a Kubernetes object that sets a value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedOrigin {
    /// The object that sets the value.
    pub(crate) object: ObjectRef,
    /// The JSON pointer to the value in `object`.
    pub(crate) at: Pointer,
    /// The line inside the text at `at`, counted from 1.
    pub(crate) line: Option<u32>,
}

/// The memory that a server needs in addition to its data when the data has reached maxmemory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedPeak {
    /// The memory that the server process and the allocator's waste always take.
    pub(crate) overhead_bytes: u64,
    /// The most memory that copy-on-write takes during a snapshot, at `writes_per_second`.
    pub(crate) fork_bytes: u64,
    /// The output buffer of a lagging replica. A subscriber's buffer counts only as far as it exceeds the fork's memory
    /// and the replica's buffer together.
    pub(crate) replica_buffer_bytes: u64,
    /// The write rate that the estimate assumes.
    pub(crate) writes_per_second: u32,
    /// The duration of a snapshot that the estimate assumes, in seconds.
    pub(crate) snapshot_seconds: u32,
}

/// A rating of whether a server's memory limit covers its needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Headroom {
    /// The server has no maxmemory, so its data may outgrow the limit, and then the server is killed.
    Unbounded,
    /// The server is killed before its data reaches maxmemory.
    Overfull,
    /// The limit covers all data, but not a snapshot or a lagging replica in addition.
    Tight,
    /// The container has no memory limit, so the server can use all memory of its node.
    NoLimit,
    /// The limit or maxmemory could not be determined.
    Unknown,
    /// The limit covers even the server's peak memory.
    Enough,
}

impl SavedServer {
    /// Builds the entry from the declared configuration, or from the worst running instance if servers were queried.
    pub(super) fn new(workload: &Workload, server: &Container, writes: Writes, adopted_maxmemory: Option<u64>) -> Self {
        let mut declared = Self::from_declared_config(workload, server, writes);
        if let Some(bytes) = adopted_maxmemory {
            let annotation = workload.place(Pointer::new("/metadata/annotations").key(MEASURED_ANNOTATION));
            declared.maxmemory_bytes = Some(bytes);
            declared.maxmemory_origin = Some(SavedOrigin::new(&annotation));
            declared.peak = Some(SavedPeak::new(workload, server, bytes, writes));
        }
        let instances = workload.live.iter().filter(|live| live.container == server.name);
        let running =
            instances.filter_map(|live| declared.with_live_limit_and_maxmemory(workload, server, live, writes));
        let worst = running.min_by_key(|running| (running.headroom(), running.limit_bytes));
        // A value that was set on a running server is lost at its next start, so a safe running value never hides a
        // declared value that gets the server killed.
        worst.filter(|running| running.headroom().is_deadly() || !declared.headroom().is_deadly()).unwrap_or(declared)
    }

    /// Returns a copy with the limit and the maxmemory of the running server `live`; `None` if that server did not
    /// report its maxmemory.
    fn with_live_limit_and_maxmemory(
        &self,
        workload: &Workload,
        server: &Container,
        live: &LiveServer,
        writes: Writes,
    ) -> Option<Self> {
        let live_maxmemory = live.answers.info.number("maxmemory")?;
        let bytes = Some(live_maxmemory).filter(|bytes| *bytes > 0);
        let limit_bytes = live.limit_bytes.or(self.limit_bytes);
        let pod = ObjectRef::new("v1", "Pod", &workload.object.namespace, &live.name);
        let origin = SavedOrigin { object: pod, at: Pointer::root(), line: None };
        Some(Self {
            limit_bytes,
            maxmemory_bytes: bytes,
            maxmemory_origin: if bytes == self.maxmemory_bytes { self.maxmemory_origin.clone() } else { Some(origin) },
            peak: bytes.map(|bytes| SavedPeak::new(workload, server, bytes, writes)),
            needs: if limit_bytes.is_none() && !self.unlimited { self.needs.clone() } else { None },
            unlimited: false,
            ..self.clone()
        })
    }

    fn from_declared_config(workload: &Workload, server: &Container, writes: Writes) -> Self {
        let memory = &server.memory;
        let maxmemory = server.config.as_ref().map_or(&Fact::Unset, |config| &config.maxmemory);
        let bytes = maxmemory.value().map(|setting| setting.value).filter(|bytes| *bytes > 0);
        let limit = memory.limit_bytes();
        let has_only_shared_limit = limit.is_none() && memory.most_bytes().is_some();
        let unseen = if limit.is_none() { memory.default_unseen.as_ref() } else { None };
        let shared = has_only_shared_limit.then(|| Needs::thing("the memory limits of the Pod's other containers"));
        let needs = maxmemory.needs().or(unseen).or(shared.as_ref());
        Self {
            container: server.name.clone(),
            request_bytes: memory.request.as_ref().map(|request| request.bytes),
            limit_bytes: limit,
            maxmemory_bytes: bytes,
            maxmemory_origin: maxmemory.value().map(|setting| SavedOrigin::new(&setting.origin)),
            peak: bytes.map(|bytes| SavedPeak::new(workload, server, bytes, writes)),
            needs: needs.map(ToString::to_string),
            unlimited: needs.is_some() && memory.most_bytes().is_none() && unseen.is_none(),
        }
    }

    /// Returns the bytes by which the server's peak memory exceeds its limit; `None` if the peak fits, or if either is
    /// unknown.
    #[must_use]
    pub(crate) fn missing_bytes(&self) -> Option<u64> {
        let (limit, maxmemory, peak) = (self.limit_bytes?, self.maxmemory_bytes?, self.peak?);
        let additional = peak.overhead_bytes.saturating_add(peak.fork_bytes).saturating_add(peak.replica_buffer_bytes);
        maxmemory.saturating_add(additional).checked_sub(limit).filter(|missing| *missing > 0)
    }

    /// Rates whether the server's memory limit covers its needs.
    #[must_use]
    pub(crate) fn headroom(&self) -> Headroom {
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
    /// Returns true if the server is OOM-killed as soon as its data grows enough.
    #[must_use]
    pub(crate) fn is_deadly(self) -> bool {
        matches!(self, Self::Unbounded | Self::Overfull)
    }
}

impl SavedPeak {
    fn new(workload: &Workload, server: &Container, maxmemory_bytes: u64, writes: Writes) -> Self {
        let demand = Demand::of(workload, server, writes);
        let peak = demand.parts(maxmemory_bytes);
        Self {
            overhead_bytes: peak.overhead,
            fork_bytes: peak.fork,
            replica_buffer_bytes: peak.replica_buffer,
            writes_per_second: writes.per_second,
            snapshot_seconds: u32::try_from(demand.snapshot_seconds(maxmemory_bytes)).unwrap_or(u32::MAX),
        }
    }
}

impl SavedOrigin {
    fn new(place: &Place) -> Self {
        Self { object: place.object.clone(), at: place.at.clone(), line: place.line }
    }
}
