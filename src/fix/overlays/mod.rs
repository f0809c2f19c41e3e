//! Fixes the servers that Kustomize builds, in the user's bases and patches.
//!
//! Each build is fixed in memory (`subject`). An `attempt` then edits files until Kustomize builds just that: `in_place`
//! where the value is written, or else by a `new_patch`. If a build differs, its workload is given up and all start again.

mod account;
mod attempt;
mod difference;
mod first_request;
mod in_place;
mod locks;
mod new_patch;
mod run;
mod subject;
mod text;

pub(super) use self::run::fix_overlays;
