//! Pods that started without their [plan](crate::patch::plan), as an audit reports them.

use serde_json::Value;

use crate::patch::plan::{Missed, find_missed};

/// The reason why a Pod lacks the values of its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MissedPlan(Missed);

impl MissedPlan {
    /// Returns `None` for a Pod that has no plan, or got it.
    pub(crate) fn of(pod: &Value) -> Option<Self> {
        find_missed(pod).map(Self)
    }

    pub(crate) fn lacks_maxmemory(self) -> bool {
        self.0.lacks_maxmemory
    }

    /// Names the cause and the remedy.
    pub(crate) fn advice(self) -> &'static str {
        if self.0.fits {
            "the webhook was down or switched off; once it answers, replace such Pods one at a time"
        } else {
            "the plan was made for another Pod template; roll the workload out again, unless another webhook changes its Pods"
        }
    }
}
