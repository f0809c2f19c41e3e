//! `plimsoll adopt`: gives running servers a maxmemory without a restart, if their data fits.
//!
//! `subject` reads a workload, `rollout` predicts its next rollout, and `server` parses a server's `INFO`. From these,
//! `first_limit` sizes a missing limit and `decide` says what to set, without I/O. `apply` and `undo` carry that out, and
//! `remaining` asks `next` what is left. Only `write` sends commands that change a server.

mod apply;
mod decide;
mod details;
mod eviction;
mod first_limit;
mod json;
mod masters;
mod notes;
mod peak;
mod plan;
mod remaining;
mod resource;
mod rollout;
mod server;
mod subject;
#[cfg(test)]
mod tests;
mod text;
mod undo;
mod write;

pub(crate) use self::apply::ApplyTiming;
pub(crate) use self::plan::{AdoptCommand, AdoptionPlan, PlanOptions};
