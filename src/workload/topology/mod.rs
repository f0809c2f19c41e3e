//! The topology of a workload's servers, its update strategy, and its Sentinels.

use super::fact::{Fact, Setting};

pub(crate) mod read;
mod replica;
mod watch;

pub(crate) use self::watch::{Peer, Ties, find_ties};

/// The way in which the Redis servers of one installation are arranged: standalone, replication, Sentinel or Cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topology {
    /// One server, or several independent servers, run without replication.
    Standalone,
    /// Replicas follow a master, without Sentinels to fail over.
    Replication,
    /// Sentinels watch a master.
    Sentinel,
    /// The servers form a Redis Cluster, which shards the keys between them.
    Cluster,
    /// The topology could not be determined.
    Unknown,
}

impl Topology {
    /// Picks one of `topologies` by the precedence Cluster, Sentinel, replication, standalone; `None` if the list is
    /// empty or contains only `Unknown`.
    pub(crate) fn pick_most_complex(topologies: impl Iterator<Item = Self>) -> Option<Self> {
        const FROM_STRONGEST: [Topology; 4] =
            [Topology::Cluster, Topology::Sentinel, Topology::Replication, Topology::Standalone];
        let candidates: Vec<Self> = topologies.collect();
        FROM_STRONGEST.into_iter().find(|topology| candidates.contains(topology))
    }

    /// Returns the topology's name as `inspect -o json` prints it, such as `standalone` or `sentinel`.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Standalone => "standalone",
            Self::Replication => "replication",
            Self::Sentinel => "sentinel",
            Self::Cluster => "cluster",
            Self::Unknown => "unknown",
        }
    }
}

/// The strategy by which a Deployment replaces its Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strategy {
    /// The Deployment deletes all old Pods before it starts new ones.
    Recreate,
    /// The Deployment replaces its Pods gradually, so old and new Pods overlap. This is the default.
    Rolling {
        /// True if a new Pod starts before an old Pod is stopped, that is, if `maxSurge` (25% by default) is above 0.
        surges: bool,
    },
}

/// The Sentinels of one workload.
#[derive(Debug, Clone)]
pub struct Sentinels {
    /// The number of Sentinels: replicas times Sentinel containers. `None` if the number of Pods is unknown, as for a
    /// bare Pod, a DaemonSet or an invalid `spec.replicas`.
    pub(crate) count: Option<u64>,
    /// The quorum in the `sentinel monitor` line of the first monitored master, with the place where it is written.
    pub quorum: Fact<Setting<u64>>,
    /// The monitored masters that the Sentinels' configuration names explicitly.
    pub(crate) masters: Vec<WatchedMaster>,
}

/// A master that Sentinels watch.
#[derive(Debug, Clone)]
pub(crate) struct WatchedMaster {
    /// The master's name in `sentinel monitor`.
    pub(crate) name: String,
    /// The master's host name or IP address, as written in `sentinel monitor`.
    pub(crate) host: String,
    /// The number of Sentinels that have to agree that the master is down.
    pub(crate) quorum: Setting<u64>,
    /// The number of Sentinels outside this workload that the configuration lists for this master.
    pub(crate) other_sentinels_in_config: u64,
    /// The number of Sentinels in other workloads that monitor this master; `None` if such a workload's Pod count is
    /// unknown.
    pub(crate) sentinels_in_other_workloads: Option<u64>,
}

impl Sentinels {
    /// Returns the number of Sentinels known to monitor `master`; `None` if a Pod count is unknown. More may exist
    /// elsewhere, or be created later.
    #[must_use]
    pub(crate) fn known_for(&self, master: &WatchedMaster) -> Option<u64> {
        // The other Sentinels that the configuration lists may be the same as the Sentinels found in other workloads,
        // so the larger of these two counts is used, not their sum.
        Some(self.count?.saturating_add(master.other_sentinels_in_config.max(master.sentinels_in_other_workloads?)))
    }

    /// Returns the smallest number of Sentinels known to monitor any one master; `None` if a Pod count is unknown.
    #[must_use]
    pub(crate) fn known(&self) -> Option<u64> {
        if self.masters.is_empty() {
            return self.count;
        }
        let known: Option<Vec<u64>> = self.masters.iter().map(|master| self.known_for(master)).collect();
        known?.into_iter().min()
    }
}
