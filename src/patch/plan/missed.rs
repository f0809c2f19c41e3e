//! Detects a stored Pod that was created without the values of its plan.

use serde_json::Value;

use super::format::Plan;
use super::pod::{PLAN_APPLIED, expand_plan_into_pod};
use crate::kubernetes::{find_controller_owner, string_in_map};
use crate::patch::ownership::mark::Key;
use crate::patch::ownership::owned::{directives_with_same_delivery, has_marked_value};
use crate::rules::maxmemory::size::MAXMEMORY;

/// The state of a Pod that started without its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UnappliedPlan {
    /// True if the plan has a maxmemory that the Pod lacks.
    pub(crate) lacks_maxmemory: bool,
    /// True if the webhook would have applied the plan. False if the Pod differs from the Pod template that the plan
    /// was made for.
    is_applicable: bool,
}

impl UnappliedPlan {
    /// Returns a message with the cause and the steps to take.
    pub(crate) fn advice(self) -> &'static str {
        if self.is_applicable {
            "the webhook was down or switched off; once it answers, replace such Pods one at a time"
        } else {
            "the plan was made for another Pod template; roll the workload out again, unless another webhook changes its Pods"
        }
    }
}

/// Returns the state of a Pod that was created without the values of its plan; `None` if the Pod has no plan, has no
/// controller, or got the values.
pub(crate) fn detect_unapplied_plan(pod: &Value) -> Option<UnappliedPlan> {
    let plan = Plan::read(pod)?;
    find_controller_owner(pod)?;
    let is_unbounded = lacks_planned_maxmemory(pod, &plan);
    if !is_unbounded && string_in_map(pod, "/metadata/annotations", PLAN_APPLIED).is_some() {
        return None;
    }
    let fits = expand_plan_into_pod(pod).is_some_and(|applied| !lacks_planned_maxmemory(&applied, &plan));
    Some(UnappliedPlan { lacks_maxmemory: is_unbounded, is_applicable: fits })
}

fn lacks_planned_maxmemory(pod: &Value, plan: &Plan) -> bool {
    for (name, container_plan) in &plan.containers {
        let (planned, key) = (container_plan.directives_as_mark(name), Key::directive(name, MAXMEMORY));
        // Any maxmemory counts as set: the value may be derived from another limit, or may be the user's own.
        let is_unset = directives_with_same_delivery(&planned, &key)
            .is_some_and(|delivery| !delivery.has_directive_named(pod, MAXMEMORY));
        if is_unset && !has_marked_value(pod, &planned, &key) {
            return true;
        }
    }
    false
}
