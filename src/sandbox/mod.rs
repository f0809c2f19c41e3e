//! Runs the real webhook on loopback for `plimsoll try`, and calls it as an API server would.

mod applied;
mod client;
mod cluster;
#[cfg(test)]
mod condition_tests;
mod conditions;
mod error;
pub(crate) mod helm_order;
mod merge;
mod registrations;

pub(crate) use self::applied::ApplyOutcome;
pub(crate) use self::cluster::SimulatedCluster;
pub(crate) use self::error::SandboxError;
