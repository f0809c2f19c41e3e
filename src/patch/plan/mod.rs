//! A plan keeps the owned values in an annotation of the Pod template, and each Pod gets those values when it is
//! created. The fields that the user wrote stay unchanged, so no GitOps tool reports drift.
//!
//! The rest of Plimsoll does not handle plans. It reads an *expanded* workload, which has the plan's values in its Pod
//! template. After the mutation, the owned values are stored as a plan again.

mod apply;
mod convert;
mod format;
mod guards;
mod memory;
mod missed;
mod pod;

pub(crate) use self::convert::{
    expand_plan_if_present, forget_plan_annotations, has_expanded_plan, has_plan, move_owned_values_into_new_plan,
    move_owned_values_into_previous_plan, store_as_plan_if_expanded, with_plan_copied_from, without_expanded_plan_flag,
    without_expanded_plan_values, without_plan,
};
pub(crate) use self::format::PLAN;
pub(crate) use self::guards::read_short_image_name;
pub(crate) use self::missed::{UnappliedPlan, detect_unapplied_plan};
pub(crate) use self::pod::{
    expand_plan_into_pod, memory_limit_differs_from_plan, read_planned_values, with_mark_from_applied_plan,
    without_mark_and_plan_flag,
};
