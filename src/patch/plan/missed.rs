//! Detects a stored Pod that was created without the values of its plan.

use serde_json::Value;

use super::format::Plan;
use super::pod::{PLAN_APPLIED, unfold_pod};
use crate::kubernetes::{controller, field};
use crate::patch::ownership::mark::Key;
use crate::patch::ownership::owned::{delivered, holds};
use crate::rules::maxmemory::size::MAXMEMORY;

/// The state of a Pod that started without its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Missed {
    /// True if the plan has a maxmemory that the Pod lacks.
    pub(crate) lacks_maxmemory: bool,
    /// True if the webhook would have applied the plan. False if the Pod differs from the Pod template that the plan
    /// was made for.
    pub(crate) fits: bool,
}

/// Returns the state of a Pod that was created without the values of its plan; `None` if the Pod has no plan, has no
/// controller, or got the values.
pub(crate) fn find_missed(pod: &Value) -> Option<Missed> {
    let plan = Plan::of(pod)?;
    controller(pod)?;
    let is_unbounded = lacks_maxmemory(pod, &plan);
    if !is_unbounded && field(pod, "/metadata/annotations", PLAN_APPLIED).is_some() {
        return None;
    }
    let fits = unfold_pod(pod).is_some_and(|applied| !lacks_maxmemory(&applied, &plan));
    Some(Missed { lacks_maxmemory: is_unbounded, fits })
}

fn lacks_maxmemory(pod: &Value, plan: &Plan) -> bool {
    for (name, container_plan) in &plan.containers {
        let (planned, key) = (container_plan.directives(name), Key::directive(name, MAXMEMORY));
        // Any maxmemory counts as set: the value may be derived from another limit, or may be the user's own.
        let is_unset = delivered(&planned, &key).is_some_and(|delivery| !delivery.is_occupied(pod, MAXMEMORY));
        if is_unset && !holds(pod, &planned, &key) {
            return true;
        }
    }
    false
}
