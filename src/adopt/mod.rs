//! `plimsoll adopt`: gives running servers a maxmemory where their data fits, without a restart.
//!
//! `subject` reads a workload, `rollout` asks what its next rollout gives, `server` holds a server's numbers, and `decide`
//! turns these into one next step, without I/O. `apply` and `undo` act on it. Only `write` has a command that changes a server.

mod apply;
mod decide;
mod eviction;
mod json;
mod masters;
mod notes;
mod plan;
mod rollout;
mod server;
mod subject;
#[cfg(test)]
mod tests;
mod text;
mod undo;
mod write;

pub(crate) use self::apply::Timing;
pub(crate) use self::plan::{Plan, PlanOptions};
