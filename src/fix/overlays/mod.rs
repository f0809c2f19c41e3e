//! Fixes the servers that Kustomize builds, in the user's bases and patches.
//!
//! Each overlay's build is first fixed in memory (`subject`). The `attempt` module then edits files until Kustomize
//! builds exactly that result. It edits a value in the file that sets it (`in_place`), or else adds a patch
//! (`new_patch`). If a build still differs, the workload's fixes are abandoned and all overlays are tried again.

mod account;
mod attempt;
mod difference;
mod drafts;
mod first_request;
mod in_place;
mod locks;
mod new_patch;
mod run;
mod subject;
mod text;

pub(super) use self::run::fix_overlays;
