//! The result of building an object's model: the model, that the object runs no Redis, or that more look-ups are
//! needed.

use std::sync::Arc;

use super::model::Workload;
use crate::kubernetes::Lookup;

/// The result of building an object's model: the model, that the object runs no Redis, or that more look-ups are needed
/// to decide.
#[derive(Debug, Clone)]
pub enum Reading {
    /// The object runs Redis, or appears to.
    Workload(Arc<Workload>),
    /// The object runs no Redis, or is of a kind that is never read.
    NotRedis,
    /// A start script may run Redis, and these look-ups are needed to decide.
    Undecided(Vec<Lookup>),
}

impl Reading {
    /// Returns the workload's model; `None` if the object runs no Redis or more look-ups are needed to decide.
    #[must_use]
    pub(crate) fn workload(self) -> Option<Arc<Workload>> {
        match self {
            Self::Workload(workload) => Some(workload),
            Self::NotRedis | Self::Undecided(_) => None,
        }
    }

    /// Returns true if the review ended or ran out of budget while the object was read. Another review may determine
    /// more facts, so this result must not be cached. An object whose analysis was interrupted always gives a
    /// [`Reading::Workload`].
    #[must_use]
    pub(crate) fn is_cut_short(&self) -> bool {
        matches!(self, Self::Workload(workload) if workload.is_cut_short)
    }

    /// Returns the look-ups that this result depends on, answered or not.
    #[must_use]
    pub(crate) fn references(&self) -> &[Lookup] {
        match self {
            Self::Workload(workload) => &workload.references,
            Self::NotRedis => &[],
            Self::Undecided(references) => references,
        }
    }
}
