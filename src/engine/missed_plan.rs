//! Detects Pods that started without the values of their [plan](crate::patch::plan), for the audit's report.

use serde_json::Value;

use crate::patch::plan::{UnappliedPlan, detect_unapplied_plan};

/// The reason why a Pod lacks the values of its plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MissedPlan(UnappliedPlan);

impl MissedPlan {
    /// Returns `None` if the Pod has no plan, or if the plan was applied.
    pub(crate) fn detect_in_pod(pod: &Value) -> Option<Self> {
        detect_unapplied_plan(pod).map(Self)
    }

    pub(crate) fn lacks_maxmemory(self) -> bool {
        self.0.lacks_maxmemory
    }

    /// Returns a message with the cause and the steps to take.
    pub(crate) fn advice(self) -> &'static str {
        if self.0.is_applicable {
            "the webhook was down or switched off; once it answers, replace such Pods one at a time"
        } else {
            "the plan was made for another Pod template; roll the workload out again, unless another webhook changes its Pods"
        }
    }
}
