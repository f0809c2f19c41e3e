//! The plan: owned values in an annotation of the Pod template, which each Pod gets when it is created. The fields that the
//! user wrote stay as they are, so no GitOps tool sees drift.
//!
//! The rest of Plimsoll knows no plans. It reads a workload *unfolded*, with the values in its template, and its patch is
//! *folded* into a plan again.

mod apply;
mod fold;
mod format;
mod guards;
mod memory;
mod missed;
mod pod;
mod probe_word;

pub(crate) use self::fold::{
    as_written, fold, fold_as, folded, has_plan, is_unfolded, unfolded, with_plan_of, without_note, without_plan,
};
pub(crate) use self::format::PLAN;
pub(crate) use self::missed::{Missed, find_missed};
pub(crate) use self::pod::{finish_pod, is_resized, mark_pod, unfold_pod};
