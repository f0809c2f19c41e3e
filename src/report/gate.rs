//! Which findings fail a run: those from a severity on, or those that admission would not let pass in silence.

use serde::{Deserialize, Serialize};

use crate::engine::FailAdjustments;
use crate::policy::Action;
use crate::rules::Severity;

/// What a finding has to be to fail a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    /// At least of this severity.
    Severity(Severity),
    /// At least this is done about it at admission.
    Action(Action),
}

impl Gate {
    /// Whether a finding that nobody suppressed fails a run.
    #[must_use]
    pub fn fails(self, severity: Severity, action: Action) -> bool {
        match self {
            Self::Severity(lowest) => severity >= lowest,
            Self::Action(weakest) => action >= weakest,
        }
    }

    /// Returns the same for a finding that may count more or less than the webhook's action says.
    pub(crate) fn fails_weighed(self, severity: Severity, action: Action, weight: FailAdjustments) -> bool {
        Counting::new(weight).fails(self, severity, action)
    }
}

/// The way in which a finding counts at a gate. A run and its saved report both decide by it.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Counting {
    /// The action that `--fail-on` counts in place of the webhook's.
    #[serde(skip_serializing_if = "Option::is_none")]
    counts_as: Option<Action>,
    /// True if it fails no run until its rule or ruleset is named.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) advisory: bool,
}

impl Counting {
    pub(super) fn new(weight: FailAdjustments) -> Self {
        Self { counts_as: weight.counted_action, advisory: weight.ruleset_to_count.is_some() }
    }

    /// Returns true if a finding that nobody suppressed fails a run. `action` is the webhook's.
    pub(super) fn fails(self, gate: Gate, severity: Severity, action: Action) -> bool {
        !self.advisory && gate.fails(severity, self.counts_as.unwrap_or(action))
    }
}
