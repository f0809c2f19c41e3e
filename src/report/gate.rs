//! Decides which findings fail a run: those with a minimum severity, or those with a minimum admission action.

use serde::{Deserialize, Serialize};

use crate::engine::FailAdjustments;
use crate::policy::Action;
use crate::rules::Severity;

/// The threshold at which a finding fails a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    /// A finding fails the run if it has at least this severity.
    Severity(Severity),
    /// A finding fails the run if the webhook's action on it is at least this strong.
    Action(Action),
}

impl Gate {
    /// Returns true if an unsuppressed finding with this severity and action fails a run.
    #[must_use]
    pub fn fails(self, severity: Severity, action: Action) -> bool {
        match self {
            Self::Severity(lowest) => severity >= lowest,
            Self::Action(weakest) => action >= weakest,
        }
    }

    /// Returns true if an unsuppressed finding fails a run after `adjustments`, which may replace its action or exempt
    /// it.
    pub(crate) fn fails_run_with_adjustments(
        self,
        severity: Severity,
        action: Action,
        adjustments: FailAdjustments,
    ) -> bool {
        GateAdjustment::new(adjustments).fails_run(self, severity, action)
    }
}

/// The adjustments that apply to one finding when it is compared with the failure threshold (`Gate`). A run and its
/// saved report both use them.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct GateAdjustment {
    /// The action that is compared with `--fail-on` in place of the webhook's action.
    #[serde(skip_serializing_if = "Option::is_none")]
    counts_as: Option<Action>,
    /// True if the finding fails no run. Only saved reports have such findings.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) advisory: bool,
}

impl GateAdjustment {
    pub(super) fn new(adjustments: FailAdjustments) -> Self {
        Self { counts_as: adjustments.counted_action, advisory: false }
    }

    /// Returns true if an unsuppressed finding with this severity and webhook action fails a run.
    pub(super) fn fails_run(self, gate: Gate, severity: Severity, webhook_action: Action) -> bool {
        !self.advisory && gate.fails(severity, self.counts_as.unwrap_or(webhook_action))
    }
}
