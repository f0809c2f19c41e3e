//! A plan keeps the owned values in an annotation of the Pod template, and each Pod gets those values when it is
//! created. The fields that the user wrote stay unchanged, so no GitOps tool reports drift.
//!
//! The rest of Plimsoll does not handle plans. It reads an *expanded* workload, which has the plan's values in its Pod
//! template. After the mutation, the owned values are stored as a plan again.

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
