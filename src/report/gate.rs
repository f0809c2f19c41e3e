//! Which findings fail a run: those from a severity on, or those that admission would not let pass in silence.

use crate::engine::Weight;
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
    pub(super) fn fails_weighed(self, severity: Severity, action: Action, weight: Weight) -> bool {
        weight.ruleset_to_count.is_none() && self.fails(severity, weight.counted_action.unwrap_or(action))
    }
}
