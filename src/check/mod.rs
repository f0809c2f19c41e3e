//! Builds the report on a set of manifests: locates the findings, and adds source lines, edits and unjudged inputs.
//!
//! `project` builds the report for `plimsoll check`, and the cluster audit shares `findings`. This module prints
//! nothing.

mod edits;
mod excerpts;
mod findings;
mod fix_preview;
mod ignores;
mod newer_ruleset;
mod project;
mod rehearsal;

pub(crate) use self::findings::{Detail, add_workloads, check_exceptions, model_among_others, report_server};
pub(crate) use self::ignores::find_missed_ignores;
pub(crate) use self::project::{ProjectCheck, locate_exceptions};
pub(crate) use self::rehearsal::{can_rehearse, rehearse_fix};
