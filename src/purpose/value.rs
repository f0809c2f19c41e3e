//! The three purposes, and the annotation that declares one.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The annotation that declares a purpose.
pub(crate) const PURPOSE: &str = "plimsoll.dev/purpose";

/// The use of a server, from the most lenient to the strictest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Purpose {
    /// It evicts keys when it is full, and may be empty after a restart.
    Cache,
    /// It holds sessions, locks or data. It refuses writes when it is full, and drops nothing.
    Store,
    /// It holds jobs. It refuses writes when it is full, and keeps its jobs through a restart.
    Queue,
}

/// The error for a string that is not `cache`, `queue` or `store`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("write cache, queue or store")]
pub(crate) struct UnknownPurpose;

impl Purpose {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Cache => "cache",
            Self::Store => "store",
            Self::Queue => "queue",
        }
    }

    /// Returns the `maxmemory-policy` that suits this purpose.
    pub(crate) fn recommended_eviction_policy(self) -> &'static str {
        match self {
            Self::Cache => "allkeys-lru",
            Self::Store | Self::Queue => "noeviction",
        }
    }
}

impl FromStr for Purpose {
    type Err = UnknownPurpose;

    fn from_str(text: &str) -> Result<Self, UnknownPurpose> {
        [Self::Cache, Self::Store, Self::Queue].into_iter().find(|purpose| purpose.name() == text).ok_or(UnknownPurpose)
    }
}

impl fmt::Display for Purpose {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}
