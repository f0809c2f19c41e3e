//! Finds out whether a stored Pod got its plan.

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
    /// True if the webhook would have applied the plan; false if the Pod differs from the template that it was made for.
    pub(crate) fits: bool,
}

/// Returns `None` for a Pod that has no plan, or got it.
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
    for (name, container) in &plan.containers {
        let (planned, key) = (container.directives(name), Key::directive(name, MAXMEMORY));
        // Any value counts: it may have followed another limit, or be the user's.
        let is_unset = delivered(&planned, &key).is_some_and(|path| !path.is_occupied(pod, MAXMEMORY));
        if is_unset && !holds(pod, &planned, &key) {
            return true;
        }
    }
    false
}
