//! A fact that could not be seen.

use serde::{Serialize, Serializer};

use crate::kubernetes::Pointer;
use crate::needs::Needs;

/// A fact that could not be seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownFact {
    /// Which.
    pub fact: FactName,
    /// What it would take to see it.
    pub needs: Needs,
    /// Where in the workload the question arises.
    pub at: Pointer,
}

/// A fact that may be hidden from us.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FactName {
    /// What a container runs.
    Role,
    /// The effective maxmemory.
    MaxmemoryBytes,
    /// The effective maxmemory-policy.
    MaxmemoryPolicy,
    /// Whether the data set is written to disk.
    Persistence,
    /// Where it is written.
    Storage,
    /// Memory requests and limits.
    Memory,
    /// The numbers of a probe.
    Probes,
    /// How many Pods there are.
    Replicas,
    /// How the servers belong together.
    Topology,
    /// How many Sentinels there are.
    Sentinels,
    /// How many Sentinels have to agree.
    Quorum,
    /// Whether the governing Service is headless.
    GoverningServiceHeadless,
    /// Which PodDisruptionBudgets cover the Pods.
    DisruptionBudgets,
    /// What running servers say.
    Live,
}

impl FactName {
    /// The field of the model's JSON.
    #[must_use]
    pub fn field(self) -> &'static str {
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

    /// As messages call it.
    #[must_use]
    pub fn words(self) -> &'static str {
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
