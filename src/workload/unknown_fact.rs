//! The types that describe a fact of the model whose value is unknown.

use serde::{Serialize, Serializer};

use crate::kubernetes::Pointer;
use crate::needs::Needs;

/// A fact of the model whose value could not be determined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnknownFact {
    /// The fact that is unknown, such as a server's maxmemory or the number of Pods.
    pub(crate) fact: FactName,
    /// The missing input that would make the fact known.
    pub(crate) needs: Needs,
    /// The JSON pointer to the part of the workload that the unknown fact concerns, such as a container or
    /// `/spec/replicas`.
    pub(crate) at: Pointer,
}

/// The name of a fact that may be unknown in the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FactName {
    /// The role of a container, such as server or Sentinel.
    Role,
    /// The `maxmemory` that the server would start with.
    MaxmemoryBytes,
    /// The `maxmemory-policy` that the server would start with.
    MaxmemoryPolicy,
    /// The persistence settings, which decide if the data set is written to disk.
    Persistence,
    /// The volume that the data set is written to.
    Storage,
    /// The memory requests and limits of the Redis containers or their Pod.
    Memory,
    /// The numeric fields of a probe, such as its timeout.
    Probes,
    /// The number of Pods.
    Replicas,
    /// The topology of the servers: standalone, replication, Sentinel or Cluster.
    Topology,
    /// The number of Sentinels.
    Sentinels,
    /// The number of Sentinels that have to agree that a master is down.
    Quorum,
    /// The fact of whether the StatefulSet's governing Service (its `spec.serviceName`) is headless.
    GoverningServiceHeadless,
    /// The PodDisruptionBudgets that cover the Pods.
    DisruptionBudgets,
    /// The live state of the running Redis servers, as opposed to their manifests.
    Live,
}

impl FactName {
    /// Returns the key under which `inspect -o json` prints this fact, such as `maxmemory_bytes`.
    #[must_use]
    pub(crate) fn field(self) -> &'static str {
        match self {
            Self::Role => "role",
            Self::MaxmemoryBytes => "maxmemory_bytes",
            Self::MaxmemoryPolicy => "maxmemory_policy",
            Self::Persistence => "persistence",
            Self::Storage => "storage",
            Self::Memory => "memory",
            Self::Probes => "probes",
            Self::Replicas => "replicas",
            Self::Topology => "topology",
            Self::Sentinels => "sentinels",
            Self::Quorum => "quorum",
            Self::GoverningServiceHeadless => "governing_service_headless",
            Self::DisruptionBudgets => "disruption_budgets",
            Self::Live => "live",
        }
    }

    /// Returns the name of this fact as it appears in messages, such as `maxmemory` or `the governing Service`.
    #[must_use]
    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::MaxmemoryBytes => "maxmemory",
            Self::MaxmemoryPolicy => "maxmemory-policy",
            Self::GoverningServiceHeadless => "the governing Service",
            Self::DisruptionBudgets => "the PodDisruptionBudgets",
            Self::Live => "the live state",
            _ => self.field(),
        }
    }
}

impl Serialize for FactName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.field())
    }
}
