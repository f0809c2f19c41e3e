//! What reading an object comes to.

use std::sync::Arc;

use super::model::Workload;
use crate::kubernetes::Lookup;

/// What reading an object comes to.
#[derive(Debug, Clone)]
pub enum Reading {
    /// It runs Redis, or looks like it.
    Workload(Arc<Workload>),
    /// It runs no Redis, or is of a kind that is never read.
    NotRedis,
    /// Whether a start script of it runs Redis takes a look at these.
    Undecided(Vec<Lookup>),
}

impl Reading {
    /// The model, where there is one.
    #[must_use]
    pub fn workload(self) -> Option<Arc<Workload>> {
        match self {
            Self::Workload(workload) => Some(workload),
            Self::NotRedis | Self::Undecided(_) => None,
        }
    }

    /// Whether the review that it was for ended, or had no budget left, while the object was read: some of it may be unknown
    /// that another review sees. Nobody may keep such a reading. (Whatever could not be followed makes a workload.)
    #[must_use]
    pub fn is_cut_short(&self) -> bool {
        matches!(self, Self::Workload(workload) if workload.is_cut_short)
    }

    /// What was looked at, or should be.
    #[must_use]
    pub fn references(&self) -> &[Lookup] {
        match self {
            Self::Workload(workload) => &workload.references,
            Self::NotRedis => &[],
            Self::Undecided(references) => references,
        }
    }
}
