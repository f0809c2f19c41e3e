//! A watched index of the Redis workloads, so that the cost of a review does not grow with its namespace.

mod deployments;
mod keys;
mod lookups;
mod watch;
mod workloads;

pub(crate) use self::lookups::IndexedLookups;
pub(crate) use self::workloads::WorkloadIndex;
