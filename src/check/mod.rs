//! Builds the report on a set of manifests: locates the findings, and adds source lines, edits and unjudged inputs.
//!
//! `project` builds the report for `plimsoll check`, and the cluster audit shares `findings`. This module prints
//! nothing.

mod edits;
mod excerpts;
mod findings;
mod fix_preview;
mod project;
mod rehearsal;

pub(crate) use self::findings::{
    SourceDetail, add_workloads_to_report, into_model_with_detected_topology, judge_server_without_object,
    list_findings_on_exceptions,
};
pub(crate) use self::project::{ProjectCheck, list_located_findings_on_exceptions};
pub(crate) use self::rehearsal::{can_dry_run_fix, dry_run_fix, plan_fix_in_memory};
