//! How the servers of a release belong together, how its Pods are replaced, and its Sentinels.

use super::fact::{Fact, Setting};

pub(crate) mod read;
mod replica;
mod watch;

pub use self::watch::{Peer, Ties, find_ties};

/// How the servers of a release belong together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topology {
    /// One server, or several that know nothing of each other.
    Standalone,
    /// A master and replicas without Sentinels.
    Replication,
    /// Sentinels watch a master.
    Sentinel,
    /// Redis Cluster.
    Cluster,
    /// Could not be determined.
    Unknown,
}

impl Topology {
    /// The one of several that says most of how servers belong together.
    pub(crate) fn strongest(topologies: impl Iterator<Item = Self>) -> Option<Self> {
        const FROM_STRONGEST: [Topology; 4] =
            [Topology::Cluster, Topology::Sentinel, Topology::Replication, Topology::Standalone];
        let found: Vec<Self> = topologies.collect();
        FROM_STRONGEST.into_iter().find(|topology| found.contains(topology))
    }

    /// The name in the model's JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Standalone => "standalone",
            Self::Replication => "replication",
            Self::Sentinel => "sentinel",
            Self::Cluster => "cluster",
            Self::Unknown => "unknown",
        }
    }
}

/// How a Deployment replaces its Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strategy {
    /// The old Pods are gone before new ones start.
    Recreate,
    /// Old and new Pods overlap; also where nothing is written.
    Rolling {
        /// Whether a new Pod starts before an old one is asked to stop: `maxSurge` above 0, 25% where unset.
        surges: bool,
    },
}

/// The Sentinels of one workload.
#[derive(Debug, Clone)]
pub struct Sentinels {
    /// Replicas times Sentinel containers; nothing where the workload does not say how many Pods there are (a Pod, a
    /// DaemonSet, a number that is none).
    pub count: Option<u64>,
    /// The effective quorum for the first master that they watch, with its place.
    pub quorum: Fact<Setting<u64>>,
    /// The masters that they watch, as far as they are written out.
    pub masters: Vec<WatchedMaster>,
}

/// A master that Sentinels watch.
#[derive(Debug, Clone)]
pub struct WatchedMaster {
    /// Its name among Sentinels.
    pub name: String,
    /// Its host.
    pub host: String,
    /// How many Sentinels have to agree that it is down.
    pub quorum: Setting<u64>,
    /// How many Sentinels beside those of this workload the configuration names.
    pub(crate) named: u64,
    /// How many those of other workloads are that watch it too; nothing where one of these does not say how many Pods it has.
    pub(crate) fellows: Option<u64>,
}

impl Sentinels {
    /// How many Sentinels are known to watch one of their masters: there may be more, elsewhere or yet to come.
    #[must_use]
    pub fn known_for(&self, master: &WatchedMaster) -> Option<u64> {
        // What is named may be another workload's.
        Some(self.count?.saturating_add(master.named.max(master.fellows?)))
    }

    /// The fewest that are known to watch any of their masters.
    #[must_use]
    pub fn known(&self) -> Option<u64> {
        if self.masters.is_empty() {
            return self.count;
        }
        let known: Option<Vec<u64>> = self.masters.iter().map(|master| self.known_for(master)).collect();
        known?.into_iter().min()
    }
}
